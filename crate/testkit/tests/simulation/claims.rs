//! Signed claims in recordings: true ones accuse nobody, and false ones are evidence.

use remuda_client::SubscriptionSpec;
use remuda_dev_provider::settings::{Class, Settings};
use remuda_verify::audit::{audit, AuditOptions, Auditor, Comparison};
use remuda_wire::audit::{AuditHead, AuditItem};
use remuda_wire::claim::HeadClaim;
use remuda_wire::frame::{ServerFrame, ServerMessage};
use remuda_wire::range::StreamPoint;
use remuda_wire::{Canonical, List, Reader};

use super::honest::three_lanes;
use super::provider::settings;
use super::recordings::{start, stop, ROOMY};
use super::world::{simulate, World};

#[derive(Clone)]
struct File {
    head: AuditHead,
    items: Vec<AuditItem>,
}

impl File {
    fn bytes(&self) -> Vec<u8> {
        let count = u32::try_from(self.items.len()).unwrap().to_bytes();
        [self.head.to_bytes(), count].into_iter().chain(self.items.iter().map(Canonical::to_bytes)).flatten().collect()
    }

    fn codes(&self) -> Vec<&'static str> {
        let report = audit(&self.bytes());
        let findings = report.findings.iter().map(|it| it.refusal.code());
        let mut codes: Vec<_> = findings.chain(report.evidence.iter().map(|it| it.code.code())).collect();
        codes.dedup();
        codes
    }

    fn last_claim(&self) -> HeadClaim {
        let claim = |item: &AuditItem| if let AuditItem::Claim(claim) = item { Some(claim.clone()) } else { None };
        self.items.iter().rev().find_map(claim).expect("a claim")
    }

    fn with(&self, item: AuditItem) -> Self {
        Self { head: self.head.clone(), items: [self.items.clone(), vec![item]].concat() }
    }
}

/// Records three lanes. A restart before the end gives the recording a claim about their records.
async fn record(world: &mut World) -> File {
    let scope = world.provider.scope(3);
    let spec = if world.provider.is_fast() { three_lanes(world) } else { SubscriptionSpec::StandardReplay(scope) };
    let client = world.open_client(vec![spec.clone()]);
    world.run_for(500).await;
    start(world, client, &spec, ROOMY);
    for round in 0..4 {
        world.run_for(3_000).await;
        for lane in spec.scope().lanes().unwrap() {
            world.append(client, *lane);
            world.run_for(200).await;
        }
        if round == 2 {
            world.provider.stop().await;
            world.provider.restart();
            world.run_for(30_000).await;
        }
    }
    world.run_for(1_000).await;
    let bytes = stop(world, client).file;
    let mut reader = Reader::new(&bytes);
    let head = AuditHead::read(&mut reader);
    File { head, items: (0..u32::read(&mut reader)).map(|_| AuditItem::read(&mut reader)).collect() }
}

fn falsified(world: &World, file: &File, change: impl FnOnce(&mut HeadClaim)) -> AuditItem {
    let mut claim = file.last_claim();
    change(&mut claim);
    claim.signature = world.provider.sign(&claim);
    AuditItem::Claim(claim)
}

fn hide_first_lane(claim: &mut HeadClaim) {
    let mut lanes = claim.lanes.to_vec();
    lanes[0].head = StreamPoint::START;
    claim.lanes = List::new(lanes).unwrap();
}

#[test]
fn a_false_head_floor_or_lane_is_evidence() {
    for class in [Class::Fast, Class::Standard] {
        simulate(Settings { class, ..settings() }, 70, async |world| {
            let file = record(world).await;
            assert_eq!(file.codes(), [""; 0]);

            let hidden = falsified(world, &file, hide_first_lane);
            assert_eq!(file.with(hidden.clone()).codes(), ["evidence/false-claim"]);
            let before = File { items: [vec![hidden], file.items.clone()].concat(), ..file.clone() };
            assert_eq!(before.codes(), ["evidence/false-claim"]);

            let stale = falsified(world, &file, |claim| {
                (claim.head, claim.as_of_ms, claim.lanes) = (StreamPoint::START, u64::MAX, List::EMPTY);
            });
            assert_eq!(file.with(stale).codes(), ["evidence/stale-head"]);

            let expired = falsified(world, &file, |claim| {
                (claim.floor, claim.head, claim.as_of_ms) = (StreamPoint::START.next(), StreamPoint::START.next(), 0);
            });
            let honest = AuditItem::Claim(file.last_claim());
            assert_eq!(file.with(expired).with(honest).codes(), ["evidence/floor-regression"]);

            let mut forged = file.last_claim();
            hide_first_lane(&mut forged);
            assert_eq!(file.with(AuditItem::Claim(forged)).codes(), ["verify/signature"]);
        });
    }
}

#[test]
fn a_lane_that_is_withheld_from_a_standard_replay_leaves_a_trace() {
    simulate(Settings { class: Class::Standard, ..settings() }, 71, async |world| {
        let whole = record(world).await;
        let lane = whole.last_claim().lanes[0].lane_id;
        let mut victim = whole.clone();
        victim.items.retain(|item| match item {
            AuditItem::ServerFrame(bytes) => !matches!(
                ServerFrame::from_bytes(bytes).unwrap().0,
                ServerMessage::Delivery(record) if record.header.lane_id == lane
            ),
            AuditItem::Held(_) => false,
            _ => true,
        });
        assert_eq!(victim.codes(), ["verify/lane-withheld"]);

        // If the provider's claims hide the lane too, another member's recording convicts it.
        victim.items.retain(|item| !matches!(item, AuditItem::Claim(_)));
        let victim = victim.with(falsified(world, &whole, hide_first_lane));
        assert_eq!(victim.codes(), [""; 0]);
        let mut options = AuditOptions { comparison: Comparison::across_files(), ..AuditOptions::default() };
        let mut forks = Vec::new();
        for file in [victim, whole] {
            let mut auditor = Auditor::with_options(options);
            auditor.push(&file.bytes());
            let (_, details, comparison) = auditor.finish_with_details();
            forks = details.forks;
            options = AuditOptions { comparison, ..AuditOptions::default() };
        }
        assert_eq!(forks.first().map(|fork| (fork.code.code(), fork.file)), Some(("evidence/false-claim", 0)));
    });
}
