//! A consumer without a cursor, which needs none of the group's finished work.
//!
//! CIP-39 has no request for that, so the subscription's id carries it. A provider may answer such an id with `CursorTooOld`
//! and a signed anchor that lies before every dead letter that it keeps. Other providers ignore it, and send the whole chain.

use remuda_wire::Bytes32;

const MARK: &[u8] = b"newcomer";

/// `subscription_id` with the mark in its first bytes.
pub fn mark_newcomer(mut subscription_id: Bytes32) -> Bytes32 {
    subscription_id.0.iter_mut().zip(MARK).for_each(|(byte, mark)| *byte = *mark);
    subscription_id
}

/// Whether an id has the mark.
pub fn is_newcomer(subscription_id: &Bytes32) -> bool {
    subscription_id.0.starts_with(MARK)
}
