//! The quotas of a stream's stored data, and each member's share of them. `spec/QUOTAS.md` has the rules.
//!
//! A full quota never evicts anything. It refuses the writes that would add to it.

use anyhow::Result;
use remuda_store::{Read, Transaction};
use remuda_wire::{Bytes32, Canonical};

use crate::refusal::{Code, Refusal};
use crate::table::{fixed_keys, Key, Table, Value};

pub(crate) mod writers;

/// (quota, member) -> amount. The row of [`Member::NOBODY`] has the total.
const USAGE: Table<(u8, Member), u64> = Table::new("usage");
/// The removed members who still hold something.
const REMOVED: Table<Member, bool> = Table::new("removed-members");
/// quota -> what those members held at the last [`count_released`].
const RELEASED: Table<u8, u64> = Table::new("released-usage");
/// A member may hold this many times what stays free. One member therefore leaves a fifth to the others.
const SHARE: u64 = 4;
/// A small limit must still leave room for a few groups and a day of retry entries.
const BOOKKEEPING_SLACK: u64 = 4 << 20;
/// The `retained_bytes_limit` of a stream whose owner has set none.
const DEFAULT_LIMIT: u64 = 1 << 30;
/// With that limit or a larger one, records may take at least this much. Ten people type and chat less in five years.
const DEFAULT_RECORD_BYTES: u64 = 32 << 30;
/// The largest `max_lanes` that a stream can have.
const MOST_LANES: u64 = 16_384;

remuda_wire::object! {
    /// The person or device that usage is charged to.
    #[derive(Copy, PartialOrd, Ord, Hash)]
    pub struct Member { high: u64, low: u32, }
}

fixed_keys!(Member);

impl Member {
    /// Owns the provider's own rows, and those from before usage was counted per member.
    pub const NOBODY: Self = Self { high: 0, low: 0 };
    /// Owns the message ids of all clients on the owner's server. Each of them has its own share.
    pub(crate) const SERVER: Self = Self::FIRST;
    pub(crate) const FIRST: Self = Self { high: 0, low: 1 };
    pub(crate) const LAST: Self = Self { high: u64::MAX, low: u32::MAX };

    /// The member that 12 bytes of `bytes` name, from `offset` on.
    pub(crate) fn at(bytes: &Bytes32, offset: usize) -> Self {
        bytes.0.get(offset..offset + Self::MIN_BYTES).and_then(|tag| Self::from_bytes(tag).ok()).unwrap_or(Self::NOBODY)
    }
}

/// The number of a row, and the member who pays for that row. Earlier releases stored only the number.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Charged {
    pub number: u64,
    pub payer: Member,
}

impl Value for Charged {
    fn to_row(&self) -> Vec<u8> {
        [self.number.to_bytes(), self.payer.to_bytes()].concat()
    }

    fn from_row(bytes: Vec<u8>) -> Result<Self> {
        let (number, payer) = bytes.split_at(u64::MIN_BYTES.min(bytes.len()));
        Ok(Self { number: u64::from_bytes(number)?, payer: stored_member(payer)? })
    }
}

/// A member at the end of a row. Rows of earlier releases have none.
pub(crate) fn stored_member(bytes: &[u8]) -> Result<Member> {
    Ok(if bytes.is_empty() { Member::NOBODY } else { Member::from_bytes(bytes)? })
}

/// What a write would exceed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exceeded {
    Limit,
    Share,
}

/// The rule of every share: whether a member who holds `held` of `used` may add `amount`. The owner has no share.
pub(crate) fn exceeded(limit: u64, used: u64, member: Member, held: u64, amount: u64) -> Option<Exceeded> {
    // The share is judged as after the write, so one large write cannot take the others' room.
    let Some(free) = limit.checked_sub(used.saturating_add(amount)) else { return Some(Exceeded::Limit) };
    // A member who holds nothing is within any share. Every write that fits the limit can therefore be made at some time.
    let is_beyond = member != Member::NOBODY && held > 0 && held.saturating_add(amount) > free.saturating_mul(SHARE);
    is_beyond.then_some(Exceeded::Share)
}

/// The most that one member may hold. No share is exceeded while the total stays within it.
pub(crate) const fn largest_share(limit: u64) -> u64 {
    limit - limit.div_ceil(SHARE + 1)
}

/// Something stored that is counted for each member. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Quota(u8);

impl Quota {
    /// The lanes that a member has created.
    pub const LANES: Self = Self(5);
    /// The groups that a member has created, unless they are deleted.
    pub const GROUPS: Self = Self(6);

    fn all() -> impl Iterator<Item = Self> {
        (0..=Self::GROUPS.0).map(Self)
    }

    /// The amount of one member, or the total for [`Member::NOBODY`].
    pub fn held(self, source: &dyn Read, member: Member) -> Result<u64> {
        Ok(USAGE.get(source, (self.0, member))?.unwrap_or(0))
    }

    pub fn charge(self, transaction: &Transaction<'_>, member: Member, amount: u64) -> Result<()> {
        self.adjust(transaction, member, |held| held.saturating_add(amount))
    }

    pub fn refund(self, transaction: &Transaction<'_>, member: Member, amount: u64) -> Result<()> {
        self.adjust(transaction, member, |held| held.saturating_sub(amount))
    }

    fn adjust(self, transaction: &Transaction<'_>, member: Member, change: impl Fn(u64) -> u64) -> Result<()> {
        for member in [Member::NOBODY].into_iter().chain((member != Member::NOBODY).then_some(member)) {
            match change(self.held(transaction, member)?) {
                0 => USAGE.delete(transaction, (self.0, member)),
                held => USAGE.put(transaction, (self.0, member), &held),
            }
        }
        Ok(())
    }

    /// What `amount` more of `member` would exceed. `pending` is the part of `used` that is not charged yet.
    pub fn check(
        self,
        source: &dyn Read,
        (limit, used): (u64, u64),
        member: Member,
        pending: u64,
        amount: u64,
    ) -> Result<Option<Exceeded>> {
        if used.saturating_add(amount) <= largest_share(limit) {
            return Ok(None);
        }
        let held = self.held(source, member)?.saturating_add(pending);
        let has_share = writers::has_other(source, self, member)?;
        let without = |uncounted: u64| {
            let outcome = exceeded(limit, used.saturating_sub(uncounted), member, held, amount);
            outcome.filter(|it| has_share || *it == Exceeded::Limit)
        };
        // The data of removed members stays, so at most one more limit of it goes uncounted.
        let mut released = RELEASED.get(source, self.0)?.unwrap_or(0);
        if self == Self::LANES && limit == MOST_LANES {
            // The lanes of a copy are the owner's, also those of removed members, and this limit cannot be raised.
            // The default lane is nobody's too, but counts.
            released += used.saturating_sub(1).saturating_sub(self.held_above(source, 0)?);
        }
        let outcome = without(released.min(limit));
        if outcome.is_none() || !self.can_overrun() || held > largest_share(limit) {
            return Ok(outcome);
        }
        // What members hold beyond the largest share delays only their own writes.
        Ok(without(self.held_above(source, largest_share(limit))?).and(outcome))
    }

    /// These grow after a write was admitted: when a record expires, or a job runs.
    fn can_overrun(self) -> bool {
        [Budget::Archive.quota(), Budget::Bookkeeping.quota()].contains(&self)
    }

    /// The sum of what each member holds above `level`.
    fn held_above(self, source: &dyn Read, level: u64) -> Result<u64> {
        let rows = USAGE.range(source, (self.0, Member::FIRST)..=(self.0, Member::LAST));
        rows.map(|row| Ok(row?.1.saturating_sub(level))).sum()
    }
}

/// Replaces the list of removed members. What they hold no longer counts against the others.
pub(crate) fn set_removed(transaction: &Transaction<'_>, members: impl Iterator<Item = Member>) -> Result<()> {
    for row in REMOVED.all(transaction) {
        REMOVED.delete(transaction, row?.0);
    }
    for member in members {
        REMOVED.put(transaction, member, &true);
        writers::forget(transaction, member);
    }
    count_released(transaction)
}

/// Adds up what removed members hold, and forgets those who hold nothing.
pub(crate) fn count_released(transaction: &Transaction<'_>) -> Result<()> {
    let mut totals: Vec<_> = Quota::all().map(|quota| (quota, 0)).collect();
    for row in REMOVED.all(transaction) {
        let (member, mut has_any) = (row?.0, false);
        for (quota, total) in &mut totals {
            let held = quota.held(transaction, member)?;
            *total += held;
            has_any |= held > 0;
        }
        if !has_any {
            REMOVED.delete(transaction, member);
        }
    }
    for (Quota(number), total) in totals {
        if RELEASED.get(transaction, number)?.unwrap_or(0) != total {
            RELEASED.put(transaction, number, &total);
        }
    }
    Ok(())
}

/// Whether [`count_released`] has anything to count.
pub(crate) fn has_removed(source: &dyn Read) -> Result<bool> {
    Ok(REMOVED.first(source, Member::FIRST..=Member::LAST)?.is_some())
}

/// A kind of stored data. Each has a budget to itself. The numbers are stored.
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
    pub(crate) const fn quota(self) -> Quota {
        Quota(match self {
            Self::Records => 0,
            Self::Snapshots => 1,
            Self::Archive => 2,
            Self::Bookkeeping => 3,
            Self::Files => 4,
        })
    }

    /// The budget's size in a stream whose `retained_bytes_limit` is `limit`.
    pub const fn size(self, limit: u64) -> u64 {
        match self {
            Self::Records if limit >= DEFAULT_LIMIT && limit < DEFAULT_RECORD_BYTES => DEFAULT_RECORD_BYTES,
            Self::Bookkeeping => limit.saturating_add(BOOKKEEPING_SLACK),
            _ => limit,
        }
    }

    /// The ways to get room in it.
    pub(crate) fn advice(self, limit: u64) -> String {
        let fix = match self {
            Self::Records => "set a shorter retentionMs",
            Self::Snapshots => "delete documents",
            Self::Files => "delete files",
            Self::Archive => "run a keeper, wait for old history to expire",
            Self::Bookkeeping => "lower idempotencyHorizonMs, settle dead letters",
        };
        format!(
            "{fix} or raise retainedBytesLimit above {}",
            if self == Self::Records { self.size(limit) } else { limit }
        )
    }

    /// The bytes in use by all members.
    ///
    /// # Errors
    /// When the store fails.
    pub fn used(self, source: &dyn Read) -> Result<u64> {
        self.quota().held(source, Member::NOBODY)
    }

    pub(crate) fn charge(self, transaction: &Transaction<'_>, member: Member, bytes: u64) -> Result<()> {
        self.quota().charge(transaction, member, bytes)
    }

    pub(crate) fn refund(self, transaction: &Transaction<'_>, member: Member, bytes: u64) -> Result<()> {
        self.quota().refund(transaction, member, bytes)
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
        let size = self.size(limit);
        let used = self.used(source)?.saturating_add(pending);
        let cause = match self.quota().check(source, (size, used), member, pending, bytes)? {
            None => return Ok(Ok(())),
            Some(Exceeded::Limit) => "the stream's retained bytes are used up",
            Some(Exceeded::Share) => "this member's share of the stream's retained bytes is used up",
        };
        let data = match self {
            Self::Records => "records",
            Self::Snapshots => "snapshots",
            Self::Files => "files",
            Self::Archive => "document history",
            Self::Bookkeeping => "retry entries and group receipts",
        };
        let message = format!("{cause} by {data} ({used} of {size}); {}", self.advice(limit));
        Ok(Err(Refusal::new(Code::Backpressure, message)))
    }
}

#[cfg(test)]
mod tests {
    use remuda_store::Store;
    use remuda_wire::grant::{Verb, Verbs};

    use super::*;

    const LIMIT: u64 = 1_000;
    const ALICE: Member = Member { high: 1, low: 0 };
    const MALLORY: Member = Member { high: 2, low: 0 };
    const TRUDY: Member = Member { high: 3, low: 0 };

    fn join(store: &Store, member: Member, verbs: &[Verb]) {
        writers::note(store, member, Verbs::of(verbs)).unwrap();
    }

    /// A stream in which one more member can use every quota.
    fn shared_store() -> Store {
        let store = Store::in_memory();
        join(&store, Member::FIRST, &[Verb::Append, Verb::LaneAdmin, Verb::GroupAdmin]);
        store
    }

    /// Adds one at a time until the member is refused, and returns how many it added.
    fn fill(store: &Store, quota: Quota, member: Member) -> u64 {
        let work = |transaction: &Transaction<'_>| {
            let mut added = 0;
            while quota.check(transaction, (LIMIT, quota.held(transaction, Member::NOBODY)?), member, 0, 1)?.is_none() {
                quota.charge(transaction, member, 1)?;
                added += 1;
            }
            anyhow::Ok(added)
        };
        store.write(work).unwrap()
    }

    fn remove(store: &Store, members: &[Member]) {
        store.write(|transaction| set_removed(transaction, members.iter().copied())).unwrap();
    }

    #[test]
    fn every_quota_has_a_share_that_a_removal_frees() {
        for quota in Quota::all() {
            let store = shared_store();
            assert_eq!([fill(&store, quota, MALLORY), fill(&store, quota, TRUDY)], [800, 160]);
            remove(&store, &[MALLORY, TRUDY]);
            assert_eq!(fill(&store, quota, ALICE), 800);
            // At most one more limit goes uncounted.
            remove(&store, &[MALLORY, TRUDY, ALICE]);
            assert_eq!(fill(&store, quota, Member::LAST), 192);
        }
    }

    #[test]
    fn a_share_applies_only_while_another_member_can_use_that_quota() {
        for quota in Quota::all() {
            let store = Store::in_memory();
            join(&store, ALICE, &[Verb::Append, Verb::LaneAdmin, Verb::GroupAdmin]);
            join(&store, TRUDY, &[Verb::Consume, Verb::Replay]);
            join(&store, MALLORY, &[Verb::Append, Verb::LaneAdmin]);
            assert_eq!(fill(&store, quota, ALICE), if quota == Quota::GROUPS { LIMIT } else { 800 });
            remove(&store, &[MALLORY]);
            fill(&store, quota, ALICE);
            assert_eq!(quota.held(&store, ALICE).unwrap(), LIMIT);
        }
    }

    #[test]
    fn a_readmitted_member_counts_again_and_one_without_data_is_forgotten() {
        let (store, quota) = (shared_store(), Budget::Files.quota());
        fill(&store, quota, MALLORY);
        remove(&store, &[MALLORY]);
        remove(&store, &[]);
        assert_eq!([fill(&store, quota, MALLORY), fill(&store, quota, ALICE)], [0, 160]);
        remove(&store, &[MALLORY]);
        store
            .write(|transaction| quota.refund(transaction, MALLORY, 800).and_then(|()| count_released(transaction)))
            .unwrap();
        assert!(!has_removed(&store).unwrap());
        assert_eq!(fill(&store, quota, ALICE), 800 - 160);
    }

    #[test]
    fn growth_after_admission_delays_only_its_member() {
        for budget in [Budget::Archive, Budget::Bookkeeping] {
            let store = shared_store();
            store.write(|transaction| budget.charge(transaction, MALLORY, 3 * LIMIT)).unwrap();
            assert_eq!([fill(&store, budget.quota(), MALLORY), fill(&store, budget.quota(), ALICE)], [0, 160]);
        }
    }

    #[test]
    fn a_copy_of_more_lanes_than_the_highest_limit_takes_new_ones() {
        let (store, lanes) = (shared_store(), Quota::LANES);
        let add = |member, amount| {
            let work = |transaction: &Transaction<'_>| {
                let used = lanes.held(transaction, Member::NOBODY)? + 1;
                let outcome = lanes.check(transaction, (MOST_LANES, used), member, 0, amount)?;
                lanes.charge(transaction, member, if outcome.is_none() { amount } else { 0 })?;
                anyhow::Ok(outcome)
            };
            store.write(work).unwrap()
        };
        assert_eq!([add(Member::NOBODY, 10_000), add(Member::NOBODY, 10_000)], [None, None]);
        // One limit of the owner's lanes goes uncounted, which leaves room for 12,767.
        assert_eq!([add(MALLORY, 10_213), add(MALLORY, 1)], [None, Some(Exceeded::Share)]);
        assert_eq!([add(ALICE, 2_554), add(TRUDY, 1)], [None, Some(Exceeded::Limit)]);
    }

    #[test]
    fn a_row_of_an_earlier_release_belongs_to_nobody() {
        let Charged { number, payer } = Charged::from_row(7_u64.to_bytes()).unwrap();
        assert_eq!((number, payer), (7, Member::NOBODY));
        assert!(Charged::from_row(vec![0; 9]).is_err());
    }
}
