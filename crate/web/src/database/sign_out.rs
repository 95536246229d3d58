//! Ending a user's session. One transaction adds its tombstone and deletes the user's rows.
//!
//! A tab can freeze or close before that commit. The request therefore lies in localStorage, which is synchronous,
//! and every start performs the requests that it finds. A request leaves a tombstone too, so it takes effect once.

use js_sys::{Array, Object};
use remuda_position::history::HistoryTransaction;
use remuda_position::StoreError;
use remuda_wire::Bytes32;
use wasm_bindgen::{JsCast, JsValue};

use super::history::IdbHistory;
use super::notes::{note_prefix, Notes, NOTE};
use super::object_store::ObjectStore;
use super::schema::{ALL, META};
use super::sessions::{open_session, tombstone, GUARDED};
use super::transaction::Mode;
use super::users::{prefix, DEFAULT_USER, END, PREFIXED};
use super::IdbStore;
use crate::clock::random_bytes;
use crate::script::{call, global};

/// The request to end one session.
pub struct SignOut {
    database: String,
    id: String,
    user: String,
    /// Empty for the session that is open now.
    session: String,
}

impl SignOut {
    /// Stores the request at once. Without `session`, it ends the user's open one.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`] without random numbers.
    pub fn request(database: &str, user: &str, session: Option<&str>) -> Result<Self, StoreError> {
        let id = hex::encode(random_bytes::<16>().map_err(|_| StoreError::Unavailable)?);
        let session = session.unwrap_or_default().into();
        let request = Self { database: database.into(), id, user: user.into(), session };
        local_storage("setItem", &[&request.key(), &[&request.session, " ", user].concat()]);
        Ok(request)
    }

    /// Resolves once the session has ended and its data is deleted, whichever tab has done that.
    ///
    /// # Errors
    /// [`StoreError`]. The next start tries again.
    pub async fn perform(&self) -> Result<(), StoreError> {
        IdbStore::open(&self.database).await?.perform(self).await
    }

    fn key(&self) -> String {
        key_start(&self.database) + &self.id
    }

    fn unfinished(database: &str) -> Vec<Self> {
        let Ok(storage) = global("localStorage").dyn_into::<Object>() else { return Vec::new() };
        let start = key_start(database);
        let read = |key: JsValue| {
            let key = key.as_string()?;
            let id = key.strip_prefix(&start)?.into();
            let value = local_storage("getItem", &[&key])?;
            let (session, user) = value.split_once(' ')?;
            Some(Self { database: database.into(), id, user: user.into(), session: session.into() })
        };
        Object::keys(&storage).iter().filter_map(read).collect()
    }
}

fn key_start(database: &str) -> String {
    ["remuda/rust-sign-out/", &hex::encode(database), "/"].concat()
}

/// A worker has no localStorage, and a page's may be full or denied. The request then lasts as long as its call.
fn local_storage(method: &str, arguments: &[&str]) -> Option<String> {
    let arguments: Array = arguments.iter().map(|it| JsValue::from_str(it)).collect();
    call(&global("localStorage"), method, &arguments).ok()?.as_string()
}

impl IdbStore {
    pub(super) async fn finish_sign_outs(&self, database: &str) -> Result<(), StoreError> {
        for request in SignOut::unfinished(database) {
            self.perform(&request).await?;
        }
        Ok(())
    }

    async fn perform(&self, request: &SignOut) -> Result<(), StoreError> {
        match self.end_session(request, true).await {
            // A full disk must not stop the deletion.
            Err(StoreError::Quota) => self.end_session(request, false).await?,
            other => other?,
        }
        local_storage("removeItem", &[&request.key()]);
        Ok(())
    }

    async fn end_session(&self, request: &SignOut, has_space: bool) -> Result<(), StoreError> {
        let history = IdbHistory::writing(self.begin(&ALL, Mode::WriteStrict)?, Bytes32::ZERO);
        let meta = history.store(META)?;
        let tombstones = meta.names(&tombstone("")).await?;
        let session = open_session(&request.user, &tombstones);
        let is_meant = request.session.is_empty() || request.session == session;
        if !is_meant || tombstones.contains(&tombstone(&request.id)) {
            return Ok(());
        }
        if has_space {
            meta.put_name(&tombstone(&request.id))?;
            for name in GUARDED {
                history.store(name)?.put_name(&tombstone(&session))?;
            }
        }
        let shared_keys = [&note_prefix(DEFAULT_USER), Notes::DEVICE_KEYS].concat();
        let keys = meta.get_value(&shared_keys).await?;
        let last_user = [&note_prefix(DEFAULT_USER), Notes::LAST_USER].concat();
        if meta.get(&last_user).await?.is_some_and(|name| name == request.user.as_bytes()) {
            meta.delete(&last_user)?;
        }
        let history = history.delete_user(&request.user).await?;
        if !are_shared_keys_in_use(&meta).await? {
            meta.delete(&shared_keys)?;
        } else if let Some(keys) = keys.filter(|_| request.user == DEFAULT_USER) {
            meta.put_value(&shared_keys, &keys)?;
        }
        history.complete().await
    }
}

/// Whether a user has a stored answer of an access endpoint, and no device keys of their own.
async fn are_shared_keys_in_use(meta: &ObjectStore) -> Result<bool, StoreError> {
    let shared = prefix(DEFAULT_USER);
    let mut next = vec![PREFIXED];
    while let Some(first) = meta.keys(&next, &[END, END].concat(), 1).await?.pop() {
        let user = first.get(..shared.len()).unwrap_or(&first);
        let note = |name: &[u8]| [user, NOTE, name].concat();
        let answers = note(Notes::ANSWERS);
        let has_answer = !meta.keys(&answers, &[answers.as_slice(), &END].concat(), 1).await?.is_empty();
        if has_answer && (user == shared || meta.get_value(&note(Notes::DEVICE_KEYS)).await?.is_none()) {
            return Ok(true);
        }
        next = [user, &END].concat();
    }
    Ok(false)
}
