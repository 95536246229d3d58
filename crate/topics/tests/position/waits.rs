//! STR-076: the healthy wait.

use remuda_topics::position::dependency::ReferenceWaits;
use remuda_topics::position::limits::IDENTITY_REFERENCE_WAIT_MS;
use remuda_topics::position::processor::IdentityReference;

use super::support::{identity, place};

#[test]
fn only_healthy_time_counts() {
    let reference = IdentityReference { inbox: identity(1), at: place(5) };
    let mut waits = ReferenceWaits::default();
    waits.handle_time(0, true);
    waits.require(reference);
    waits.handle_time(6_000, true);
    waits.handle_time(7_000, false);
    waits.handle_time(32_000, true);
    assert!(waits.invalid().is_empty(), "connected for 7 of 32 seconds");
    waits.handle_time(31_000, true);
    waits.handle_time(31_000 + IDENTITY_REFERENCE_WAIT_MS - 7_001, true);
    assert!(waits.invalid().is_empty());
    waits.handle_time(31_000 + IDENTITY_REFERENCE_WAIT_MS - 7_000, true);
    assert_eq!(waits.invalid().into_iter().collect::<Vec<_>>(), [reference]);
    waits.settle(&reference);
    assert!(waits.invalid().is_empty());
}
