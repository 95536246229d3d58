//! Range reads: pages of a stream's history with their proofs. They are Remuda's extension of CIP-39.
//!
//! A page holds the frames that a subscription with the id zero would receive, so the same verifiers check both.
//! `spec/RANGE-READS.md` has the rules.

use crate::audit::HeldObject;
use crate::bound::MAX_PROOF_LANES_PER_SUBSCRIPTION;
use crate::bytes::Bytes32;
use crate::checkpoint::{CheckpointFrame, CheckpointReceipt};
use crate::claim::HeadClaim;
use crate::codec::{Canonical, List, VersionOne};
use crate::delivery::RecordDelivery;
use crate::error::DecodeError;
use crate::reader::Reader;
use crate::receipt::AppendReceipt;
use crate::record::RecordId;
use crate::scope::LaneScope;
use crate::summary::SummaryProof;
use crate::transition::BrokerEpochTransition;
use crate::writer::Writer;

/// The most entries in a page.
pub const MAX_PAGE_ENTRIES: usize = 8_192;
/// The largest `max_bytes` that a provider honours.
pub const MAX_PAGE_BYTES: u32 = 4 << 20;
/// The largest encoded page. Its last entry may pass `max_bytes`.
pub const MAX_ENCODED_PAGE_BYTES: usize = 16 << 20;
/// The most records that [`RangeStart::Last`] may ask for.
pub const MAX_LAST_RECORDS: u32 = 10_000;
/// The most queries in one request.
pub const MAX_JOINED_QUERIES: usize = 256;
/// The query string of a reader that accepts [`RangeEntry::Jump`]. A provider without this extension ignores it.
pub const SKIP_QUERY: &str = "summary";
/// The query string of a reader that asks for [`RangeEntry::Predecessor`].
pub const PREDECESSORS_QUERY: &str = "predecessors";

object! {
    /// A place between two records, in the total order of one stream. A standard stream has only epoch zero.
    #[derive(Copy, Default, PartialOrd, Ord)]
    pub struct StreamPoint {
        broker_epoch: u64,
        /// The sequence that comes next in that epoch.
        next_sequence: u64,
    }
}

impl StreamPoint {
    /// Before the first record of a stream.
    pub const START: Self = Self { broker_epoch: 0, next_sequence: 0 };

    /// The point before a record.
    pub const fn before(id: RecordId) -> Self {
        match id {
            RecordId::Fast(id) => Self { broker_epoch: id.broker_epoch, next_sequence: id.sequence },
            RecordId::Standard(id) => Self { broker_epoch: 0, next_sequence: id.sequence },
        }
    }

    /// The point before the first record of a batch.
    pub const fn before_batch(receipt: &CheckpointReceipt) -> Self {
        Self { broker_epoch: receipt.broker_epoch, next_sequence: receipt.first_sequence }
    }

    /// The point one record later.
    #[must_use]
    pub const fn next(self) -> Self {
        Self { next_sequence: self.next_sequence.saturating_add(1), ..self }
    }
}

object! {
    /// A reader's stored position.
    pub struct ResumePoint {
        point: StreamPoint,
        /// On a standard stream, receipt digests. One of them is that of the record before `point`. Empty if none is known.
        tails: List<Bytes32, MAX_PROOF_LANES_PER_SUBSCRIPTION>,
    }
}

union! {
    /// Where a page starts.
    pub enum RangeStart: u8 {
        /// At the start of the stream.
        First = 1,
        /// At a position that must be part of the provider's history.
        Resume(position: ResumePoint) = 2,
        /// At the `next` of an earlier page.
        Continue(point: StreamPoint) = 3,
        /// At the batch or record that leaves this many records of the scope before the end.
        Last(count: u32) = 4,
    }
}

object! {
    /// A request for one page.
    pub struct RangeQuery {
        version: VersionOne,
        /// On a fast stream, named lanes come with scoped proofs, and `Any` with whole batches.
        scope: LaneScope,
        start: RangeStart,
        /// The range ends with the batch or record that reaches this point. Without it, the range ends at the head.
        until: Option<StreamPoint>,
        /// The page ends with the entry that reaches this size. With zero it has no entries.
        max_bytes: u32,
    }
}

object! {
    /// One of several queries in a request, with the options that a query string gives a single one.
    pub struct JoinedQuery {
        query: RangeQuery,
        may_skip: bool,
        wants_predecessors: bool,
    }
}

/// The body of a request for several pages.
pub type JoinedQueries = List<JoinedQuery, MAX_JOINED_QUERIES>;

union! {
    /// One frame of a page.
    pub enum RangeEntry: u8 {
        Record(record: RecordDelivery) = 1,
        Checkpoint(checkpoint: CheckpointFrame) = 2,
        Transition(transition: BrokerEpochTransition) = 3,
        /// On a standard stream, the first receipt of a chain at or after `until`.
        Link(receipt: AppendReceipt) = 4,
        /// The claim of a page that ends as `Diverged`. In a recording of 0.8.0 it may stand for batches of other lanes.
        Skip(claim: HeadClaim) = 5,
        /// The receipt that the page's floor names, the last one of a lane before the page, or the rival of a diverged position.
        Predecessor(receipt: HeldObject) = 6,
        /// The proof of the page's jumps. It precedes the first one.
        Summary(proof: SummaryProof) = 7,
        /// The page continues at this point, because no batch before it has a record of the scope.
        Jump(point: StreamPoint) = 8,
    }
}

union! {
    /// What follows the entries of a page.
    pub enum RangeEnd: u8 {
        /// The range is complete.
        Done = 1,
        /// Another page starts at this point.
        More(next: StreamPoint) = 2,
        /// The next records have expired. The anchor is the signed floor after them.
        Floor(anchor: HeldObject) = 3,
        /// The provider's history does not contain the position.
        Diverged = 4,
        /// `Last` selected no record. This is the latest checkpoint, transition or append receipt.
        Head(latest: HeldObject) = 5,
    }
}

/// The version byte of a page. A reader that cannot verify erased records refuses the second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageVersion {
    has_erased: bool,
}

impl PageVersion {
    /// The version of a page with these entries.
    pub fn of(entries: &[RangeEntry]) -> Self {
        let is_erased = |entry: &RangeEntry| matches!(entry, RangeEntry::Record(it) if it.payload.order().is_some());
        Self { has_erased: entries.iter().any(is_erased) }
    }
}

impl Canonical for PageVersion {
    const MIN_BYTES: usize = 1;

    fn read(reader: &mut Reader<'_>) -> Self {
        let version = u8::read(reader);
        reader.require(matches!(version, 1 | 2), DecodeError::UnknownVersion);
        Self { has_erased: version == 2 }
    }

    fn encode(&self, writer: &mut Writer) {
        (1 + u8::from(self.has_erased)).encode(writer);
    }
}

object! {
    /// One page. Its entries and the objects in `end` are signed. The other fields are the provider's claims.
    pub struct RangePage {
        version: PageVersion,
        /// The end of a fast stream, or of the scope's records in a standard one.
        head: StreamPoint,
        /// About how many records of the stream lie between the start of the page and `head`.
        backlog: u64,
        /// For `Last`: whether the provider has records of the scope before this page.
        has_earlier: bool,
        end: RangeEnd,
        entries: List<RangeEntry, MAX_PAGE_ENTRIES>,
    }
}
