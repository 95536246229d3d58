//! The keys of a dev chain, derived from the provider's seed.

use std::sync::Arc;

use ed25519_dalek::SigningKey;
use remuda_provider::identity::{public_key, Identity};
use remuda_wire::chain::StreamRecord;
use remuda_wire::Bytes32;

/// Rotation keys that one stream has at most.
const MAX_ROTATION_KEYS: u32 = 1_024;

/// Everything secret, and the addresses that go with it.
pub struct DevKeys {
    /// The provider's own identity.
    pub identity: Arc<Identity>,
    /// Signs receipts, checkpoints and transitions.
    pub provider: SigningKey,
    /// In no chain record: what a lying provider signs with.
    pub stranger: SigningKey,
}

impl DevKeys {
    /// The data key that the demo's access endpoint gives to every visitor.
    pub fn demo_data_key(&self, generation: u64) -> Bytes32 {
        self.identity.derive(&format!("data-{generation}"))
    }

    /// Signs the demo stream's erasure orders.
    pub fn authority(&self) -> SigningKey {
        self.numbered("authority", 0)
    }

    /// Whether these are also the keys of the stream's owner. That holds only for the demo stream.
    pub fn owns(&self, stream: &StreamRecord) -> bool {
        stream.owner == self.identity.address("owner")
    }

    /// The keys of a provider.
    pub fn new(identity: Arc<Identity>) -> Self {
        let stranger = SigningKey::from_bytes(&identity.derive("stranger").0);
        Self { provider: SigningKey::clone(&identity.key), stranger, identity }
    }

    /// The admin key of this number: the first signs grants until the chain rotates it.
    pub fn admin(&self, number: u32) -> SigningKey {
        self.numbered("admin", number)
    }

    /// The rotation key of this number: the first signs key batches until the owner sets another.
    pub fn rotation(&self, number: u32) -> SigningKey {
        self.numbered("rotation", number)
    }

    /// The number of the rotation key that a stream's record names.
    pub fn rotation_number(&self, stream: &StreamRecord) -> Option<u32> {
        let named = stream.rotation_key?;
        (0..MAX_ROTATION_KEYS).find(|number| public_key(&self.rotation(*number)) == named)
    }

    fn numbered(&self, role: &str, number: u32) -> SigningKey {
        let name = if number == 0 { role.to_owned() } else { format!("{role}-{number}") };
        SigningKey::from_bytes(&self.identity.derive(&name).0)
    }
}

/// Shows no key.
impl std::fmt::Debug for DevKeys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("DevKeys(..)")
    }
}
