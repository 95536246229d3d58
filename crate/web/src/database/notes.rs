//! Small values of one user, such as the keys of a Rust page. They are deleted with the user's other data.

use remuda_position::StoreError;

use super::schema::META;
use super::transaction::Mode;
use super::users::{prefix, END};
use super::IdbStore;

/// The other keys of a user in [`META`] start with a hash.
const NOTE: &[u8] = b"remuda/note/v1/";

/// One user's notes in one database. Every method fails with a [`StoreError`], and has then changed nothing.
pub struct Notes(IdbStore);

impl Notes {
    /// Opens the database, or creates it.
    pub async fn open(database: &str, user: &str) -> Result<Self, StoreError> {
        let mut store = IdbStore::open(database).await?;
        store.prefix = [&prefix(user), NOTE].concat().into();
        Ok(Self(store))
    }

    /// The values whose keys begin with `start`.
    pub async fn list(&self, start: &[u8]) -> Result<Vec<Vec<u8>>, StoreError> {
        let transaction = self.0.begin(&[META], Mode::Read)?;
        let values = transaction.store(META)?.values(start, &[start, &END].concat(), usize::MAX).await?;
        Ok(values.iter().map(js_sys::Uint8Array::to_vec).collect())
    }

    /// Reads and replaces a value in one transaction. Returns the new value.
    pub async fn update(
        &self,
        key: &[u8],
        change: impl FnOnce(Option<&[u8]>) -> Result<Vec<u8>, StoreError>,
    ) -> Result<Vec<u8>, StoreError> {
        let transaction = self.0.begin(&[META], Mode::WriteStrict)?;
        let meta = transaction.store(META)?;
        let stored = meta.get(key).await?;
        let value = change(stored.as_deref())?;
        if stored.as_ref() != Some(&value) {
            meta.put(key, &value)?;
        }
        transaction.complete().await?;
        Ok(value)
    }

    /// Writes keys and values in one transaction. `None` deletes a value.
    pub async fn write(&self, rows: impl IntoIterator<Item = (Vec<u8>, Option<Vec<u8>>)>) -> Result<(), StoreError> {
        let transaction = self.0.begin(&[META], Mode::WriteStrict)?;
        let meta = transaction.store(META)?;
        for (key, value) in rows {
            match value {
                Some(value) => meta.put(&key, &value)?,
                None => meta.delete(&key)?,
            }
        }
        transaction.complete().await
    }
}
