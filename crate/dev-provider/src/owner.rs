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
use remuda_wire::{object, Bytes32, List, Signature, Signed};
use sha2::Sha256;

use remuda_broker::key_stream::KeyStream;
use remuda_broker::signer::{random32, sign};
use remuda_broker::table::Cell;

use crate::site::Site;

const OWNER: Cell<Owner> = Cell::new("app-owner");

object! {
    /// Generations below `legacy_generations` have the keys of release c33c22d, which derive from the rotation seed.
    pub struct Owner { root: Bytes32, legacy_generations: u64, }
}

impl Owner {
    pub(crate) fn stored(site: &Site) -> Result<Option<Self>> {
        OWNER.get(&*site.exchange.env.store)
    }

    /// The stored owner, or a new one with a random root.
    pub(crate) fn claim(site: &Site) -> Result<Self> {
        let keys = key_stream(site)?;
        let active = site.exchange.env.stream().encryption_generation;
        let unused = active.saturating_add(if keys.has_next_generation()? { 2 } else { 1 });
        let legacy_generations = if keys.last_batch()?.is_some() { unused } else { 0 };
        site.exchange.env.store.write(|transaction| {
            if let Some(stored) = OWNER.get(transaction)? {
                return Ok(stored);
            }
            let owner = Self { root: random32()?, legacy_generations };
            OWNER.put(transaction, &owner);
            Ok(owner)
        })
    }

    pub(crate) fn data_key(&self, site: &Site, generation: u64) -> Result<SecretBytes> {
        if generation < self.legacy_generations {
            return legacy_key(site, "data-key", generation);
        }
        Ok(data_key(&SecretBytes::new(self.root.0), &site.exchange.env.stream_id(), generation))
    }

    pub(crate) fn legacy_snapshot_keys(&self, site: &Site) -> Result<Vec<SecretBytes>> {
        (0..self.legacy_generations).map(|generation| legacy_key(site, "snapshots", generation)).collect()
    }

    /// Activates a new generation whose key only `members` receive.
    pub(crate) fn rotate(&self, site: &Site, mut members: Vec<HpkePublicKey>) -> Result<()> {
        // An interrupted rotation may have given the next key to the member who is being removed now.
        site.activate_generation()?;
        // Nothing can be sealed to a key of small order. Such a key must not block removals.
        let probe = SecretBytes::new(random32()?.0);
        members.retain(|member| hpke::agree(&probe, &member.0).is_some());
        // A batch needs a recipient even when nobody remains.
        if members.is_empty() {
            members.push(HpkePublicKey(hpke::public_key(&probe)));
        }
        members.sort_by_cached_key(recipient_order_key);
        members.dedup();
        self.publish_next_key(site, &members)?;
        ensure!(site.activate_generation()?, "another rotation ran at the same time");
        Ok(())
    }

    fn publish_next_key(&self, site: &Site, members: &[HpkePublicKey]) -> Result<()> {
        let (env, keys) = (&site.exchange.env, key_stream(site)?);
        let (stream, context, key_stream_id) = (env.stream(), env.chain.context(), keys.log().stream_id);
        let genesis = remuda_wire::preimage::key_batch_genesis(context, &key_stream_id);
        let mut batch = KeyRotationBatch {
            context: context.clone(),
            stream_id: stream.stream_id,
            encryption_generation: stream.encryption_generation.saturating_add(1),
            previous_batch_digest: keys.last_batch()?.unwrap_or(genesis),
            sorted_envelope_digests: List::EMPTY,
            membership_set_digest: membership_set_digest(members),
            created_at_ms: env.now_ms(),
            signature: Signature::ZERO,
        };
        let key = self.data_key(site, batch.encryption_generation)?;
        let seal = |member| seal_envelope(member, &batch, &key, &SecretBytes::new(random32()?.0)).map_err(refused);
        let envelopes = members.iter().map(seal).collect::<Result<Vec<_>>>()?;
        batch.sorted_envelope_digests = List::new(envelopes.iter().map(envelope_digest).collect())?;
        let number = site.keys.rotation_number(&stream).context("the stream has another owner's rotation key")?;
        batch.signature = sign(&site.keys.rotation(number), &batch);

        let (batch_digest, chunks) = (batch.digest(), envelopes.chunks(MAX_KEY_ENVELOPES_PER_CHUNK));
        let begin = BeginKeyBatchRequest { key_stream_id, batch, total_chunks: u32::try_from(chunks.len())? };
        keys.begin(begin)?.map_err(refused)?;
        for (chunk, chunk_index) in chunks.zip(0..) {
            let envelopes = List::new(chunk.to_vec())?;
            keys.put(PutKeyBatchChunkRequest { key_stream_id, batch_digest, chunk_index, envelopes })?
                .map_err(refused)?;
        }
        keys.commit(&batch_digest)?.map_err(refused)?;
        Ok(())
    }
}

fn key_stream(site: &Site) -> Result<&KeyStream> {
    site.exchange.key_stream.as_deref().context("the stream is not encrypted")
}

fn legacy_key(site: &Site, purpose: &str, generation: u64) -> Result<SecretBytes> {
    let (seed, mut key) = (site.keys.rotation(0).to_bytes(), [0; 32]);
    let info = format!("remuda-wiki/{purpose}/{generation}");
    Hkdf::<Sha256>::new(None, &seed).expand(info.as_bytes(), &mut key).map_err(|error| anyhow!("{error}"))?;
    Ok(SecretBytes::new(key))
}

fn refused(reason: impl std::fmt::Debug) -> anyhow::Error {
    anyhow!("the key batch was refused: {reason:?}")
}
