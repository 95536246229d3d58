//! The frames and the header of an export.

use remuda_wire::archive::{LaneBatch, SnapshotFile, MAX_SNAPSHOT_BYTES};
use remuda_wire::audit::HeldObject;
use remuda_wire::bound::MAX_PROOF_LANES_PER_SUBSCRIPTION;
use remuda_wire::claim::HeadClaim;
use remuda_wire::context::SigningContext;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::range::StreamPoint;
use remuda_wire::scope::{LaneScope, LaneSet};
use remuda_wire::{object, tags, Bytes32, Canonical, List, Refusal, Signature};
use serde_json::Value;

use super::terms::Terms;
use crate::authors::bytes;

pub const MAGIC: &[u8] = b"RMDAEXP1";
/// A provider's claims allow for its clock going back this far (`spec/CLAIMS.md`).
pub const CLAIM_MARGIN_MS: u64 = 60_000;
const MAX_FRAME_BYTES: usize = 16 << 20;

tags! {
    /// The kind of a frame.
    pub enum Tag: u8 {
        Header = 1, Claim = 2, Start = 3, Record = 4, Checkpoint = 5, Transition = 6, End = 7,
        Manifest = 8, Chunk = 9, Certificate = 10, Seal = 11, Snapshot = 12, Archived = 13, Order = 14,
        Prelude = 15,
    }
}

impl Tag {
    /// Frames come in ascending order of this number. A certificate can stand anywhere.
    pub const fn section(self) -> Option<u8> {
        match self {
            Self::Certificate => None,
            Self::Header => Some(0),
            Self::Claim => Some(1),
            Self::Start => Some(2),
            Self::Record | Self::Checkpoint | Self::Transition => Some(3),
            Self::End => Some(4),
            Self::Snapshot | Self::Archived | Self::Prelude => Some(5),
            Self::Manifest | Self::Chunk | Self::Order => Some(6),
            Self::Seal => Some(7),
        }
    }

    pub const fn max_bytes(self) -> usize {
        match self {
            Self::Snapshot | Self::Archived => MAX_SNAPSHOT_BYTES + MAX_FRAME_BYTES,
            _ => MAX_FRAME_BYTES,
        }
    }
}

/// The documents of one prelude.
pub type PreludeLanes = List<Bytes32, MAX_PROOF_LANES_PER_SUBSCRIPTION>;

object! {
    /// A document's snapshot, and the key that opens only this snapshot.
    pub struct DisclosedSnapshot {
        lane_id: Bytes32,
        file: SnapshotFile,
        subkey: Option<Bytes32>,
    }
}

object! {
    /// An expired batch of a document, and a key for each of its records.
    pub struct DisclosedBatch {
        lane_id: Bytes32,
        batch: LaneBatch,
        subkeys: List<Option<Bytes32>, 65_536>,
    }
}

object! {
    /// A record, and the key that opens only this record.
    pub struct Disclosed {
        record: RecordDelivery,
        subkey: Option<Bytes32>,
    }
}

object! {
    /// The exporter's signature of a file's digest.
    pub struct Exporter {
        certificate_id: u128,
        signature: Signature,
    }
}

object! {
    /// The last frame.
    pub struct Seal {
        digest: Bytes32,
        exporter: Option<Exporter>,
    }
}

/// The code of a failed check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fault(pub &'static str);

impl Fault {
    pub const FORMAT: Self = Self("format");
    /// A start or an end does not join the records next to it.
    pub const UNLINKED: Self = Self("boundary");
    pub const MALFORMED: Self = Self("malformed");
    pub const SEAL: Self = Self("seal");
    pub const TERMS: Self = Self("terms");
    /// The header differs from the trust root.
    pub const TRUST: Self = Self("trust");

    pub const fn unless(self, holds: bool) -> Result<(), Self> {
        if holds {
            Ok(())
        } else {
            Err(self)
        }
    }
}

impl<T: Into<Refusal>> From<T> for Fault {
    fn from(refusal: T) -> Self {
        Self(refusal.into().code())
    }
}

impl From<Fault> for wasm_bindgen::JsValue {
    fn from(fault: Fault) -> Self {
        Self::from_str(fault.0)
    }
}

/// A chain of signed objects: that of one lane of a standard stream, or else that of the whole stream.
pub type Chain = Option<Bytes32>;

/// The selection that a file says it holds.
#[derive(Clone, Debug)]
pub struct Header {
    pub context: SigningContext,
    pub stream_id: Bytes32,
    pub provider_key: Bytes32,
    /// Only a stream with authors has it.
    pub authority: Option<Bytes32>,
    /// The key that signs erasure orders: `authority`, or else the header's `erasureKey`.
    pub erasure_key: Option<Bytes32>,
    pub is_fast: bool,
    pub is_encrypted: bool,
    pub scope: LaneScope,
    pub from_ms: u64,
    pub to_ms: u64,
    pub terms: Terms,
}

impl Header {
    pub fn from_text(text: &str) -> Result<Self, Fault> {
        serde_json::from_str(text).ok().as_ref().and_then(Self::parse).ok_or(Fault::MALFORMED)
    }

    pub fn parse(json: &Value) -> Option<Self> {
        let id = |value: &Value| bytes(value).map(Bytes32);
        let time = |value: &Value, default| if value.is_null() { Some(default) } else { value.as_u64() };
        let scope = if json["lanes"] == "all" {
            LaneScope::Any
        } else {
            let lanes = json["lanes"].as_array().filter(|lanes| lanes.len() <= MAX_PROOF_LANES_PER_SUBSCRIPTION)?;
            scope_of(lanes.iter().map(id).collect::<Option<_>>()?)?
        };
        let key = |value: &Value| if value.is_null() { Some(None) } else { id(value).map(Some) };
        let authority = key(&json["authority"])?;
        Some(Self {
            context: SigningContext::from_bytes(&hex::decode(json["context"].as_str()?).ok()?).ok()?,
            stream_id: id(&json["streamId"])?,
            provider_key: id(&json["providerKey"])?,
            authority,
            erasure_key: authority.or(key(&json["erasureKey"])?),
            is_fast: json["isFast"].as_bool()?,
            is_encrypted: json["isEncrypted"].as_bool()?,
            scope,
            from_ms: time(&json["fromMs"], 0)?,
            to_ms: time(&json["toMs"], u64::MAX)?,
            terms: Terms::parse(json)?,
        })
    }

    /// The selection of a prelude: all records of some documents, from the start of the stream.
    pub fn of_prelude(&self, lanes: &PreludeLanes) -> Result<Self, Fault> {
        Fault::MALFORMED.unless(self.is_fast && lanes.iter().all(|it| self.scope.contains(it)))?;
        let scope = scope_of(lanes.to_vec()).ok_or(Fault::MALFORMED)?;
        Ok(Self { scope, from_ms: 0, to_ms: u64::MAX, ..self.clone() })
    }

    pub fn has_signer_of(&self, other: &Self) -> bool {
        (&self.context, self.stream_id, self.provider_key) == (&other.context, other.stream_id, other.provider_key)
    }

    /// Whether this stream has replaced the other. Two restores of one backup give two successors of one stream.
    pub fn succeeds(&self, other: &Self) -> bool {
        let (own, others) = (self.terms.predecessors(), other.terms.predecessors());
        let is_later = self.stream_id != other.stream_id && !others.contains(&self.stream_id);
        is_later && own.iter().any(|id| *id == other.stream_id || others.contains(id))
    }

    /// The lanes that have a chain of their own.
    pub fn chained_lanes(&self) -> Option<&[Bytes32]> {
        self.scope.lanes().filter(|_| !self.is_fast)
    }

    pub fn chains(&self) -> Vec<Chain> {
        self.chained_lanes().map_or_else(|| vec![None], |lanes| lanes.iter().copied().map(Some).collect())
    }

    pub fn chain_of(&self, lane_id: Bytes32) -> Chain {
        self.chained_lanes().map(|_| lane_id)
    }

    /// The chains of the selection whose ends a claim names.
    pub fn heads(&self, claim: &HeadClaim) -> Vec<(Chain, StreamPoint)> {
        if self.chained_lanes().is_none() {
            return vec![(None, claim.head)];
        }
        claim.lanes.iter().filter(|it| self.scope.contains(&it.lane_id)).map(|it| (Some(it.lane_id), it.head)).collect()
    }

    /// `None` for an object that is in no chain of the selection.
    pub fn boundary(&self, object: &HeldObject) -> Option<Boundary> {
        let (chain, after, at_ms) = match object {
            HeldObject::CheckpointReceipt(it) if self.is_fast => {
                let last = StreamPoint { broker_epoch: it.broker_epoch, next_sequence: it.last_sequence };
                (None, last.next(), it.committed_at_ms)
            }
            HeldObject::AppendReceipt(it) if !self.is_fast => {
                (self.chain_of(it.lane_id), StreamPoint::before(it.record_id).next(), it.committed_at_ms)
            }
            HeldObject::StandardRetentionAnchor(it) if !self.is_fast => {
                let floor = StreamPoint { broker_epoch: 0, next_sequence: it.first_retained_sequence };
                (it.lane_id, floor, it.committed_at_ms)
            }
            _ => return None,
        };
        let is_selected = match self.chained_lanes() {
            Some(_) => chain.is_some_and(|lane| self.scope.contains(&lane)),
            None => chain.is_none(),
        };
        is_selected.then_some(Boundary { chain, after, at_ms })
    }
}

/// The place and the date of a signed object.
#[derive(Clone, Copy, Debug)]
pub struct Boundary {
    pub chain: Chain,
    pub after: StreamPoint,
    pub at_ms: u64,
}

/// The latest date that a steady clock can have given to an object before a claim.
/// A claim's time is a minute behind the provider's clock, and a commit's time can be a minute ahead of it.
pub const fn latest_date_ms(as_of_ms: u64) -> u64 {
    if as_of_ms == 0 {
        u64::MAX
    } else {
        as_of_ms.saturating_add(2 * CLAIM_MARGIN_MS)
    }
}

/// The last place before a point, as the package writes it. At the start of an epoch, it ends the epoch before.
pub fn place(point: StreamPoint) -> String {
    let number = u128::from(point.broker_epoch) << 64 | u128::from(point.next_sequence);
    number.checked_sub(1).map(|last| format!("{last:032x}")).unwrap_or_default()
}

pub fn lane_id(text: &str) -> Result<Bytes32, Fault> {
    bytes(&text.into()).map(Bytes32).ok_or(Fault::MALFORMED)
}

pub fn scope_of(lanes: Vec<Bytes32>) -> Option<LaneScope> {
    LaneSet::new(lanes).ok()?.map(LaneScope::Set)
}
