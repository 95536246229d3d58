//! The default budget admits every legal batch (§4.2).

use std::rc::Rc;

use remuda_position::memory::MemoryStore;
use remuda_position::{AdmissionBudget, Boundary, DeliveredRecord, PositionKey, Store};
use remuda_testkit::builder::Provider;
use remuda_verify::authentic::OneKey;
use remuda_verify::fast::{FastState, FastSubscription, FastSubscriptionConfig, Verification};
use remuda_verify::signature::PublicKey;
use remuda_wire::bound::MAX_BATCH_PAYLOAD_BYTES;
use remuda_wire::frame::{ServerFrame, ServerMessage};
use remuda_wire::Bytes32;

use super::model::now;

/// The largest batch is too slow to hash here. A record in a row of its own has the most overhead.
#[test]
fn each_record_of_the_largest_batch_fits_its_share_of_the_budget() {
    let whole = AdmissionBudget::default();
    let share = AdmissionBudget { max_items: 1, max_bytes: whole.max_bytes / whole.max_items };
    let payload_bytes = usize::try_from(MAX_BATCH_PAYLOAD_BYTES).expect("256 MiB") / whole.max_items;

    let mut provider = Provider::new();
    let batch = provider.commit(provider.records(1, payload_bytes, 1));
    let subscription_id = Bytes32([1; 32]);
    let config = FastSubscriptionConfig {
        context: provider.context,
        stream_id: provider.stream_id,
        encrypted: false,
        authority: None,
        subscription_id,
        verification: Verification::FullStream,
    };
    let frame = batch.frames(subscription_id, &[provider.lane(0)]).next().expect("a record");
    let ServerMessage::Delivery(record) = ServerFrame::from_bytes(&frame).expect("a frame").0 else {
        panic!("a record")
    };
    let mut subscription = FastSubscription::new(config, FastState::default());
    subscription.handle_delivery(&record, DeliveredRecord::new(Rc::new(record.clone()))).expect("an honest record");
    let keys = OneKey(PublicKey::from_signing_key(&provider.public_key()));
    let verified =
        subscription.handle_checkpoint(batch.checkpoint(subscription_id, &[]), &keys).expect("an honest batch");

    let fence = now(MemoryStore::default().take_fence()).expect("ownership");
    let planned = Boundary::empty(PositionKey(subscription_id)).plan(verified, fence, &share);
    assert!(planned.expect("within the budget").is_some());
}
