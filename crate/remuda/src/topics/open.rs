//! Opening topics from an application's settings.

use std::rc::Rc;

use remuda_position::StoreError;
use remuda_topics::position::memory::MemoryTopicStore;
use remuda_web::{IdbStore, Notes, OrderedStore};

use super::client::Parts;
use super::events::Listeners;
use super::grpc::GrpcBackend;
use super::{token, Processor, Topics};
use crate::{Callback, Failure, PlainLoopback, Storage};

/// The note with a user's default [`Options::storage_key`].
const STORAGE_KEY: &[u8] = b"topics-key";

/// The settings of [`Topics::open`].
#[derive(Clone)]
#[non_exhaustive]
pub struct Options {
    /// The backend's absolute URL. Only a backend on this machine may use `http:`.
    pub endpoint: String,
    /// Fetches a bearer token. It is called before the first request, and again when the backend refuses the token.
    ///
    /// An error, or 30 seconds without a result, emits `backend/no-token`. The call is repeated later.
    pub token: Option<Callback<(), Result<String, String>>>,
    /// Defaults to the database `remuda-rust`. Each `endpoint` has its own topics in it.
    pub storage: Storage,
    /// The earlier `endpoint` of a backend that has moved. Its stored topics then stay in use.
    pub moved_from: Option<String>,
    /// Encrypts stored envelopes, states, messages and sends. Once it is used, the user's topics open only with it.
    ///
    /// Defaults to a random key, which is stored under a non-extractable WebCrypto key.
    pub storage_key: Option<[u8; 32]>,
    /// The header `x-app-version` of every request.
    pub app_version: Option<String>,
}

impl Options {
    /// The defaults for one backend. `user` separates the stored topics of people who share a browser.
    pub fn new(endpoint: impl Into<String>, user: impl Into<String>) -> Self {
        let storage = Storage::Durable { database: "remuda-rust".into(), user: user.into(), may_adopt: false };
        Self { endpoint: endpoint.into(), token: None, storage, moved_from: None, storage_key: None, app_version: None }
    }
}

impl Topics {
    /// Opens the database, and resumes its topics and queued sends. It does not wait for the network.
    ///
    /// # Errors
    /// `misuse/argument`, `client/key-not-kept` for a wrong `storage_key`, or a `store/…`.
    pub async fn open(options: Options, processor: impl Processor + 'static) -> Result<Self, Failure> {
        let listeners = Rc::<Listeners>::default();
        let token = options.token.map(|fetch| token::cached(fetch, Rc::clone(&listeners)));
        let mut backend = GrpcBackend::new(&options.endpoint, PlainLoopback::Allow, token)?;
        if let Some(version) = &options.app_version {
            backend.set_header("x-app-version", version, "app_version")?;
        }
        // A sign-out during the opening deletes the default key, so it must end these topics too.
        #[cfg(feature = "access")]
        let sign_outs = match &options.storage {
            Storage::Durable { user, .. } => {
                Some((crate::access::SignOuts::listen(Some(&options.storage)).await?, user.clone()))
            }
            Storage::Memory => None,
        };
        let storage_key = match (options.storage_key, &options.storage) {
            (None, Storage::Durable { database, user, .. }) => Some(default_key(database, user).await?),
            (given, _) => given,
        };
        let (rows, consumer_lock) = match &options.storage {
            Storage::Durable { database, user, .. } => {
                let mut rows = IdbStore::open_sources(database, Some(user)).await?;
                let partition = rows.choose_backend(&options.endpoint, options.moved_from.as_deref()).await?;
                (OrderedStore::Idb(rows), Some(format!("remuda:[{database:?},{user:?},\"consumer{partition}\"]")))
            }
            Storage::Memory => (OrderedStore::Memory(MemoryTopicStore::default()), None),
        };
        let parts = Parts {
            rows: Rc::new(rows),
            storage_key,
            backend,
            processor: Rc::new(processor),
            observer: Box::new(Self::notify),
            dependency_observer: Box::new(Self::notify_dependency),
        };
        let topics = Self::new(parts, listeners, consumer_lock).await?;
        #[cfg(feature = "access")]
        if let Some((sign_outs, user)) = sign_outs {
            wasm_bindgen_futures::spawn_local(topics.clone().end_at_sign_out(sign_outs, user));
        }
        Ok(topics.start())
    }

    #[cfg(feature = "access")]
    async fn end_at_sign_out(self, mut sign_outs: crate::access::SignOuts, user: String) {
        use std::pin::pin;

        use futures_util::future::{select, Either};

        let Either::Left((failure, _)) = select(pin!(sign_outs.of(&user)), pin!(self.ended())).await else { return };
        // No late write may follow the deletion.
        let rows: &OrderedStore = self.shared.store.inner().inner();
        if let OrderedStore::Idb(database) = rows {
            database.close();
        }
        self.end(failure);
    }
}

/// Reads the user's key, or makes and stores it. Tabs that start together get the same one.
async fn default_key(database: &str, user: &str) -> Result<[u8; 32], Failure> {
    let fresh = crate::random::<32>()?;
    let notes = Notes::open(database, user).await?;
    let key = notes.update_secret(STORAGE_KEY, |stored| Ok(stored.unwrap_or(&fresh).to_vec())).await?;
    Ok(key.try_into().map_err(|_| StoreError::Corrupt)?)
}
