//! Audits of one or several files.

use alloc::string::String;
use alloc::vec::Vec;
use core::mem::take;

use remuda_verify::audit::{AuditDetails, AuditOptions, Auditor, Comparison, Finding, Interval};
use remuda_verify::json::Json;
use remuda_wire::key::SigningPublicKey;
use remuda_wire::{Bytes32, Canonical};
use sha2::{Digest, Sha256};
use wasm_bindgen::prelude::wasm_bindgen;

use crate::describe::{write_epoch, write_range};
use crate::result::{drop_unchecked, Facts, Trust};

/// An audit in progress (`RESOLUTIONS.md` §8).
#[wasm_bindgen]
#[derive(Debug)]
pub struct Audit {
    auditor: Auditor,
    hash: Sha256,
    confirms_key: bool,
    provider_key: Option<SigningPublicKey>,
    authority: Option<Bytes32>,
    /// The number of files that have ended.
    files: usize,
    /// Of the last file that has ended.
    facts: Facts,
}

#[wasm_bindgen]
impl Audit {
    /// Before the first byte of the first file. Each key has 32 bytes, or is empty.
    #[wasm_bindgen(constructor)]
    pub fn new(spans_files: bool, confirms_key: bool, provider_key: &[u8], authority: &[u8]) -> Self {
        let authority = Bytes32::from_bytes(authority).ok();
        let provider_key = Bytes32::from_bytes(provider_key).ok().map(SigningPublicKey);
        let comparison = if spans_files { Comparison::across_files() } else { Comparison::default() };
        let auditor = Auditor::with_options(AuditOptions { confirms_key, provider_key, authority, comparison });
        Self { auditor, hash: Sha256::new(), confirms_key, provider_key, authority, files: 0, facts: Facts::default() }
    }

    /// Takes the next bytes of the file, however they are cut. Returns false once the file is undecodable.
    /// `results` are those of a [`Lookahead`] for this chunk, or empty.
    pub fn push(&mut self, chunk: &[u8], results: &[u8]) -> bool {
        self.hash.update(chunk);
        self.auditor.push_precomputed(chunk, results);
        !self.auditor.has_failed()
    }

    /// Bytes taken.
    #[wasm_bindgen(getter)]
    pub fn bytes(&self) -> u64 {
        self.auditor.progress().bytes
    }

    /// Items judged.
    #[wasm_bindgen(getter)]
    pub fn items(&self) -> usize {
        self.auditor.progress().items
    }

    /// Items that the file says it has; `undefined` before its head is read.
    #[wasm_bindgen(getter, js_name = declaredItems)]
    pub fn declared_items(&self) -> Option<usize> {
        self.auditor.progress().declared_items
    }

    /// Ends a file and returns its report and details as JSON. The last file's also have the holes that no file covers.
    #[wasm_bindgen(js_name = endFile)]
    pub fn end_file(&mut self, lists_reads: bool, is_last: bool) -> String {
        let (mut report, mut details, comparison) = take(&mut self.auditor).finish_with_details();
        self.facts = Facts::of(&report, &details, self.files);
        self.files += 1;
        drop_unchecked(&mut report);
        details.readable.iter_mut().for_each(drop_unchecked);
        let mut json = Json::default();
        json.raw("{\"report\":");
        json.raw(&report.to_json());
        json.hex_field("sha256", &take(&mut self.hash).finalize());
        json.flag("forgot", comparison.forgot());
        json.flag("lacksAuthority", self.facts.lacks_authority);
        json.next("reads");
        json.list(details.chain_reads.iter().filter(|_| lists_reads), |json, read| json.hexadecimal(read));
        write_details(&mut json, &details);
        write_holes(&mut json, "missingInAll", if is_last { comparison.missing() } else { Vec::new() });
        json.raw("}");
        let Self { confirms_key, provider_key, authority, .. } = *self;
        self.auditor = Auditor::with_options(AuditOptions { confirms_key, provider_key, authority, comparison });
        json.finish()
    }

    /// The verdict and the result of the last file that has ended, as JSON. The trust root gives the first two flags.
    /// `is_decoded` is false if the file's gzip, hex or base64 is damaged.
    pub fn conclude(&self, is_confirmed: bool, has_mismatch: bool, is_decoded: bool) -> String {
        self.facts.conclude(Trust { can_confirm: self.confirms_key, is_confirmed, has_mismatch }, is_decoded)
    }
}

/// A worker's share of the audit of one file.
#[wasm_bindgen]
#[derive(Default)]
pub struct Lookahead(remuda_verify::audit::Lookahead);

#[wasm_bindgen]
impl Lookahead {
    /// Before the first byte.
    #[wasm_bindgen(constructor)]
    pub fn new() -> Self {
        Self::default()
    }

    /// Takes the next chunk, and returns its results if it is assigned to this worker.
    pub fn push(&mut self, chunk: &[u8], is_assigned: bool) -> Vec<u8> {
        self.0.push(chunk, is_assigned)
    }
}

fn write_holes(json: &mut Json, name: &str, holes: Vec<(Bytes32, Interval)>) {
    json.next(name);
    json.list(holes, |json, (stream_id, Interval { is_fast, first, last })| {
        json.raw("{");
        json.hex_field("stream", &stream_id.0);
        for (name, point) in [("after", first), ("before", last)] {
            json.next(name);
            json.raw("{");
            write_epoch(json, is_fast.then_some(point.broker_epoch));
            json.u64_field("sequence", point.next_sequence);
            json.raw("}");
        }
        json.raw("}");
    });
}

fn write_details(json: &mut Json, details: &AuditDetails) {
    if let Some(readable) = &details.readable {
        json.next("readable");
        json.raw(&readable.to_json());
    }
    if let Some((context, stream_id)) = &details.stream {
        json.hex_field("context", &context.to_bytes());
        json.hex_field("stream", &stream_id.0);
    }
    if let Some(key) = &details.provider_key {
        json.hex_field("providerKey", &key.0);
    }
    if let Some(Finding { item: Some(item), refusal }) = details.late_start {
        json.raw(",\"lateStart\":{\"item\":");
        json.number(item);
        json.refusal(refusal);
        json.raw("}");
    }
    json.flag("hasUnreadViews", details.has_unread_views);
    json.flag("hasLaneReplay", details.has_lane_replay);
    json.flag("hasLaneClaim", details.has_lane_claim);
    json.flag("hasSnapshot", details.has_snapshot);
    json.flag("mayHaveAuthors", details.may_have_authors);
    json.next("signedFaults");
    json.list(&details.signed_faults, |json, item| json.number(*item));
    json.next("recent");
    json.list(details.recent.iter().flatten(), |json, receipt| json.hexadecimal(&receipt.to_bytes()));
    json.next("covered");
    json.list(details.continuity.covered(), |json, Interval { is_fast, first, last }| {
        json.raw("{");
        write_range(json, is_fast.then_some(first.broker_epoch), [first.next_sequence, last.next_sequence]);
        json.raw("}");
    });
    let stream_id = details.stream.as_ref().map_or(Bytes32::ZERO, |(_, id)| *id);
    write_holes(json, "missing", details.continuity.missing().into_iter().map(|hole| (stream_id, hole)).collect());
    json.next("forks");
    json.list(&details.forks, |json, fork| {
        json.raw("{\"code\":");
        json.text(fork.code.code());
        json.next("file");
        json.number(fork.file);
        json.next("items");
        json.list(fork.items, Json::number);
        json.raw("}");
    });
}
