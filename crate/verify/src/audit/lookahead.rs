//! The costly checks that need no earlier item, so that other threads can do them: signatures and lane proofs.
//!
//! Only successes are passed on. The auditor repeats every other check, so it alone finds faults.

use alloc::vec::Vec;

use remuda_wire::chain::BrokerState;
use remuda_wire::checkpoint::LaneProof;
use remuda_wire::context::SigningContext;
use remuda_wire::frame::{ServerFrame, ServerMessage};
use remuda_wire::signed::digest;
use remuda_wire::{object, Bytes32, Canonical, Signature, Signed, Writer};

use super::feed::{Feed, Item, Sink};
use crate::fast::candidate_roots;
use crate::signature::{PublicKey, TableSize, ValidSignature};

object! {
    /// An item's valid signature, and the root that its lane proofs fold to.
    pub struct Precomputed {
        item: u64,
        digest: Bytes32,
        signature: Signature,
        key: Bytes32,
        lane_map_root: Option<Bytes32>,
    }
}

/// Precomputes part of a file for [`super::Auditor::push_precomputed`].
#[derive(Debug, Default)]
pub struct Lookahead {
    feed: Feed,
    work: Work,
}

#[derive(Debug, Default)]
struct Work {
    key: Option<PublicKey>,
    is_assigned: bool,
    items: Vec<(u64, Vec<LaneProof>)>,
    /// One for each of `items`.
    signed: Vec<(Bytes32, Signature)>,
}

impl Lookahead {
    /// Takes every chunk that the auditor takes. For an assigned chunk it returns the results of the items that end in it.
    pub fn push(&mut self, chunk: &[u8], is_assigned: bool) -> Vec<u8> {
        self.work.is_assigned = is_assigned;
        self.feed.push(chunk, &mut self.work);
        let (items, signed) = (core::mem::take(&mut self.work.items), core::mem::take(&mut self.work.signed));
        let valid = self.work.key.as_ref().map(|key| key.verify_ahead(&signed)).unwrap_or_default();
        let valid: Vec<_> = items.iter().zip(valid).filter_map(|(item, valid)| Some((item, valid?))).collect();
        let roots = candidate_roots(&valid.iter().map(|((_, proofs), _)| &proofs[..]).collect::<Vec<_>>());
        let mut writer = Writer::new();
        for ((&(item, _), ValidSignature { digest, signature, key }), lane_map_root) in valid.into_iter().zip(roots) {
            Precomputed { item, digest, signature, key, lane_map_root }.encode(&mut writer);
        }
        writer.into_bytes()
    }
}

impl Sink for Work {
    fn start(&mut self, _: SigningContext, _: Bytes32) {}

    /// Each result names this key, so a read that the auditor refuses can only waste work.
    fn chain_read(&mut self, read: BrokerState) {
        if self.key.is_none() {
            self.key = read.stream.and_then(|stream| PublicKey::from_signing_key(&stream.provider_signing_key));
            self.key.iter().for_each(|key| key.prepare(TableSize::Large));
        }
    }

    fn item(&mut self, number: usize, item: Item<'_>) {
        let (true, Ok(number)) = (self.is_assigned, u64::try_from(number)) else { return };
        let mut add = |object: &dyn Signed, proofs| {
            self.items.push((number, proofs));
            self.signed.push((digest(object), *object.signature()));
        };
        match item {
            Item::Held(object) => add(object.signed(), Vec::new()),
            Item::ServerFrame(bytes) => match ServerFrame::from_bytes(bytes).map(|frame| frame.0) {
                Ok(ServerMessage::Checkpoint(frame)) => add(&frame.receipt, frame.lanes.into_vec()),
                Ok(ServerMessage::BrokerEpochTransition(transition)) => add(&transition, Vec::new()),
                Ok(ServerMessage::Delivery(record)) => record.append_receipt.iter().for_each(|it| add(it, Vec::new())),
                _ => {}
            },
            Item::Subscription(_) | Item::Snapshot { .. } | Item::Claim(_) | Item::Page(_) => {}
        }
    }
}
