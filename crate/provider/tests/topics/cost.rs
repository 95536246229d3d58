//! The storage reads of each call, at one and at ten times the other topics' history and subscribers.

use remuda_provider::topics::settings::TopicLimits;
use remuda_store::conformance::Cost;

use super::backend::{text, Backend};

async fn costs(scale: u8) -> Vec<(&'static str, Cost)> {
    let (backend, mut subscribers, mut costs) = (Backend::new(TopicLimits::DEFAULT), Vec::new(), Vec::new());
    for group in 1..=3 * scale {
        backend.publish([text(group, "other")]).await.unwrap();
        backend.publish((0..8).map(|number| text(group, &number.to_string())).collect::<Vec<_>>()).await.unwrap();
    }
    for _ in 0..scale {
        subscribers.push(backend.subscribe(200).await.unwrap());
    }
    backend.publish([text(0, "first")]).await.unwrap();
    backend.catalog.take();
    let mut charge = |work| costs.push((work, backend.catalog.take()));
    backend.publish([text(0, "second")]).await.unwrap();
    charge("a publication that nobody receives");
    assert_eq!(backend.query(0).await.unwrap().len(), 2);
    charge("a query");
    assert!(backend.head(0).await.is_some());
    charge("a topic's head");
    assert_eq!(backend.subscribe(0).await.unwrap().rows().await.len(), 2);
    charge("catching up");
    costs
}

#[tokio::test(start_paused = true)]
async fn the_reads_for_a_topic_follow_the_answer() {
    for ((work, base), (_, scaled)) in costs(1).await.into_iter().zip(costs(10).await) {
        assert!(scaled.reads <= base.reads && scaled.bytes <= base.bytes + 64, "{work}: {base:?}, then {scaled:?}");
    }
}
