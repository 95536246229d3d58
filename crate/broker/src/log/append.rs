//! Idempotent append (§11.1): one message of one holder is appended once, whatever is retried.

use anyhow::Context;
use remuda_store::Transaction;
use remuda_wire::preimage::{keccak256, request_body_hash};
use remuda_wire::range::StreamPoint;
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::record::RecordHeader;
use remuda_wire::request::{AppendRequest, RequestBody};
use remuda_wire::response::AppendResult;
use remuda_wire::{object, Bytes32};

use super::Log;
use crate::expiry::Cutoff;
use crate::grant::MAX_CLOCK_SKEW_MS;
use crate::lane_book;
use crate::quota::{Budget, Charged, Member};
use crate::refusal::{Code, Refusal};
use crate::retries::{self, Sender};
use crate::table::{size, Step, Table};

/// By sequence, which is also the order in which they expire.
pub(super) const ACCEPTED: Table<u64, Accepted> = Table::new("retry-entries");
/// key -> sequence. Its order is random, so its rows are kept small: each one dirties another page.
const KEYS: Table<Bytes32, Charged> = Table::new("retry-keys");

object! {
    /// A message that may be retried.
    pub struct Accepted {
        key: Bytes32,
        body_hash: Bytes32,
        received_at_ms: u64,
        /// Set when the record is pruned.
        receipt: Option<AppendReceipt>,
    }
}

impl Accepted {
    pub(crate) fn key(holder: &Bytes32, message_id: &Bytes32) -> Bytes32 {
        keccak256([holder.0, message_id.0].as_flattened())
    }

    /// The entry of a key, and the sequence of its record.
    fn find(transaction: &Transaction<'_>, key: Option<Bytes32>) -> anyhow::Result<Option<(u64, Self)>> {
        let Some(Charged { number, .. }) = key.map(|key| KEYS.get(transaction, key)).transpose()?.flatten() else {
            return Ok(None);
        };
        Ok(Some((number, ACCEPTED.get(transaction, number)?.context("a retry key has no entry")?)))
    }

    pub(crate) fn insert(&self, transaction: &Transaction<'_>, sequence: u64, payer: Member) -> anyhow::Result<()> {
        KEYS.put(transaction, self.key, &Charged { number: sequence, payer });
        ACCEPTED.put(transaction, sequence, self);
        Budget::Bookkeeping.charge(transaction, payer, self.bytes())
    }

    /// Returns the member who paid for it.
    pub(super) fn remove(&self, transaction: &Transaction<'_>, sequence: u64) -> anyhow::Result<Member> {
        let payer = KEYS.get(transaction, self.key)?.map_or(Member::NOBODY, |key| key.payer);
        KEYS.delete(transaction, self.key);
        ACCEPTED.delete(transaction, sequence);
        Budget::Bookkeeping.refund(transaction, payer, self.bytes()).map(|()| payer)
    }

    const fn bytes(&self) -> u64 {
        if self.receipt.is_some() {
            750
        } else {
            200
        }
    }
}

/// How an append relates to the earlier ones.
pub(crate) enum Known {
    /// It is a retry or a repeat.
    Answered(Result<AppendResult, Refusal>),
    /// It takes the key of an entry whose record has expired, or is not the client's own.
    New { replaced: Option<(u64, Accepted)> },
}

impl Known {
    /// The first answer, if the append is a retry.
    pub(crate) fn into_result(self) -> Option<AppendResult> {
        match self {
            Self::Answered(answer) => answer.ok(),
            Self::New { .. } => None,
        }
    }
}

fn answer(receipt: AppendReceipt) -> AppendResult {
    AppendResult { record_id: receipt.record_id, append_receipt: Some(receipt), durable_watermark: None }
}

impl Log {
    /// Appends a message of the holder with this key id, or repeats the earlier answer. `session_ms` is the time by the
    /// session's steady clock. The inner error is 3905, 3914, 3915, 3916, 3926 or 3927.
    pub(crate) fn append(
        &self,
        transaction: &Transaction<'_>,
        body: AppendRequest,
        (holder, sender): (&Bytes32, Sender),
        session_ms: u64,
    ) -> anyhow::Result<Result<AppendResult, Refusal>> {
        let body = RequestBody::Append(body);
        let body_hash = request_body_hash(&body);
        let RequestBody::Append(body) = body else { anyhow::bail!("an append is an append") };
        let (now_ms, horizon) = (self.env.now_ms(), self.env.chain.records().stream.config.idempotency_horizon_ms);
        let (header, member) = (body.header(), sender.member);
        let replaced = match self.recognise(transaction, (holder, sender), &header, &body_hash)? {
            Known::Answered(answer) => return Ok(answer),
            Known::New { replaced } => replaced,
        };
        // A client may still go by the time from before a step of the provider's clock.
        let fitting = |at_ms| check_created(&body, at_ms, horizon).map(|()| at_ms.max(now_ms));
        let is_near = now_ms.saturating_sub(session_ms) <= horizon;
        let received_at_ms =
            match fitting(now_ms).or_else(|refusal| if is_near { fitting(session_ms) } else { Err(refusal) }) {
                Ok(at_ms) => at_ms,
                Err(refusal) => return Ok(Err(refusal)),
            };
        // Live records are never evicted for room (§11.2).
        let admitted =
            check_generation(body.encryption_generation, self.env.chain.records().stream.encryption_generation)
                .and(lane_book::check_open(transaction, &body.lane_id)?)
                .and(Budget::Records.admit(transaction, self.env.limit(), member, size(body.payload.len()))?)
                .and(Budget::Bookkeeping.admit(transaction, self.env.limit(), member, 0)?);
        if let Err(refusal) = admitted {
            return Ok(Err(refusal));
        }
        let key = match sender.once {
            Some(_) => sender.message(&header),
            None => Accepted::key(holder, &body.client_message_id),
        };
        if let Some((sequence, entry)) = replaced {
            entry.remove(transaction, sequence)?;
        }
        let sequence = self.state(transaction)?.next_sequence;
        Accepted { key, body_hash, received_at_ms, receipt: None }.insert(transaction, sequence, member)?;
        if let Some(key) = sender.key_as_copy(&header) {
            retries::add(transaction, key, (0, sequence), now_ms);
        }
        Ok(Ok(answer(self.append_in(transaction, body.into(), member)?)))
    }

    /// Looks for the append that this one retries or repeats.
    pub(crate) fn recognise(
        &self,
        transaction: &Transaction<'_>,
        (holder, sender): (&Bytes32, Sender),
        header: &RecordHeader,
        body_hash: &Bytes32,
    ) -> anyhow::Result<Known> {
        // §11.1 knows a message by its holder. An earlier attempt of a marked append may have been stored that way,
        // also one that the client does not remember.
        let holder_key = Accepted::key(holder, &header.client_message_id);
        if let Some((sequence, before)) = Accepted::find(transaction, Some(holder_key))? {
            if sender.once.is_none() || before.body_hash == *body_hash {
                return self.answer_retry(transaction, sequence, before, body_hash).map(Known::Answered);
            }
        }
        let message_key = (sender.identity != Member::NOBODY).then(|| sender.message(header));
        let mut replaced = None;
        if let Some((sequence, before)) = Accepted::find(transaction, message_key)? {
            if sender.may_retry() && before.body_hash == *body_hash {
                return self.answer_retry(transaction, sequence, before, body_hash).map(Known::Answered);
            }
            if sender.refuses_repeats() && self.record(transaction, sequence)?.is_some() {
                let at = StreamPoint { broker_epoch: 0, next_sequence: sequence };
                return Ok(Known::Answered(Err(retries::repeated(at, false))));
            }
            replaced = sender.once.map(|_| (sequence, before));
        }
        let copy = sender.key_of_copy(header).map(|key| retries::find(transaction, key)).transpose()?.flatten();
        Ok(match copy {
            Some(at) if self.record(transaction, at.next_sequence)?.is_some() => {
                Known::Answered(Err(retries::repeated(at, true)))
            }
            _ => Known::New { replaced },
        })
    }

    fn answer_retry(
        &self,
        transaction: &Transaction<'_>,
        sequence: u64,
        before: Accepted,
        body_hash: &Bytes32,
    ) -> anyhow::Result<Result<AppendResult, Refusal>> {
        let horizon = self.env.chain.records().stream.config.idempotency_horizon_ms;
        if let Err(refusal) = judge_retry(&before, body_hash, self.env.now_ms(), horizon) {
            return Ok(Err(refusal));
        }
        let retained = self.record(transaction, sequence)?.map(|record| record.receipt);
        Ok(Ok(answer(before.receipt.or(retained).context("a retry entry has no receipt")?)))
    }

    /// Forgets what no retry can name any more: a message that old is refused by its own time.
    pub(crate) fn forget_accepted(&self) -> anyhow::Result<bool> {
        let horizon = self.env.chain.records().stream.config.idempotency_horizon_ms;
        let cutoff = Cutoff::new(self.env.now_ms(), horizon.saturating_mul(2).saturating_add(2 * MAX_CLOCK_SKEW_MS));
        Step::repeat(&self.env.store, |transaction, step| {
            let end = self.state(transaction)?.next_sequence;
            for row in ACCEPTED.all(transaction) {
                let (sequence, accepted) = row?;
                if step.is_full()
                    || !cutoff.has_passed(transaction, || "retries".into(), (sequence, end), accepted.received_at_ms)?
                {
                    break;
                }
                accepted.remove(transaction, sequence)?;
                step.spend(0);
            }
            Ok(())
        })
    }
}

pub(crate) fn check_generation(generation: u64, active: u64) -> Result<(), Refusal> {
    if generation == active {
        return Ok(());
    }
    Err(Refusal::new(Code::EncryptionGenerationStale, "another encryption generation is active"))
}

fn judge_retry(before: &Accepted, body_hash: &Bytes32, now_ms: u64, horizon_ms: u64) -> Result<(), Refusal> {
    if now_ms > before.received_at_ms.saturating_add(horizon_ms) {
        return Err(Refusal::new(Code::IdempotencyExpired, "this message was first received before the horizon"));
    }
    if before.body_hash == *body_hash {
        Ok(())
    } else {
        Err(Refusal::new(Code::IdempotencyConflict, "another message of this holder has this id"))
    }
}

/// A message too old cannot be known to be new, and one from the future would outlive its entry.
fn check_created(body: &AppendRequest, received_at_ms: u64, horizon_ms: u64) -> Result<(), Refusal> {
    let oldest = received_at_ms.saturating_sub(horizon_ms.saturating_add(MAX_CLOCK_SKEW_MS));
    let latest = received_at_ms.saturating_add(MAX_CLOCK_SKEW_MS);
    if (oldest..=latest).contains(&body.client_created_at_ms) {
        Ok(())
    } else {
        Err(Refusal::new(Code::IdempotencyExpired, "client_created_at_ms is outside the idempotency horizon"))
    }
}
