//! Stands in for `wasm_bindgen_futures` in the exports. Without the box, each has its own copy of the promise's code.

use std::future::Future;
use std::pin::Pin;

use js_sys::Promise;
use wasm_bindgen::JsValue;

type Outcome = Result<JsValue, JsValue>;

pub fn future_to_promise(future: impl Future<Output = Outcome> + 'static) -> Promise {
    let boxed: Pin<Box<dyn Future<Output = Outcome>>> = Box::pin(future);
    wasm_bindgen_futures::future_to_promise(boxed)
}
