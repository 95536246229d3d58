//! Each backend of a user has its own topics. Otherwise one backend would get the sends that are meant for another.

use alloc::vec;
use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_wire::codec::{List, VersionOne};
use remuda_wire::preimage::keccak256;
use remuda_wire::{object, Bytes32, Canonical};

use super::key::{Key, KeyRange};
use super::row::decode;
use super::store::{Change, TopicStore};
use super::transaction::ATTEMPTS;

/// The partition of the first backend. It has the topics of releases that knew only one.
pub const FIRST: Bytes32 = Bytes32::ZERO;
const MAX_BACKENDS: usize = 65_536;

object! {
    /// A backend, by the hash of its URL.
    pub struct Backend { url: Bytes32, partition: Bytes32, }
}

object! {
    /// The row that lists them.
    pub struct Backends { version: VersionOne, all: List<Backend, MAX_BACKENDS>, }
}

fn hash(url: &str) -> Bytes32 {
    keccak256(url.trim_end_matches('/').as_bytes())
}

async fn read(store: &impl TopicStore) -> Result<(Option<Vec<u8>>, Vec<Backend>), StoreError> {
    let row = store.read_one(&KeyRange::one(Key::backends())).await?.pop().map(|(_, row)| row);
    let all = row.as_deref().map(decode::<Backends>).transpose()?.map(|backends| backends.all.to_vec());
    Ok((row, all.unwrap_or_default()))
}

/// The partition of the backend at `url`. A backend that has `moved_from` a known URL keeps the partition of that one.
///
/// # Errors
/// [`StoreError`].
pub async fn partition_of(store: &impl TopicStore, url: &str, moved_from: Option<&str>) -> Result<Bytes32, StoreError> {
    let url = hash(url);
    for _ in 0..ATTEMPTS {
        let (row, mut all) = read(store).await?;
        let find = |url| all.iter().find(|it| it.url == url).map(|it| it.partition);
        let known = find(url);
        let new = if all.is_empty() { FIRST } else { url };
        let partition = moved_from.map(hash).and_then(find).or(known).unwrap_or(new);
        if known == Some(partition) {
            return Ok(partition);
        }
        all.retain(|it| it.url != url);
        all.push(Backend { url, partition });
        let backends = Backends { version: VersionOne, all: List::new(all).map_err(|_| StoreError::Quota)? };
        let writes = vec![(Key::backends(), Some(backends.to_bytes()))];
        match store.commit(&Change { expected: vec![(Key::backends(), row)], writes }).await {
            Err(StoreError::Conflict) => {}
            // A full database must stay readable.
            Err(StoreError::Quota) if partition == FIRST => return Ok(partition),
            committed => return committed.map(|()| partition),
        }
    }
    Err(StoreError::Conflict)
}

/// The partitions beside the first, each once.
///
/// # Errors
/// [`StoreError`].
pub async fn later_partitions(store: &impl TopicStore) -> Result<Vec<Bytes32>, StoreError> {
    let mut partitions = Vec::new();
    for Backend { partition, .. } in read(store).await?.1 {
        if partition != FIRST && !partitions.contains(&partition) {
            partitions.push(partition);
        }
    }
    Ok(partitions)
}
