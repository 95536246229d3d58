//! The report as JSON (`RESOLUTIONS.md` §8). Every text in it is ours, so nothing needs escaping but quotes.

use alloc::string::String;

use super::report::{mode_name, AuditReport};
use crate::json::Json;

impl AuditReport {
    /// One JSON object.
    pub fn to_json(&self) -> String {
        let mut json = Json::default();
        json.raw("{\"verdict\":");
        json.text(self.verdict.name());
        for (name, number) in [("items", self.items), ("records", self.records), ("signatures", self.signatures)] {
            json.next(name);
            json.number(number);
        }
        json.next("findings");
        json.list(&self.findings, |json, finding| {
            json.raw("{\"item\":");
            match finding.item {
                Some(item) => json.number(item),
                None => json.raw("null"),
            }
            json.refusal(finding.refusal);
            json.raw("}");
        });
        json.next("evidence");
        json.list(&self.evidence, |json, evidence| {
            json.raw("{\"code\":");
            json.text(evidence.code.code());
            json.next("items");
            json.list(evidence.items, Json::number);
            json.raw("}");
        });
        json.next("assurance");
        json.list(&self.assurance, |json, assurance| {
            json.raw("{\"subscription\":");
            json.hexadecimal(&assurance.subscription.0);
            json.next("mode");
            json.text(mode_name(assurance.mode));
            json.next("verified");
            json.number(assurance.verified);
            json.next("unverified");
            json.number(assurance.unverified);
            json.raw("}");
        });
        json.next("not_checked");
        json.list(self.not_checked, |json, text| json.text(text));
        json.raw("}");
        json.finish()
    }
}
