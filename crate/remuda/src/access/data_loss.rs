//! Notices that the browser has deleted a database between two visits. A mark in localStorage says that it existed.

use js_sys::{Array, Function, Promise, Reflect};
use remuda_wire::Remedy;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;

use crate::Failure;

/// Call it before anything opens the database. A worker and a sandboxed frame have no localStorage, and notice nothing.
pub async fn is_lost(database: &str) -> bool {
    let is_marked = call("localStorage", "getItem", &[mark_of(database)]).is_some_and(|mark| mark.is_string());
    is_marked && database_names().await.is_some_and(|names| names.iter().all(|name| name != database))
}

/// Call it once the database exists.
pub fn mark(database: &str) {
    call("localStorage", "setItem", &[mark_of(database), JsValue::from("1")]);
}

pub fn data_lost() -> Failure {
    let meaning = "The browser deleted the stored data, with any unsent changes. Records are fetched again.";
    Failure::new("client/data-lost", Remedy::Surface, meaning)
}

fn mark_of(database: &str) -> JsValue {
    format!("remuda/has-database/{database}").into()
}

async fn database_names() -> Option<Vec<String>> {
    let listing: Promise = call("indexedDB", "databases", &[])?.dyn_into().ok()?;
    let databases = Array::from(&JsFuture::from(listing).await.ok()?);
    databases.iter().map(|database| Reflect::get(&database, &"name".into()).ok()?.as_string()).collect()
}

/// `None` if the browser lacks the method, or refuses the call.
fn call(global: &str, method: &str, arguments: &[JsValue]) -> Option<JsValue> {
    let target = Reflect::get(&js_sys::global(), &global.into()).ok()?;
    let method: Function = Reflect::get(&target, &method.into()).ok()?.dyn_into().ok()?;
    method.apply(&target, &arguments.iter().collect()).ok()
}
