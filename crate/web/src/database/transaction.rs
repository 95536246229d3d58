//! Transactions, with what the `idb` crate lacks: strict durability, the `complete` event
//! as the only success, and the cause of an abort.
//!
//! ```text
//! open ──▶ active ──request──▶ waiting ──its event──▶ active ──▶ … ──complete──▶ Ok
//!            └─── dropped, or a request failed ──────────────────── abort ─────▶ Err(cause)
//! ```
//! The database commits a transaction as soon as it is idle, so nothing but its own requests may be awaited in one.

use std::cell::{Cell, OnceCell};
use std::rc::Rc;

use js_sys::{Array, Function, Object, Reflect};
use remuda_position::StoreError;
use wasm_bindgen::{JsCast, JsValue};
use web_sys::{IdbDatabase, IdbRequest, IdbTransaction};

use super::deadline::{in_time, Deletion};
use super::object_store::ObjectStore;
use crate::event::{Listener, Slot};
use crate::script::{fault_name, member};

/// What a transaction may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Reads.
    Read,
    /// Reads and writes, and completes only when the operating system was told to write it to the disk.
    WriteStrict,
}

/// One open transaction. Dropped before [`Transaction::complete`] it aborts, and nothing of it is kept.
pub struct Transaction {
    inner: IdbTransaction,
    end: Slot<Result<(), StoreError>>,
    ended: bool,
    prefix: Rc<[u8]>,
    deletion: Rc<OnceCell<Deletion>>,
    _listeners: [Listener; 3],
    check: Option<Listener>,
}

impl Transaction {
    /// Opens a transaction over `stores`.
    ///
    /// # Errors
    /// [`StoreError::Evicted`] when the connection is closed, [`StoreError::Corrupt`] when an object store is missing.
    pub fn open(database: &IdbDatabase, stores: &[&str], mode: Mode, prefix: Rc<[u8]>) -> Result<Self, StoreError> {
        let names: Array = stores.iter().map(|name| JsValue::from_str(name)).collect();
        let arguments = match mode {
            Mode::Read => Array::of2(&names, &JsValue::from_str("readonly")),
            Mode::WriteStrict => Array::of3(&names, &JsValue::from_str("readwrite"), &strict()),
        };
        let open: Function = member(database, "transaction").dyn_into().map_err(|_| StoreError::Unavailable)?;
        let inner = Reflect::apply(&open, database, &arguments).map_err(|thrown| fault(&thrown))?;
        Ok(Self::watch(inner.unchecked_into(), prefix))
    }

    fn watch(inner: IdbTransaction, prefix: Rc<[u8]>) -> Self {
        let end = Slot::new();
        let (completed, refused, aborted) = (end.clone(), end.clone(), end.clone());
        let (aborting, failed) = (inner.clone(), inner.clone());
        let listeners = [
            Listener::new(&inner, "complete", move |_| {
                let _ = completed.fill(Ok(()));
            }),
            // A request that fails aborts its transaction, whoever cancels the event.
            Listener::new(&inner, "error", move |event| {
                let request = event.target().map_or(JsValue::UNDEFINED, JsValue::from);
                let error = member(&request, "error");
                // What an abort does to requests that wait is no cause of it.
                if fault_name(&error) != "AbortError" {
                    let _ = refused.fill(Err(fault(&error)));
                    // Throws where it has ended already.
                    let _ = aborting.abort();
                    // Firefox would also report it as an uncaught error.
                    event.prevent_default();
                }
            }),
            Listener::new(&inner, "abort", move |_| {
                // `null` after a call of `abort()`, which only dropping does, or a connection that the browser closed.
                let cause = failed.error().map_or(StoreError::Aborted, |error| fault(&error));
                let _ = aborted.fill(Err(cause));
            }),
        ];
        Self { inner, end, ended: false, prefix, deletion: Rc::default(), _listeners: listeners, check: None }
    }

    /// Aborts with [`StoreError::Evicted`] and sets `is_refused` if `store` has this text key. Later requests do not wait for the answer.
    pub fn abort_if_stored(&mut self, store: &str, name: &str, is_refused: Rc<Cell<bool>>) -> Result<(), StoreError> {
        let request: IdbRequest = self.store(store)?.inner.get(JsValue::from_str(name)).map_err(error)?.into();
        let (answered, end, transaction) = (request.clone(), self.end.clone(), self.inner.clone());
        self.check = Some(Listener::new(&request, "success", move |_| {
            if !member(&answered, "result").is_undefined() {
                is_refused.set(true);
                let _ = end.fill(Err(StoreError::Evicted));
                // Throws where it has ended already.
                let _ = transaction.abort();
            }
        }));
        Ok(())
    }

    /// One of its object stores.
    ///
    /// # Errors
    /// [`StoreError::Corrupt`] when it is missing, [`StoreError::Evicted`] when the transaction ended with its connection.
    pub fn store(&self, name: &str) -> Result<ObjectStore, StoreError> {
        let inner = idb::Transaction::from(self.inner.clone()).object_store(name).map_err(error)?;
        Ok(ObjectStore { inner, prefix: Rc::clone(&self.prefix), deletion: Rc::clone(&self.deletion) })
    }

    /// Waits until all that was written is durable.
    ///
    /// # Errors
    /// The cause of the abort: nothing was written. After [`StoreError::Evicted`] either all or nothing was written.
    pub async fn complete(mut self) -> Result<(), StoreError> {
        let end = in_time(self.end.clone()).await.ok_or(StoreError::Evicted)?;
        self.ended = true;
        end
    }
}

impl Drop for Transaction {
    fn drop(&mut self) {
        if !self.ended {
            // Throws where it has ended already: then there is nothing to abort.
            let _ = self.inner.abort();
        }
    }
}

/// `{ durability: "strict" }`: the default of some browsers is to complete before the data has left their own memory.
fn strict() -> JsValue {
    let options = Object::new();
    // A fresh ordinary object takes any property.
    let _ = Reflect::set(&options, &JsValue::from_str("durability"), &JsValue::from_str("strict"));
    options.into()
}

/// What a thrown value or the cause of an abort means for the store.
fn fault(thrown: &JsValue) -> StoreError {
    match fault_name(thrown).as_str() {
        "QuotaExceededError" => StoreError::Quota,
        // A connection that is closed or closing opens no transaction. WebKit reports a lost one as an unknown error.
        "InvalidStateError" | "UnknownError" => StoreError::Evicted,
        "VersionError" => StoreError::NewerVersion,
        "SecurityError" | "NotSupportedError" => StoreError::Unavailable,
        // A missing object store; a value whose file is gone or unreadable.
        "NotFoundError" | "DataError" | "NotReadableError" => StoreError::Corrupt,
        _ => StoreError::Aborted,
    }
}

/// What an error of the `idb` crate means for the store.
pub fn error(error: idb::Error) -> StoreError {
    use idb::Error as E;
    match error {
        E::IndexedDbNotFound(_) => StoreError::Unavailable,
        E::DomException(thrown) => fault(&thrown),
        E::AddFailed(thrown)
        | E::UpdateFailed(thrown)
        | E::DeleteFailed(thrown)
        | E::GetFailed(thrown)
        | E::GetAllFailed(thrown)
        | E::GetAllKeysFailed(thrown)
        | E::OpenKeyCursorFailed(thrown)
        | E::KeyRangeCreateFailed(thrown)
        | E::ObjectStoreNotFound(thrown)
        | E::IndexedDbOpenFailed(thrown)
        | E::IndexedDbDeleteFailed(thrown) => fault(&thrown),
        _ => StoreError::Aborted,
    }
}
