use std::sync::Arc;

use remuda_broker::documents::Denied;
use remuda_broker::exchange::Exchange;
use remuda_broker::grant::AdmittedGrant;
use remuda_wire::chain::DeliveryClass::Standard;
use remuda_wire::grant::Verb::{Append, Consume};
use remuda_wire::Bytes32;
use serde_json::{from_value, json, to_value, Value};
use tokio::time::{sleep, timeout, Duration, Instant};

use crate::world::World;

struct Peer {
    exchange: Arc<Exchange>,
    admitted: AdmittedGrant,
    session: String,
}

impl Peer {
    fn new(world: &World, id: Bytes32, seed: u8) -> Self {
        Self {
            exchange: world.exchange(id),
            admitted: world.admit(id, seed, &[Append, Consume]),
            session: "0".repeat(16),
        }
    }

    fn set(&self, clock: u64, state: Option<&str>) -> Result<(), Denied> {
        let update = json!({ "lane": Bytes32::ZERO.to_string(), "session": self.session, "clock": clock, "generation": 0, "state": state });
        self.exchange.presence.set(&self.exchange.env, &self.admitted, from_value(update).unwrap(), None)
    }

    async fn try_poll(&self, last: &Value) -> Result<Value, Denied> {
        let cursor = json!({ "lane": Bytes32::ZERO.to_string(), "session": self.session, "version": last["version"] });
        let poll = from_value(json!({ "lanes": [cursor], "waitMs": u64::MAX })).unwrap();
        let answer = self.exchange.presence.poll(&self.exchange.env, &self.admitted, &poll, None).await?;
        Ok(to_value(answer).unwrap()["lanes"][0].take())
    }

    async fn poll(&self, last: &Value) -> Value {
        self.try_poll(last).await.unwrap()
    }
}

async fn pair() -> (World, Peer, Peer) {
    let world = World::new();
    let id = world.create(1, Standard).await;
    let (alice, bob) = (Peer::new(&world, id, 2), Peer::new(&world, id, 3));
    (world, alice, bob)
}

#[tokio::test(start_paused = true)]
async fn a_poll_waits_for_other_peers_and_nothing_is_stored() {
    let (_world, alice, bob) = pair().await;
    // The first upkeep of a stream commits once.
    sleep(Duration::from_secs(60)).await;
    let commits = alice.exchange.env.store.commits();
    let first = bob.poll(&Value::Null).await;
    let start = Instant::now();
    let later = async {
        bob.set(1, Some("own")).unwrap();
        sleep(Duration::from_millis(2_500)).await;
        alice.set(2, Some("new")).unwrap();
        alice.set(1, Some("delayed")).unwrap();
    };
    let (second, ()) = tokio::join!(bob.poll(&first), later);
    let id = format!("{}:{}", alice.admitted.grant.holder_signing_key.0, alice.session);
    assert_eq!(second["changed"], json!([{ "id": id, "generation": 0, "state": "new" }]));
    assert_eq!((start.elapsed().as_millis(), &second["isListed"]), (2_500, &json!(true)));
    alice.set(3, None).unwrap();
    let third = bob.poll(&second).await;
    assert_eq!(third["present"], json!([]));
    assert_eq!(bob.poll(&third).await["changed"], json!([]));
    assert_eq!((start.elapsed().as_millis(), alice.exchange.env.store.commits()), (22_500, commits));
}

#[tokio::test(start_paused = true)]
async fn a_peer_expires_after_its_last_poll() {
    // A closed tab drops its poll. A dead device leaves it to run out.
    for (dropped_after_s, gone_after_s) in [(5, 8..=10), (60, 30..=32)] {
        let (_world, alice, bob) = pair().await;
        alice.set(1, Some("here")).unwrap();
        let (own, start) = (alice.poll(&Value::Null).await, Instant::now());
        let watch = async {
            let mut seen = bob.poll(&Value::Null).await;
            while seen["present"] != json!([]) {
                seen = bob.poll(&seen).await;
            }
        };
        let (held, ()) = tokio::join!(timeout(Duration::from_secs(dropped_after_s), alice.poll(&own)), watch);
        assert_eq!(held.is_err(), dropped_after_s < 20);
        assert!(gone_after_s.contains(&start.elapsed().as_secs()), "{:?}", start.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_held_poll_ends_with_its_grant() {
    let (world, alice, bob) = pair().await;
    let first = bob.poll(&Value::Null).await;
    let expire = async {
        sleep(Duration::from_millis(10)).await;
        world.step_clock(2 * 3_600_000);
        alice.set(1, Some("secret")).unwrap();
    };
    assert!(matches!(tokio::join!(bob.try_poll(&first), expire).0, Err(Denied::GrantEnded(_))));
}

#[tokio::test(start_paused = true)]
async fn states_and_peers_are_bounded() {
    let (world, alice, _) = pair().await;
    for state in ["A".repeat(3_073), "not base64".into()] {
        assert!(matches!(alice.set(1, Some(&state)), Err(Denied::Malformed(_))));
    }
    for (seed, expected) in (10..19).zip([32; 8].into_iter().chain([0])) {
        let mut peer = Peer::new(&world, alice.admitted.grant.stream_id, seed);
        let admitted = (0..40).filter(|session| {
            peer.session = format!("{session:016}");
            peer.set(1, Some("here")).is_ok()
        });
        assert_eq!(admitted.count(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_lists_at_most_4096_peers() {
    let world = World::new();
    let id = world.create(1, Standard).await;
    let exchange = world.exchange(id);
    for (seed, expected) in (10..27).zip([256; 16].into_iter().chain([0])) {
        let admitted = world.admit(id, seed, &[Consume]);
        let listed = (0..257).filter(|lane| {
            let update = json!({ "lane": format!("{lane:064}"), "session": "0".repeat(16), "clock": 1, "generation": 0, "state": "here" });
            exchange.presence.set(&exchange.env, &admitted, from_value(update).unwrap(), None).is_ok()
        });
        assert_eq!(listed.count(), expected);
    }
}
