//! Separating the users of one database. Every key of a user starts with that user's prefix.
//!
//! Versions 1 and 2 had no users and no prefixes. Their data is not copied, so the upgrade needs no free space.
//! The first user who opens a stream adopts its unprefixed data. Unprefixed topics, feeds and broadcasts belong to the default user.

use remuda_position::history::{delete_orders, stream_of, HistoryTransaction};
use remuda_position::outbox::rows::add_unsent_lanes;
use remuda_position::outbox::OutboxKey;
use remuda_position::{PositionKey, StoreError};
use remuda_topics::feed::prune::{cursor_keys, has_no_items};
use remuda_wire::codec::VersionOne;
use remuda_wire::context::SigningContext;
use remuda_wire::preimage::{keccak256, key_stream_id};
use remuda_wire::{object, Bytes32, Canonical};

use super::history::IdbHistory;
use super::object_store::ObjectStore;
use super::schema::{ALL, CATALOG, META, ORDERED, OUTBOX, POSITIONS, ROWS};
use super::sessions::user_id;
use super::transaction::Mode;
use super::IdbStore;

pub(super) const DEFAULT_USER: &str = "default";
/// Starts every prefix. No table of [`ORDERED`] starts with this byte.
pub(super) const PREFIXED: u8 = 0xff;
const ADOPTION: &[u8] = b"adoption";
/// Sorts after every key.
pub(super) const END: [u8; 128] = [u8::MAX; 128];

object! {
    /// The owner of a stream's unprefixed data.
    pub struct Adoption {
        version: VersionOne,
        /// The hash of the user's name; zero after that user signed out.
        user: Bytes32,
        /// The hash of chain and stream, which is also the outbox key.
        stream: Bytes32,
        stream_id: Bytes32,
    }
}

fn user_hash(user: &str) -> Bytes32 {
    keccak256(&[b"remuda/user/v1", user.as_bytes()].concat())
}

pub(super) fn prefix(user: &str) -> Vec<u8> {
    [&[PREFIXED], &user_hash(user).0[..16]].concat()
}

impl IdbStore {
    /// Opens one user's data of one stream, with a fence of its own. `may_adopt` is false for a user who cannot have written older data.
    ///
    /// # Errors
    /// As [`IdbStore::open`].
    pub async fn open_stream(
        name: &str,
        user: &str,
        context: &SigningContext,
        stream_id: Bytes32,
        may_adopt: bool,
    ) -> Result<Self, StoreError> {
        let mut store = Self::open_as(name, user).await?;
        store.stream = OutboxKey::derive(context, &stream_id).0;
        if !store
            .adopt(Adoption { version: VersionOne, user: user_hash(user), stream: store.stream, stream_id }, may_adopt)
            .await?
        {
            store.prefix = prefix(user).into();
        }
        Ok(store)
    }

    /// Opens one user's topics, feeds and broadcasts.
    ///
    /// # Errors
    /// As [`IdbStore::open`].
    pub async fn open_sources(name: &str, user: Option<&str>) -> Result<Self, StoreError> {
        let mut store = Self::open_as(name, user.unwrap_or(DEFAULT_USER)).await?;
        if let Some(user) = user.filter(|user| *user != DEFAULT_USER) {
            store.prefix = prefix(user).into();
        }
        Ok(store)
    }

    /// Whether this handle uses the keys of versions 1 and 2.
    pub fn is_unprefixed(&self) -> bool {
        self.prefix.is_empty()
    }

    /// Whether the stream's unprefixed data is this user's.
    async fn adopt(&mut self, adoption: Adoption, may_adopt: bool) -> Result<bool, StoreError> {
        if !self.has_unprefixed {
            return Ok(false);
        }
        let transaction = self.begin(&[META], Mode::WriteStrict)?;
        let meta = transaction.store(META)?;
        let (key, value) = ([ADOPTION, &adoption.stream.0].concat(), adoption.to_bytes());
        if let Some(stored) = meta.get(&key).await? {
            return Ok(stored == value);
        }
        if !may_adopt {
            return Ok(false);
        }
        let written = async {
            meta.put(&key, &value)?;
            transaction.complete().await
        };
        match written.await {
            // A full database must stay readable. The adoption is then written with the fence.
            Err(StoreError::Quota) => self.pending_adoption = Some((key, value)),
            other => other?,
        }
        Ok(true)
    }

    /// The lane of each append that a user has not sent, over all streams.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn unsent_lanes(name: &str, user: &str) -> Result<Vec<Bytes32>, StoreError> {
        let store = Self::open_as(name, user).await?;
        let transaction = store.begin(&[META, OUTBOX], Mode::Read)?;
        let own = prefix(user);
        let adopted = adoptions(&transaction.store(META)?, user).await?;
        let outboxes = transaction.store(OUTBOX)?;
        let mut lanes = Vec::new();
        for start in adopted.iter().map(|(_, it)| it.stream.0.as_slice()).chain([own.as_slice()]) {
            for (key, row) in outboxes.page(start, &[start, &END].concat(), usize::MAX, usize::MAX).await? {
                add_unsent_lanes(key.strip_prefix(own.as_slice()).unwrap_or(&key), &row, &mut lanes)?;
            }
        }
        Ok(lanes)
    }

    /// Deletes the unprefixed data of a user whom the package has signed out.
    ///
    /// The package's page deletes only by prefix, and leaves a mark. Each handle of that user calls this before it is used.
    ///
    /// # Errors
    /// [`StoreError`]: nothing was deleted.
    pub async fn remove_leftovers(&mut self, user: &str) -> Result<(), StoreError> {
        let mark = ["leftovers/", &user_id(user)].concat();
        let reading = self.begin(&[META], Mode::Read)?;
        // Every client of versions 1 and 2 wrote this key when it started.
        self.has_unprefixed = reading.store(META)?.has_name("fence").await?;
        if !reading.store(META)?.has_name(&mark).await? {
            return Ok(());
        }
        let history = IdbHistory::writing(self.begin(&ALL, Mode::WriteStrict)?, Bytes32::ZERO);
        let meta = history.store(META)?;
        // Another tab may have been first, and have stored the data of a later session since.
        if !meta.has_name(&mark).await? {
            return Ok(());
        }
        meta.delete_name(&mark)?;
        history.delete_unprefixed(user).await?.complete().await
    }

    /// Deletes this user's records, positions and outbox of this handle's stream in one transaction.
    ///
    /// # Errors
    /// [`StoreError`]: nothing was deleted.
    pub async fn remove_stream(&self, stream_id: Bytes32) -> Result<(), StoreError> {
        let transaction = self.begin(&[META, POSITIONS, ROWS, OUTBOX, CATALOG], Mode::WriteStrict)?;
        let history = IdbHistory::writing(transaction, self.stream);
        history.delete_stream(stream_id).await?;
        history.complete().await
    }
}

/// The streams whose unprefixed data is this user's, with their keys in `meta`.
async fn adoptions(meta: &ObjectStore, user: &str) -> Result<Vec<(Vec<u8>, Adoption)>, StoreError> {
    let mut own = Vec::new();
    for (key, value) in meta.page(ADOPTION, &[ADOPTION, &END].concat(), usize::MAX, usize::MAX).await? {
        let adoption = Adoption::from_bytes(&value).map_err(|_| StoreError::Corrupt)?;
        if adoption.user == user_hash(user) {
            own.push((key, adoption));
        }
    }
    Ok(own)
}

impl IdbHistory {
    pub(super) async fn delete_user(self, user: &str) -> Result<Self, StoreError> {
        ALL.into_iter().try_for_each(|name| self.delete_prefix(name, &prefix(user)))?;
        self.delete_unprefixed(user).await
    }

    async fn delete_unprefixed(mut self, user: &str) -> Result<Self, StoreError> {
        if user == DEFAULT_USER {
            self.delete_unprefixed_sources().await?;
        }
        let meta = self.store(META)?;
        for (key, adoption) in adoptions(&meta, user).await? {
            self.stream = adoption.stream;
            self.delete_stream(adoption.stream_id).await?;
            meta.put(&key, &Adoption { user: Bytes32::ZERO, ..adoption }.to_bytes())?;
        }
        Ok(self)
    }

    fn delete_prefix(&self, store: &str, prefix: &[u8]) -> Result<(), StoreError> {
        self.store(store)?.delete_range(prefix, &[prefix, &END].concat())
    }

    async fn delete_stream(&self, stream_id: Bytes32) -> Result<(), StoreError> {
        let mut doomed: Vec<_> = self.catalog().await?.iter().map(|coverage| coverage.key()).collect();
        let keys = self.store(POSITIONS)?.keys(&[0], &END, usize::MAX).await?;
        // The keys of other users are longer than 32 bytes.
        for key in keys.into_iter().filter_map(|key| Some(PositionKey(Bytes32(key.try_into().ok()?)))) {
            if stream_of(self, key).await?.is_some_and(|id| id == stream_id || id == key_stream_id(&stream_id)) {
                doomed.push(key);
            }
        }
        for key in doomed {
            for key in [key, key.earlier(), key.receipts()] {
                self.delete_rows(key, u64::MAX)?;
                self.delete_position(key)?;
            }
        }
        delete_orders(self, stream_id)?;
        [OUTBOX, META].into_iter().try_for_each(|store| self.delete_prefix(store, &self.stream.0))
    }

    /// Spares the cursors without items. A BPS publisher that lost its next index would sign one index twice.
    async fn delete_unprefixed_sources(&self) -> Result<(), StoreError> {
        let ordered = self.store(ORDERED)?;
        let [first, last] = cursor_keys();
        let mut from = vec![0];
        for (key, row) in ordered.page(first.as_bytes(), last.as_bytes(), usize::MAX, usize::MAX).await? {
            if has_no_items(&row) {
                // No row's key lies between a cursor's key and that key without its last byte.
                ordered.delete_range(&from, key.split_last().map_or(&key, |(_, before)| before))?;
                from = [key.as_slice(), &[0]].concat();
            }
        }
        ordered.delete_range(&from, &[PREFIXED])
    }
}
