//! Values of one user's stream that can be computed or fetched again. They are deleted with the stream.

use remuda_position::StoreError;

use super::schema::META;
use super::transaction::Mode;
use super::users::END;
use super::IdbStore;

impl IdbStore {
    /// The value of each key, from one transaction.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn cached(&self, keys: &[Vec<u8>]) -> Result<Vec<Option<Vec<u8>>>, StoreError> {
        let transaction = self.begin(&[META], Mode::Read)?;
        let keys: Vec<_> = keys.iter().map(|key| self.cache_key(key)).collect();
        let meta = transaction.store(META)?;
        let values = meta.get_each(keys.iter().map(Vec::as_slice))?;
        values.await
    }

    /// Stores values by their keys. A full database stores none, and that is no error.
    ///
    /// # Errors
    /// Another [`StoreError`].
    pub async fn cache(&self, rows: &[(Vec<u8>, Vec<u8>)]) -> Result<(), StoreError> {
        let write = async {
            let transaction = self.begin(&[META], Mode::WriteStrict)?;
            let meta = transaction.store(META)?;
            rows.iter().try_for_each(|(key, value)| meta.put(&self.cache_key(key), value))?;
            transaction.complete().await
        };
        match write.await {
            Err(StoreError::Quota) => Ok(()),
            outcome => outcome,
        }
    }

    /// Deletes the values whose keys begin with `start`.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn uncache(&self, start: &[u8]) -> Result<(), StoreError> {
        let (transaction, first) = (self.begin(&[META], Mode::WriteStrict)?, self.cache_key(start));
        transaction.store(META)?.delete_range(&first, &[&first[..], &END].concat())?;
        transaction.complete().await
    }

    /// It starts with the key of the stream's fence.
    fn cache_key(&self, key: &[u8]) -> Vec<u8> {
        [&self.stream.0[..], b"cache/", key].concat()
    }
}
