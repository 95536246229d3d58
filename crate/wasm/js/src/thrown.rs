//! Errors as JavaScript throws them: an `Error` with `code`, `remedy`, `rule` and `meaning`.

use js_sys::{Error, Reflect};
use remuda_client::{Failure, Finding};
use remuda_position::StoreError;
use wasm_bindgen::JsValue;

use crate::object::{time_ms, Builder, ToJs};

/// The `Error` object of a failure.
pub fn thrown(failure: &Failure) -> JsValue {
    let error = Error::new(&format!("{}: {}", failure.code, failure.meaning));
    let members = [
        ("code", failure.code.as_str()),
        ("remedy", failure.remedy.name()),
        ("rule", &failure.rule),
        ("meaning", &failure.meaning),
    ];
    for (name, value) in members {
        // Setting a member of an error of our own cannot fail.
        drop(Reflect::set(&error, &name.to_js(), &value.to_js()));
    }
    error.into()
}

/// The `Error` object of a failure that may have evidence.
pub fn thrown_finding(finding: &Finding) -> JsValue {
    with_evidence(thrown(&finding.failure), finding.evidence.as_deref())
}

/// The `Error` of a store failure.
pub fn store_error(error: &StoreError) -> JsValue {
    thrown(&Failure::from(error))
}

/// The `Error` of an argument that cannot be used.
pub fn bad_argument(meaning: &str) -> JsValue {
    thrown(&Failure::argument(meaning))
}

/// A failure as an event or a status carries it.
pub fn failure_object(failure: &Failure, at_ms: u64) -> JsValue {
    Builder::new()
        .with("code", &failure.code)
        .with("remedy", failure.remedy.name())
        .with("rule", &failure.rule)
        .with("meaning", &failure.meaning)
        .with_value("atMs", &time_ms(at_ms))
        .build()
}

/// Adds an audit file to an error or a failure.
pub fn with_evidence(object: JsValue, evidence: Option<&[u8]>) -> JsValue {
    if let Some(file) = evidence {
        // Setting a member of an object of our own cannot fail.
        drop(Reflect::set(&object, &"evidence".to_js(), &file.to_js()));
    }
    object
}
