//! The owner's summary of a fast stream's past. It is Remuda's extension of CIP-39, and `spec/SUMMARY.md` has the rules.

use alloc::vec::Vec;

use crate::bytes::{Bytes32, Signature};
use crate::codec::{Canonical, List, VersionOne};
use crate::outline::OutlinePage;
use crate::range::StreamPoint;
use crate::transition::BrokerEpochTransition;

/// The most items in each list of a proof.
pub const MAX_PROOF_ITEMS: usize = 1 << 18;

const DOMAIN: &[u8] = b"remuda/summary/v1\n";

object! {
    /// The statement of the stream's authority about a stretch of one history. Decoding checks no signature.
    #[derive(Copy)]
    pub struct Summary {
        version: VersionOne,
        stream_id: Bytes32,
        start: StreamPoint,
        end: StreamPoint,
        /// The digest of the last checkpoint through `end`, or zero if there is none.
        digest: Bytes32,
        /// It commits to the series of all batches, of all transitions and of each lane.
        root: Bytes32,
        signature: Signature,
    }
}

impl Summary {
    /// The bytes that the authority signs.
    pub fn statement(&self) -> Vec<u8> {
        let mut bytes = [DOMAIN, &self.to_bytes()].concat();
        bytes.truncate(bytes.len() - self.signature.0.len());
        bytes
    }
}

object! {
    /// A batch or a transition in a series.
    #[derive(Copy)]
    pub struct SeriesEntry {
        start: StreamPoint,
        /// Zero for a transition.
        record_count: u32,
        /// The digest of the last checkpoint before it, or zero if there is none.
        previous: Bytes32,
        digest: Bytes32,
    }
}

impl SeriesEntry {
    /// The point after its last record.
    pub fn end(&self) -> StreamPoint {
        StreamPoint { next_sequence: self.start.next_sequence.saturating_add(self.record_count.into()), ..self.start }
    }
}

object! {
    /// An entry with its number in the series.
    #[derive(Copy)]
    pub struct SeriesLeaf {
        index: u64,
        entry: SeriesEntry,
    }
}

object! {
    /// Some entries of a series.
    pub struct SeriesProof {
        count: u64,
        /// Ascending.
        leaves: List<SeriesLeaf, MAX_PROOF_ITEMS>,
        /// The largest subtrees without such a leaf, from left to right.
        hashes: List<Bytes32, MAX_PROOF_ITEMS>,
    }
}

object! {
    /// Some of the batches that have a record of a lane.
    pub struct LaneSeries {
        lane_id: Bytes32,
        series: SeriesProof,
    }
}

object! {
    /// A part of the map of lanes that has none of the opened ones.
    #[derive(Copy)]
    pub struct MapNode {
        /// How many bits of `prefix` count. With 256 it is one lane, and `hash` is the root of its series.
        depth: u16,
        prefix: Bytes32,
        hash: Bytes32,
    }
}

object! {
    /// The parts of a summary that a reader needs, with the hashes of the rest.
    pub struct Opening {
        batches: SeriesProof,
        transitions: SeriesProof,
        others: List<MapNode, MAX_PROOF_ITEMS>,
        lanes: List<LaneSeries, MAX_PROOF_ITEMS>,
    }
}

object! {
    /// A summary with an opening.
    pub struct SummaryProof {
        summary: Summary,
        /// The transition of each leaf in the opening's `transitions`.
        transitions: List<BrokerEpochTransition, MAX_PROOF_ITEMS>,
        opening: Opening,
    }
}

object! {
    /// What an owner needs for the next summary.
    pub struct SummaryWork {
        /// The provider's summary. It opens the last entry of each series that `page` extends.
        base: Option<SummaryProof>,
        /// The next batches and transitions. It is empty while they are few.
        page: OutlinePage,
        /// Whether documents wait for the owner's statement about their old edits.
        has_old_edits: bool,
    }
}
