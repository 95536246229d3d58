//! The write-ahead log: the commits since the last checkpoint.
//!
//! ```text
//! file    "REMUDAW1", then frames
//! frame   u64 checksum, u32 length, changes
//! change  u32 key length, key, u32 value length or 0xffffffff for a deletion, value
//! ```
//! A checkpoint starts the log again without truncating it, because overwriting needs no metadata sync. The checksum is
//! XXH3, seeded with the frame's offset and a random salt that each checkpoint stores in the database. An older frame,
//! a torn frame and user data that imitates a frame therefore all end the log.

use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::volume::File;
use crate::error::{Error, Result};
use crate::write_set::WriteSet;

const MAGIC: &[u8; 8] = b"REMUDAW1";
const START: u64 = 8;
const HEADER_BYTES: u8 = 12;
const DELETED: u32 = u32::MAX;

#[derive(Debug)]
pub(super) struct Wal {
    file: Arc<dyn File>,
    salt: u64,
    end: u64,
}

impl Wal {
    /// The log cannot take commits before [`Self::restart`] or [`Self::replay`].
    pub fn new(file: Arc<dyn File>) -> Self {
        Self { file, salt: 0, end: START }
    }

    /// The bytes of the frames since the last checkpoint.
    pub const fn bytes(&self) -> u64 {
        self.end - START
    }

    /// Returns the changes of all complete frames.
    pub fn replay(&mut self, salt: u64) -> Result<WriteSet> {
        let (size, mut magic) = (self.file.size()?, [0; 8]);
        if size >= START {
            self.file.read_at(0, &mut magic)?;
        }
        if magic != *MAGIC {
            return Err(Error::Damaged(
                "provider.wal, which holds the newest commits, is missing or overwritten".into(),
            ));
        }
        self.restart(salt);
        let mut writes = WriteSet::default();
        while let Some(changes) = self.next_frame(size)? {
            decode(&changes, &mut writes)
                .ok_or_else(|| Error::Damaged("a frame of provider.wal is malformed".into()))?;
        }
        Ok(writes)
    }

    fn next_frame(&mut self, size: u64) -> Result<Option<Vec<u8>>> {
        let body = self.end + u64::from(HEADER_BYTES);
        if body > size {
            return Ok(None);
        }
        let (mut checksum, mut length) = ([0; 8], [0; 4]);
        self.file.read_at(self.end, &mut checksum)?;
        self.file.read_at(self.end + 8, &mut length)?;
        let length = u64::from(u32::from_be_bytes(length));
        let Some(bytes) = usize::try_from(length).ok().filter(|_| length <= size - body) else { return Ok(None) };
        let mut changes = vec![0; bytes];
        self.file.read_at(body, &mut changes)?;
        if self.checksum(&changes) != checksum {
            return Ok(None);
        }
        self.end = body + length;
        Ok(Some(changes))
    }

    /// Makes a write set durable. After a failure, the next frame overwrites this one.
    pub fn append(&mut self, writes: &WriteSet) -> Result<()> {
        let header = usize::from(HEADER_BYTES);
        let mut frame = vec![0; header];
        for (key, value) in writes.iter() {
            frame.extend(length_of(key)?.to_be_bytes());
            frame.extend(key);
            frame.extend(value.map_or(Ok(DELETED), length_of)?.to_be_bytes());
            frame.extend(value.unwrap_or_default());
        }
        let (checksum, length) = (self.checksum(&frame[header..]), length_of(&frame[header..])?);
        frame[..8].copy_from_slice(&checksum);
        frame[8..header].copy_from_slice(&length.to_be_bytes());
        self.file.write_at(self.end, &frame)?;
        self.file.sync()?;
        self.end += u64::from(HEADER_BYTES) + u64::from(length);
        Ok(())
    }

    /// Starts again, after a checkpoint has stored `salt`.
    pub const fn restart(&mut self, salt: u64) {
        (self.salt, self.end) = (salt, START);
    }

    /// Removes all frames from the file. A checkpoint must have stored them.
    pub fn truncate(&mut self) -> Result<()> {
        self.file.write_at(0, MAGIC)?;
        self.file.resize(START)?;
        Ok(self.file.sync()?)
    }

    fn checksum(&self, changes: &[u8]) -> [u8; 8] {
        xxh3_64_with_seed(changes, self.salt.wrapping_add(self.end)).to_be_bytes()
    }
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
