//! Budgets that bound a stream's disk use, and each member's share of them.
//!
//! A full budget never evicts anything. It refuses the writes that would add to it.

use anyhow::Result;
use remuda_store::{Read, Transaction};
use remuda_wire::{Bytes32, Canonical};

use crate::refusal::{Code, Refusal};
use crate::table::{fixed_keys, Key, Table};

/// (budget, member) -> bytes. The row of [`Member::NOBODY`] has the total.
const USAGE: Table<(u8, Member), u64> = Table::new("usage");
/// A member may hold this many times a budget's free bytes. One member alone therefore leaves a fifth to the others.
const SHARE: u64 = 4;
/// A small limit must still leave room for a few groups and a day of retry entries.
const BOOKKEEPING_SLACK: u64 = 4 << 20;

remuda_wire::object! {
    /// The person or device that usage is charged to.
    #[derive(Copy, PartialOrd, Ord, Hash)]
    pub struct Member { high: u64, low: u32, }
}

fixed_keys!(Member);

impl Member {
    /// Owns the provider's own rows, and those from before usage was counted per member.
    pub const NOBODY: Self = Self { high: 0, low: 0 };

    /// The member that 12 bytes of `bytes` name, from `offset` on.
    pub(crate) fn at(bytes: &Bytes32, offset: usize) -> Self {
        bytes.0.get(offset..offset + Self::MIN_BYTES).and_then(|tag| Self::from_bytes(tag).ok()).unwrap_or(Self::NOBODY)
    }
}

/// A kind of stored data. Each has the stream's `retained_bytes_limit` to itself. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Budget {
    /// Retained records with their receipts, checkpoints and indexes.
    Records,
    /// Current and earlier snapshots.
    Snapshots,
    /// Records of documents after their retention.
    Archive,
    /// Retry entries, and the cycles and receipts of groups.
    Bookkeeping,
    /// Files, and the whole size of each unfinished upload.
    Files,
}

impl Budget {
    const fn number(self) -> u8 {
        match self {
            Self::Records => 0,
            Self::Snapshots => 1,
            Self::Archive => 2,
            Self::Bookkeeping => 3,
            Self::Files => 4,
        }
    }

    /// The budget's size in a stream whose `retained_bytes_limit` is `limit`.
    pub const fn size(self, limit: u64) -> u64 {
        limit.saturating_add(if matches!(self, Self::Bookkeeping) { BOOKKEEPING_SLACK } else { 0 })
    }

    /// The bytes in use by all members.
    ///
    /// # Errors
    /// When the store fails.
    pub fn used(self, source: &dyn Read) -> Result<u64> {
        self.used_by(source, Member::NOBODY)
    }

    fn used_by(self, source: &dyn Read, member: Member) -> Result<u64> {
        Ok(USAGE.get(source, (self.number(), member))?.unwrap_or(0))
    }

    pub(crate) fn charge(self, transaction: &Transaction<'_>, member: Member, bytes: u64) -> Result<()> {
        self.adjust(transaction, member, |used| used.saturating_add(bytes))
    }

    pub(crate) fn refund(self, transaction: &Transaction<'_>, member: Member, bytes: u64) -> Result<()> {
        self.adjust(transaction, member, |used| used.saturating_sub(bytes))
    }

    fn adjust(self, transaction: &Transaction<'_>, member: Member, change: impl Fn(u64) -> u64) -> Result<()> {
        for member in [Member::NOBODY].into_iter().chain((member != Member::NOBODY).then_some(member)) {
            match change(self.used_by(transaction, member)?) {
                0 => USAGE.delete(transaction, (self.number(), member)),
                used => USAGE.put(transaction, (self.number(), member), &used),
            }
        }
        Ok(())
    }

    /// Whether `member` may add `bytes`. The inner error is 3914.
    pub(crate) fn admit(
        self,
        source: &dyn Read,
        limit: u64,
        member: Member,
        bytes: u64,
    ) -> Result<Result<(), Refusal>> {
        self.admit_after(source, limit, member, 0, bytes)
    }

    /// The same when `pending` bytes are accepted but not yet charged. They count as the member's own.
    pub(crate) fn admit_after(
        self,
        source: &dyn Read,
        limit: u64,
        member: Member,
        pending: u64,
        bytes: u64,
    ) -> Result<Result<(), Refusal>> {
        let limit = self.size(limit);
        let used = self.used(source)?.saturating_add(pending);
        // The share is judged as after the write, so one large write cannot take the others' room.
        let after = used.saturating_add(bytes);
        let share = limit.saturating_sub(after).saturating_mul(SHARE);
        // A member who holds nothing is within any share. Every write that fits the limit can therefore be made at some time.
        let is_beyond = |held: u64| held > 0 && held.saturating_add(bytes) > share;
        let cause = if after > limit {
            "the stream's retained bytes are used up"
        } else if member != Member::NOBODY && after > share && is_beyond(self.used_by(source, member)? + pending) {
            "this member's share of the stream's retained bytes is used up"
        } else {
            return Ok(Ok(()));
        };
        let (data, fix) = match self {
            Self::Records => ("records", "wait for retention"),
            Self::Snapshots => ("snapshots", "delete documents"),
            Self::Files => ("files", "delete files"),
            Self::Archive => ("document history", "run a keeper, wait for old history to expire"),
            Self::Bookkeeping => {
                ("retry entries and group receipts", "lower idempotencyHorizonMs, settle dead letters")
            }
        };
        let message = format!("{cause} by {data} ({used} of {limit}); {fix} or raise retainedBytesLimit");
        Ok(Err(Refusal::new(Code::Backpressure, message)))
    }
}
