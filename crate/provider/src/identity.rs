//! The provider's key and chain, which derive from one stored seed. The derivation is part of the stored format.

use std::sync::Arc;

use ed25519_dalek::SigningKey;
use remuda_broker::signer::random32;
use remuda_broker::table::Cell;
use remuda_store::Store;
use remuda_wire::context::SigningContext;
use remuda_wire::key::SigningPublicKey;
use remuda_wire::preimage::{chain_instance_id, keccak256};
use remuda_wire::{Address, Bytes32, VersionOne};

/// The numeric id of every registry's chain.
pub const CHAIN_ID: u64 = 39_039;
/// The seed, in the root store.
pub const SEED: Cell<Bytes32> = Cell::new("seed");

/// A provider's secret, and what derives from it.
pub struct Identity {
    seed: Bytes32,
    /// Signs receipts, checkpoints and transitions.
    pub key: Arc<SigningKey>,
    /// The context of every signed object.
    pub context: SigningContext,
}

impl Identity {
    /// The identity in `root`. It is generated on first use.
    ///
    /// # Errors
    /// When the store fails.
    pub fn open(root: &Store) -> anyhow::Result<Self> {
        root.write(|transaction| {
            let stored = SEED.get(transaction)?;
            let seed = stored.map_or_else(random32, Ok)?;
            if stored.is_none() {
                SEED.put(transaction, &seed);
            }
            Ok(Self::from_seed(seed))
        })
    }

    /// Makes `root` the root of a data folder with this identity.
    ///
    /// # Errors
    /// When the store fails.
    pub fn store_in(&self, root: &Store) -> anyhow::Result<()> {
        root.write(|transaction| {
            SEED.put(transaction, &self.seed);
            Ok(())
        })
    }

    /// The identity of a seed.
    pub fn from_seed(seed: Bytes32) -> Self {
        let key = |name| SigningKey::from_bytes(&derive(&seed, name).0);
        let [admin, provider] = ["admin", "provider"].map(|name| public_key(&key(name)).0);
        let genesis = format!(
            "{{\"chain\":\"remuda-dev\",\"chainId\":{CHAIN_ID},\"admin\":\"{admin}\",\"provider\":\"{provider}\"}}\n"
        );
        let context = SigningContext {
            version: VersionOne,
            chain_id: CHAIN_ID,
            chain_instance_id: chain_instance_id(genesis.as_bytes()),
        };
        Self { seed, key: Arc::new(key("provider")), context }
    }

    /// The secret of a name.
    pub fn derive(&self, name: &str) -> Bytes32 {
        derive(&self.seed, name)
    }

    /// The account of a name.
    pub fn address(&self, name: &str) -> Address {
        let mut address = Address::ZERO;
        address.0.copy_from_slice(&self.derive(name).0[..20]);
        address
    }

    /// The provider's own account.
    pub fn account(&self) -> Address {
        self.address("provider-account")
    }
}

/// Shows no key.
impl std::fmt::Debug for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Identity(..)")
    }
}

fn derive(seed: &Bytes32, name: &str) -> Bytes32 {
    keccak256(&[b"remuda-dev-key:", seed.0.as_slice(), name.as_bytes()].concat())
}

/// The tagged public key of `key`.
pub fn public_key(key: &SigningKey) -> SigningPublicKey {
    SigningPublicKey(Bytes32(key.verifying_key().to_bytes()))
}
