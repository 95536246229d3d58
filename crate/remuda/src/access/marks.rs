//! The positions that the user has marked as read on this device.
//!
//! A lane's name outlasts a recovery, and its id does not. A note therefore has the name's digest, and then the position.

use std::collections::BTreeMap;

use remuda_position::StoreError;
use remuda_registry::name_digest;
use remuda_web::Notes;
use remuda_wire::Bytes32;

use super::Source;
use crate::messages::position;

const MARK: &[u8] = b"mark/";

/// The latest marks in a tenant's streams.
#[derive(Default)]
pub struct Marks(BTreeMap<Bytes32, String>);

impl Marks {
    pub fn of(&self, lane: &str) -> Option<&str> {
        self.0.get(&name_digest(lane)).map(String::as_str)
    }
}

impl Source {
    pub async fn marks(&self, stream_ids: &[Bytes32]) -> Result<Marks, StoreError> {
        let mut marks = Marks::default();
        let Some(notes) = self.notes.get() else { return Ok(marks) };
        for stream_id in stream_ids {
            for (digest, position) in list(notes, &[MARK, &stream_id.0].concat()).await? {
                let known = marks.0.entry(digest).or_default();
                *known = position.max(std::mem::take(known));
            }
        }
        Ok(marks)
    }

    /// A later mark, which another tab has stored, stays.
    pub async fn save_mark(&self, lane: &str, position: &str) -> Result<(), StoreError> {
        let Some(notes) = self.notes.get() else { return Ok(()) };
        let digest = name_digest(lane);
        let key = key_of(&self.answer().stream_id(), &digest);
        if list(notes, &key).await?.iter().any(|(_, stored)| stored.as_str() >= position) {
            return Ok(());
        }
        notes.write([(key, Some([&digest.0, position.as_bytes()].concat()))]).await
    }
}

pub(super) async fn delete_marks(notes: &Notes, stream_id: Bytes32) -> Result<(), StoreError> {
    let marks = list(notes, &[MARK, &stream_id.0].concat()).await?;
    notes.write(marks.iter().map(|(digest, _)| (key_of(&stream_id, digest), None))).await
}

async fn list(notes: &Notes, start: &[u8]) -> Result<Vec<(Bytes32, String)>, StoreError> {
    let parse = |note: &Vec<u8>| {
        let (digest, text) = note.split_first_chunk()?;
        Some((Bytes32(*digest), position::check(str::from_utf8(text).ok()?).ok()?.to_owned()))
    };
    notes.list(start).await?.iter().map(|note| parse(note).ok_or(StoreError::Corrupt)).collect()
}

fn key_of(stream_id: &Bytes32, digest: &Bytes32) -> Vec<u8> {
    [MARK, &stream_id.0, &digest.0].concat()
}
