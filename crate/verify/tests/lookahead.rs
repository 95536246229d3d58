//! Precomputed results save the auditor work, and never change its report.

use remuda_verify::audit::{audit, AuditReport, Auditor, Lookahead};

use crate::audit_details::File;

fn with_results(file: &[u8], results: &[u8]) -> AuditReport {
    let mut auditor = Auditor::new();
    auditor.push_precomputed(file, results);
    auditor.finish()
}

#[test]
fn two_workers_give_the_report_of_the_auditor_alone() {
    for name in ["false-absence", "forged-checkpoint", "two-receipts", "honest-group"] {
        let file = File::sample(name).bytes();
        let (mut auditor, mut workers) = (Auditor::new(), [Lookahead::default(), Lookahead::default()]);
        for chunk in file.chunks(1_500) {
            workers.reverse();
            assert!(workers[0].push(chunk, false).is_empty());
            auditor.push_precomputed(chunk, &workers[1].push(chunk, true));
        }
        assert_eq!(auditor.progress().bytes, u64::try_from(file.len()).unwrap());
        assert_eq!(auditor.finish().to_json(), audit(&file).to_json(), "{name}");
    }
}

#[test]
fn every_signature_and_lane_root_of_an_honest_file_is_precomputed() {
    for (name, checkpoints) in [("honest-fast", 14), ("honest-standard", 0)] {
        let file = File::sample(name).bytes();
        let results = Lookahead::default().push(&file, true);
        assert_eq!(results.len(), 137 * with_results(&file, &results).signatures + 32 * checkpoints, "{name}");
    }
}

#[test]
fn a_result_does_not_vouch_for_another_signature() {
    let results = Lookahead::default().push(&File::sample("honest-fast").bytes(), true);
    let report = with_results(&File::sample("forged-checkpoint").bytes(), &results);
    assert_eq!(report.findings[0].refusal.code(), "verify/signature");
}
