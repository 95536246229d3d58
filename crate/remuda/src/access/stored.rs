//! The values that `connect` stores between page loads: each stream's last answer, lane names and the last user.
//! The answers are stored encrypted.

use remuda_position::StoreError;
use remuda_web::Notes;
use remuda_wire::{Bytes32, Canonical};
use serde_json::{json, Value};

use super::answer::{Answer, StoredAnswer};
use crate::Failure;

/// The endpoint names the user only after it has seen the keys, so they are stored under this name.
pub const DEFAULT_USER: &str = "default";

const ANSWER: &[u8] = Notes::ANSWERS;
const LANE: &[u8] = b"lane/";
const CHANGED: &[u8] = b"changed/";

/// Stores the part of an answer that a successor needs to verify the succession and to open unsent appends.
pub async fn save_answer(notes: &Notes, answer: &Answer) -> Result<(), StoreError> {
    let merge = |stored: Option<&[u8]>| {
        let mut note = stored.map_or(Ok(json!({})), parse)?;
        for name in ["context", "streamId", "grant", "redirection", "facts"] {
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

/// The generation of the newest data key that any answer for this stream has had.
pub async fn newest_key(notes: &Notes, stream_id: Bytes32) -> Result<Option<u64>, Failure> {
    let Some(note) = notes.list_secrets(&[ANSWER, &stream_id.0].concat()).await?.pop() else { return Ok(None) };
    Ok(StoredAnswer::parse(&parse(&note)?)?.data_keys.iter().map(|key| key.generation).max())
}

pub async fn delete_answer(notes: &Notes, stream_id: Bytes32) -> Result<(), StoreError> {
    notes.write([([ANSWER, &stream_id.0].concat(), None)]).await
}

/// The user whom an endpoint has last named for the shared keys.
pub async fn last_user(database: &str) -> Result<String, StoreError> {
    let name = Notes::open_shared(database).await?.list(Notes::LAST_USER).await?.pop();
    name.map_or_else(|| Ok(DEFAULT_USER.to_owned()), String::from_utf8).map_err(|_| StoreError::Corrupt)
}

pub async fn set_last_user(database: &str, user: &str) -> Result<(), StoreError> {
    Notes::open(database, DEFAULT_USER).await?.write([(Notes::LAST_USER.to_vec(), Some(user.into()))]).await
}

/// A lane's id does not reveal its nonce, and a successor derives the new id from that.
pub async fn save_lanes(notes: &Notes, nonces: &[Bytes32]) -> Result<(), StoreError> {
    notes.write(nonces.iter().map(|nonce| ([LANE, &nonce.0].concat(), Some(nonce.to_bytes())))).await
}

pub async fn lane_nonces(notes: &Notes) -> Result<Vec<Bytes32>, StoreError> {
    list_ids(notes, LANE).await
}

/// After a recovery, only a lane's whole id leads to the copy of its companion.
pub async fn save_changed_lane(notes: &Notes, lane_id: Bytes32) -> Result<(), StoreError> {
    notes.write([([CHANGED, &lane_id.0].concat(), Some(lane_id.to_bytes()))]).await
}

pub async fn changed_lanes(notes: &Notes) -> Result<Vec<Bytes32>, StoreError> {
    list_ids(notes, CHANGED).await
}

async fn list_ids(notes: &Notes, prefix: &[u8]) -> Result<Vec<Bytes32>, StoreError> {
    notes.list(prefix).await?.iter().map(|note| Bytes32::from_bytes(note).map_err(|_| StoreError::Corrupt)).collect()
}

pub fn parse(note: &[u8]) -> Result<Value, StoreError> {
    serde_json::from_slice(note).ok().filter(Value::is_object).ok_or(StoreError::Corrupt)
}
