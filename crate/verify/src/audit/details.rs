//! Inputs and results of an audit beyond those of `RESOLUTIONS.md` §8.

use alloc::vec::Vec;

use remuda_wire::audit::HeldObject;
use remuda_wire::context::SigningContext;
use remuda_wire::key::SigningPublicKey;
use remuda_wire::Bytes32;

use super::{AuditReport, Comparison, Continuity, Finding, Fork};

/// What the caller knows besides the file.
#[derive(Debug, Default)]
pub struct AuditOptions {
    /// The caller compares [`AuditDetails::provider_key`] with a trust root. That key then also applies at heights without
    /// a chain read, because nodes stop serving old blocks.
    pub confirms_key: bool,
    /// With `confirms_key`, the key for a file that names none.
    pub provider_key: Option<SigningPublicKey>,
    /// The stream's authority key. An erased record cannot be verified without it.
    pub authority: Option<Bytes32>,
    /// The signed objects of earlier files.
    pub comparison: Comparison,
}

/// What a file is about and how much of it was verified.
#[derive(Debug, Default)]
pub struct AuditDetails {
    /// The chain and stream that the file names.
    pub stream: Option<(SigningContext, Bytes32)>,
    /// The key that signatures were checked with. Only a trust root can say whose it is.
    pub provider_key: Option<Bytes32>,
    /// The canonical chain reads that were used, by height.
    pub chain_reads: Vec<Vec<u8>>,
    /// The parts that its subscriptions verified, and the holes between them.
    pub continuity: Continuity,
    /// The last two checkpoints or append receipts that a subscription verified, the later one last.
    pub recent: [Option<HeldObject>; 2],
    /// Items whose finding follows from signed bytes alone.
    pub signed_faults: Vec<usize>,
    /// The first item with which a replay from the start skipped records, with no signed floor to explain it. The verdict
    /// ignores this (`RESOLUTIONS.md` §10).
    pub late_start: Option<Finding>,
    /// Contradictions with earlier files and among held objects. They may repeat the report's evidence.
    pub forks: Vec<Fork>,
    /// For a damaged file, the report on the part before the damage.
    pub readable: Option<AuditReport>,
    /// An object was verified at a height without a chain read.
    pub has_unread_views: bool,
    /// A standard replay followed only some lanes.
    pub has_lane_replay: bool,
    /// The file holds an authentic claim about the heads of lanes.
    pub has_lane_claim: bool,
    /// The file holds a snapshot, and names its application key itself.
    pub has_snapshot: bool,
    /// A record has an author's signature, or is encrypted and may have one.
    pub may_have_authors: bool,
}

impl AuditDetails {
    pub(super) const fn verified(&mut self, receipt: HeldObject) {
        self.recent = [self.recent[1], Some(receipt)];
    }
}
