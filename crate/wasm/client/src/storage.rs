//! Pruning, removal, usage and sign-out.

use js_sys::Array;
use remuda_position::history::{HistoryStore, HistoryTransaction};
use remuda_position::retention::Usage;
use remuda_position::{history, Boundary, PositionKey, StoreError};
use remuda_wasm_js::storage::{retention, usage};
use remuda_web::IdbStore;
use remuda_wire::Canonical;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::client::Client;
use crate::object::{Builder, ToJs};
use crate::options::digest;
use crate::thrown::{store_error, thrown};

#[wasm_bindgen(wasm_bindgen_futures = crate::promise)]
impl Client {
    /// Deletes the oldest items of a subscription and returns their count.
    ///
    /// # Errors
    /// Throws `misuse/argument` or a `store/…`.
    pub async fn prune(&self, key: String, limits: JsValue) -> Result<u64, JsValue> {
        let key = PositionKey(digest(&key, "key")?);
        let count =
            history::prune(&*self.0.store, key, retention(&limits)?).await.map_err(|error| store_error(&error))?;
        if count > 0 {
            self.0.forget_valid_blocks(key).await.map_err(|failure| thrown(&failure))?;
        }
        Ok(count)
    }

    /// The number of the last stored item of each position, or null without a position. One transaction reads them all.
    ///
    /// # Errors
    /// Throws `misuse/argument` or a `store/…`.
    #[wasm_bindgen(js_name = lastItems)]
    pub async fn last_items(&self, keys: Array) -> Result<Array, JsValue> {
        let transaction = self.0.store.history(false).map_err(|error| store_error(&error))?;
        let numbers = Array::new();
        for key in keys.iter() {
            let key = PositionKey(digest(&key.as_string().unwrap_or_default(), "key")?);
            let stored = transaction.position(key).await.map_err(|error| store_error(&error))?;
            numbers.push(&stored.map(|stored| Boundary::stored(key, stored).last_item()).to_js());
        }
        Ok(numbers)
    }

    /// Tells the leader that another tab has deleted items.
    pub fn pruned(&self) {
        self.0.store.forget_recent();
    }

    /// Deletes the items and the position of a subscription that is not open.
    ///
    /// # Errors
    /// Throws `misuse/argument` or a `store/…`.
    pub async fn remove(&self, key: String) -> Result<(), JsValue> {
        let key = PositionKey(digest(&key, "key")?);
        history::remove(&*self.0.store, key).await.map_err(|error| store_error(&error))?;
        self.0.forget_valid_blocks(key).await.map_err(|failure| thrown(&failure))
    }

    /// `{ subscriptions: { key, lanes, items, bytes }[], outbox: { items, bytes } }`.
    ///
    /// # Errors
    /// Throws a `store/…`.
    pub async fn usage(&self) -> Result<JsValue, JsValue> {
        let subscriptions = Array::new();
        for (coverage, used) in history::usage(&*self.0.store).await.map_err(|error| store_error(&error))? {
            let lanes = coverage.scope.lanes().map(|lanes| lanes.iter().map(ToJs::to_js).collect::<Array>().into());
            let lanes = lanes.unwrap_or_else(|| JsValue::from_str("all"));
            subscriptions.push(&usage(used).with("key", &coverage.position).with_value("lanes", &lanes).build());
        }
        let outbox = self.outbox_usage().await.map_err(|error| store_error(&error))?;
        Ok(Builder::new()
            .with_value("subscriptions", &subscriptions)
            .with_value("outbox", &usage(outbox).build())
            .build())
    }

    /// Deletes the data of a signed-out user that has no prefix: adopted streams, and the default user's topics and feeds.
    ///
    /// # Errors
    /// Throws a `store/…`.
    #[wasm_bindgen(js_name = removeLeftovers)]
    pub async fn remove_leftovers(database: String, user: String) -> Result<(), JsValue> {
        let mut store = IdbStore::open(&database).await.map_err(|error| store_error(&error))?;
        store.remove_leftovers(&user).await.map_err(|error| store_error(&error))
    }

    /// Deletes this user's stored records and outbox of the stream. Close the client afterwards.
    ///
    /// # Errors
    /// Throws a `store/…`.
    #[wasm_bindgen(js_name = removeStream)]
    pub async fn remove_stream(&self) -> Result<(), JsValue> {
        let Some(store) = self.0.store.database() else { return Ok(()) };
        store.remove_stream(self.0.stream_id).await.map_err(|error| store_error(&error))
    }

    /// Whether this user adopted the stream's data from database version 2.
    #[wasm_bindgen(getter, js_name = isAdopted)]
    pub fn is_adopted(&self) -> bool {
        self.0.store.is_adopted()
    }

    async fn outbox_usage(&self) -> Result<Usage, StoreError> {
        let (mut used, mut after) = (Usage::default(), 0);
        loop {
            let page = self.0.outbox()?.list(&self.0.store.outboxes(false)?, after, 1 << 20).await?;
            let Some((_, last)) = page.last() else { return Ok(used) };
            after = last.number;
            page.iter().for_each(|(_, entry)| used.add(1, entry.to_bytes().len()));
        }
    }
}
