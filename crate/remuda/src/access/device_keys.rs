//! The keys by which the owner knows a device. They are stored encrypted.
//!
//! The endpoint names the user only after it has seen the keys, so the users of a browser share them.
//! They are deleted when the last of those users signs out.

use ed25519_dalek::SigningKey;
use remuda_position::StoreError;
use remuda_verify::hpke;
use remuda_verify::secret::SecretBytes;
use remuda_web::Notes;
use serde_json::{json, Value};
use zeroize::Zeroizing;

use super::stored::DEFAULT_USER;
use crate::{random, Failure, Storage, DATABASE};

pub struct DeviceKeys {
    pub holder: SigningKey,
    /// The fields of an access request.
    pub request: Value,
    /// Present if the users of [`DATABASE`] share the keys.
    shared_seeds: Option<Zeroizing<Vec<u8>>>,
}

impl DeviceKeys {
    /// Reads the keys, or makes and stores them. Tabs that start together get the same ones.
    pub async fn load(storage: Option<&Storage>) -> Result<Self, Failure> {
        let fresh = Zeroizing::new(random::<64>()?);
        let (database, user) = match storage {
            None => (DATABASE, DEFAULT_USER),
            Some(Storage::Durable { database, user, .. }) => (database.as_str(), user.as_str()),
            Some(Storage::Memory) => return Self::from_seeds(&*fresh),
        };
        Notes::encrypt_clear_secrets(database, &[Notes::DEVICE_KEYS, Notes::ANSWERS]).await?;
        let seeds = stored_or(&Notes::open(database, user).await?, &*fresh).await?;
        let keys = Self::from_seeds(&seeds)?;
        Ok(Self { shared_seeds: storage.is_none().then_some(seeds), ..keys })
    }

    /// Call it once the user's answer is stored. Until then another user's sign-out cannot know that this one needs the keys.
    pub async fn retain(&self) -> Result<(), StoreError> {
        let Some(seeds) = &self.shared_seeds else { return Ok(()) };
        stored_or(&Notes::open_shared(DATABASE).await?, seeds).await.map(drop)
    }

    fn from_seeds(seeds: &[u8]) -> Result<Self, Failure> {
        let ([holder, member], []) = seeds.as_chunks() else { return Err(StoreError::Corrupt.into()) };
        let holder = SigningKey::from_bytes(holder);
        // Data keys come with each answer, so the member key is never used to open an envelope.
        let member = hpke::public_key(&SecretBytes::new(*member));
        let request = json!({
            "holderKey": hex::encode(holder.verifying_key()),
            "memberKey": member.to_string(),
            "envelopes": false,
        });
        Ok(Self { holder, request, shared_seeds: None })
    }
}

async fn stored_or(notes: &Notes, seeds: &[u8]) -> Result<Zeroizing<Vec<u8>>, StoreError> {
    let update = notes.update_secret(Notes::DEVICE_KEYS, |stored| Ok(stored.unwrap_or(seeds).to_vec()));
    update.await.map(Zeroizing::new)
}
