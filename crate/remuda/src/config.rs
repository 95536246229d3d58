//! The settings of a client.

use remuda_client::{Keyring, StalePolicy, VoidPolicy};
use remuda_verify::secret::SecretBytes;
use remuda_web::driver::{Addresses, Holder};
use remuda_web::Callback;
use remuda_wire::context::SigningContext;
use remuda_wire::grant::StreamGrant;
use remuda_wire::key::HpkePublicKey;
use remuda_wire::{Bytes32, Signature};
use zeroize::Zeroizing;

/// Signs a digest with Ed25519. `None` means that the key or its owner refused.
pub type Signer = Callback<Bytes32, Option<Signature>>;

/// One stream, and how to reach and store it.
pub struct Config {
    /// The chain.
    pub context: SigningContext,
    /// The stream.
    pub stream_id: Bytes32,
    /// The chain nodes and the provider.
    pub addresses: Addresses,
    /// The grant of the stream and its holder.
    pub credentials: Credentials,
    /// Where records, positions and unsent appends are stored.
    pub storage: Storage,
    /// The known data keys. `None` for an unencrypted stream.
    pub keyring: Option<Keyring>,
    /// Follows the key stream for further data keys.
    pub key_stream: Option<KeyStream>,
    /// Handles appends that a fast stream acknowledged and lost.
    pub void_appends: VoidPolicy,
    /// Handles appends that were queued before a key rotation.
    pub stale_appends: StalePolicy,
}

/// A grant and the key that holds it.
pub struct Credentials {
    /// The first grant.
    pub grant: StreamGrant,
    /// The holder key.
    pub sign: Signer,
    /// Fetches another grant. After `None` it is called again later.
    pub renew_grant: Option<Callback<(), Option<StreamGrant>>>,
}

impl Holder for Credentials {
    async fn sign(&self, digest: Bytes32) -> Option<Signature> {
        self.sign.call(digest).await
    }

    async fn renew_grant(&self) -> Option<StreamGrant> {
        self.renew_grant.as_ref()?.call(()).await
    }
}

/// Where a client stores its data.
#[derive(Clone, Debug)]
pub enum Storage {
    /// In IndexedDB.
    Durable {
        /// The name of the database.
        database: String,
        /// Users of one database share nothing.
        user: String,
        /// Whether this user may take over data of database version 2, which had no users.
        may_adopt: bool,
    },
    /// In memory, until the page closes.
    Memory,
}

/// A member who follows the key stream of an encrypted stream.
pub struct KeyStream {
    /// The grant of the key stream.
    pub credentials: Credentials,
    /// The member's public key.
    pub member: HpkePublicKey,
    /// X25519 of the member's private key and the given public key.
    pub agree: Callback<Bytes32, Option<SecretBytes>>,
    /// Loads the bytes that `keep` last stored.
    pub load: Callback<(), Option<Zeroizing<Vec<u8>>>>,
    /// Stores secret state and reports its own failures. Lost state is rebuilt from the stored key stream.
    pub keep: Callback<Zeroizing<Vec<u8>>, ()>,
}
