//! The log's warning of a budget that fills.

use std::fs;

use remuda_registry::config::FOREVER_MS;

use crate::world::{World, CLASSES};

#[tokio::test(start_paused = true)]
async fn the_log_warns_once_each_time_that_a_budget_reaches_seven_tenths() {
    // With a subscriber of this thread alone, another test could disable the warning for the whole process.
    let log = tempfile::NamedTempFile::new().unwrap();
    tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(log.reopen().unwrap()).init();
    for class in CLASSES {
        let mut world = World::new();
        world.retention_ms = FOREVER_MS;
        let id = world.create(1, class).await;
        let warnings = |world: &World| {
            world.exchange(id).collect(None).unwrap();
            let text = fs::read_to_string(log.path()).unwrap();
            let is_warning = |line: &&str| {
                ["70%", "retainedBytesLimit above", "records", &id.to_string()].iter().all(|part| line.contains(part))
            };
            text.lines().filter(is_warning).count()
        };
        let limit = world.exchange(id).usage().unwrap().limit_bytes;
        let large = "x".repeat(250_000);
        for crossings in 0..2 {
            while world.record_bytes(id) * 10 < limit * 7 {
                assert_eq!(warnings(&world), crossings, "{class:?}");
                world.write(id, &large).await.unwrap();
            }
            assert_eq!(warnings(&world), crossings + 1, "{class:?}");
            world.stop().await;
            world.start();
            assert_eq!(warnings(&world), crossings + 1, "{class:?}: a restart is no crossing");
            world.step_clock(1);
            assert!(world.exchange(id).collect(Some(0)).unwrap());
        }
    }
}
