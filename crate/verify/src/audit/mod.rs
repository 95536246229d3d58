//! Audits (`RESOLUTIONS.md` §8, §10): a whole audit file judged item by item, in any chunks, in bounded memory.
//!
//! ```text
//! chunks -> Feed (one item at a time) -> Judge -> AuditReport
//!                                          | every provider object, once authentic
//!                                          v
//!                                       EvidencePool
//! ```
//! An item that fails ends its own subscription's judgement, never the audit's. What is kept is one item, the state of
//! each subscription, and the comparable part of each provider object: the records themselves pass through.

mod answers;
mod claims;
mod comparison;
mod continuity;
mod details;
mod feed;
mod frames;
mod groups;
mod json;
mod judge;
mod lookahead;
mod provenance;
mod receipts;
mod report;
mod subscription;

pub use comparison::{Comparison, Fork};
pub use continuity::{Continuity, Interval};
pub use details::{AuditDetails, AuditOptions};
pub use lookahead::Lookahead;
pub use report::{AuditReport, AuditVerdict, Evidence, Finding, SubscriptionAssurance};

use remuda_wire::chain::BrokerState;
use remuda_wire::context::SigningContext;
use remuda_wire::{Bytes32, Canonical, Reader};

use crate::signature::ValidSignature;
use feed::{Feed, Item, Sink};
use judge::Judge;
use lookahead::Precomputed;
use report::undecodable;

/// An audit in progress. A file names its own key, so compare that key with one that you trust.
///
/// ```
/// use remuda_verify::audit::{AuditVerdict, Auditor};
///
/// let trusted = "dc454071484859c0c338d04c3765661a975d2985964c2783a59bd3c5d0552265";
/// let mut auditor = Auditor::new();
/// for chunk in std::fs::read("../../www/public/samples/honest-standard.audit")?.chunks(1024) {
///     auditor.push(chunk);
/// }
/// let (report, details, _) = auditor.finish_with_details();
/// assert_eq!((report.verdict, report.assurance[0].verified), (AuditVerdict::Consistent, 4));
/// assert!(details.provider_key.is_some_and(|key| key.to_string() == trusted));
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Debug, Default)]
pub struct Auditor {
    feed: Feed,
    /// Passed to the judge once the head is read.
    options: AuditOptions,
    judge: Option<Judge>,
    bytes: u64,
}

/// How far an audit is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AuditProgress {
    /// Bytes taken.
    pub bytes: u64,
    /// Items judged.
    pub items: usize,
    /// Items that the file says it has; `None` before its head is read.
    pub declared_items: Option<usize>,
}

impl Auditor {
    /// Before the first byte.
    pub fn new() -> Self {
        Self::default()
    }

    /// Before the first byte, with a confirmed key or earlier files.
    pub fn with_options(options: AuditOptions) -> Self {
        Self { options, ..Self::new() }
    }

    /// Whether the rest of the file is ignored, because a part of it did not decode.
    pub const fn has_failed(&self) -> bool {
        self.feed.has_failed()
    }

    /// Takes the next bytes of the file, however they are cut, and judges every item that is complete.
    ///
    /// Nothing is answered before [`Self::finish`]; after an undecodable item the rest is ignored.
    pub fn push(&mut self, chunk: &[u8]) {
        self.push_precomputed(chunk, &[]);
    }

    /// As [`Self::push`], with what [`Lookahead::push`] returned for this chunk of this file.
    ///
    /// `results` are trusted. They must come from your own [`Lookahead`], never from a file or a peer.
    pub fn push_precomputed(&mut self, chunk: &[u8], results: &[u8]) {
        self.bytes = self.bytes.saturating_add(u64::try_from(chunk.len()).unwrap_or(u64::MAX));
        self.feed.push(chunk, &mut Judging::new(&mut self.options, &mut self.judge, results));
    }

    /// How far it is.
    pub fn progress(&self) -> AuditProgress {
        AuditProgress {
            bytes: self.bytes,
            items: self.judge.as_ref().map_or(0, Judge::items),
            declared_items: self.feed.declared_items(),
        }
    }

    /// The end of the file.
    pub fn finish(self) -> AuditReport {
        self.finish_with_details().0
    }

    /// The end of the file. Also returns the details, and the comparison to pass to the next file's audit.
    pub fn finish_with_details(mut self) -> (AuditReport, AuditDetails, Comparison) {
        let fault = self.feed.finish(&mut Judging::new(&mut self.options, &mut self.judge, &[])).err();
        let (mut details, comparison) = match &mut self.judge {
            Some(judge) => judge.take_details(),
            None => {
                self.options.comparison.end_file(0);
                (AuditDetails::default(), self.options.comparison)
            }
        };
        let readable = self.judge.map(Judge::report);
        let Some(fault) = fault else { return (readable.unwrap_or_default(), details, comparison) };
        details.readable = readable;
        (undecodable(fault.item, fault.error), details, comparison)
    }
}

/// Gives the judge each part of one chunk, with its precomputed result.
struct Judging<'a> {
    options: &'a mut AuditOptions,
    judge: &'a mut Option<Judge>,
    results: Reader<'a>,
    next: Option<Precomputed>,
}

impl<'a> Judging<'a> {
    fn new(options: &'a mut AuditOptions, judge: &'a mut Option<Judge>, results: &'a [u8]) -> Self {
        Self { options, judge, results: Reader::new(results), next: None }
    }
}

impl Sink for Judging<'_> {
    fn start(&mut self, context: SigningContext, stream_id: Bytes32) {
        *self.judge = Some(Judge::new(context, stream_id, core::mem::take(self.options)));
    }

    fn chain_read(&mut self, read: BrokerState) {
        if let Some(judge) = self.judge {
            judge.chain_read(read);
        }
    }

    fn item(&mut self, number: usize, item: Item<'_>) {
        let Some(judge) = self.judge else { return };
        if self.next.is_none() && self.results.remaining() > 0 {
            self.next = Some(Precomputed::read(&mut self.results)).filter(|_| self.results.result().is_ok());
        }
        let own = self.next.take_if(|result| usize::try_from(result.item) == Ok(number));
        judge.provenance.lane_map_root = own.as_ref().and_then(|result| result.lane_map_root);
        judge.provenance.chain.verified_ahead =
            own.map(|Precomputed { digest, signature, key, .. }| ValidSignature { digest, signature, key });
        judge.item(number, item);
    }
}

/// Audits a file that is whole in memory.
///
/// ```
/// use remuda_verify::audit::{audit, AuditVerdict};
///
/// let report = audit(&std::fs::read("../../www/public/samples/two-receipts.audit")?);
/// assert_eq!(report.verdict, AuditVerdict::Violations);
/// assert_eq!(report.evidence[0].code.code(), "evidence/append-fork");
/// # Ok::<(), std::io::Error>(())
/// ```
pub fn audit(file: &[u8]) -> AuditReport {
    let mut auditor = Auditor::new();
    auditor.push(file);
    auditor.finish()
}
