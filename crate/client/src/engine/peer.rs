//! Checks that the peer is the expected provider, and notes its protocol version for error messages.

use remuda_wire::chain::BrokerState;
use remuda_wire::{Bytes32, Canonical, Remedy};

use super::Engine;
use crate::failure::Failure;

impl Engine {
    /// Refuses every chain read that names another provider key.
    pub const fn pin_provider_key(&mut self, key: Option<Bytes32>) {
        self.pinned_key = key;
    }

    pub(super) fn note_version(&mut self, message: &[u8]) {
        self.peer_version = message.first().copied().filter(|version| *version != 1).or(self.peer_version);
    }

    /// Bytes that do not decode pass: the key book refuses them with a better reason.
    pub(super) fn check_pinned_key(&self, read: &[u8]) -> Result<(), Failure> {
        let Some(pinned) = self.pinned_key else { return Ok(()) };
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
