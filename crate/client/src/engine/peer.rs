//! Checks that the peer is the expected provider, and notes its protocol version for error messages.

use remuda_wire::chain::BrokerState;
use remuda_wire::{Bytes32, Canonical, Remedy};

use super::Engine;
use crate::failure::Failure;
use crate::owner_facts::OwnerFacts;

impl Engine {
    /// Refuses every chain read that names another provider key.
    pub const fn pin_provider_key(&mut self, key: Option<Bytes32>) {
        self.pinned_key = key;
    }

    /// Makes the owner the trust root. A chain read that fails or disagrees then only delays the client.
    pub fn trust_owner(&mut self, facts: Option<OwnerFacts>) {
        self.keys.owner = facts;
    }

    /// Gives the key that signs erasure orders. A subscription takes it when it next opens.
    pub const fn set_authority(&mut self, authority: Option<remuda_wire::Bytes32>) {
        self.keys.authority = authority;
    }

    /// The owner has activated this key generation, so nothing is sealed or first sent under an earlier one.
    pub fn activate_generation(&mut self, generation: u64) {
        self.keys.activated_generation = self.keys.activated_generation.max(generation);
    }

    /// The generation that appends are sealed under.
    pub fn encryption_generation(&self) -> u64 {
        self.keys.encryption_generation()
    }

    /// Whether a failed chain read may be followed by a good one.
    pub(super) fn is_claim(&self) -> bool {
        // A pin that differs from the owner's key is the application's own mistake.
        self.keys.owner.as_ref().is_some_and(|owner| self.pinned_key.is_none_or(|key| key == owner.provider_key))
    }

    pub(super) fn note_version(&mut self, message: &[u8]) {
        self.peer_version = message.first().copied().filter(|version| *version != 1).or(self.peer_version);
    }

    /// Bytes that do not decode pass: the key book refuses them with a better reason.
    pub(super) fn check_pinned_key(&self, read: &[u8]) -> Result<(), Failure> {
        let Some(pinned) = self.pinned_key.filter(|_| !self.is_claim()) else { return Ok(()) };
        match BrokerState::from_bytes(read) {
            Ok(BrokerState { stream: Some(stream), .. }) if stream.provider_signing_key.0 != pinned => {
                let meaning = alloc::format!(
                    "The stream names the provider key {}, but {pinned} is pinned. Check `providerKey` and the node's URL.",
                    stream.provider_signing_key.0
                );
                Err(Failure::new("client/provider-key-mismatch", Remedy::Halt, &meaning))
            }
            _ => Ok(()),
        }
    }
}
