//! Dead letters of a consumer group (§11.2): which there are, and their records.
//!
//! ```text
//!  verified receipts of the group ─▶ Deaths, durable with the group's position ─┐
//!  a record with its authentic append receipt ──────────────────────────────────┴─▶ DeadLetters ─▶ an item each, once
//! ```
//! A dead letter comes without a lease and without a receipt of the group (§13.2): only the group's own chain says that it died.

use alloc::vec::Vec;

use remuda_verify::authentic::Verified;
use remuda_verify::group::GroupSegment;
use remuda_verify::sorted::SortedMap;
use remuda_wire::codec::List;
use remuda_wire::group::{DeliveryResultState, DeliveryStateAction};
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::verdict::{Refusal, VerifyError};
use remuda_wire::{bound, object, union, Bytes32};

use crate::boundary::{Anchor, Boundary, Place};
use crate::delivered::DeliveredRecord;
use crate::evidence::Evidence;
use crate::item::{ItemAssurance, StoredDeadLetter, StoredItem, StoredItemBody};

/// Dead letters of one group that are known at a time.
pub(crate) const MAX_DEATHS: usize = 65_536;

object! {
    /// How a delivery cycle ended as a dead letter, by the receipts of its group (§14.2).
    #[derive(Copy)]
    pub struct Death {
        /// The sequence of its record.
        sequence: u64,
        /// What a redrive names.
        cycle: Bytes32,
        /// `Nack` or `AttemptsExhaust` after the last attempt, or `Reject`.
        action: DeliveryStateAction,
        /// How often the record was leased.
        attempt: u16,
        /// Why it was rejected: the consumer's hash.
        reason_hash: Option<Bytes32>,
        /// By the provider's clock.
        died_at_ms: u64,
        /// Until then it can be read and redriven.
        kept_until_ms: u64,
    }
}

object! {
    /// [`Deaths`] as they are stored.
    pub struct StoredDeaths {
        /// Ascending by record.
        letters: List<Death, MAX_DEATHS>,
        extent: Extent,
    }
}

union! {
    /// Whether the dead letters are all known, and the highest queue position in the receipts. Database version 2 wrote tags 0 and 1.
    pub enum Extent: u8 {
        Complete = 0,
        Partial = 1,
        CompleteThrough(queue_sequence: u64) = 2,
        PartialThrough(queue_sequence: u64) = 3,
    }
}

impl StoredDeaths {
    /// None at all.
    pub const NONE: Self = Self { letters: List::EMPTY, extent: Extent::Complete };
}

/// The dead letters of a group that its receipts speak of, and that were neither redriven since nor given up by the provider.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Deaths {
    /// Ascending by sequence.
    by_record: Vec<Death>,
    /// There were more at a time than are remembered.
    has_forgotten: bool,
    queue_sequence: u64,
}

impl From<&StoredDeaths> for Deaths {
    fn from(stored: &StoredDeaths) -> Self {
        let by_record = stored.letters.to_vec();
        let (has_forgotten, queue_sequence) = match stored.extent {
            Extent::Complete => (false, 0),
            Extent::Partial => (true, 0),
            Extent::CompleteThrough(queue_sequence) => (false, queue_sequence),
            Extent::PartialThrough(queue_sequence) => (true, queue_sequence),
        };
        Self { by_record, has_forgotten, queue_sequence }
    }
}

impl Deaths {
    fn find(&self, sequence: u64) -> Option<usize> {
        self.by_record.binary_search_by_key(&sequence, |death| death.sequence).ok()
    }

    fn remove(&mut self, sequence: u64) {
        if let Some(at) = self.find(sequence) {
            self.by_record.remove(at);
        }
    }

    /// The same after a gap in the group's receipts, in which more records may have died.
    pub(crate) fn after_gap(&self, queue_sequence: u64) -> StoredDeaths {
        StoredDeaths { extent: Extent::PartialThrough(queue_sequence), ..self.to_stored() }
    }

    /// The highest queue position in the group's verified receipts. An anchor below it shows a rollback, not pruning.
    pub const fn queue_sequence(&self) -> u64 {
        self.queue_sequence
    }

    /// Takes what a verified receipt of the group says.
    pub fn note(&mut self, state: &DeliveryResultState) {
        self.queue_sequence = self.queue_sequence.max(state.group_queue_sequence);
        let sequence = state.record_id.sequence;
        if let (Some(died_at_ms), Some(kept_until_ms)) = (state.terminal_at_ms, state.terminal_expires_at_ms) {
            let DeliveryResultState { delivery_cycle_id: cycle, action, attempt, reason_hash, .. } = *state;
            let death = Death { sequence, cycle, action, attempt, reason_hash, died_at_ms, kept_until_ms };
            self.remove(sequence);
            self.by_record.insert(self.by_record.partition_point(|it| it.sequence < sequence), death);
            if self.by_record.len() > MAX_DEATHS {
                self.by_record.remove(0);
                self.has_forgotten = true;
            }
        } else if state.action == DeliveryStateAction::Redrive {
            self.remove(sequence);
        }
    }

    /// Forgets what a provider whose clock has reached `now_ms` keeps no longer.
    pub fn expire(&mut self, now_ms: u64) {
        self.by_record.retain(|death| death.kept_until_ms.saturating_add(bound::MAX_CLOCK_SKEW_MS) >= now_ms);
    }

    /// The death of a record that is served as a dead letter; `None` when it may be one that was forgotten.
    ///
    /// # Errors
    /// [`VerifyError::DeliveryLifecycle`]: by the receipts of its group it is none. They come before what they speak of (§13.1).
    pub fn of_record(&self, sequence: u64) -> Result<Option<Death>, VerifyError> {
        match self.find(sequence).and_then(|at| self.by_record.get(at)) {
            None if !self.has_forgotten => Err(VerifyError::DeliveryLifecycle),
            death => Ok(death.copied()),
        }
    }

    fn to_stored(&self) -> StoredDeaths {
        let letters = List::new(self.by_record.clone());
        let extent = if self.has_forgotten { Extent::PartialThrough } else { Extent::CompleteThrough };
        StoredDeaths { letters: letters.unwrap_or(List::EMPTY), extent: extent(self.queue_sequence) }
    }
}

/// Receipts of a group, with the dead letters that there are after them.
#[derive(Clone, Debug)]
pub struct FollowedGroup {
    segment: GroupSegment,
    deaths: StoredDeaths,
}

impl FollowedGroup {
    /// `deaths` are those of a position behind which this segment begins, and of the receipts in it.
    pub fn new(segment: GroupSegment, deaths: &Deaths) -> Self {
        Self { segment, deaths: deaths.to_stored() }
    }
}

impl Evidence for FollowedGroup {
    fn place(&self, boundary: &Boundary) -> Result<Option<Place>, Refusal> {
        let receipt = self.segment.receipt();
        if boundary.group_receipt() == Some(receipt) {
            return Ok(None);
        }
        if boundary.group_receipt() != self.segment.after() {
            return Err(VerifyError::GroupChain.into());
        }
        Ok(Some(Place::Group { receipt, deaths: self.deaths.clone() }))
    }

    /// A group is followed from its creation, unless it continued from a retention anchor.
    fn anchor(&self, boundary: &Boundary) -> Anchor {
        boundary.anchor().unwrap_or(Anchor::Genesis)
    }

    fn into_items(self, _: &Boundary) -> Vec<StoredItem> {
        Vec::new()
    }
}

/// Records of dead letters that came, each with how it died.
#[derive(Debug, Default)]
pub struct DeadLetters {
    letters: Vec<(Death, Bytes32, DeliveredRecord)>,
    /// The cycles of all dead letters that there are: another one does not come again.
    known: SortedMap<Bytes32, ()>,
}

impl DeadLetters {
    /// Takes one more.
    pub fn push(&mut self, death: Death, receipt: &Verified<AppendReceipt>, record: DeliveredRecord) {
        if !self.letters.iter().any(|(other, ..)| other.cycle == death.cycle) {
            self.letters.push((death, receipt.digest(), record));
        }
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.letters.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.letters.is_empty()
    }

    /// The same, as what moves a position: `deaths` are all that there are now.
    #[must_use]
    pub fn among(mut self, deaths: &Deaths) -> Self {
        self.known = deaths.by_record.iter().map(|death| (death.cycle, ())).collect();
        self
    }
}

impl Evidence for DeadLetters {
    fn place(&self, boundary: &Boundary) -> Result<Option<Place>, Refusal> {
        let told: SortedMap<_, _> = boundary.told_letters().iter().map(|cycle| (*cycle, ())).collect();
        let cycles = self.letters.iter().map(|(death, ..)| death.cycle);
        let new: Vec<_> = cycles.filter(|cycle| told.get(cycle).is_none()).collect();
        if new.is_empty() {
            return Ok(None);
        }
        let told =
            told.iter().map(|(cycle, ())| *cycle).filter(|cycle| self.known.get(cycle).is_some()).chain(new).collect();
        let told = List::new(told).map_err(|_| remuda_wire::verdict::AdmissionRefused::BatchTooLarge)?;
        Ok(Some(Place::DeadLetters(told)))
    }

    /// A group is followed from its creation.
    fn anchor(&self, _: &Boundary) -> Anchor {
        Anchor::Genesis
    }

    fn into_items(self, boundary: &Boundary) -> Vec<StoredItem> {
        let told = boundary.told_letters();
        let item = |(death, receipt, record): (Death, Bytes32, DeliveredRecord)| {
            let letter = StoredDeadLetter { death, record: record.into_standard(receipt)? };
            Some(StoredItem { assurance: ItemAssurance::GroupReceipt, body: StoredItemBody::DeadLetter(letter) })
        };
        self.letters.into_iter().filter(|(death, ..)| !told.contains(&death.cycle)).filter_map(item).collect()
    }
}
