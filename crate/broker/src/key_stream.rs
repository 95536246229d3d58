//! The key stream (§9.3): batches are staged in chunks and become records in one transaction, or not at all.
//!
//! ```text
//! key-stages   batch digest            -> the signed batch and how many chunks it has
//! key-chunks   (batch digest, index)   -> envelopes
//! key-batches  batch digest            -> KeyBatchReceipt
//! key-members  (generation, order key) -> the recipient's HPKE key
//! ```

use std::sync::Arc;

use remuda_store::Transaction;
use remuda_verify::signature::PublicKey;
use remuda_wire::bound::MAX_KEY_ENVELOPES_PER_CHUNK;
use remuda_wire::key::HpkePublicKey;
use remuda_wire::key_batch::{KeyBatchReceipt, KeyEnvelope, KeyRotationBatch};
use remuda_wire::preimage::{
    envelope_digest, envelope_root, key_batch_genesis, membership_set_digest, recipient_order_key,
};
use remuda_wire::record::{RecordHeader, RecordKind, RecordOrigin};
use remuda_wire::request::{BeginKeyBatchRequest, PutKeyBatchChunkRequest};
use remuda_wire::response::KeyBatchStageResult;
use remuda_wire::{object, Bytes24, Bytes32, Canonical, List, Payload, ProviderEpoch, Signature, Signed};

use crate::log::Log;
use crate::quota::Member;
use crate::record::StoredRecord;
use crate::refusal::{Code, Refusal};
use crate::table::{Cell, Table};

const STAGES: Table<Bytes32, Stage> = Table::new("key-stages");
const CHUNKS: Table<(Bytes32, u32), Chunk> = Table::new("key-chunks");
const BATCHES: Table<Bytes32, KeyBatchReceipt> = Table::new("key-batches");
const MEMBERS: Table<(u64, Bytes32), HpkePublicKey> = Table::new("key-members");
const TAIL: Cell<Bytes32> = Cell::new("key-batch-tail");

const fn members_of(generation: u64) -> std::ops::RangeInclusive<(u64, Bytes32)> {
    (generation, Bytes32::ZERO)..=(generation, Bytes32([0xff; 32]))
}

object! {
    /// A batch whose chunks are awaited.
    pub struct Stage { batch: KeyRotationBatch, total_chunks: u32, }
}

object! {
    /// The envelopes of one chunk.
    pub struct Chunk { envelopes: List<KeyEnvelope, MAX_KEY_ENVELOPES_PER_CHUNK>, }
}

/// Staging and committing batches of one key stream.
#[derive(Debug)]
pub struct KeyStream {
    log: Arc<Log>,
    main_stream_id: Bytes32,
}

fn invalid(message: &str) -> Refusal {
    Refusal::new(Code::InvalidKeyBatch, message)
}

impl KeyStream {
    pub(crate) const fn new(log: Arc<Log>, main_stream_id: Bytes32) -> Self {
        Self { log, main_stream_id }
    }

    /// Its records.
    pub const fn log(&self) -> &Arc<Log> {
        &self.log
    }

    /// Takes a signed batch whose envelopes will follow.
    ///
    /// # Errors
    /// The outer when the store fails; the inner: 3938, 3924.
    pub fn begin(&self, body: BeginKeyBatchRequest) -> anyhow::Result<Result<KeyBatchStageResult, Refusal>> {
        let digest = body.batch.digest();
        self.log.env.write(|transaction| {
            let staged = STAGES.get(transaction, digest)?;
            if staged.as_ref().is_some_and(|stage| stage.total_chunks != body.total_chunks) {
                return Ok(Err(invalid("this batch was begun with another number of chunks")));
            }
            if staged.is_none() {
                if let Err(refusal) = self.check_in(transaction, &body.batch)? {
                    return Ok(Err(refusal));
                }
                let stage = Stage { batch: body.batch, total_chunks: body.total_chunks };
                STAGES.put(transaction, digest, &stage);
            }
            self.progress_in(transaction, digest, body.total_chunks).map(Ok)
        })
    }

    /// Takes one chunk; the same again changes nothing.
    ///
    /// # Errors
    /// The outer when the store fails; the inner: 3924.
    pub fn put(&self, body: PutKeyBatchChunkRequest) -> anyhow::Result<Result<KeyBatchStageResult, Refusal>> {
        self.log.env.write(|transaction| {
            let Some(stage) = STAGES.get(transaction, body.batch_digest)? else {
                return Ok(Err(invalid("no such batch was begun")));
            };
            if body.chunk_index >= stage.total_chunks {
                return Ok(Err(invalid("there is no chunk of this index")));
            }
            let (key, chunk) = ((body.batch_digest, body.chunk_index), Chunk { envelopes: body.envelopes });
            if CHUNKS.get(transaction, key)?.is_some_and(|before| before != chunk) {
                return Ok(Err(invalid("this chunk was sent with other bytes")));
            }
            CHUNKS.put(transaction, key, &chunk);
            self.progress_in(transaction, body.batch_digest, stage.total_chunks).map(Ok)
        })
    }

    /// Makes a complete batch durable: header, envelopes, their receipts, both tails and the batch receipt. The same
    /// again is answered as before.
    ///
    /// # Errors
    /// The outer when the store fails; the inner: 3924.
    pub fn commit(&self, digest: &Bytes32) -> anyhow::Result<Result<KeyBatchReceipt, Refusal>> {
        self.log.env.write(|transaction| {
            if let Some(receipt) = BATCHES.get(transaction, *digest)? {
                return Ok(Ok(receipt));
            }
            let Some(stage) = STAGES.get(transaction, *digest)? else {
                return Ok(Err(invalid("no such batch was begun")));
            };
            // The chain may have moved since it was begun.
            if let Err(refusal) = self.check_in(transaction, &stage.batch)? {
                return Ok(Err(refusal));
            }
            let mut envelopes = Vec::new();
            for index in 0..stage.total_chunks {
                let Some(chunk) = CHUNKS.get(transaction, (*digest, index))? else {
                    return Ok(Err(invalid("a chunk is missing")));
                };
                envelopes.extend(chunk.envelopes.into_vec());
            }
            if let Err(refusal) = self.check_envelopes_in(transaction, &stage.batch, &envelopes)? {
                return Ok(Err(refusal));
            }
            self.materialize_in(transaction, &stage.batch, &envelopes).map(Ok)
        })
    }

    /// True when a batch of the generation after the active one is committed: only then may the chain activate it.
    ///
    /// # Errors
    /// When the store fails.
    pub fn has_next_generation(&self) -> anyhow::Result<bool> {
        let next = self.log.env.chain.records().stream.encryption_generation.saturating_add(1);
        Ok(MEMBERS.first(&*self.log.env.store, members_of(next))?.is_some())
    }

    /// The digest of the batch that was committed last.
    pub fn last_batch(&self) -> anyhow::Result<Option<Bytes32>> {
        TAIL.get(&*self.log.env.store)
    }

    fn progress_in(
        &self,
        transaction: &Transaction<'_>,
        batch_digest: Bytes32,
        total_chunks: u32,
    ) -> anyhow::Result<KeyBatchStageResult> {
        let mut chunks = CHUNKS.range(transaction, (batch_digest, 0)..=(batch_digest, u32::MAX));
        let accepted_chunks = chunks.try_fold(0, |count, row| row.map(|_| count + 1))?;
        Ok(KeyBatchStageResult { key_stream_id: self.log.stream_id, batch_digest, total_chunks, accepted_chunks })
    }

    fn tail_in(&self, transaction: &Transaction<'_>) -> anyhow::Result<Bytes32> {
        let genesis = || key_batch_genesis(self.log.env.chain.context(), &self.log.stream_id);
        Ok(TAIL.get(transaction)?.unwrap_or_else(genesis))
    }

    fn check_in(&self, transaction: &Transaction<'_>, batch: &KeyRotationBatch) -> anyhow::Result<Result<(), Refusal>> {
        let records = self.log.env.chain.records();
        let active = records.stream.encryption_generation;
        if batch.context != *self.log.env.chain.context() {
            return Ok(Err(Refusal::new(Code::ChainInstanceMismatch, "signed for another chain")));
        }
        if batch.stream_id != self.main_stream_id {
            return Ok(Err(invalid("a batch names its main stream")));
        }
        let rotation = records.stream.rotation_key.as_ref().and_then(PublicKey::from_signing_key);
        let is_signed = rotation.is_some_and(|key| key.verify_digest(batch, &batch.digest()).is_ok());
        if !is_signed {
            return Ok(Err(invalid("the rotation key did not sign this batch")));
        }
        if !(active..=active.saturating_add(1)).contains(&batch.encryption_generation) {
            return Ok(Err(invalid("a batch is for the active generation or the next")));
        }
        if batch.previous_batch_digest != self.tail_in(transaction)? {
            return Ok(Err(invalid("another batch was committed last")));
        }
        Ok(Ok(()))
    }

    fn check_envelopes_in(
        &self,
        transaction: &Transaction<'_>,
        batch: &KeyRotationBatch,
        envelopes: &[KeyEnvelope],
    ) -> anyhow::Result<Result<(), Refusal>> {
        let generation = batch.encryption_generation;
        let digests: Vec<_> = envelopes.iter().map(envelope_digest).collect();
        let order_keys: Vec<_> = envelopes.iter().map(|it| recipient_order_key(&it.recipient_hpke_key)).collect();
        let ours = |it: &KeyEnvelope| it.stream_id == batch.stream_id && it.encryption_generation == generation;
        if digests != *batch.sorted_envelope_digests
            || !order_keys.is_sorted_by(|a, b| a < b)
            || !envelopes.iter().all(ours)
        {
            return Ok(Err(invalid("the envelopes are not those that the batch lists")));
        }
        let mut members: Vec<HpkePublicKey> = envelopes.iter().map(|it| it.recipient_hpke_key).collect();
        for row in MEMBERS.range(transaction, members_of(generation)) {
            members.push(row?.1);
        }
        if membership_set_digest(&members) == batch.membership_set_digest {
            Ok(Ok(()))
        } else {
            Ok(Err(invalid("membership_set_digest is not that of the generation's members")))
        }
    }

    /// Appends a batch that the caller has checked, and signs its receipt.
    ///
    /// # Errors
    /// When the store fails.
    pub fn materialize_in(
        &self,
        transaction: &Transaction<'_>,
        batch: &KeyRotationBatch,
        envelopes: &[KeyEnvelope],
    ) -> anyhow::Result<KeyBatchReceipt> {
        let (digest, before) = (batch.digest(), self.log.state(transaction)?);
        let header = self.record(RecordKind::KeyBatchHeader, &digest, batch.encryption_generation, batch)?;
        let mut last = self.log.append_in(transaction, header, Member::NOBODY)?;
        for envelope in envelopes {
            let (name, generation) = (envelope_digest(envelope), batch.encryption_generation);
            let record = self.record(RecordKind::KeyEnvelope, &name, generation, envelope)?;
            last = self.log.append_in(transaction, record, Member::NOBODY)?;
            let key = &envelope.recipient_hpke_key;
            MEMBERS.put(transaction, (generation, recipient_order_key(key)), key);
        }
        let context = self.log.env.chain.context();
        let (count, generation) = (u32::try_from(envelopes.len())?, batch.encryption_generation);
        let mut receipt = KeyBatchReceipt {
            context: context.clone(),
            served_at: self.log.env.chain.view(),
            key_stream_id: self.log.stream_id,
            main_stream_id: self.main_stream_id,
            provider_epoch: ProviderEpoch,
            encryption_generation: generation,
            batch_digest: digest,
            envelope_count: count,
            envelope_root: envelope_root(
                context,
                &self.log.stream_id,
                generation,
                &digest,
                &batch.sorted_envelope_digests,
            ),
            first_sequence: before.next_sequence,
            last_sequence: before.next_sequence.saturating_add(u64::from(count)),
            previous_global_receipt: before.tail,
            final_append_receipt: last.digest(),
            signature: Signature::ZERO,
        };
        receipt.signature = self.log.env.sign(&receipt);
        TAIL.put(transaction, &digest);
        BATCHES.put(transaction, digest, &receipt);
        STAGES.delete(transaction, digest);
        for row in CHUNKS.range(transaction, (digest, 0)..=(digest, u32::MAX)) {
            CHUNKS.delete(transaction, row?.0);
        }
        Ok(receipt)
    }

    /// A record as §9.3 frames it.
    fn record(
        &self,
        kind: RecordKind,
        message_id: &Bytes32,
        encryption_generation: u64,
        content: &impl Canonical,
    ) -> anyhow::Result<StoredRecord> {
        Ok(StoredRecord {
            header: RecordHeader {
                stream_id: self.log.stream_id,
                lane_id: Bytes32::ZERO,
                origin: RecordOrigin::ProviderEvent,
                kind,
                client_message_id: *message_id,
                created_at_ms: self.log.env.now_ms(),
                visible_after_ms: 0,
                expires_at_ms: 0,
                encryption_generation,
                nonce: Bytes24::ZERO,
            },
            payload: Payload::new(content.to_bytes())?,
        })
    }
}
