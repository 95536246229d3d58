//! Encryption at rest (STR-064). Envelopes, states, messages and sends are encrypted. Positions and row keys are not.

use alloc::vec::Vec;

use remuda_position::StoreError;

use super::key::{Key, KeyRange};
use super::limits::MAX_LOCAL_READ;
use super::store::{Change, Entry, TopicStore};

/// Starts every encrypted row. Earlier releases stored plaintext, and a processor's state may be any bytes.
const HEADER: &[u8] = b"\xffremuda-sealed\x01";
/// The content of the seal row before and after the migration.
const MIGRATING: &[u8] = &[0];
const MIGRATED: &[u8] = &[1];

/// An authenticated cipher. `context` is its associated data.
pub trait Cipher {
    /// Encrypts with a fresh nonce. `None` if there is no randomness.
    fn seal(&self, context: &[u8], plaintext: &[u8]) -> Option<Vec<u8>>;
    /// `None` for another key, another context or damage.
    fn open(&self, context: &[u8], sealed: &[u8]) -> Option<Vec<u8>>;
}

/// A store that encrypts the secret rows of another.
#[derive(Debug)]
pub struct SealedStore<S, C> {
    inner: S,
    cipher: Option<C>,
}

impl<S: TopicStore, C: Cipher> SealedStore<S, C> {
    /// Opens a store and encrypts its plaintext rows. An interrupted migration continues at the next call.
    /// Without a cipher, rows stay in plaintext. Returns `None` if the store was encrypted with another key.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn open(inner: S, cipher: Option<C>) -> Result<Option<Self>, StoreError> {
        let store = Self { inner, cipher };
        let key = Key::seal();
        loop {
            let stored = store.inner.read(&[KeyRange::one(key.clone())]).await?.concat().pop().map(|(_, value)| value);
            let next = match stored.clone().map(|value| store.unseal(&key, value)) {
                None if store.cipher.is_none() => return Ok(Some(store)),
                None => MIGRATING,
                Some(Err(_)) => return Ok(None),
                Some(Ok(stage)) if stage == MIGRATED => return Ok(Some(store)),
                Some(Ok(_)) => store.migrate().await.map(|()| MIGRATED)?,
            };
            let writes = alloc::vec![(key.clone(), Some(store.seal(&key, next)?))];
            match store.inner.commit(&Change { expected: alloc::vec![(key.clone(), stored)], writes }).await {
                Ok(()) | Err(StoreError::Conflict) => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// The store below.
    pub const fn inner(&self) -> &S {
        &self.inner
    }

    async fn migrate(&self) -> Result<(), StoreError> {
        for table in KeyRange::secret_tables() {
            let mut range = KeyRange { limit: MAX_LOCAL_READ, ..table };
            loop {
                let rows = self.inner.read(core::slice::from_ref(&range)).await?.concat();
                let Some(after) = rows.last().map(|(key, _)| [key.as_bytes(), &[0]].concat()) else { break };
                let mut change = Change::default();
                for (key, value) in rows.into_iter().filter(|(_, value)| !value.starts_with(HEADER)) {
                    change.writes.push((key.clone(), Some(self.seal(&key, &value)?)));
                    change.expected.push((key, Some(value)));
                }
                match self.inner.commit(&change).await {
                    Ok(()) => range.first = Key::from_bytes(after),
                    // Another tab changed one of the rows, so the page is read again.
                    Err(StoreError::Conflict) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    fn seal(&self, key: &Key, value: &[u8]) -> Result<Vec<u8>, StoreError> {
        let Some(cipher) = &self.cipher else { return Ok(value.to_vec()) };
        Ok([HEADER, &cipher.seal(key.as_bytes(), value).ok_or(StoreError::Unavailable)?].concat())
    }

    /// A row without the header is plaintext. A store without a cipher writes such rows.
    fn unseal(&self, key: &Key, value: Vec<u8>) -> Result<Vec<u8>, StoreError> {
        let Some(sealed) = value.strip_prefix(HEADER) else { return Ok(value) };
        self.cipher.as_ref().and_then(|cipher| cipher.open(key.as_bytes(), sealed)).ok_or(StoreError::Corrupt)
    }

    fn unseal_all(&self, mut answers: Vec<Vec<Entry>>) -> Result<Vec<Vec<Entry>>, StoreError> {
        for (key, value) in answers.iter_mut().flatten().filter(|(key, _)| key.is_secret()) {
            *value = self.unseal(key, core::mem::take(value))?;
        }
        Ok(answers)
    }
}

impl<S: TopicStore, C: Cipher> TopicStore for SealedStore<S, C> {
    async fn read(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        self.unseal_all(self.inner.read(ranges).await?)
    }

    async fn read_recent(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        self.unseal_all(self.inner.read_recent(ranges).await?)
    }

    async fn commit(&self, change: &Change) -> Result<(), StoreError> {
        if self.cipher.is_none() {
            return self.inner.commit(change).await;
        }
        // Nonces are random. An expected secret is therefore compared here, and its ciphertext in the transaction.
        let (secrets, mut expected): (Vec<_>, Vec<_>) =
            change.expected.iter().cloned().partition(|(key, value)| key.is_secret() && value.is_some());
        if !secrets.is_empty() {
            let ranges: Vec<_> = secrets.iter().map(|(key, _)| KeyRange::one(key.clone())).collect();
            for ((key, plaintext), mut rows) in secrets.into_iter().zip(self.inner.read_recent(&ranges).await?) {
                let (_, stored) = rows.pop().ok_or(StoreError::Conflict)?;
                if Some(self.unseal(&key, stored.clone())?) != plaintext {
                    return Err(StoreError::Conflict);
                }
                expected.push((key, Some(stored)));
            }
        }
        let seal = |(key, value): &(Key, Option<Vec<u8>>)| match value {
            Some(value) if key.is_secret() => Ok((key.clone(), Some(self.seal(key, value)?))),
            value => Ok((key.clone(), value.clone())),
        };
        let writes = change.writes.iter().map(seal).collect::<Result<_, StoreError>>()?;
        self.inner.commit(&Change { expected, writes }).await
    }
}
