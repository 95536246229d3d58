//! The values that `connect` stores between page loads: the device's keys, each stream's last answer, and lane names.
//! The keys and the answers are stored encrypted.

use ed25519_dalek::SigningKey;
use remuda_position::StoreError;
use remuda_verify::hpke;
use remuda_verify::secret::SecretBytes;
use remuda_web::Notes;
use remuda_wire::{Bytes32, Canonical};
use serde_json::{json, Value};
use zeroize::Zeroizing;

use super::answer::{Answer, StoredAnswer};
use crate::{random, Failure, Storage, DATABASE};

/// The endpoint names the user only after it has seen the keys, so they are stored under this name.
pub const DEFAULT_USER: &str = "default";

const KEYS: &[u8] = b"keys";
const ANSWER: &[u8] = b"answer/";
const LANE: &[u8] = b"lane/";

/// The keys by which the owner knows a device.
pub struct DeviceKeys {
    pub holder: SigningKey,
    /// The fields of an access request.
    pub request: Value,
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
        Notes::encrypt_clear_secrets(database, &[KEYS, ANSWER]).await?;
        let notes = Notes::open(database, user).await?;
        let seeds = notes.update_secret(KEYS, |stored| Ok(stored.unwrap_or(&*fresh).to_vec())).await?;
        Self::from_seeds(&Zeroizing::new(seeds))
    }

    /// Deletes the keys that are stored under no user's own name.
    pub async fn delete_shared(database: &str) -> Result<(), StoreError> {
        Notes::open(database, DEFAULT_USER).await?.write([(KEYS.to_vec(), None)]).await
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
        Ok(Self { holder, request })
    }
}

/// Stores the part of an answer that a successor needs to verify the succession and to open unsent appends.
pub async fn save_answer(notes: &Notes, answer: &Answer) -> Result<(), StoreError> {
    let merge = |stored: Option<&[u8]>| {
        let mut note = stored.map_or(Ok(json!({})), parse)?;
        for name in ["context", "streamId", "grant", "redirection"] {
            note[name] = answer.json[name].clone();
        }
        note["hasAuthors"] = answer.authors.is_object().into();
        // After a restore the endpoint can lack the key of an unsent append.
        let mut keys = note["dataKeys"].as_array().cloned().unwrap_or_default();
        for key in answer.json["dataKeys"].as_array().into_iter().flatten() {
            if keys.iter().all(|known| known["generation"] != key["generation"]) {
                keys.push(key.clone());
            }
        }
        note["dataKeys"] = keys.into();
        Ok(note.to_string().into_bytes())
    };
    notes.update_secret(&[ANSWER, &answer.stream_id().0].concat(), merge).await.map(drop)
}

pub async fn answers(notes: &Notes) -> Result<Vec<StoredAnswer>, Failure> {
    notes.list_secrets(ANSWER).await?.iter().map(|note| StoredAnswer::parse(&parse(note)?)).collect()
}

/// A lane's id does not reveal its nonce, and a successor derives the new id from that.
pub async fn save_lanes(notes: &Notes, nonces: &[Bytes32]) -> Result<(), StoreError> {
    notes.write(nonces.iter().map(|nonce| ([LANE, &nonce.0].concat(), Some(nonce.to_bytes())))).await
}

pub async fn lane_nonces(notes: &Notes) -> Result<Vec<Bytes32>, StoreError> {
    notes.list(LANE).await?.iter().map(|note| Bytes32::from_bytes(note).map_err(|_| StoreError::Corrupt)).collect()
}

fn parse(note: &[u8]) -> Result<Value, StoreError> {
    serde_json::from_slice(note).ok().filter(Value::is_object).ok_or(StoreError::Corrupt)
}
