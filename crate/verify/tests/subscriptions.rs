//! What subscriptions remember between frames.

use remuda_testkit::builder::{GroupReceipts, Provider};
use remuda_verify::authentic::{Authority, KeySource};
use remuda_verify::fast::{FastState, FastSubscription, FastSubscriptionConfig, Verification};
use remuda_verify::group::{DeadLetterSubscription, GroupChain, GroupName};
use remuda_verify::receipt_batch::ReceiptBatch;
use remuda_verify::record_shape::StreamShape;
use remuda_verify::signature::{PublicKey, TableSize};
use remuda_verify::standard::{StandardReplayConfig, StandardState, StandardSubscription};
use remuda_wire::chain::Purpose;
use remuda_wire::context::FinalizedView;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::frame::{ServerFrame, ServerMessage};
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::retention::StandardRetentionAnchor;
use remuda_wire::scope::{LaneScope, LaneSet};
use remuda_wire::{Bytes32, ProviderEpoch, Signature, Signed};

use crate::support::{bytes, code, object, own_key, vector, OTHER};

/// A replay from the start, and its first two records of different lanes.
fn replay() -> (StandardReplayConfig, [RecordDelivery; 2]) {
    let input = vector("append", "append_chain/accept-any-1");
    let mut records = input["frames"].as_array().expect("frames").iter().map(|frame| {
        let ServerMessage::Delivery(record) = ServerFrame::from_bytes(&bytes(frame)).expect("a frame").0 else {
            unreachable!()
        };
        record
    });
    let first = records.next().expect("a record");
    let second = records.find(|record| record.header.lane_id != first.header.lane_id).expect("another lane");
    let mut lanes = vec![first.header.lane_id, second.header.lane_id];
    lanes.sort_unstable();
    let config = StandardReplayConfig {
        context: object(&input["context"]),
        stream_id: object(&input["stream_id"]),
        shape: StreamShape { purpose: Purpose::Main, encrypted: input["encrypted"] == true, authority: None },
        subscription_id: first.subscription_id,
        scope: LaneScope::Set(LaneSet::new(lanes).expect("sorted").expect("lanes")),
    };
    (config, [first, second])
}

fn signed(mut record: RecordDelivery) -> RecordDelivery {
    let receipt = record.append_receipt.as_mut().expect("a receipt");
    receipt.signature = Provider::new().sign(receipt);
    record
}

struct Batched(PublicKey, ReceiptBatch);

impl KeySource for Batched {
    fn key_at(&self, _: &FinalizedView) -> Option<&PublicKey> {
        Some(&self.0)
    }

    fn receipt_batch(&self) -> Option<&ReceiptBatch> {
        Some(&self.1)
    }
}

#[test]
fn a_batch_vouches_only_for_its_own_receipts_key_and_stream() {
    let (config, records) = replay();
    let [good, second] = records.map(|record| signed(record).append_receipt.unwrap());
    let forged = AppendReceipt { payload_hash: OTHER, ..second };
    let key = own_key().0.unwrap();
    key.prepare(TableSize::Large);
    let keys = Batched(key.clone(), ReceiptBatch::check(&[&good, &forged], &key));
    let authority = Authority { context: &config.context, stream_id: &config.stream_id, keys: &keys };
    let judged = key.judged();
    assert_eq!(authority.authenticate_append(good).unwrap().digest(), good.digest());
    assert_eq!(key.judged(), judged, "the signature is not checked again");

    assert_eq!(code(authority.authenticate_append(forged)), "verify/signature");
    assert_eq!(code(authority.authenticate_append(second)), "ok");
    assert_eq!(code(authority.authenticate_append(AppendReceipt { payload_hash: OTHER, ..good })), "verify/signature");
    assert_eq!(code(Authority { stream_id: &OTHER, ..authority }.authenticate_append(good)), "verify/stream-mismatch");
    let stranger = Bytes32(ed25519_dalek::SigningKey::from_bytes(&[201; 32]).verifying_key().to_bytes());
    let rotated = Batched(PublicKey::parse(&stranger).unwrap(), keys.1.clone());
    assert_eq!(code(Authority { keys: &rotated, ..authority }.authenticate_append(good)), "verify/signature");
}

#[test]
fn after_the_first_record_of_a_stream_every_new_lane_begins_at_its_genesis() {
    let (config, [first, mut second]) = replay();
    second.append_receipt.as_mut().unwrap().previous_lane_receipt = OTHER;
    let mut subscription = StandardSubscription::new(config, StandardState::after(None));
    assert_eq!(code(subscription.handle_delivery(&signed(first), (), &own_key())), "ok");
    assert_eq!(code(subscription.handle_delivery(&signed(second), (), &own_key())), "verify/lane-chain");
    assert_eq!(subscription.waiting(), 1);
    assert_eq!(subscription.take_segment().unwrap().records().len(), 1);
    assert_eq!(subscription.waiting(), 0);
}

#[test]
fn a_dead_letter_belongs_to_its_subscription() {
    let (StandardReplayConfig { context, stream_id, shape, subscription_id, .. }, [record, _]) = replay();
    let group = GroupName { context, stream_id, lane_id: record.header.lane_id, group_id: OTHER };
    for (subscription_id, expected) in [(subscription_id, "ok"), (OTHER, "protocol/unknown-subscription")] {
        let subscription = DeadLetterSubscription { group: group.clone(), shape, subscription_id };
        assert_eq!(code(subscription.handle_delivery(&signed(record.clone()), &own_key())), expected);
    }
}

#[test]
fn only_an_anchor_of_the_whole_stream_gives_the_global_tail() {
    let provider = Provider::new();
    let authority = Authority { context: &provider.context, stream_id: &provider.stream_id, keys: &own_key() };
    for (lane_id, tail) in [(None, Some(OTHER)), (Some(OTHER), None)] {
        let mut anchor = StandardRetentionAnchor {
            context: provider.context.clone(),
            served_at: provider.view.clone(),
            stream_id: provider.stream_id,
            provider_epoch: ProviderEpoch,
            lane_id,
            first_retained_sequence: 5,
            previous_global_receipt: OTHER,
            previous_lane_receipt: lane_id,
            committed_at_ms: 1,
            signature: Signature::ZERO,
        };
        anchor.signature = provider.sign(&anchor);
        let anchor = authority.authenticate(anchor).unwrap().held().into_standard_anchor().unwrap();
        assert_eq!(StandardState::from_anchor(&anchor, &LaneScope::Any).global_tail, tail);
    }
}

fn full_stream(state: FastState) -> FastSubscription<()> {
    let Provider { context, stream_id, .. } = Provider::new();
    let config = FastSubscriptionConfig {
        context,
        stream_id,
        encrypted: false,
        authority: None,
        subscription_id: OTHER,
        verification: Verification::FullStream,
    };
    FastSubscription::new(config, state)
}

#[test]
fn a_fast_subscription_forgets_its_position_when_told() {
    let mut subscription = full_stream(FastState { tail: Some(OTHER), ..FastState::default() });
    subscription.forget();
    assert_eq!((subscription.discard_waiting(), subscription.state().tail), (0, None));
}

#[test]
fn the_segments_of_a_group_follow_each_other() {
    let mut receipts = GroupReceipts::new(Provider::new(), OTHER);
    let mut chain = GroupChain::new(receipts.name(), None);
    let mut last = None;
    for _ in 0..2 {
        assert_eq!((chain.cursor(), chain.segment_after()), (last, last));
        assert!(chain.take_segment().is_none());
        let (receipt, config) = receipts.advance().unwrap();
        chain.apply_mutation(&receipt, Some(&config)).unwrap();
        assert_eq!(chain.take_segment().unwrap().after(), last);
        last = Some(receipt.digest());
    }
    chain.reopen_segment(None);
    assert_eq!(chain.take_segment().unwrap().after(), None);
}

#[test]
fn the_records_of_one_batch_share_an_epoch_even_before_any_is_adopted() {
    let mut provider = Provider::new();
    let lanes = provider.lanes(1);
    let mut subscription = full_stream(FastState::default());
    provider.restart(0);
    provider.restart(0);
    let before = provider.commit(provider.records(3, 8, 1));
    provider.restart(0);
    let after = provider.commit(provider.records(3, 8, 1));
    let frames = before.frames(OTHER, &lanes).take(2).chain(after.frames(OTHER, &lanes).nth(2));
    let accepted = frames.map(|frame| {
        let ServerMessage::Delivery(record) = ServerFrame::from_bytes(&frame).unwrap().0 else { unreachable!() };
        subscription.handle_delivery(&record, ()).is_ok()
    });
    assert_eq!(accepted.collect::<Vec<_>>(), [true, true, false]);
    assert_eq!(subscription.discard_waiting(), 2);
}
