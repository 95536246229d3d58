//! One group: sending, committing and receiving.

use ::tls_codec::{Deserialize, Serialize};
use openmls::framing::errors::{MessageDecryptionError, SecretTreeError};
use openmls::prelude::*;
use openmls_rust_crypto::OpenMlsRustCrypto;
use wasm_bindgen::prelude::{wasm_bindgen, JsError};

use crate::credential::identity_of;
use crate::installation::{join_config, validate, Installation, KEY_BYTES};
use crate::storage::{self, StoredGroup, VERSION};

/// A leaf of the group's tree.
#[wasm_bindgen(getter_with_clone)]
#[derive(Clone)]
pub struct Member {
    /// The identity in its basic credential.
    pub identity: Vec<u8>,
    /// Its signature key.
    pub key: Vec<u8>,
}

impl From<&LeafNode> for Member {
    fn from(leaf: &LeafNode) -> Self {
        Self { identity: identity_of(leaf), key: leaf.signature_key().as_slice().to_vec() }
    }
}

/// The `MLSMessage`s of a commit.
#[wasm_bindgen(getter_with_clone)]
pub struct Outgoing {
    /// The commit.
    pub commit: Vec<u8>,
    /// The welcome, if it adds members.
    pub welcome: Option<Vec<u8>>,
}

/// What an incoming message was.
#[wasm_bindgen(getter_with_clone)]
pub struct Received {
    /// `application`, `proposal` or `commit` if it was applied. Otherwise `malformed`, `epoch` (an earlier one), `earlier-message`
    /// (an application message of an earlier epoch), `later-epoch`, `undecryptable`, `too-far-ahead`, `invalid-commit`, `invalid` or `expired`.
    pub kind: String,
    /// The authenticated sender, if it was applied.
    pub sender: Option<Member>,
    /// The plaintext of an application message.
    pub content: Vec<u8>,
    /// The members that a commit removed, even if it added them again.
    pub removed: Vec<Member>,
    /// Its authenticated data.
    pub aad: Vec<u8>,
    /// Whether it proposes the removal of its own sender.
    #[wasm_bindgen(js_name = isLeaving)]
    pub is_leaving: bool,
}

/// A loaded group.
#[wasm_bindgen]
pub struct Group {
    provider: OpenMlsRustCrypto,
    group: MlsGroup,
    /// This epoch's proposals. They stay outside of `group` until a commit arrives, because it cannot send while it has any.
    proposals: Vec<QueuedProposal>,
}

#[wasm_bindgen]
impl Group {
    pub(crate) fn new(provider: OpenMlsRustCrypto, group: MlsGroup) -> Self {
        Self { provider, group, proposals: Vec::new() }
    }

    fn member_at(&self, index: LeafNodeIndex) -> Option<Member> {
        self.group.public_group().leaf(index).map(Member::from)
    }

    /// Loads the bytes of [`Group::save`].
    pub fn load(state: &[u8]) -> Result<Self, JsError> {
        let unreadable = || {
            JsError::new("The group's state was not stored by this version of remuda/streaming/mls. Give each processor its own database.")
        };
        let stored = StoredGroup::tls_deserialize_exact(state)
            .ok()
            .filter(|stored| stored.version == VERSION)
            .ok_or_else(unreadable)?;
        let provider = storage::import(&stored.entries);
        let mut group = MlsGroup::load(provider.storage(), &stored.id)?.ok_or_else(unreadable)?;
        // Groups of earlier releases have a lower limit of skipped messages.
        let config = join_config();
        if *group.configuration() != config {
            group.set_configuration(provider.storage(), &config)?;
        }
        Ok(Self { provider, group, proposals: serde_json::from_slice(stored.proposals.as_slice())? })
    }

    /// The whole state, with its secrets.
    pub fn save(&self) -> Result<Vec<u8>, JsError> {
        let (id, entries) = (self.group.group_id().clone(), storage::export(&self.provider));
        let proposals = serde_json::to_vec(&self.proposals)?.into();
        Ok(StoredGroup { version: VERSION, id, entries, proposals }.tls_serialize_detached()?)
    }

    /// The group id.
    pub fn id(&self) -> Vec<u8> {
        self.group.group_id().to_vec()
    }

    /// The current epoch.
    pub fn epoch(&self) -> u64 {
        self.group.epoch().as_u64()
    }

    /// False after this installation was removed.
    #[wasm_bindgen(js_name = isActive)]
    pub fn is_active(&self) -> bool {
        self.group.is_active()
    }

    /// The members, in leaf order.
    pub fn members(&self) -> Vec<Member> {
        self.group.members().filter_map(|member| self.member_at(member.index)).collect()
    }

    /// `MLS-Exporter(label, context, 32)`.
    #[wasm_bindgen(js_name = exportSecret)]
    pub fn export_secret(&self, label: &str, context: &[u8]) -> Result<Vec<u8>, JsError> {
        Ok(self.group.export_secret(self.provider.crypto(), label, context, KEY_BYTES)?)
    }

    /// Encrypts an application message and advances the sender ratchet.
    pub fn encrypt(&mut self, signer: &Installation, content: &[u8]) -> Result<Vec<u8>, JsError> {
        Ok(self.group.create_message(&self.provider, signer, content)?.tls_serialize_detached()?)
    }

    /// The encoded size of the ratchet tree, which every welcome contains.
    #[wasm_bindgen(js_name = treeBytes)]
    pub fn tree_bytes(&self) -> usize {
        ::tls_codec::Size::tls_serialized_len(&self.group.export_ratchet_tree())
    }

    /// Sets the authenticated data of the next message or commit.
    #[wasm_bindgen(js_name = setAad)]
    pub fn set_aad(&mut self, aad: Vec<u8>) {
        self.group.set_aad(aad);
    }

    /// Proposes the removal of this installation. Another member must commit it.
    pub fn leave(&mut self, signer: &Installation) -> Result<Vec<u8>, JsError> {
        self.group.clear_pending_commit(self.provider.storage())?;
        let proposal = self.group.leave_group(&self.provider, signer)?;
        // The backend may refuse it, and a group with a pending proposal cannot send.
        self.group.clear_pending_proposals(self.provider.storage())?;
        Ok(proposal.tls_serialize_detached()?)
    }

    /// Stages a commit. `packages` are the concatenated key packages to add, and `keys` the signature keys to remove.
    pub fn commit(&mut self, signer: &Installation, mut packages: &[u8], keys: &[u8]) -> Result<Outgoing, JsError> {
        // A commit that is still pending here was refused by the backend.
        self.group.clear_pending_commit(self.provider.storage())?;
        let mut added = Vec::new();
        while !packages.is_empty() {
            added.push(validate(KeyPackageIn::tls_deserialize(&mut packages)?)?);
        }
        let removed =
            self.group.members().filter(|member| keys.chunks(KEY_BYTES).any(|key| key == member.signature_key));
        let removed: Vec<_> = removed.map(|member| member.index).collect();
        let builder = self.group.commit_builder().force_self_update(true).propose_adds(added).propose_removals(removed);
        let (commit, welcome, _) = builder
            .load_psks(self.provider.storage())?
            .build(self.provider.rand(), self.provider.crypto(), signer, |_| true)?
            .stage_commit(&self.provider)?
            .into_messages();
        let welcome = welcome.map(|welcome| welcome.tls_serialize_detached()).transpose()?;
        Ok(Outgoing { commit: commit.tls_serialize_detached()?, welcome })
    }

    /// Applies the staged commit, after it came back as the first commit of its epoch.
    #[wasm_bindgen(js_name = mergeCommit)]
    pub fn merge_commit(&mut self) -> Result<(), JsError> {
        self.proposals.clear();
        Ok(self.group.merge_pending_commit(&self.provider)?)
    }

    /// Applies another member's message. Unless the result has a sender, the group must not be saved.
    pub fn receive(&mut self, message: &[u8]) -> Result<Received, JsError> {
        let refused = |kind: &str| {
            Ok(Received {
                kind: kind.into(),
                sender: None,
                content: Vec::new(),
                removed: Vec::new(),
                aad: Vec::new(),
                is_leaving: false,
            })
        };
        let Ok(Ok(message)) = MlsMessageIn::tls_deserialize_exact(message).map(MlsMessageIn::try_into_protocol_message)
        else {
            return refused("malformed");
        };
        if message.epoch() != self.group.epoch() {
            return refused(match message.content_type() {
                _ if message.group_id() != self.group.group_id() => "epoch",
                _ if message.epoch() > self.group.epoch() => "later-epoch",
                ContentType::Application => "earlier-message",
                _ => "epoch",
            });
        }
        if message.is_external() {
            return refused("invalid");
        }
        if message.content_type() == ContentType::Commit {
            for proposal in self.proposals.drain(..) {
                self.group.store_pending_proposal(self.provider.storage(), proposal)?;
            }
        }
        let processed = match self.group.process_message(&self.provider, message) {
            Ok(processed) => processed,
            Err(ProcessMessageError::StorageError(error)) => return Err(error.into()),
            Err(ProcessMessageError::ValidationError(ValidationError::KeyPackageVerifyError(
                KeyPackageVerifyError::LifetimeError(_),
            ))) => return refused("expired"),
            Err(ProcessMessageError::ValidationError(ValidationError::UnableToDecrypt(error))) => {
                return refused(match error {
                    MessageDecryptionError::AeadError => "undecryptable",
                    MessageDecryptionError::SecretTreeError(SecretTreeError::TooDistantInTheFuture) => "too-far-ahead",
                    _ => "invalid",
                })
            }
            Err(ProcessMessageError::InvalidCommit(_)) => return refused("invalid-commit"),
            Err(_) => return refused("invalid"),
        };
        let Sender::Member(index) = processed.sender() else { return refused("invalid") };
        let (index, aad) = (*index, processed.aad().to_vec());
        let sender = self.member_at(index);
        let (mut removed, mut is_leaving) = (Vec::new(), false);
        let (kind, content) = match processed.into_content() {
            ProcessedMessageContent::ApplicationMessage(message) => ("application", message.into_bytes()),
            ProcessedMessageContent::ProposalMessage(proposal) => {
                is_leaving = matches!(proposal.proposal(), Proposal::Remove(remove) if remove.removed() == index);
                self.proposals.push(*proposal);
                ("proposal", Vec::new())
            }
            ProcessedMessageContent::StagedCommitMessage(commit) => {
                let leaves = commit.remove_proposals().map(|proposal| proposal.remove_proposal().removed());
                removed.extend(leaves.filter_map(|leaf| self.member_at(leaf)));
                self.group.merge_staged_commit(&self.provider, *commit)?;
                ("commit", Vec::new())
            }
            // Our own message without a prepared attempt is a replay (STR-074).
            _ => return refused("invalid"),
        };
        Ok(Received { kind: kind.into(), sender, content, removed, aad, is_leaving })
    }
}
