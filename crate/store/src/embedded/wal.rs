//! The write-ahead log: the commits since the last checkpoint.
//!
//! ```text
//! file    "SEALEDW2", seal, then frames
//! seal    u64 salt, u64 end of the confirmed frames, u64 checksum
//! frame   u64 checksum, u32 length, changes
//! change  u32 key length, key, u32 value length or 0xffffffff for a deletion, value
//! ```
//! A checkpoint starts the log again without truncating it, because overwriting needs no metadata sync. A frame's checksum is
//! XXH3, seeded with its offset and a secret salt that each checkpoint changes and stores in the database. An older frame,
//! a torn frame and user data that imitates a frame are therefore all invalid.
//!
//! The seal tells a torn tail from damage: an invalid frame before the sealed end was confirmed. The seal is written after a
//! frame's sync and before its confirmation, and needs no sync of its own. After a power loss it can lack the last frame.
//!
//! Logs that start with "REMUDAW1" have no seal.

use std::sync::Arc;

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::volume::File;
use crate::error::{Error, Result};
use crate::write_set::WriteSet;

/// It differs from the earlier one in most bytes, so that damage does not turn one into the other.
const MAGIC: [u8; 8] = *b"SEALEDW2";
const UNSEALED_MAGIC: [u8; 8] = *b"REMUDAW1";
const START: u64 = 32;
const HEADER_BYTES: u8 = 12;
const DELETED: u32 = u32::MAX;

#[derive(Debug)]
pub(super) struct Wal {
    file: Arc<dyn File>,
    salt: u64,
    end: u64,
    has_failed: bool,
}

impl Wal {
    /// Empties the file. The database must not refer to it.
    pub fn create(file: Arc<dyn File>) -> Result<Self> {
        let salt = getrandom::u64().map_err(|error| Error::Unavailable(format!("no randomness: {error}")))?;
        let mut wal = Self { file, salt, end: START, has_failed: false };
        wal.seal(salt, START)?;
        wal.truncate()?;
        Ok(wal)
    }

    /// The bytes of the frames since the last checkpoint.
    pub const fn bytes(&self) -> u64 {
        self.end - START
    }

    /// Whether a write has failed since the last restart. The disk may then differ from the cached pages, so no frame may follow.
    pub const fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// The salt for the next checkpoint to store. It is the same for each attempt.
    pub fn next_salt(&self) -> u64 {
        successor(self.salt)
    }

    /// Makes a write set durable.
    pub fn append(&mut self, writes: &WriteSet) -> Result<()> {
        let header = usize::from(HEADER_BYTES);
        let mut frame = vec![0; header];
        for (key, value) in writes.iter() {
            frame.extend(length_of(key)?.to_be_bytes());
            frame.extend(key);
            frame.extend(value.map_or(Ok(DELETED), length_of)?.to_be_bytes());
            frame.extend(value.unwrap_or_default());
        }
        let (checksum, length) = (checksum(self.salt, self.end, &frame[header..]), length_of(&frame[header..])?);
        frame[..8].copy_from_slice(&checksum);
        frame[8..header].copy_from_slice(&length.to_be_bytes());
        let end = self.end + u64::from(HEADER_BYTES) + u64::from(length);
        self.has_failed = true;
        self.file.write_at(self.end, &frame)?;
        self.file.sync()?;
        self.seal(self.salt, end)?;
        (self.end, self.has_failed) = (end, false);
        Ok(())
    }

    /// Starts again, after a checkpoint has stored [`Self::next_salt`].
    pub fn restart(&mut self) -> Result<()> {
        let salt = self.next_salt();
        self.seal(salt, START)?;
        self.file.sync()?;
        (self.salt, self.end, self.has_failed) = (salt, START, false);
        Ok(())
    }

    /// Removes all frames from the file. The log must have restarted, or the database must not refer to it.
    pub fn truncate(&mut self) -> Result<()> {
        self.file.resize(START)?;
        Ok(self.file.sync()?)
    }

    fn seal(&self, salt: u64, end: u64) -> Result<()> {
        let fields = [MAGIC, salt.to_be_bytes(), end.to_be_bytes()].concat();
        Ok(self.file.write_at(0, &[&fields[..], &xxh3_64(&fields).to_be_bytes()].concat())?)
    }
}

fn successor(salt: u64) -> u64 {
    xxh3_64(&salt.to_be_bytes())
}

fn checksum(salt: u64, offset: u64, changes: &[u8]) -> [u8; 8] {
    xxh3_64_with_seed(changes, salt.wrapping_add(offset)).to_be_bytes()
}

fn damaged(how: &str) -> Error {
    Error::Damaged(format!("provider.wal, which holds the newest commits, {how}"))
}

/// Returns the changes of all complete frames, for a database that has stored `salt`.
pub(super) fn replay(file: &dyn File, salt: u64) -> Result<WriteSet> {
    let mut bytes = vec![0; usize::try_from(file.size()?).map_err(|_| damaged("is too large"))?];
    file.read_at(0, &mut bytes)?;
    let (mut offset, sealed_end) = match bytes.as_chunks().0 {
        [UNSEALED_MAGIC, ..] => (8, None),
        [MAGIC, sealed_salt, end, sum, ..] if xxh3_64(&bytes[..24]).to_be_bytes() == *sum => {
            match u64::from_be_bytes(*sealed_salt) {
                sealed if sealed == salt => (START, Some(u64::from_be_bytes(*end))),
                // The crash came between a checkpoint and the restart of the log.
                sealed if successor(sealed) == salt => (START, Some(START)),
                _ => return Err(damaged("does not continue this provider.redb")),
            }
        }
        _ => return Err(damaged("is missing or overwritten")),
    };
    let mut writes = WriteSet::default();
    while let Some(changes) = frame_at(&bytes, offset, salt) {
        decode(changes, &mut writes).ok_or_else(|| damaged("has a malformed frame"))?;
        offset += u64::from(HEADER_BYTES) + u64::from(length_of(changes)?);
    }
    if sealed_end.map_or_else(|| has_later_frame(&bytes, offset, salt), |end| offset < end) {
        return Err(damaged(&format!("has lost confirmed commits from byte {offset} on")));
    }
    Ok(writes)
}

/// The checksum and the changes of the frame at `offset`, unless the file ends before.
fn unchecked_frame_at(bytes: &[u8], offset: u64) -> Option<(&[u8], &[u8])> {
    let (sum, mut rest) = bytes.get(usize::try_from(offset).ok()?..)?.split_at_checked(8)?;
    let length = usize::try_from(take_length(&mut rest)?).ok()?;
    Some((sum, rest.get(..length)?))
}

fn frame_at(bytes: &[u8], offset: u64, salt: u64) -> Option<&[u8]> {
    let (sum, changes) = unchecked_frame_at(bytes, offset)?;
    (sum == checksum(salt, offset, changes)).then_some(changes)
}

/// Whether a valid frame follows the invalid one at `offset`. Without a seal, that is the only sign of damage.
fn has_later_frame(bytes: &[u8], offset: u64, salt: u64) -> bool {
    let length = unchecked_frame_at(bytes, offset).and_then(|(_, changes)| u64::try_from(changes.len()).ok());
    length.is_some_and(|length| frame_at(bytes, offset + u64::from(HEADER_BYTES) + length, salt).is_some())
}

fn length_of(bytes: &[u8]) -> Result<u32> {
    let length = u32::try_from(bytes.len()).ok().filter(|length| *length != DELETED);
    length.ok_or_else(|| Error::Unavailable("a commit exceeds 4 GiB".into()))
}

fn decode(mut changes: &[u8], writes: &mut WriteSet) -> Option<()> {
    while !changes.is_empty() {
        let key_length = take_length(&mut changes)?;
        let key = take(&mut changes, key_length)?;
        let value = match take_length(&mut changes)? {
            DELETED => None,
            length => Some(take(&mut changes, length)?),
        };
        writes.set(key, value);
    }
    Some(())
}

fn take_length(bytes: &mut &[u8]) -> Option<u32> {
    Some(u32::from_be_bytes(bytes.split_off(..4)?.try_into().ok()?))
}

fn take(bytes: &mut &[u8], length: u32) -> Option<Vec<u8>> {
    Some(bytes.split_off(..usize::try_from(length).ok()?)?.to_vec())
}
