//! Reads the options of `Topics.open`.

use std::rc::Rc;

use js_sys::{Function, Promise, Uint8Array};
use remuda::topics::binding::{GrpcBackend, Parts, TokenSource};
use remuda_wasm_js::options::{fixed, function, optional, optional_text, text};
use remuda_wasm_js::source::{open_store, plain, tell};
use remuda_wasm_js::thrown::store_error;
use remuda_web::OrderedStore;
use wasm_bindgen::JsValue;
use wasm_bindgen_futures::JsFuture;

use crate::processor::JsProcessor;
use crate::to_js::{self, error};

/// Checks the options, then opens the database that they name. Also returns the name of the backend's partition there.
pub async fn parts(options: &JsValue) -> Result<(Parts, String), JsValue> {
    let backend = backend(options)?;
    let processor = Rc::new(JsProcessor::new(options)?);
    let on_event = function(options, "onEvent")?;
    let on_failure = on_event.clone();
    let (endpoint, moved_from) = (text(options, "endpoint")?, optional_text(options, "movedFrom")?);
    let mut rows = open_store(options).await?;
    let partition = match &mut rows {
        OrderedStore::Idb(rows) => rows.choose_backend(&endpoint, moved_from.as_deref()).await,
        OrderedStore::Memory(_) => Ok(String::new()),
    };
    let partition = partition.map_err(|failure| store_error(&failure))?;
    let parts = Parts {
        rows: Rc::new(rows),
        storage_key: storage_key(options).await?,
        backend,
        processor,
        observer: Box::new(move |topics, event| tell(&on_event, &to_js::event(topics, event))),
        dependency_observer: Box::new(move |_, dependency, failure| {
            tell(&on_failure, &to_js::dependency_event(dependency, failure));
        }),
    };
    Ok((parts, partition))
}

fn backend(options: &JsValue) -> Result<GrpcBackend, JsValue> {
    let token = optional(options, "token").map(|_| function(options, "token")).transpose()?;
    let endpoint = text(options, "endpoint")?;
    let mut backend = GrpcBackend::new(&endpoint, plain(options), token.map(token_source)).map_err(error)?;
    for (option, header) in [("authorization", "authorization"), ("appVersion", "x-app-version")] {
        if let Some(value) = optional_text(options, option)? {
            backend.set_header(header, &value, option).map_err(error)?;
        }
    }
    Ok(backend)
}

/// `token` is `(rejected?: string) => Promise<string>`. It reports its own failures.
fn token_source(token: Function) -> TokenSource {
    TokenSource::new(move |rejected: Option<String>| {
        let called = token.call1(&JsValue::UNDEFINED, &rejected.into());
        async move { JsFuture::from(Promise::resolve(&called.ok()?)).await.ok()?.as_string() }
    })
}

/// The option `storageKey` is a function that resolves to 32 bytes, or to null for no encryption.
async fn storage_key(options: &JsValue) -> Result<Option<[u8; 32]>, JsValue> {
    if optional(options, "storageKey").is_none() {
        return Ok(None);
    }
    let called = function(options, "storageKey")?.call0(&JsValue::UNDEFINED)?;
    let key = JsFuture::from(Promise::resolve(&called)).await?;
    if key.is_null() {
        return Ok(None);
    }
    fixed::<32>(&Uint8Array::new(&key).to_vec(), "storageKey").map(Some)
}
