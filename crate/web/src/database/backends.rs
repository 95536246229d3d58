//! The topics of a user's later backends. Their keys have a second prefix after that of the user, so signing out deletes them too.

use remuda_position::StoreError;
use remuda_topics::position::backends::{later_partitions, partition_of, FIRST};
use remuda_topics::position::sending::count_queued;
use remuda_wire::Bytes32;

use super::IdbStore;

/// Starts that prefix. No table starts with this byte.
const PARTITION: u8 = 0xfe;

fn prefix(user: &[u8], partition: &Bytes32) -> Vec<u8> {
    [user, &[PARTITION], &partition.0[..16]].concat()
}

impl IdbStore {
    /// Confines a store from [`IdbStore::open_sources`] to the topics of one backend.
    /// Returns a name for them, which is empty for the user's first backend.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn choose_backend(&mut self, url: &str, moved_from: Option<&str>) -> Result<String, StoreError> {
        let partition = partition_of(&*self, url, moved_from).await?;
        if partition == FIRST {
            return Ok(String::new());
        }
        self.prefix = prefix(&self.prefix, &partition).into();
        Ok(partition.to_string())
    }

    /// Counts a user's queued sends of topics, over all backends.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn count_sends(name: &str, user: &str) -> Result<usize, StoreError> {
        let mut store = Self::open_sources(name, Some(user)).await?;
        let user_prefix = store.prefix.clone();
        let mut count = count_queued(&store).await?;
        for partition in later_partitions(&store).await? {
            store.prefix = prefix(&user_prefix, &partition).into();
            count += count_queued(&store).await?;
        }
        Ok(count)
    }
}
