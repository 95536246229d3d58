//! What an audit says beyond its verdict: the signer, the covered range, blame and forks between files.

use remuda_verify::audit::{AuditDetails, AuditOptions, AuditReport, AuditVerdict, Auditor, Comparison, Fork};
use remuda_wire::audit::{AuditHead, AuditItem};
use remuda_wire::frame::{ServerFrame, ServerMessage};
use remuda_wire::group::DeliveryStateAction;
use remuda_wire::key::SigningPublicKey;
use remuda_wire::response::ResponseBody;
use remuda_wire::{Bytes, Canonical, List, Reader};

use crate::support::{bytes, object, vector};

/// A sample of the auditor's page, taken apart.
#[derive(Clone)]
pub(crate) struct File {
    pub(crate) head: AuditHead,
    pub(crate) items: Vec<AuditItem>,
}

impl File {
    pub(crate) fn sample(name: &str) -> Self {
        let path = format!("{}/../../www/public/samples/{name}.audit", env!("CARGO_MANIFEST_DIR"));
        let bytes = std::fs::read(path).expect("a sample");
        let mut reader = Reader::new(&bytes);
        let head = AuditHead::read(&mut reader);
        let items = (0..u32::read(&mut reader)).map(|_| AuditItem::read(&mut reader)).collect();
        Self { head, items }
    }

    pub(crate) fn bytes(&self) -> Vec<u8> {
        let count = u32::try_from(self.items.len()).expect("few items").to_bytes();
        [self.head.to_bytes(), count].into_iter().chain(self.items.iter().map(Canonical::to_bytes)).flatten().collect()
    }

    pub(crate) fn change_frames(&mut self, mut change: impl FnMut(&mut ServerMessage)) {
        for item in &mut self.items {
            let AuditItem::ServerFrame(bytes) = item else { continue };
            let mut frame = ServerFrame::from_bytes(bytes).expect("a frame");
            change(&mut frame.0);
            *bytes = Bytes::new(frame.to_bytes()).expect("a small frame");
        }
    }

    pub(crate) fn audit(&self) -> (AuditReport, AuditDetails) {
        let (report, details, _) = run(&self.bytes(), AuditOptions::default());
        (report, details)
    }
}

fn run(bytes: &[u8], options: AuditOptions) -> (AuditReport, AuditDetails, Comparison) {
    let mut auditor = Auditor::with_options(options);
    auditor.push(bytes);
    auditor.finish_with_details()
}

#[test]
fn details_name_the_signer_and_the_verified_range() {
    let file = File::sample("honest-standard");
    let (_, details) = file.audit();
    assert_eq!(details.provider_key, file.head.chain[0].stream.as_ref().map(|stream| stream.provider_signing_key.0));
    assert_eq!(details.chain_reads, file.head.chain.iter().map(Canonical::to_bytes).collect::<Vec<_>>());
    let covered = details.continuity.covered();
    assert_eq!(covered.iter().map(|it| (it.first.next_sequence, it.last.next_sequence)).collect::<Vec<_>>(), [(0, 3)]);
    assert!(!details.has_unread_views && !details.has_lane_replay && details.late_start.is_none());
}

#[test]
fn a_missing_record_is_not_blamed_on_the_signer() {
    for name in ["dropped-record", "withheld-record", "skipped-batch"] {
        let (report, details) = File::sample(name).audit();
        assert_eq!((report.verdict, details.signed_faults), (AuditVerdict::Violations, vec![]), "{name}");
    }
    let mut file = File::sample("honest-standard");
    file.items.remove(1);
    assert_eq!(file.audit().1.late_start.map(|finding| finding.refusal.code()), Some("verify/global-chain"));
}

#[test]
fn a_fork_survives_a_trailing_byte() {
    let bytes = [File::sample("two-receipts").bytes(), vec![b'\n']].concat();
    let (report, details, _) = run(&bytes, AuditOptions::default());
    assert_eq!(report.verdict, AuditVerdict::Undecodable);
    assert_eq!(details.readable.expect("the readable part").evidence.len(), 1);
}

#[test]
fn a_fork_between_files_names_both_items() {
    let mut first = File::sample("two-receipts");
    let evidence = first.audit().0.evidence[0];
    let second = File { head: first.head.clone(), items: first.items.split_off(evidence.items[1]) };
    let (mut comparison, mut forks) = (Comparison::across_files(), Vec::new());
    for bytes in [File::sample("honest-snapshot").bytes(), Vec::new(), first.bytes(), second.bytes()] {
        let (_, details, next) = run(&bytes, AuditOptions { comparison, ..AuditOptions::default() });
        forks.extend(details.forks);
        comparison = next;
    }
    assert_eq!(forks, [Fork { code: evidence.code, file: 2, items: [evidence.items[0], 0] }]);
    assert!(!comparison.forgot());
}

#[test]
fn only_a_confirmed_key_stands_in_for_missing_chain_reads() {
    let mut file = File::sample("honest-standard");
    let provider_key = file.audit().1.provider_key.map(SigningPublicKey);
    file.head.chain = List::EMPTY;
    for (confirms_key, verdict) in [(true, AuditVerdict::Consistent), (false, AuditVerdict::Violations)] {
        let (report, details, _) =
            run(&file.bytes(), AuditOptions { confirms_key, provider_key, ..AuditOptions::default() });
        assert_eq!((report.verdict, details.has_unread_views), (verdict, confirms_key));
    }
}

#[test]
fn a_fork_is_located_within_its_own_file() {
    let mut first = File::sample("two-receipts");
    let [earlier, later] = first.audit().0.evidence[0].items;
    let second = File { head: first.head.clone(), items: first.items.split_off(later) };
    let before =
        File { head: first.head.clone(), items: vec![AuditItem::ServerFrame(Bytes::new(Vec::new()).unwrap()); 20] };
    let (mut comparison, mut forks) = (Comparison::across_files(), Vec::new());
    for file in [before, first, second] {
        let (_, details, next) = run(&file.bytes(), AuditOptions { comparison, ..AuditOptions::default() });
        forks.extend(details.forks.iter().map(|fork| (fork.file, fork.items)));
        comparison = next;
    }
    assert_eq!(forks, [(1, [earlier, 0])]);
}

#[test]
fn progress_counts_items_and_shows_a_file_that_cannot_be_read() {
    let (file, mut auditor) = (File::sample("honest-standard"), Auditor::new());
    auditor.push(&file.bytes());
    assert_eq!(
        (auditor.progress().items, auditor.progress().declared_items),
        (file.items.len(), Some(file.items.len()))
    );
    assert!(!auditor.has_failed());
    auditor.push(&[0; 64]);
    assert!(auditor.has_failed());
}

#[test]
fn the_watermark_in_an_append_result_agrees_with_itself() {
    for (name, expected) in [("accept-append-fast", None), ("append-fast-watermark", Some("protocol/watermark-anchor"))]
    {
        let (input, mut file) = (vector("session", &format!("response/{name}")), File::sample("honest-fast"));
        file.items = vec![AuditItem::ServerFrame(Bytes::new(bytes(&input["response"])).unwrap())];
        let mut stream_id = None;
        file.change_frames(|message| {
            let ServerMessage::Response(response) = message else { unreachable!() };
            let ResponseBody::Append(result) = &response.body else { unreachable!() };
            stream_id = result.durable_watermark.as_ref().map(|watermark| watermark.stream_id);
        });
        (file.head.context, file.head.stream_id) = (object(&input["context"]), stream_id.unwrap());
        file.head.chain = List::EMPTY;
        assert_eq!(file.audit().0.findings.first().map(|finding| finding.refusal.code()), expected);
    }
}

#[test]
fn a_group_receipt_in_a_response_is_a_link_of_the_followed_chain() {
    let ack = bytes(&vector("session", "response/accept-ack")["response"]);
    let ServerMessage::Response(mut response) = ServerFrame::from_bytes(&ack).unwrap().0 else { unreachable!() };
    let (mut file, mut moved) = (File::sample("honest-group"), 0);
    file.change_frames(|message| {
        let ServerMessage::DeliveryState(update) = message else { return };
        if update.state.action == DeliveryStateAction::Ack {
            response.body = ResponseBody::Ack(update.clone());
            *message = ServerMessage::Response(response.clone());
            moved += 1;
        }
    });
    assert!(moved > 0);
    assert_eq!(file.audit().0.verdict, AuditVerdict::Consistent);
}
