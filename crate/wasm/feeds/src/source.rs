//! What every source shares: its items, its standing, the event of new ones.

use js_sys::{Array, Promise};
use remuda_position::retention::Retention;
use remuda_position::StoreError;
use remuda_topics::feed::prune::{self, CreatedAt};
use remuda_topics::feed::{items_after, standing, SourceKey, Standing};
use remuda_wasm_js::object::Builder;
use remuda_wasm_js::options::{function, optional};
use remuda_wasm_js::storage;
use remuda_wasm_js::thrown::store_error;
use remuda_web::feeds::token::TokenSource;
use remuda_web::{Callback, OrderedStore};
use wasm_bindgen::JsValue;
use wasm_bindgen_futures::JsFuture;

/// The option `token`. The package reports why a call of it failed.
pub fn tokens(options: &JsValue) -> Result<Option<TokenSource>, JsValue> {
    let Some(_) = optional(options, "token") else { return Ok(None) };
    let token = function(options, "token")?;
    Ok(Some(Callback::new(move |rejected: Option<String>| {
        let called = token.call1(&JsValue::UNDEFINED, &rejected.into());
        async move { JsFuture::from(Promise::resolve(&called.ok()?)).await.ok()?.as_string() }
    })))
}

/// Stored items above `after` as JavaScript gets them.
pub async fn read(
    store: &OrderedStore,
    source: SourceKey,
    after: u64,
    max_bytes: u32,
    convert: impl Fn(u64, &[u8]) -> Option<JsValue>,
) -> Result<Array, JsValue> {
    let max_bytes = usize::try_from(max_bytes).unwrap_or(usize::MAX);
    let rows = items_after(store, source, after, max_bytes).await.map_err(|error| store_error(&error))?;
    let corrupt = || store_error(&StoreError::Corrupt);
    rows.into_iter().map(|(item, row)| convert(item, &row).ok_or_else(corrupt)).collect()
}

/// Where a source durably stands.
pub async fn durable(store: &OrderedStore, source: SourceKey) -> Result<Standing, JsValue> {
    standing(store, source).await.map_err(|error| store_error(&error))
}

/// New items are durable.
pub fn stored_event(last_item: u64) -> JsValue {
    Builder::new().with("type", "stored").with("lastItem", &last_item).build()
}

/// Deletes the oldest items and returns their count.
pub async fn prune(
    store: &OrderedStore,
    source: SourceKey,
    limits: Retention,
    created_at: CreatedAt,
) -> Result<usize, JsValue> {
    prune::prune(store, source, limits, created_at).await.map_err(|error| store_error(&error))
}

/// `{ items, bytes }`.
pub async fn usage(store: &OrderedStore, source: SourceKey) -> Result<JsValue, JsValue> {
    Ok(storage::usage(prune::usage(store, source).await.map_err(|error| store_error(&error))?).build())
}
