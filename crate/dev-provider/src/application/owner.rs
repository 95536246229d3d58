//! The demo wiki's owner. It holds the stream root (§9.2), which no route reveals, and rotates the data key (§9.4).

use anyhow::{anyhow, ensure, Context, Result};
use hkdf::Hkdf;
use remuda_verify::key_derivation::{data_key, SecretBytes};
use remuda_verify::{hpke, open::seal_envelope};
use remuda_wire::bound::MAX_KEY_ENVELOPES_PER_CHUNK;
use remuda_wire::key::HpkePublicKey;
use remuda_wire::key_batch::KeyRotationBatch;
use remuda_wire::preimage::{envelope_digest, membership_set_digest, recipient_order_key};
use remuda_wire::request::{BeginKeyBatchRequest, PutKeyBatchChunkRequest};
use remuda_wire::{object, Bytes32, Canonical, List, Signature, Signed};
use sha2::Sha256;

use crate::exchange::Exchange;
use crate::key_stream::{KeyStream, Signer};
use crate::keys::{random32, sign};
use crate::store::Store;

const OWNER: &str = "app-owner";

object! {
    /// Generations below `legacy_generations` have the keys of release c33c22d, which derive from the rotation seed.
    pub struct Owner { root: Bytes32, legacy_generations: u64, }
}

impl Owner {
    pub(super) fn stored(store: &Store) -> Result<Option<Self>> {
        Ok(store.meta(OWNER)?.map(|bytes| Self::from_bytes(&bytes)).transpose()?)
    }

    /// The stored owner, or a new one with a random root.
    pub(super) fn claim(exchange: &Exchange) -> Result<Self> {
        let keys = key_stream(exchange)?;
        let active = exchange.broker.chain.stream().encryption_generation;
        let unused = active.saturating_add(if keys.has_next_generation()? { 2 } else { 1 });
        let legacy_generations = if keys.last_batch()?.is_some() { unused } else { 0 };
        exchange.broker.store().write(|transaction| {
            if let Some(stored) = Store::meta_in(transaction, OWNER)? {
                return Ok(Self::from_bytes(&stored)?);
            }
            let owner = Self { root: random32()?, legacy_generations };
            Store::put_meta_in(transaction, OWNER, &owner.to_bytes())?;
            Ok(owner)
        })
    }

    pub(super) fn data_key(&self, exchange: &Exchange, generation: u64) -> Result<SecretBytes> {
        if generation < self.legacy_generations {
            return legacy_key(exchange, "data-key", generation);
        }
        Ok(data_key(&SecretBytes::new(self.root.0), &exchange.broker.chain.stream_id(), generation))
    }

    pub(super) fn legacy_snapshot_keys(&self, exchange: &Exchange) -> Result<Vec<SecretBytes>> {
        (0..self.legacy_generations).map(|generation| legacy_key(exchange, "snapshots", generation)).collect()
    }

    /// Activates a new generation whose key only `members` receive.
    pub(super) fn rotate(&self, exchange: &Exchange, mut members: Vec<HpkePublicKey>) -> Result<()> {
        // An interrupted rotation may have given the next key to the member who is being removed now.
        exchange.activate_generation()?;
        // Nothing can be sealed to a key of small order. Such a key must not block removals.
        let probe = SecretBytes::new(random32()?.0);
        members.retain(|member| hpke::agree(&probe, &member.0).is_some());
        // A batch needs a recipient even when nobody remains.
        if members.is_empty() {
            members.push(HpkePublicKey(hpke::public_key(&probe)));
        }
        members.sort_by_cached_key(recipient_order_key);
        members.dedup();
        self.publish_next_key(exchange, &members)?;
        ensure!(exchange.activate_generation()?, "another rotation ran at the same time");
        Ok(())
    }

    fn publish_next_key(&self, exchange: &Exchange, members: &[HpkePublicKey]) -> Result<()> {
        let (broker, keys) = (&exchange.broker, key_stream(exchange)?);
        let (stream, context, key_stream_id) = (broker.chain.stream(), broker.chain.context(), keys.log().stream_id);
        let genesis = remuda_wire::preimage::key_batch_genesis(context, &key_stream_id);
        let mut batch = KeyRotationBatch {
            context: context.clone(),
            stream_id: stream.stream_id,
            encryption_generation: stream.encryption_generation.saturating_add(1),
            previous_batch_digest: keys.last_batch()?.unwrap_or(genesis),
            sorted_envelope_digests: List::EMPTY,
            membership_set_digest: membership_set_digest(members),
            created_at_ms: broker.chain.now_ms(),
            signature: Signature::ZERO,
        };
        let key = self.data_key(exchange, batch.encryption_generation)?;
        let seal = |member| seal_envelope(member, &batch, &key, &SecretBytes::new(random32()?.0)).map_err(refused);
        let envelopes = members.iter().map(seal).collect::<Result<Vec<_>>>()?;
        batch.sorted_envelope_digests = List::new(envelopes.iter().map(envelope_digest).collect())?;
        let number = broker.keys.rotation_number(&stream).context("the stream has another owner's rotation key")?;
        batch.signature = sign(&broker.keys.rotation(number), &batch);

        let (batch_digest, chunks) = (batch.digest(), envelopes.chunks(MAX_KEY_ENVELOPES_PER_CHUNK));
        let begin = BeginKeyBatchRequest { key_stream_id, batch, total_chunks: u32::try_from(chunks.len())? };
        keys.begin(begin, Signer::RotationKey)?.map_err(refused)?;
        for (chunk, chunk_index) in chunks.zip(0..) {
            let envelopes = List::new(chunk.to_vec())?;
            keys.put(PutKeyBatchChunkRequest { key_stream_id, batch_digest, chunk_index, envelopes })?
                .map_err(refused)?;
        }
        keys.commit(&batch_digest, Signer::RotationKey)?.map_err(refused)?;
        Ok(())
    }
}

fn key_stream(exchange: &Exchange) -> Result<&KeyStream> {
    exchange.key_stream.as_deref().context("the stream is not encrypted")
}

fn legacy_key(exchange: &Exchange, purpose: &str, generation: u64) -> Result<SecretBytes> {
    let (seed, mut key) = (exchange.broker.keys.rotation(0).to_bytes(), [0; 32]);
    let info = format!("remuda-wiki/{purpose}/{generation}");
    Hkdf::<Sha256>::new(None, &seed).expand(info.as_bytes(), &mut key).map_err(|error| anyhow!("{error}"))?;
    Ok(SecretBytes::new(key))
}

fn refused(reason: impl std::fmt::Debug) -> anyhow::Error {
    anyhow!("the key batch was refused: {reason:?}")
}
