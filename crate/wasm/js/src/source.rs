//! What everything that runs in a worker of its own shares: its store, where it may dial, how it tells.

use std::rc::Rc;

use js_sys::Function;
use remuda_client::Failure;
use remuda_topics::position::memory::MemoryTopicStore;
use remuda_web::clock::now_ms;
use remuda_web::dial::{Endpoint, PlainLoopback, Transport};
use remuda_web::{IdbStore, OrderedStore, Sessions};
use wasm_bindgen::JsValue;

use crate::object::Builder;
use crate::options::{flag, optional_text, text};
use crate::thrown::{bad_argument, failure_object, store_error};

/// The session that the page has joined. The stores that are opened while the result lives belong to it.
pub fn session(options: &JsValue) -> Result<Option<Sessions>, JsValue> {
    let Some(session) = optional_text(options, "session")? else { return Ok(None) };
    Ok(Some(Sessions::given(&text(options, "database")?, &text(options, "user")?, session)))
}

/// Opens the store that the options name.
pub async fn store(options: &JsValue) -> Result<Rc<OrderedStore>, JsValue> {
    open_store(options).await.map(Rc::new)
}

/// As [`store`], before it is shared.
pub async fn open_store(options: &JsValue) -> Result<OrderedStore, JsValue> {
    let store = match text(options, "storage")?.as_str() {
        "durable" => {
            let database = text(options, "database")?;
            let _session = session(options)?;
            OrderedStore::Idb(
                IdbStore::open_sources(&database, optional_text(options, "user")?.as_deref())
                    .await
                    .map_err(|error| store_error(&error))?,
            )
        }
        "memory" => OrderedStore::Memory(MemoryTopicStore::default()),
        _ => return Err(bad_argument("`storage` must be \"durable\" or \"memory\"")),
    };
    Ok(store)
}

/// Whether this machine may be dialled without TLS.
pub fn plain(options: &JsValue) -> PlainLoopback {
    if flag(options, "allowLoopback") {
        PlainLoopback::Allow
    } else {
        PlainLoopback::Refuse
    }
}

/// Checks the URL of the option `name` now, because a URL that may not be dialled would be retried for ever.
pub fn dialable(uri: String, name: &str, transport: Transport, options: &JsValue) -> Result<String, JsValue> {
    match Endpoint::admit(&uri, transport, plain(options)) {
        Ok(_) => Ok(uri),
        Err(refused) => Err(bad_argument(&format!("`{name}` cannot be used: {refused}"))),
    }
}

/// Ends the back-offs. Unless `may_be_dead` is false, connections that now stay silent are reopened.
#[wasm_bindgen::prelude::wasm_bindgen(js_name = networkChanged)]
pub fn network_changed(may_be_dead: Option<bool>) {
    if may_be_dead.unwrap_or(true) {
        remuda_web::network::changed();
    } else {
        remuda_web::network::online();
    }
}

/// Tells an observer. One that throws is its own fault: the source goes on.
pub fn tell(on_event: &Function, event: &JsValue) {
    drop(on_event.call1(&JsValue::UNDEFINED, event));
}

/// A failure as an event.
pub fn failure_event(failure: &Failure) -> JsValue {
    Builder::new().with("type", "failure").with_value("failure", &failure_object(failure, now_ms())).build()
}
