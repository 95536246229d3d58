//! Calls the methods of the worker's objects.

use js_sys::{Array, Promise};
use remuda_client::Failure;
use remuda_wire::Remedy;
use wasm_bindgen::JsValue;
use wasm_bindgen_futures::JsFuture;

use crate::options::{function, member};

/// A method that throws gives a rejected promise.
pub fn call(object: &JsValue, method: &str, arguments: &[&JsValue]) -> JsValue {
    let called = function(object, method).and_then(|it| it.apply(object, &arguments.iter().collect::<Array>()));
    called.unwrap_or_else(|error| Promise::reject(&error).into())
}

/// The outcome of a promise, or a plain value.
pub fn settled(value: JsValue) -> JsFuture {
    JsFuture::from(Promise::resolve(&value))
}

/// As [`settled`], for a promise that rejects with a `Failure`.
pub async fn answer(value: JsValue) -> Result<JsValue, Failure> {
    settled(value).await.map_err(failure)
}

/// Takes the `Failure` with which a method has rejected, or an error of this module.
pub fn failure(given: JsValue) -> Failure {
    let field = |name| member(&given, name).as_string().unwrap_or_default();
    let remedy = [Remedy::Halt, Remedy::Retry, Remedy::FixRequest].into_iter().find(|it| it.name() == field("remedy"));
    Failure::new(&field("code"), remedy.unwrap_or(Remedy::Surface), &field("meaning"))
}
