//! One `DeadLetters` subscription as its verifier (§13.1): records that came back from nowhere but the log.

use remuda_wire::delivery::{DeliveryOf, RecordDelivery};
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::verdict::{ProtocolViolation, Refusal};
use remuda_wire::Bytes32;

use super::GroupName;
use crate::authentic::{Authority, KeySource, Verified};
use crate::record_shape::{check_record, StreamShape};

/// One dead-letter subscription as its verifier. That a record is a dead letter its group's chain says, and nothing here.
#[derive(Clone, Debug)]
pub struct DeadLetterSubscription {
    /// The group.
    pub group: GroupName,
    /// What records look like.
    pub shape: StreamShape,
    /// The subscription.
    pub subscription_id: Bytes32,
}

impl DeadLetterSubscription {
    /// Judges a record. Answers its receipt.
    ///
    /// # Errors
    /// In this order: [`ProtocolViolation::UnknownSubscription`], [`ProtocolViolation::UnexpectedFrame`] (a fast record, a lease),
    /// [`ProtocolViolation::OutOfScopeRecord`], [`Authority::authenticate`], [`check_record`].
    pub fn handle_delivery(
        &self,
        delivery: &RecordDelivery,
        keys: &impl KeySource,
    ) -> Result<Verified<AppendReceipt>, Refusal> {
        if delivery.subscription_id != self.subscription_id {
            return Err(ProtocolViolation::UnknownSubscription.into());
        }
        let GroupName { context, stream_id, lane_id, .. } = &self.group;
        let receipt = admit_dead_letter(delivery, lane_id)?;
        let receipt = Authority { context, stream_id, keys }.authenticate_append(*receipt)?;
        check_record(self.shape, delivery)?;
        Ok(receipt)
    }
}

/// Whether a record may be a dead letter of a group of this lane. Answers what is to be authenticated.
///
/// # Errors
/// The `protocol` part of [`DeadLetterSubscription::handle_delivery`].
pub(crate) fn admit_dead_letter<'d>(
    delivery: &'d RecordDelivery,
    lane_id: &Bytes32,
) -> Result<&'d AppendReceipt, Refusal> {
    let DeliveryOf::Standard { receipt, lease: None, .. } = delivery.class()? else {
        return Err(ProtocolViolation::UnexpectedFrame.into());
    };
    if delivery.header.lane_id != *lane_id {
        return Err(ProtocolViolation::OutOfScopeRecord.into());
    }
    Ok(receipt)
}
