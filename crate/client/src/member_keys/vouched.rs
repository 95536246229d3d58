//! Batches whose rotation key cannot be learnt any more: the chain read of their view is gone, and the key has changed since.
//!
//! ```text
//!  batch ◀─named by─ batch ◀─named by─ batch, whose signature is verified: its signer vouched for every one before it
//!    held, until that one is found further on ──────────────────────────┘
//! ```

use alloc::vec::Vec;

use remuda_position::StoredStandardRecord;
use remuda_verify::signature::PublicKey;
use remuda_verify::sorted::SortedMap;
use remuda_wire::codec::Canonical;
use remuda_wire::key::SigningPublicKey;
use remuda_wire::key_batch::KeyRotationBatch;
use remuda_wire::record::RecordKind;
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, Signed};

use super::MemberKeyConfig;

/// What later batches vouch for.
#[derive(Debug, Default)]
pub(super) struct Vouched {
    digests: SortedMap<Bytes32, ()>,
    search: Option<Search>,
}

/// Looks for a batch that vouches for those before it.
#[derive(Debug)]
struct Search {
    /// The generation of the first that is held.
    generation: u64,
    /// Those that are held, each named by the next.
    held: Vec<Bytes32>,
    /// The last stored item that was looked at.
    last_item: u64,
    is_told: bool,
}

impl Vouched {
    /// Whether a later signature vouches for this batch.
    pub(super) fn contains(&self, digest: &Bytes32) -> bool {
        self.digests.get(digest).is_some()
    }

    /// Holds a batch, and looks on behind it.
    pub(super) fn hold(&mut self, digest: Bytes32, generation: u64, last_item: u64) {
        self.search = Some(Search { generation, held: [digest].into(), last_item, is_told: false });
    }

    /// Begins anew with the first that is held.
    pub(super) fn forget_search(&mut self) {
        self.search = None;
    }

    /// Behind which item it looks on, while it does.
    pub(super) fn wants_after(&self) -> Option<u64> {
        self.search.as_ref().map(|search| search.last_item)
    }

    /// Takes the next item. What is held is read again once one is found that vouches for it.
    ///
    /// # Errors
    /// [`VerifyError::KeyMaterialization`] for a header that holds no batch; [`VerifyError::KeyBatchPredecessor`] for one that names another
    /// batch than the one before it.
    pub(super) fn take(
        &mut self,
        number: u64,
        record: &StoredStandardRecord,
        signer: &SigningPublicKey,
        config: &MemberKeyConfig,
    ) -> Result<(), VerifyError> {
        let Some(search) = &mut self.search else { return Ok(()) };
        search.last_item = number;
        if record.header.kind != RecordKind::KeyBatchHeader {
            return Ok(());
        }
        let batch = KeyRotationBatch::from_bytes(&record.payload).map_err(|_| VerifyError::KeyMaterialization)?;
        if search.held.last() != Some(&batch.previous_batch_digest) {
            return Err(VerifyError::KeyBatchPredecessor);
        }
        let digest = batch.digest();
        let is_ours = batch.context == config.context && batch.stream_id == config.main_stream_id;
        let key = PublicKey::from_signing_key(signer).filter(|_| is_ours);
        if key.is_some_and(|key| key.verify_digest(&batch, &digest).is_ok()) {
            for digest in self.search.take().into_iter().flat_map(|search| search.held) {
                self.digests.insert(digest, ());
            }
        } else {
            search.held.push(digest);
        }
        Ok(())
    }

    /// There is no more to look at for now: gives the generation that is held up by that, once.
    pub(super) fn not_found(&mut self) -> Option<u64> {
        let search = self.search.as_mut()?;
        (!core::mem::replace(&mut search.is_told, true)).then_some(search.generation)
    }
}
