//! Lies about erased records.

use anyhow::Result;
use ed25519_dalek::Signer;
use remuda_broker::env::Env;
use remuda_broker::erasure;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::erasure::{NamedRecord, Order, Target};
use remuda_wire::payload::Erased;
use remuda_wire::preimage::{erased_record_digest, keccak256};
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordKind;
use remuda_wire::{Bytes32, List, Payload, Signature};

use super::{Liar, Lie};
use crate::keys::DevKeys;

/// Drops a member's payload, which the owner has not ordered.
pub(super) fn bend(liar: &Liar, keys: &DevKeys, env: &Env, delivery: &mut RecordDelivery) -> Result<()> {
    let RecordDelivery { header, payload, record_id, .. } = delivery;
    if header.kind != RecordKind::Application {
        return Ok(());
    }
    let payload_hash = payload.hash();
    if liar.tells(Lie::EraseAnotherRecord) && !liar.tells(Lie::EraseWithoutOrder) && !keys.owns(&env.stream()) {
        return reuse_order(liar, env, payload);
    }
    let (signer, ordered_hash) = if liar.commits(Lie::EraseWithoutOrder) {
        (keys.stranger.clone(), payload_hash)
    } else if liar.commits(Lie::EraseAnotherRecord) {
        (keys.authority(), keccak256(&payload_hash.0))
    } else {
        return Ok(());
    };
    let named =
        NamedRecord { place: StreamPoint::before(*record_id), digest: erased_record_digest(header, &ordered_hash) };
    let mut order = Order {
        stream_id: header.stream_id,
        lane_id: header.lane_id,
        at_ms: 0,
        target: Target::Records(List::new(vec![named])?),
        asker: None,
        signature: Signature::ZERO,
    };
    order.signature = Signature(signer.sign(&order.statement()).to_bytes());
    *payload = Payload::Erased(Box::new(Erased { payload_hash, order }));
    Ok(())
}

/// The provider cannot sign for an application, so it needs an order that the owner has given for another record.
fn reuse_order(liar: &Liar, env: &Env, payload: &mut Payload) -> Result<()> {
    let order = erasure::page(&*env.store, Bytes32::ZERO)?.pop();
    if let Some(order) = order.filter(|_| payload.order().is_none() && liar.commits(Lie::EraseAnotherRecord)) {
        *payload = Payload::Erased(Box::new(Erased { payload_hash: payload.hash(), order }));
    }
    Ok(())
}
