//! The owner's summary (`spec/SUMMARY.md`): the provider's series against the verifier's rules.

use ed25519_dalek::{Signer, SigningKey};
use remuda_broker::documents::Denied;
use remuda_broker::exchange::Exchange;
use remuda_broker::summary::{owner, reader};
use remuda_registry::config::FOREVER_MS;
use remuda_verify::authentic::{Authority, OneKey};
use remuda_verify::coverage::Point;
use remuda_verify::signature::PublicKey;
use remuda_verify::summary::{extend, VerifiedSummary};
use remuda_wire::chain::DeliveryClass::Fast;
use remuda_wire::grant::Verb;
use remuda_wire::summary::{LaneSeries, SeriesProof, Summary, SummaryProof, SummaryWork};
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, Canonical, List, Signature};
use tokio::time::{sleep, Duration};

use crate::world::{record, World, RETENTION};

const SEED: [u8; 32] = [9; 32];

fn authority_key() -> Bytes32 {
    Bytes32(SigningKey::from_bytes(&SEED).verifying_key().to_bytes())
}

fn sign(exchange: &Exchange, work: SummaryWork, may_restart: bool) -> Result<Summary, VerifyError> {
    let stream = exchange.env.stream();
    let base =
        work.base.map(|proof| VerifiedSummary::verify(&authority_key(), &stream.stream_id, proof)).transpose()?;
    let keys = OneKey(PublicKey::from_signing_key(&stream.provider_signing_key));
    let authority = Authority { context: exchange.env.chain.context(), stream_id: &stream.stream_id, keys: &keys };
    let summary = extend(&authority, base.as_ref(), &work.page.runs, may_restart)?;
    Ok(Summary { signature: Signature(SigningKey::from_bytes(&SEED).sign(&summary.statement()).to_bytes()), ..summary })
}

/// Extends the summary as an owner does, and returns the last one that it has signed.
pub fn summarize(exchange: &Exchange) -> Option<Summary> {
    let mut last = None;
    loop {
        let work = exchange.summary_work().unwrap();
        if work.page.runs.is_empty() {
            return last;
        }
        owner::put(&exchange.broker, last.insert(sign(exchange, work, true).unwrap())).unwrap();
    }
}

/// A stream, and the end of each batch with its lane.
struct Tenant {
    world: World,
    id: Bytes32,
    batches: Vec<(Bytes32, Point)>,
}

const fn lane(number: u8) -> Bytes32 {
    Bytes32([number; 32])
}

impl Tenant {
    async fn new(retention_ms: u64) -> Self {
        let mut world = World::new();
        world.retention_ms = retention_ms;
        Self { id: world.create(0, Fast).await, world, batches: Vec::new() }
    }

    /// Writes one batch for each lane number.
    async fn write(&mut self, lanes: impl IntoIterator<Item = u8>) {
        let exchange = self.world.exchange(self.id);
        for number in lanes {
            let head = exchange.broker.head().borrow().clone();
            let (epoch, sequence) = (head.epoch, head.next_sequence);
            exchange.write(record(&self.id, &lane(number), self.world.clock.now_ms())).await.unwrap();
            while exchange.broker.head().borrow().next_sequence == sequence {
                sleep(Duration::from_millis(5)).await;
            }
            let receipt = remuda_broker::batches::checkpoint_covering(&*exchange.env.store, epoch, sequence).unwrap();
            self.batches.push((lane(number), Point::after(&receipt.unwrap())));
        }
    }

    async fn restart(&mut self) {
        self.world.stop().await;
        self.world.start();
    }

    fn proof(&self, lanes: &[Bytes32], after: Point) -> SummaryProof {
        let place = after.position.next_sequence.checked_sub(1);
        let place = place.map_or(String::new(), |last| format!("{:016x}{last:016x}", after.position.broker_epoch));
        let lanes: Vec<_> = lanes.iter().map(|lane| (lane.to_string(), &place)).collect();
        let query = serde_json::json!({ "lanes": lanes, "points": [] }).to_string();
        let grant = self.world.admit(self.id, 1, &[Verb::Replay]).grant;
        reader::read(&self.world.exchange(self.id).broker, &grant, query.as_bytes()).unwrap().unwrap()
    }

    /// The batches that a proof lists for a lane, and the end of its spans.
    fn listed(&self, proof: SummaryProof, lane: Bytes32, after: Point) -> Result<(Vec<Point>, Point), VerifyError> {
        let spans = VerifiedSummary::verify(&authority_key(), &self.id, proof)?.spans(&lane, after, &[]);
        let listed = spans.iter().filter(|span| !span.lanes().is_empty()).map(|span| span.link().end());
        Ok((listed.collect(), spans.last().map_or(after, |span| span.link().end())))
    }

    /// The same from the batches themselves.
    fn expected(&self, lane: Bytes32, after: Point, summary: &Summary) -> (Vec<Point>, Point) {
        let inside = self.batches.iter().filter(|(_, it)| after.position < it.position && it.position <= summary.end);
        let listed = inside.filter(|(own, _)| *own == lane).map(|(_, end)| *end);
        (listed.collect(), Point { position: summary.end, digest: summary.digest })
    }
}

/// Lane 1 has most batches, lanes 2 to 13 have some, and the others have none.
fn mixed(count: u8, round: u8) -> impl Iterator<Item = u8> {
    (0..count).map(move |index| if index % 5 == 4 { 2 + (index / 5 + round) % 12 } else { 1 })
}

#[tokio::test(start_paused = true)]
async fn a_proof_lists_exactly_the_batches_of_a_lane_after_any_checkpoint() {
    let mut tenant = Tenant::new(FOREVER_MS).await;
    for (round, (count, restarts)) in (0..).zip([(33, 0), (31, 1), (64, 2), (200, 0), (40, 1)]) {
        for _ in 0..restarts {
            tenant.restart().await;
        }
        tenant.write(mixed(count, round)).await;
        let Some(summary) = summarize(&tenant.world.exchange(tenant.id)) else { continue };
        let lanes: Vec<_> = (1..=15).map(lane).collect();
        for after in tenant.batches.iter().map(|(_, end)| *end).step_by(21).chain([Point::START]) {
            let all = tenant.proof(&lanes, after);
            for lane in [1, 2, 7, 13, 14].map(lane) {
                let expected = Ok(tenant.expected(lane, after, &summary));
                assert_eq!(tenant.listed(tenant.proof(&[lane], after), lane, after), expected);
                assert_eq!(tenant.listed(all.clone(), lane, after), expected);
            }
        }
    }
    let bytes = tenant.proof(&[lane(14)], Point::START).to_bytes();
    assert!(bytes.len() < 800 && !bytes.windows(32).any(|it| (1..14).any(|other| *it == lane(other).0)));
}

#[tokio::test(start_paused = true)]
async fn no_changed_byte_of_a_proof_hides_a_batch() {
    let mut tenant = Tenant::new(FOREVER_MS).await;
    tenant.write(mixed(70, 0)).await;
    let summary = summarize(&tenant.world.exchange(tenant.id)).unwrap();
    let after = tenant.batches[2].1;
    for lane in [2, 14].map(lane) {
        let (bytes, expected) = (tenant.proof(&[lane], after).to_bytes(), tenant.expected(lane, after, &summary));
        for (index, change) in (0..bytes.len()).flat_map(|index| [(index, 1), (index, 0x80)]) {
            let mut changed = bytes.clone();
            changed[index] ^= change;
            let Ok(proof) = SummaryProof::from_bytes(&changed) else { continue };
            let Ok(listed) = tenant.listed(proof, lane, after) else { continue };
            // Only the unused bits of a prefix are free.
            assert!(listed == expected || listed == (Vec::new(), after), "byte {index}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_owner_signs_no_hole_and_the_provider_stores_no_other_root() {
    let mut tenant = Tenant::new(FOREVER_MS).await;
    tenant.write(mixed(40, 0)).await;
    summarize(&tenant.world.exchange(tenant.id)).unwrap();
    for round in 1..4 {
        tenant.write(mixed(15, round)).await;
        tenant.restart().await;
    }
    let exchange = tenant.world.exchange(tenant.id);
    let work = exchange.summary_work().unwrap();
    let lie = |change: &dyn Fn(&mut SummaryWork)| {
        let mut work = work.clone();
        change(&mut work);
        sign(&exchange, work, false).err()
    };
    for left_out in 0..2 {
        let mut runs = work.page.runs.to_vec();
        runs.remove(left_out);
        let change = |work: &mut SummaryWork| work.page.runs = List::new(runs.clone()).unwrap();
        assert_eq!(lie(&change), Some(VerifyError::CheckpointPredecessor));
    }
    assert_eq!(lie(&|work| work.base = None), Some(VerifyError::CheckpointPredecessor));
    // This proof is true, but does not open the lanes that the runs extend.
    assert_eq!(lie(&|work| work.base = Some(tenant.proof(&[lane(1)], Point::START))), Some(VerifyError::Summary));

    let summary = sign(&exchange, work.clone(), false).unwrap();
    let refused = owner::put(&exchange.broker, &Summary { root: lane(1), ..summary });
    assert!(matches!(refused, Err(Denied::Malformed(_))));
    assert_eq!(exchange.summary_work().unwrap(), work);
    owner::put(&exchange.broker, &summary).unwrap();
    assert_eq!(tenant.proof(&[], Point::START).summary, summary);
}

#[tokio::test(start_paused = true)]
async fn a_summary_starts_again_after_batches_have_expired_unseen() {
    let mut tenant = Tenant::new(u64::try_from(100 * RETENTION.as_millis()).unwrap()).await;
    tenant.write(mixed(200, 0)).await;
    let exchange = tenant.world.exchange(tenant.id);
    summarize(&exchange).unwrap();
    tenant.write(mixed(10, 1)).await;
    sleep(101 * RETENTION).await;
    let exchange = tenant.world.exchange(tenant.id);
    exchange.collect(None).unwrap();
    let floor = tenant.batches.last().unwrap().1;
    tenant.write(mixed(40, 2)).await;
    assert_eq!(sign(&exchange, exchange.summary_work().unwrap(), false), Err(VerifyError::CheckpointPredecessor));
    let summary = summarize(&exchange).unwrap();
    let after = tenant.batches[212].1;
    assert!(summary.start >= floor.position || summary.start.next_sequence == 0);
    assert_eq!(
        tenant.listed(tenant.proof(&[lane(4)], after), lane(4), after),
        Ok(tenant.expected(lane(4), after, &summary))
    );
    // The summary says nothing about the expired batches.
    let from_start = tenant.listed(tenant.proof(&[lane(4)], Point::START), lane(4), Point::START);
    assert_eq!(from_start, Ok((Vec::new(), Point::START)));
}

/// Run it with `--ignored` to write the vectors anew. The keys of the provider are random, so their bytes change.
#[tokio::test(start_paused = true)]
#[ignore = "it writes a file of the repository"]
async fn write_the_vectors() {
    let mut tenant = Tenant::new(FOREVER_MS).await;
    tenant.write(mixed(70, 0)).await;
    tenant.restart().await;
    tenant.write(mixed(70, 0)).await;
    summarize(&tenant.world.exchange(tenant.id)).unwrap();
    let (after, own) = (tenant.batches[2].1, lane(2));
    let proof = tenant.proof(&[own], after);
    let changed = |change: &dyn Fn(&mut SummaryProof, &mut LaneSeries)| {
        let (mut proof, mut series) = (proof.clone(), proof.opening.lanes[0].clone());
        change(&mut proof, &mut series);
        proof.opening.lanes = List::new(vec![series]).unwrap();
        proof
    };
    let empty = || SeriesProof { count: 0, leaves: List::EMPTY, hashes: List::EMPTY };
    // This proof hides the lane in one of its nodes.
    let mut hiding = tenant.proof(&[], after);
    hiding.opening.lanes = List::new(vec![LaneSeries { lane_id: own, series: empty() }]).unwrap();
    let other_history = Point { digest: lane(1), ..after };
    let cases = [
        ("a lane in two epochs", proof.clone(), own, after),
        ("an absent lane", tenant.proof(&[lane(14)], Point::START), lane(14), Point::START),
        ("a reader of another history", proof.clone(), own, other_history),
        ("a proof that leaves out the first batches", tenant.proof(&[own], tenant.batches[100].1), own, Point::START),
        ("a changed signature", changed(&|proof, _| proof.summary.signature.0[0] ^= 1), own, after),
        ("a later end", changed(&|proof, _| proof.summary.end.next_sequence += 1), own, after),
        ("a smaller count", changed(&|_, lane| lane.series.count -= 1), own, after),
        (
            "a missing entry",
            changed(&|_, it| it.series.leaves = List::new(it.series.leaves[1..].to_vec()).unwrap()),
            own,
            after,
        ),
        ("a present lane as an empty one", changed(&|_, lane| lane.series = empty()), own, after),
        ("an absent lane under a node", hiding, own, after),
    ];
    let cases = cases.map(|(name, proof, lane, after)| {
        let text = |point: &Point| hex::encode(point.to_bytes());
        let shown = tenant.listed(proof.clone(), lane, after);
        serde_json::json!({
            "name": name,
            "proof": hex::encode(proof.to_bytes()),
            "lane": lane.to_string(),
            "after": text(&after),
            "verdict": shown.as_ref().map_or_else(|error| error.code(), |_| "accepted"),
            "listed": shown.as_ref().ok().map(|(listed, _)| listed.iter().map(text).collect::<Vec<_>>()),
            "through": shown.as_ref().ok().map(|(_, end)| text(end)),
        })
    });
    let file = serde_json::json!({ "authority": authority_key().to_string(), "streamId": tenant.id.to_string(), "cases": cases });
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../pkg/test/vectors/summary.json");
    std::fs::write(path, serde_json::to_string_pretty(&file).unwrap() + "\n").unwrap();
}
