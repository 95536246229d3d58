//! The object stores, their numbered migrations, and opening a database.

use std::future::IntoFuture;

use idb::event::VersionChangeEvent;
use idb::{Database, DatabaseEvent, Event, Factory, ObjectStoreParams, Request};
use js_sys::Array;
use remuda_position::StoreError;
use remuda_wire::Bytes32;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::spawn_local;

use super::deadline::in_time;
use super::transaction::error;
use crate::event::Slot;

/// Fences, and the owners of data from before version 3.
pub const META: &str = "meta";
/// Positions by key.
pub const POSITIONS: &str = "positions";
/// Rows by position key and first item.
pub const ROWS: &str = "rows";
/// Appends by outbox key and number.
pub const OUTBOX: &str = "outbox";
/// Rows of topics, feeds and broadcasts.
pub const ORDERED: &str = "ordered";
/// The lanes of each position, by stream and position key.
pub const CATALOG: &str = "catalog";
pub const ALL: [&str; 6] = [META, POSITIONS, ROWS, OUTBOX, ORDERED, CATALOG];

/// The version that this library writes. Raising it closes the connections of earlier releases, which then halt.
///
/// It therefore also covers the messages between tabs. `cargo xtask codegen` copies it to the package.
const VERSION: u32 = 5;

/// The object stores that each version adds. All pending migrations run in one transaction, so a kill leaves the old version whole.
const MIGRATIONS: [(u32, &[&str]); 3] = [(1, &[META, POSITIONS, ROWS]), (2, &[OUTBOX, ORDERED]), (3, &[CATALOG])];

// Neither `idb` nor `web-sys` has `IDBFactory.databases`.
#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(catch, js_namespace = indexedDB, js_name = databases)]
    async fn list_databases() -> Result<JsValue, JsValue>;

    type DatabaseInfo;

    #[wasm_bindgen(method, getter)]
    fn name(this: &DatabaseInfo) -> String;

    #[wasm_bindgen(method, getter)]
    fn version(this: &DatabaseInfo) -> u32;
}

/// A key that sorts by name and then by number.
pub fn numbered_key(name: &Bytes32, number: u64) -> Vec<u8> {
    [name.0.as_slice(), &number.to_be_bytes()].concat()
}

/// Opens a database, creating or migrating it if necessary.
pub async fn open(name: &str) -> Result<Database, StoreError> {
    let mut request = Factory::new().and_then(|factory| factory.open(name, Some(VERSION))).map_err(error)?;
    request.on_upgrade_needed(|event| {
        if migrate(&event).is_err() {
            // The abort fails the open request, which reports it.
            drop(event.target().map(|request| request.transaction().map(idb::Transaction::abort)));
        }
    });
    let outcome = Slot::new();
    let blocked = outcome.clone();
    request.on_blocked(move |_| drop(blocked.fill(Err(StoreError::Blocked))));
    match finish(request, outcome, Database::close).await {
        // Chromium reports no block while the other tab hangs, and neither to a request that is queued behind a blocked one.
        Err(StoreError::Unavailable) if awaits_upgrade(name).await => Err(StoreError::Blocked),
        opened => opened,
    }
}

/// Whether the browser lists the database with an earlier version.
async fn awaits_upgrade(name: &str) -> bool {
    let Some(Ok(listed)) = in_time(list_databases()).await else { return false };
    let is_earlier = |it: DatabaseInfo| it.name() == name && it.version() < VERSION;
    listed.unchecked_into::<Array>().iter().map(JsCast::unchecked_into).any(is_earlier)
}

/// Whether the database may exist. It is not created.
pub async fn may_exist(name: &str) -> bool {
    let Some(Ok(listed)) = in_time(list_databases()).await else { return Factory::new().is_ok() };
    listed.unchecked_into::<Array>().iter().any(|it| it.unchecked_into::<DatabaseInfo>().name() == name)
}

/// Deletes a database. After [`StoreError::Blocked`], the deletion still happens when the last connection closes.
pub async fn delete(name: &str) -> Result<(), StoreError> {
    let mut request = Factory::new().and_then(|factory| factory.delete(name)).map_err(error)?;
    let outcome = Slot::new();
    let blocked = outcome.clone();
    request.on_blocked(move |_| drop(blocked.fill(Err(StoreError::Blocked))));
    finish(request, outcome, |()| ()).await
}

fn migrate(event: &VersionChangeEvent) -> Result<(), idb::Error> {
    let database = event.database()?;
    // Opening a deleted database at an old version leaves it without stores, so the version alone does not say what is missing.
    let existing = database.store_names();
    let mut added =
        MIGRATIONS.into_iter().flat_map(|(_, stores)| stores).filter(|name| !existing.iter().any(|it| it == *name));
    added.try_for_each(|name| database.create_object_store(name, ObjectStoreParams::new()).map(drop))
}

/// A blocked request stays queued in the browser. A connection that it opens later must be discarded, or it blocks others.
async fn finish<T: 'static>(
    request: impl IntoFuture<Output = Result<T, idb::Error>> + 'static,
    outcome: Slot<Result<T, StoreError>>,
    discard: fn(&T),
) -> Result<T, StoreError> {
    let (request, ended) = (request.into_future(), outcome.clone());
    spawn_local(async move {
        let result = request.await.map_err(|cause| match error(cause) {
            // Some browsers refuse storage in private windows with this error.
            StoreError::Evicted => StoreError::Unavailable,
            other => other,
        });
        if let Err(Ok(unwanted)) = ended.fill(result) {
            discard(&unwanted);
        }
    });
    in_time(outcome.clone()).await.unwrap_or_else(|| {
        // A filled slot makes the task above discard a late connection.
        drop(outcome.fill(Err(StoreError::Unavailable)));
        Err(StoreError::Unavailable)
    })
}
