//! Checkpoints that were checked together get the verdicts that they would get alone.

use remuda_testkit::builder::Provider;
use remuda_verify::authentic::KeySource;
use remuda_verify::checkpoint_batch::CheckpointBatch;
use remuda_verify::fast::{FastState, FastSubscription, FastSubscriptionConfig, Verification};
use remuda_verify::signature::{PublicKey, TableSize};
use remuda_wire::checkpoint::CheckpointFrame;
use remuda_wire::context::FinalizedView;
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes32, List};

use crate::support::{code, own_key, OTHER};

struct Batched(PublicKey, CheckpointBatch);

impl KeySource for Batched {
    fn key_at(&self, _: &FinalizedView) -> Option<&PublicKey> {
        Some(&self.0)
    }

    fn checkpoint_batch(&self) -> Option<&CheckpointBatch> {
        Some(&self.1)
    }
}

/// Two checkpoints without a record of the reader's lane.
fn frames() -> [CheckpointFrame; 2] {
    let mut provider = Provider::new();
    let lane = provider.lane(9);
    [1, 2].map(|lanes| provider.commit(provider.records(2, 8, lanes)).checkpoint(OTHER, &[lane]))
}

fn checked(frames: &[&CheckpointFrame]) -> Batched {
    let key = own_key().0.unwrap();
    key.prepare(TableSize::Large);
    let mut batch = CheckpointBatch::EMPTY;
    batch.check(&mut frames.iter().copied(), &key);
    Batched(key, batch)
}

fn verdict(frame: &CheckpointFrame, keys: &impl KeySource) -> &'static str {
    let provider = Provider::new();
    let config = FastSubscriptionConfig {
        context: provider.context,
        stream_id: provider.stream_id,
        encrypted: false,
        authority: None,
        subscription_id: OTHER,
        verification: Verification::ScopedProofs(LaneScope::Exact(provider.lane(9))),
    };
    code(FastSubscription::<()>::new(config, FastState::default()).handle_checkpoint(frame.clone(), keys))
}

#[test]
fn a_checked_signature_is_not_checked_again() {
    let [first, second] = frames();
    let keys = checked(&[&first, &second]);
    let judged = keys.0.judged();
    assert_eq!(verdict(&first, &keys), "ok");
    assert_eq!(keys.0.judged(), judged);
}

#[test]
fn a_batch_vouches_only_for_its_own_receipts_proofs_and_key() {
    let [first, second] = frames();
    let mut forged_receipt = first.clone();
    forged_receipt.receipt.committed_at_ms += 1;
    let foreign_proof = CheckpointFrame { lanes: second.lanes.clone(), ..first.clone() };
    let no_proof = CheckpointFrame { lanes: List::new(Vec::new()).unwrap(), ..first.clone() };
    for lie in [&forged_receipt, &foreign_proof, &no_proof] {
        let alone = verdict(lie, &own_key());
        assert_ne!(alone, "ok");
        assert_eq!(verdict(lie, &checked(&[&first, &second])), alone);
        assert_eq!(verdict(lie, &checked(&[lie, &first, &second])), alone);
    }

    let stranger = Bytes32(ed25519_dalek::SigningKey::from_bytes(&[201; 32]).verifying_key().to_bytes());
    let rotated = Batched(PublicKey::parse(&stranger).unwrap(), checked(&[&first]).1);
    assert_eq!(verdict(&first, &rotated), "verify/signature");
}
