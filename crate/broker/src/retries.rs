//! The appends that may be retried or repeated (`spec/RETRIES.md`). A row is written in the commit of its record.

use anyhow::Result;
use remuda_store::{Read, Store, Transaction};
use remuda_verify::authors::date_in;
use remuda_wire::preimage::keccak256;
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordHeader;
use remuda_wire::retries::{Among, Once, Original, REMEMBERED_MS};
use remuda_wire::{object, Bytes32, Canonical};

use crate::expiry::Cutoff;
use crate::grant::{AdmittedGrant, MAX_CLOCK_SKEW_MS};
use crate::quota::Member;
use crate::record::StoredRecord;
use crate::refusal::{Code, Refusal};
use crate::table::{Step, Table};

/// The date makes neighbours of the rows of one commit, and orders them for pruning.
const DATED: Table<(u64, Bytes32), Stored> = Table::new("fast-retries");
const UNDATED: Table<Bytes32, Stored> = Table::new("message-ids");
/// The keys of [`UNDATED`], by the time at which they were stored.
const AGES: Table<(u64, Bytes32), bool> = Table::new("message-id-ages");

const LAST_DIGEST: Bytes32 = Bytes32([u8::MAX; 32]);

object! {
    /// Where and when an append was stored.
    pub struct Stored { epoch: u64, sequence: u64, at_ms: u64, }
}

/// Names the row of one append.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RetryKey {
    Dated(u64, Bytes32),
    Undated(Bytes32),
}

/// Who appends, and whether the provider is to look for a repeat.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sender {
    /// The member who pays for the record.
    pub member: Member,
    /// The member whose message ids count. It is [`Member::NOBODY`] for the owner's copies, which are never repeats.
    pub identity: Member,
    pub once: Option<Once>,
}

impl Sender {
    /// The owner copies the records of all members, so its mark does not count.
    pub fn of(grant: &AdmittedGrant, once: Option<Once>) -> Self {
        let member = grant.member();
        if grant.is_owner() {
            return Self { member, identity: Member::NOBODY, once: None };
        }
        Self { member, identity: if grant.is_of_server() { Member::SERVER } else { member }, once }
    }

    /// Whether equal bytes are a retry. A first attempt with the bytes of a stored record is a repeat.
    pub fn may_retry(&self) -> bool {
        self.once.is_none_or(|once| once.is_resent)
    }

    pub fn refuses_repeats(&self) -> bool {
        self.once.is_some_and(|once| once.among != Among::Nothing)
    }

    /// The digest of a message's member, lane and id.
    pub fn message(&self, header: &RecordHeader) -> Bytes32 {
        message_digest(self.identity, header)
    }

    /// The key of a record that is recognised only by its bytes.
    pub fn bytes_key(&self, record: &StoredRecord) -> RetryKey {
        RetryKey::Dated(record.header.created_at_ms, keccak256(&[self.member.to_bytes(), record.to_bytes()].concat()))
    }

    /// The keys under which a message may be stored. A new record gets the first.
    pub fn message_keys(&self, header: &RecordHeader, now_ms: u64) -> (RetryKey, Option<RetryKey>) {
        let digest = self.message(header);
        match date_in(&header.client_message_id) {
            // Pruning would visit a row with an old date in every pass.
            Some(date_ms) if date_ms < now_ms.saturating_sub(REMEMBERED_MS) => {
                (RetryKey::Undated(digest), Some(RetryKey::Dated(date_ms, digest)))
            }
            Some(date_ms) => (RetryKey::Dated(date_ms, digest), None),
            None => (RetryKey::Undated(digest), None),
        }
    }

    /// The key to store for a record of the owner's copy, so that its member can still repeat it.
    pub fn key_as_copy(&self, header: &RecordHeader) -> Option<RetryKey> {
        copy_key(header).filter(|_| self.identity == Member::NOBODY)
    }

    /// The key of a copied record that this append may repeat.
    pub fn key_of_copy(&self, header: &RecordHeader) -> Option<RetryKey> {
        copy_key(header).filter(|_| self.once.is_some_and(|once| once.among == Among::OwnAndCopied))
    }
}

fn message_digest(member: Member, header: &RecordHeader) -> Bytes32 {
    keccak256(&[&member.to_bytes()[..], &header.lane_id.0, &header.client_message_id.0].concat())
}

/// Generated ids have a date. They get no such row, so they cost a copy and a later append nothing.
fn copy_key(header: &RecordHeader) -> Option<RetryKey> {
    date_in(&header.client_message_id).is_none().then(|| RetryKey::Undated(message_digest(Member::NOBODY, header)))
}

/// The refusal of a repeat.
pub(crate) fn repeated(at: StreamPoint, is_copy: bool) -> Refusal {
    let refusal = Refusal::new(Code::IdempotencyConflict, "an earlier record of this lane has this message id");
    refusal.with_details(Original { at, is_copy }.to_bytes())
}

/// The point before the record of a key.
pub(crate) fn find(source: &dyn Read, key: RetryKey) -> Result<Option<StreamPoint>> {
    let stored = match key {
        RetryKey::Dated(date_ms, digest) => DATED.get(source, (date_ms, digest))?,
        RetryKey::Undated(digest) => UNDATED.get(source, digest)?,
    };
    Ok(stored.map(|it| StreamPoint { broker_epoch: it.epoch, next_sequence: it.sequence }))
}

pub(crate) fn add(transaction: &Transaction<'_>, key: RetryKey, (epoch, sequence): (u64, u64), at_ms: u64) {
    let stored = Stored { epoch, sequence, at_ms };
    match key {
        RetryKey::Dated(date_ms, digest) => DATED.put(transaction, (date_ms, digest), &stored),
        RetryKey::Undated(digest) => {
            UNDATED.put(transaction, digest, &stored);
            AGES.put(transaction, (at_ms, digest), &true);
        }
    }
}

/// Deletes the rows that were stored before the cutoff.
pub(crate) fn prune(store: &Store, cutoff: Cutoff) -> Result<()> {
    prune_dated(store, cutoff)?;
    prune_undated(store, cutoff)
}

/// The rows whose date lies between the cutoff and now are not visited.
fn prune_dated(store: &Store, cutoff: Cutoff) -> Result<()> {
    let future_ms = cutoff.now_ms.saturating_add(MAX_CLOCK_SKEW_MS);
    for (first_ms, last_ms) in [(0, cutoff.before_ms), (future_ms, u64::MAX)] {
        let mut next = (first_ms, Bytes32::ZERO);
        Step::repeat(store, |transaction, step| {
            for row in DATED.range(transaction, next..=(last_ms, LAST_DIGEST)) {
                let (key, stored) = row?;
                next = key;
                if step.is_full() {
                    break;
                }
                if stored.at_ms < cutoff.before_ms {
                    DATED.delete(transaction, key);
                }
                step.spend(0);
            }
            Ok(())
        })?;
    }
    Ok(())
}

fn prune_undated(store: &Store, cutoff: Cutoff) -> Result<()> {
    Step::repeat(store, |transaction, step| {
        for row in AGES.all(transaction) {
            let ((at_ms, digest), _) = row?;
            if step.is_full() || at_ms >= cutoff.before_ms {
                break;
            }
            // A later record may have taken the key.
            if UNDATED.get(transaction, digest)?.is_some_and(|stored| stored.at_ms == at_ms) {
                UNDATED.delete(transaction, digest);
            }
            AGES.delete(transaction, (at_ms, digest));
            step.spend(0);
        }
        Ok(())
    })
    .map(drop)
}
