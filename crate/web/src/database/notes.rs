//! Small values of one user, such as the keys of a Rust page. They are deleted with the user's other data.

use remuda_position::StoreError;
use wasm_bindgen::JsValue;

use super::schema::META;
use super::transaction::Mode;
use super::users::{prefix, DEFAULT_USER, END, PREFIXED};
use super::{wrapping, IdbStore};

/// The other keys of a user in [`META`] start with a hash.
pub(super) const NOTE: &[u8] = b"remuda/note/v1/";

pub(super) fn note_prefix(user: &str) -> Vec<u8> {
    [&prefix(user), NOTE].concat()
}

/// One user's notes in one database. Every method fails with a [`StoreError`], and has then changed nothing.
pub struct Notes(IdbStore);

impl Notes {
    /// The key of a device's keys. The users without their own share those of the default user.
    pub const DEVICE_KEYS: &'static [u8] = b"keys";
    /// Starts the keys of a user's access answers. A sign-out spares the shared keys while another user has one.
    pub const ANSWERS: &'static [u8] = b"answer/";
    /// The default user's note that names the device's last user. That user's sign-out deletes it.
    pub const LAST_USER: &'static [u8] = b"user";

    /// Opens the database, or creates it.
    pub async fn open(database: &str, user: &str) -> Result<Self, StoreError> {
        let mut store = IdbStore::open_as(database, user).await?;
        store.prefix = note_prefix(user).into();
        Ok(Self(store))
    }

    /// Opens the default user's notes for a value that all users share. No sign-out ends this handle.
    pub async fn open_shared(database: &str) -> Result<Self, StoreError> {
        let mut store = IdbStore::open(database).await?;
        store.prefix = note_prefix(DEFAULT_USER).into();
        Ok(Self(store))
    }

    /// The values whose keys begin with `start`.
    pub async fn list(&self, start: &[u8]) -> Result<Vec<Vec<u8>>, StoreError> {
        let transaction = self.0.begin(&[META], Mode::Read)?;
        let values = transaction.store(META)?.values(start, &[start, &END].concat(), usize::MAX).await?;
        Ok(values.iter().map(js_sys::Uint8Array::to_vec).collect())
    }

    /// The secrets whose keys begin with `start`.
    pub async fn list_secrets(&self, start: &[u8]) -> Result<Vec<Vec<u8>>, StoreError> {
        let mut secrets = Vec::new();
        for key in self.keys(start, &[start, &END].concat(), usize::MAX).await? {
            if let Some(row) = self.row(&key).await? {
                secrets.push(wrapping::unwrap(&row).await?);
            }
        }
        Ok(secrets)
    }

    /// Reads and replaces a value that is stored encrypted. Returns the new value.
    ///
    /// A transaction cannot wait for WebCrypto, so `change` runs again if another tab has written meanwhile.
    pub async fn update_secret(
        &self,
        key: &[u8],
        change: impl Fn(Option<&[u8]>) -> Result<Vec<u8>, StoreError>,
    ) -> Result<Vec<u8>, StoreError> {
        loop {
            let row = self.row(key).await?;
            let stored = match &row {
                Some(row) => Some(wrapping::unwrap(row).await?),
                None => None,
            };
            let value = change(stored.as_deref())?;
            let is_current = stored.as_ref() == Some(&value) && row.as_ref().is_some_and(wrapping::has_key);
            if is_current || self.replace(key, row.as_ref(), &value).await? {
                return Ok(value);
            }
        }
    }

    /// Encrypts the clear secrets of release 0.7.0 whose keys begin with one of `starts`.
    ///
    /// It covers every user of the database, because some may never return. An interrupted call continues at the next.
    pub async fn encrypt_clear_secrets(database: &str, starts: &[&[u8]]) -> Result<(), StoreError> {
        let all = Self(IdbStore::open(database).await?);
        let prefix_bytes = prefix("").len();
        let mut next = vec![PREFIXED];
        while let Some(first) = all.keys(&next, &[END, END].concat(), 1).await?.pop() {
            let user = first.get(..prefix_bytes).unwrap_or(&first);
            for &start in starts {
                all.encrypt_range(&[user, NOTE, start].concat()).await?;
            }
            next = [user, &END].concat();
        }
        Ok(())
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

    async fn encrypt_range(&self, start: &[u8]) -> Result<(), StoreError> {
        for key in self.keys(start, &[start, &END].concat(), usize::MAX).await? {
            let row = self.row(&key).await?;
            if let Some(secret) = row.as_ref().and_then(wrapping::clear) {
                // A tab that comes between has encrypted or deleted the row.
                self.replace(&key, row.as_ref(), &secret).await?;
            }
        }
        Ok(())
    }

    async fn keys(&self, first: &[u8], last: &[u8], limit: usize) -> Result<Vec<Vec<u8>>, StoreError> {
        let transaction = self.0.begin(&[META], Mode::Read)?;
        transaction.store(META)?.keys(first, last, limit).await
    }

    async fn row(&self, key: &[u8]) -> Result<Option<JsValue>, StoreError> {
        let transaction = self.0.begin(&[META], Mode::Read)?;
        transaction.store(META)?.get_value(key).await
    }

    /// Stores a secret encrypted. Returns false, and changes nothing, unless the row is still `expected`.
    async fn replace(&self, key: &[u8], expected: Option<&JsValue>, secret: &[u8]) -> Result<bool, StoreError> {
        let row = wrapping::wrap(secret).await?;
        let transaction = self.0.begin(&[META], Mode::WriteStrict)?;
        let meta = transaction.store(META)?;
        if meta.get_value(key).await?.as_ref().map(wrapping::identity) != expected.map(wrapping::identity) {
            return Ok(false);
        }
        meta.put_value(key, &row)?;
        if !meta.get_value(key).await?.as_ref().is_some_and(wrapping::has_key) {
            return Err(StoreError::Unavailable);
        }
        transaction.complete().await.map(|()| true)
    }
}
