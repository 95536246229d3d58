//! Chooses the result of an audit from the verifier's findings and the trust root's answer.

use alloc::string::String;
use alloc::vec::Vec;

use remuda_verify::audit::{AuditDetails, AuditReport, AuditVerdict, Finding};
use remuda_verify::json::Json;
use remuda_wire::verdict::AdmissionRefused;
use remuda_wire::Refusal;
use wasm_bindgen::prelude::wasm_bindgen;

/// Worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum AuditResult {
    Violations,
    NothingVerified,
    Unconfirmed,
    Incomplete,
    Verified,
}

impl AuditResult {
    const ALL: [Self; 5] =
        [Self::Violations, Self::NothingVerified, Self::Unconfirmed, Self::Incomplete, Self::Verified];

    const fn name(self) -> &'static str {
        match self {
            Self::Violations => "violations",
            Self::NothingVerified => "nothing-verified",
            Self::Unconfirmed => "unconfirmed",
            Self::Incomplete => "incomplete",
            Self::Verified => "verified",
        }
    }

    const fn of(has_violation: bool, has_proof: bool, is_confirmed: bool) -> Self {
        if has_violation {
            Self::Violations
        } else if !has_proof {
            Self::NothingVerified
        } else if is_confirmed {
            Self::Verified
        } else {
            Self::Unconfirmed
        }
    }

    fn with_holes(self, has_holes: bool) -> Self {
        self.min(if has_holes { Self::Incomplete } else { Self::Verified })
    }
}

/// The answer of the trust root about a file's signer.
#[derive(Clone, Copy, Debug)]
pub struct Trust {
    /// It has a provider key or a node.
    pub can_confirm: bool,
    /// It has confirmed the signer.
    pub is_confirmed: bool,
    /// It names another chain, stream or key.
    pub has_mismatch: bool,
}

/// The findings about one file that decide its result.
#[derive(Clone, Copy, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Facts {
    is_undecodable: bool,
    /// A finding or a contradiction in the verifier's report.
    is_inconsistent: bool,
    has_own_fork: bool,
    has_late_start: bool,
    has_proof: bool,
    has_holes: bool,
    /// The audit has stopped at an erased record, because it lacks the owner's key.
    pub lacks_authority: bool,
}

/// An auditor's lack of the owner's key is no fault of the provider or the file.
fn is_unchecked(finding: &Finding) -> bool {
    finding.refusal.code() == Refusal::from(AdmissionRefused::ErasureAuthority).code()
}

/// Removes the findings that only say that the auditor lacks a key.
pub fn drop_unchecked(report: &mut AuditReport) {
    let count = report.findings.len();
    report.findings.retain(|finding| !is_unchecked(finding));
    if report.findings.len() < count && report.findings.is_empty() && report.evidence.is_empty() {
        report.verdict = AuditVerdict::Consistent;
    }
}

impl Facts {
    /// `file` is the number of this file.
    pub fn of(report: &AuditReport, details: &AuditDetails, file: usize) -> Self {
        let is_undecodable = report.verdict == AuditVerdict::Undecodable;
        let judged = if is_undecodable { details.readable.as_ref() } else { Some(report) };
        let is_faulty = |it: &AuditReport| !it.evidence.is_empty() || !it.findings.iter().all(is_unchecked);
        // One genuine signature must not vouch for a file of unproven records.
        let has_proven_record = report.records == 0 || report.assurance.iter().any(|it| it.verified > 0);
        Self {
            is_undecodable,
            is_inconsistent: judged.is_some_and(is_faulty),
            has_own_fork: details.forks.iter().any(|fork| fork.file == file),
            has_late_start: details.late_start.is_some(),
            has_proof: report.signatures > 0 && has_proven_record,
            has_holes: !details.continuity.missing().is_empty(),
            lacks_authority: judged.is_some_and(|it| it.findings.iter().any(is_unchecked)),
        }
    }

    /// The verdict and the result, as JSON. `is_decoded` is false if the file's gzip, hex or base64 is damaged.
    pub fn conclude(self, trust: Trust, is_decoded: bool) -> String {
        let is_readable = is_decoded && !self.is_undecodable;
        // Without a trust root, the verdict stays that of the conformance vectors.
        let contradicts_root = trust.has_mismatch || (self.has_late_start && trust.can_confirm);
        let verdict = if !is_readable {
            AuditVerdict::Undecodable
        } else if self.is_inconsistent || contradicts_root {
            AuditVerdict::Violations
        } else {
            AuditVerdict::Consistent
        };
        let has_violation = self.is_inconsistent || self.has_own_fork || self.has_late_start || trust.has_mismatch;
        let is_confirmed = trust.is_confirmed && !self.lacks_authority;
        let result = AuditResult::of(has_violation, is_readable && self.has_proof, is_confirmed);
        to_json(verdict, result.with_holes(self.has_holes))
    }
}

/// The result of one receipt, lane proof or snapshot anchor.
#[wasm_bindgen(js_name = objectResult)]
pub fn object_result(has_findings: bool, has_key: bool, is_confirmed: bool) -> String {
    AuditResult::of(has_findings, has_key, is_confirmed).name().into()
}

/// The verdict and the result of several files, as JSON. Their own are names with commas between them.
/// `has_holes` is about the records that no file has.
#[wasm_bindgen]
pub fn summarize(verdicts: &str, results: &str, has_forks: bool, has_holes: bool) -> String {
    if has_forks {
        return to_json(AuditVerdict::Violations, AuditResult::Violations);
    }
    let has = |names: &str, name: &str| names.split(',').any(|it| it == name);
    let failures = [AuditVerdict::Violations, AuditVerdict::Undecodable];
    let verdict = failures.into_iter().find(|it| has(verdicts, it.name())).unwrap_or_default();
    let present: Vec<_> = AuditResult::ALL.into_iter().filter(|it| has(results, it.name())).collect();
    let worst = match present.first() {
        None => AuditResult::NothingVerified,
        // One file can fill the hole in another.
        Some(AuditResult::Incomplete) => AuditResult::Verified,
        Some(worst) => *worst,
    };
    to_json(verdict, worst.with_holes(has_holes))
}

fn to_json(verdict: AuditVerdict, result: AuditResult) -> String {
    let mut json = Json::default();
    json.raw("{\"verdict\":");
    json.text(verdict.name());
    json.next("result");
    json.text(result.name());
    json.raw("}");
    json.finish()
}
