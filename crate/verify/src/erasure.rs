//! A missing payload needs the owner's signed order (`spec/ERASURE.md`).

use remuda_wire::delivery::RecordDelivery;
use remuda_wire::erasure::Order;
use remuda_wire::verdict::{AdmissionRefused, Refusal, VerifyError};
use remuda_wire::Bytes32;

use crate::signature::verify_signature;

/// Checks that the stream's authority has signed an order.
///
/// # Errors
/// [`AdmissionRefused::ErasureAuthority`] without that key, and [`VerifyError::ErasureOrder`].
pub fn check_order(authority: Option<&Bytes32>, order: &Order) -> Result<(), Refusal> {
    let key = authority.ok_or(AdmissionRefused::ErasureAuthority)?;
    verify_signature(key, &order.statement(), &order.signature).map_err(|_| VerifyError::ErasureOrder.into())
}

/// Checks that a record has its payload, or an order that covers it. The signature of `accepted` was checked before.
///
/// # Errors
/// [`VerifyError::ErasureScope`], then those of [`check_order`].
pub fn check_erasure(
    authority: Option<&Bytes32>,
    record: &RecordDelivery,
    accepted: Option<&Order>,
) -> Result<(), Refusal> {
    let Some(order) = record.payload.order() else { return Ok(()) };
    if !order.covers(record.record_id, &record.header, &|| record.payload.hash()) {
        return Err(VerifyError::ErasureScope.into());
    }
    if accepted == Some(order) {
        return Ok(());
    }
    check_order(authority, order)
}

/// The order that a record carries. Any member can append such bytes, so they count only with the authority's signature.
pub fn signed_order(authority: Option<&Bytes32>, record: &RecordDelivery) -> Option<Order> {
    Order::in_record(&record.header, &record.payload).filter(|order| check_order(authority, order).is_ok())
}
