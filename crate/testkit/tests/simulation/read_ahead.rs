//! Catch-up over many blocks, in simulated time.

use remuda_client::{Event, SubscriptionSpec};
use remuda_dev_provider::lie::Lie;

use super::provider::settings;
use super::world::simulate;

const BLOCKS: u64 = 100;
const READ_MS: u64 = 1_000;

#[test]
fn catch_up_does_not_cost_a_round_trip_per_block() {
    simulate(settings(), 1, async |world| {
        let spec = SubscriptionSpec::FullStream;
        let key = spec.key(&world.provider.context(), &world.provider.stream_id());
        let client = world.open_client(vec![spec.clone()]);
        world.run_for(500).await;
        world.write_some(1).await;
        world.run_for(2_000).await;
        world.clients[client].frozen_until_ms = world.now_ms() + (BLOCKS + 1) * 1_000;
        for _ in 0..BLOCKS {
            world.provider.advance();
            world.write_some(1).await;
            world.run_for(1_000).await;
        }
        world.weather.slow_read_ms = READ_MS;
        world.crash(client);
        assert!(world.run_until(10 * READ_MS, |world| world.caught_up(client)).await);
        assert_eq!(world.clients[client].engine.subscriptions()[&key].verified().1, BLOCKS);
        assert_eq!(world.failures(client), Vec::<String>::new());
        world.check(key, &spec.scope());
    });
}

#[test]
fn waiting_batches_share_a_commit_and_a_lie_loses_none_before_it() {
    for honest in [20, 12] {
        simulate(settings(), 1, async |world| {
            let spec = SubscriptionSpec::FullStream;
            let key = spec.key(&world.provider.context(), &world.provider.stream_id());
            let client = world.open_client(vec![spec.clone()]);
            world.run_for(500).await;
            world.provider.tell(vec![Lie::WithholdRecord], honest);
            // There is time for two commits only.
            world.weather.slow_disk_ms = 20_000;
            for _ in 0..20 {
                world.write_some(2).await;
                world.run_for(500).await;
            }
            world.run_for(40_000).await;
            let last_items = world.clients[client].events.iter().filter_map(|(_, event)| match event {
                Event::Batch { last_item, .. } => Some(*last_item),
                _ => None,
            });
            assert_eq!(last_items.collect::<Vec<_>>(), (1..=honest).map(|batch| 2 * batch).collect::<Vec<_>>());
            assert_eq!(world.position(key).map(|position| position.last_item()), Some(2 * honest));
            assert_eq!(world.failures(client).is_empty(), honest == 20);
        });
    }
}
