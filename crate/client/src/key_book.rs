//! Which key signed at which view: chain reads, judged and remembered.
//!
//! A receipt's key is that of the stream record at its own `served_at` (§14). A view that was not read yet is asked for,
//! never guessed: until then its receipt waits.

use alloc::boxed::Box;
use alloc::string::ToString;

use remuda_position::RotationKeyAt;
use remuda_verify::authentic::KeySource;
use remuda_verify::chain_view::ChainView;
use remuda_verify::checkpoint_batch::CheckpointBatch;
use remuda_verify::receipt_batch::ReceiptBatch;
use remuda_verify::signature::{verify_signature, PublicKey};
use remuda_wire::chain::{BrokerState, StreamRecord};
use remuda_wire::context::{FinalizedView, SigningContext};
use remuda_wire::grant::StreamGrant;
use remuda_wire::key::SigningPublicKey;
use remuda_wire::verdict::{Refusal, VerifyError};
use remuda_wire::{Bytes32, Canonical, Signed};
use vecmap::VecMap;

use crate::failure::Failure;
use crate::floor_rule::FloorRule;
use crate::owner_facts::{registry_mismatch, OwnerFacts};

/// Views whose key is remembered: far more than wait at a time, and bounded whatever a provider claims.
const MAX_VIEWS: usize = 256;

/// What a stream's record says at one view.
#[derive(Clone, Debug, Default)]
struct KeysAt {
    provider: Option<PublicKey>,
    /// `None` as well where the view is gone: unlike the provider's this key can have been another one then.
    rotation: Option<SigningPublicKey>,
    admin: Option<SigningPublicKey>,
    /// The whole read, for the head of an audit file.
    read: Option<Box<BrokerState>>,
}

/// The keys of one stream by view, and the first read that later ones must agree with.
#[derive(Debug)]
pub struct KeyBook {
    context: SigningContext,
    stream_id: Bytes32,
    latest: Option<ChainView>,
    first_key: Option<PublicKey>,
    /// With these, a read is the provider's claim. It is compared with them, and binds no later read.
    pub(crate) owner: Option<OwnerFacts>,
    /// The key that signs erasure orders.
    pub(crate) authority: Option<Bytes32>,
    pub(crate) floors: FloorRule,
    /// The newest key generation that the owner has activated.
    pub(crate) activated_generation: u64,
    /// Oldest read first.
    keys: VecMap<(u64, Bytes32), KeysAt>,
    /// The last receipts that were checked together.
    pub(crate) receipt_batch: ReceiptBatch,
    /// The last checkpoints that were checked together.
    pub(crate) checkpoint_batch: CheckpointBatch,
}

impl KeyBook {
    /// A book without reads.
    pub const fn new(context: SigningContext, stream_id: Bytes32) -> Self {
        Self {
            context,
            stream_id,
            latest: None,
            first_key: None,
            owner: None,
            authority: None,
            floors: FloorRule::UNKNOWN,
            activated_generation: 0,
            keys: VecMap::new(),
            receipt_batch: ReceiptBatch::EMPTY,
            checkpoint_batch: CheckpointBatch::EMPTY,
        }
    }

    /// The stream as last read.
    pub fn stream(&self) -> Option<&StreamRecord> {
        self.latest.as_ref().and_then(|view| view.state().stream.as_ref())
    }

    /// The generation that appends are sealed under. It is never before the owner's.
    pub fn encryption_generation(&self) -> u64 {
        self.stream().map_or(0, |stream| stream.encryption_generation).max(self.activated_generation)
    }

    /// Whether the provider names a key generation that the owner has not announced to this client.
    pub fn is_ahead_of_owner(&self) -> bool {
        self.owner.is_some() && self.encryption_generation() > self.activated_generation
    }

    /// Whether a read may name this admin key. The owner vouches for a key by listing it, or by signing `grant` with it.
    pub fn is_admin_key(&self, key: &SigningPublicKey, grant: &StreamGrant) -> bool {
        let Some(listed) = self.owner.as_ref().and_then(|owner| owner.admin_keys.as_ref()) else { return true };
        listed.contains(&key.0) || verify_signature(&key.0, &grant.digest().0, &grant.signature).is_ok()
    }

    /// The last whole read.
    pub fn latest(&self) -> Option<&BrokerState> {
        self.latest.as_ref().map(ChainView::state)
    }

    /// The read at a view, or the latest one.
    pub(crate) fn read_at(&self, view: Option<&FinalizedView>) -> Option<&BrokerState> {
        view.map_or(self.latest(), |view| self.keys.get(&name(view))?.read.as_deref())
    }

    /// True when the key at `view` is settled, even if it is settled that there is none.
    pub fn knows(&self, view: &FinalizedView) -> bool {
        // A view of another chain instance needs no read: authentication refuses it before it asks for a key.
        view.chain_instance_id != self.context.chain_instance_id || self.keys.contains_key(&name(view))
    }

    /// Takes the bytes of a read, of the latest view or of the one that was asked for.
    ///
    /// # Errors
    /// The decode verdict; [`ChainView::admit`]; [`VerifyError::ChainInconsistent`] when it is not the pinned view, or
    /// contradicts an earlier read; `client/registry-mismatch` when it contradicts the owner.
    pub fn handle_read(&mut self, bytes: &[u8], pinned: Option<&FinalizedView>) -> Result<(), Failure> {
        let state = BrokerState::from_bytes(bytes).map_err(Refusal::from)?;
        let view = ChainView::admit(state, &self.context, &self.stream_id).map_err(Refusal::from)?;
        if pinned.is_some_and(|pinned| *pinned != view.state().view) {
            return Err(Refusal::from(VerifyError::ChainInconsistent).into());
        }
        let stream = view.state().stream.as_ref();
        if let Some(owner) = &self.owner {
            let stream = stream.ok_or_else(|| registry_mismatch("record", "present", "that it has none"))?;
            owner.check(stream)?;
            let (activated, claimed) = (self.activated_generation, stream.encryption_generation);
            if pinned.is_none() && claimed < activated {
                return Err(registry_mismatch("key generation", &activated.to_string(), &claimed.to_string()));
            }
        } else if let Some(latest) = &self.latest {
            view.check_against(latest).map_err(Refusal::from)?;
        }
        let keys = stream.map_or_else(KeysAt::default, |stream| KeysAt {
            provider: self.key(&stream.provider_signing_key),
            rotation: stream.rotation_key,
            admin: Some(stream.admin_key),
            read: Some(Box::new(view.state().clone())),
        });
        if self.first_key.is_none() {
            self.first_key.clone_from(&keys.provider);
        }
        self.remember(&view.state().view, keys);
        let newer = self.latest.as_ref().is_none_or(|latest| latest.state().view.height <= view.state().view.height);
        if newer || self.owner.is_some() && pinned.is_none() {
            self.latest = Some(view);
        }
        Ok(())
    }

    /// Has every view read again. What the first read said still holds.
    pub fn forget_views(&mut self) {
        self.keys.clear();
    }

    /// The node no longer serves this view (HTTP 410): v1 never changes a stream's key, so the one first verified holds
    /// (`RESOLUTIONS.md` §9). Without an earlier read nothing is settled.
    pub fn handle_gone(&mut self, view: &FinalizedView) {
        if let Some(key) = self.first_key.clone() {
            self.remember(view, KeysAt { provider: Some(key), ..KeysAt::default() });
        }
    }

    /// The rotation key that the stream had at this view, where that was read.
    pub fn rotation_key_at(&self, view: &FinalizedView) -> Option<RotationKeyAt> {
        let key = self.keys.get(&name(view))?.rotation?;
        Some(RotationKeyAt { height: view.height, key })
    }

    /// The admin key that the stream had at this view, where that was read.
    pub fn admin_key_at(&self, view: &FinalizedView) -> Option<SigningPublicKey> {
        self.keys.get(&name(view))?.admin
    }

    /// The key that is known already, with what it learnt, or a new one.
    fn key(&self, bytes: &SigningPublicKey) -> Option<PublicKey> {
        let known = self.first_key.as_ref().filter(|known| known.bytes() == bytes.0);
        known.cloned().or_else(|| PublicKey::from_signing_key(bytes))
    }

    fn remember(&mut self, view: &FinalizedView, keys: KeysAt) {
        self.keys.insert(name(view), keys);
        if self.keys.len() > MAX_VIEWS {
            self.keys.remove_index(0);
        }
    }
}

const fn name(view: &FinalizedView) -> (u64, Bytes32) {
    (view.height, view.block_hash)
}

impl KeySource for KeyBook {
    fn checkpoint_batch(&self) -> Option<&CheckpointBatch> {
        Some(&self.checkpoint_batch)
    }

    fn receipt_batch(&self) -> Option<&ReceiptBatch> {
        Some(&self.receipt_batch)
    }

    fn key_at(&self, view: &FinalizedView) -> Option<&PublicKey> {
        self.keys.get(&name(view))?.provider.as_ref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use remuda_testkit::builder::Provider;

    /// A book, and the honest read at `height`, changed.
    fn read_at(height: u64, change: impl FnOnce(&mut StreamRecord)) -> (KeyBook, BrokerState) {
        let provider = Provider::new();
        let mut read = provider.broker_state();
        (read.view.height, read.view.block_hash) = (height, remuda_wire::preimage::keccak256(&height.to_be_bytes()));
        change(read.stream.as_mut().expect("a stream"));
        (KeyBook::new(provider.context, provider.stream_id), read)
    }

    fn inconsistent() -> Failure {
        Refusal::from(VerifyError::ChainInconsistent).into()
    }

    /// A book whose owner has activated generation 3 of the honest stream.
    fn owned() -> KeyBook {
        let (mut book, read) = read_at(100, |_| {});
        let stream = read.stream.expect("a stream");
        book.owner = Some(OwnerFacts {
            provider_key: stream.provider_signing_key.0,
            delivery_class: stream.delivery_class,
            rotation_key: stream.rotation_key.map(|key| key.0),
            admin_keys: Some(alloc::vec![stream.admin_key.0]),
        });
        book.activated_generation = 3;
        book
    }

    #[test]
    fn a_read_that_contradicts_the_owner_names_both_values_and_is_not_used() {
        let mut book = owned();
        let older = read_at(100, |stream| stream.encryption_generation = 2).1;
        let refused = book.handle_read(&older.to_bytes(), None).unwrap_err();
        assert!(refused.meaning.contains("key generation is 3 by its owner's word, but the provider says 2"));
        let other = read_at(100, |stream| stream.provider_signing_key.0 .0[0] ^= 1).1;
        let refused = book.handle_read(&other.to_bytes(), Some(&other.view)).unwrap_err();
        assert!(refused.is_registry_mismatch() && book.latest().is_none());
        book.handle_read(&older.to_bytes(), Some(&older.view)).expect("an earlier block has an earlier generation");
        assert_eq!(book.encryption_generation(), 3);
    }

    #[test]
    fn a_claim_binds_no_later_read() {
        let mut book = owned();
        book.handle_read(&read_at(900, |stream| stream.encryption_generation = 9).1.to_bytes(), None).expect("a claim");
        assert!(book.is_ahead_of_owner());
        book.handle_read(&read_at(100, |stream| stream.encryption_generation = 3).1.to_bytes(), None).expect("honest");
        assert_eq!((book.encryption_generation(), book.is_ahead_of_owner()), (3, false));
    }

    #[test]
    fn an_older_view_is_not_the_latest_and_a_contradiction_is_refused() {
        let (mut book, newer) = read_at(100, |stream| stream.encryption_generation = 3);
        book.handle_read(&newer.to_bytes(), None).expect("the first");
        let older = read_at(99, |stream| stream.encryption_generation = 2).1;
        book.handle_read(&older.to_bytes(), None).expect("heights may fall");
        assert_eq!(
            book.latest().map(|state| state.view.height),
            Some(100),
            "the view that rules is never an older one"
        );
        let fallen = read_at(101, |stream| stream.encryption_generation = 2).1;
        let refused = book.handle_read(&fallen.to_bytes(), None);
        assert_eq!(refused, Err(inconsistent()));
        let mut fork = newer;
        fork.view.block_hash = Bytes32([1; 32]);
        assert_eq!(book.handle_read(&fork.to_bytes(), None), Err(inconsistent()));
        assert_eq!(book.latest().map(|state| state.view.height), Some(100));
    }

    #[test]
    fn a_pinned_read_of_another_view_is_refused() {
        let (mut book, read) = read_at(100, |_| {});
        let asked = read_at(99, |_| {}).1.view;
        let refused = book.handle_read(&read.to_bytes(), Some(&asked));
        assert_eq!(refused, Err(inconsistent()));
        assert!(book.latest().is_none() && !book.knows(&read.view), "nothing of it is used");
        book.handle_read(&read.to_bytes(), Some(&read.view)).expect("the view that was asked for");
        assert!(book.key_at(&read.view).is_some());
    }
}
