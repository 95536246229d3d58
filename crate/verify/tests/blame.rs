//! An audit blames the signer only for a break between receipts that it signed as neighbours.

use remuda_testkit::builder::Provider;
use remuda_verify::audit::{AuditDetails, AuditVerdict};
use remuda_wire::audit::AuditItem;
use remuda_wire::frame::ServerMessage;
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::request::SubscriptionSource;
use remuda_wire::scope::{LaneScope, LaneSet};

use crate::audit_details::File;
use crate::support::OTHER;

/// Audits the honest replay after the provider has changed and signed its last receipt.
fn audit(is_scoped: bool, change: fn(&mut AppendReceipt)) -> AuditDetails {
    let (mut file, mut lanes) = (File::sample("honest-standard"), Vec::new());
    file.change_frames(|message| {
        let ServerMessage::Delivery(record) = message else { return };
        let receipt = record.append_receipt.as_mut().expect("a receipt");
        lanes.push(receipt.lane_id);
        if receipt.record_id.sequence() == 3 {
            change(receipt);
        }
        receipt.signature = Provider::new().sign(receipt);
    });
    let mut reads = file.head.chain.to_vec();
    for stream in reads.iter_mut().filter_map(|read| read.stream.as_mut()) {
        stream.provider_signing_key = Provider::new().public_key();
    }
    file.head.chain = remuda_wire::List::new(reads).expect("few reads");
    if is_scoped {
        let AuditItem::Subscription(request) = &mut file.items[0] else { unreachable!() };
        let SubscriptionSource::StandardReplay(source) = &mut request.source else { unreachable!() };
        lanes.sort_unstable();
        lanes.dedup();
        source.scope = LaneScope::Set(LaneSet::new(lanes).expect("sorted").expect("lanes"));
    }
    let (report, details) = file.audit();
    assert_eq!((report.verdict, details.has_lane_replay), (AuditVerdict::Violations, is_scoped));
    details
}

#[test]
fn a_broken_link_in_a_whole_replay_is_the_signers_fault() {
    assert_eq!(audit(false, |receipt| receipt.previous_global_receipt = OTHER).signed_faults.len(), 1);
    assert_eq!(audit(false, |receipt| receipt.previous_lane_receipt = OTHER).signed_faults.len(), 1);
}

#[test]
fn a_broken_link_in_a_lane_replay_could_be_a_deleted_record() {
    assert!(audit(true, |receipt| receipt.previous_lane_receipt = OTHER).signed_faults.is_empty());
}
