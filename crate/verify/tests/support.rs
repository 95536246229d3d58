//! Conformance vectors as starting points for cases that the vectors lack.

use remuda_testkit::builder::Provider;
use remuda_testkit::vector::input::Input;
use remuda_verify::authentic::OneKey;
use remuda_verify::signature::PublicKey;
use remuda_wire::{Bytes32, Canonical, Refusal};
use serde_json::Value;

/// An id that nothing else has.
pub(crate) const OTHER: Bytes32 = Bytes32([0xee; 32]);

pub(crate) fn family(name: &str) -> String {
    std::fs::read_to_string(format!("{}/../../vectors/{name}.json", env!("CARGO_MANIFEST_DIR"))).expect("a vector file")
}

/// The input of the vector with this name.
pub(crate) fn vector(file: &str, name: &str) -> Value {
    let file: Value = serde_json::from_str(&family(file)).expect("JSON");
    let found = file["vectors"].as_array().expect("vectors").iter().find(|vector| vector["name"] == name);
    found.expect(name)["in"].clone()
}

pub(crate) fn bytes(hex: &Value) -> Vec<u8> {
    Input::new(hex).bytes().expect("hex")
}

pub(crate) fn object<T: Canonical>(hex: &Value) -> T {
    Input::new(hex).object().expect("a canonical object")
}

pub(crate) fn objects<T: Canonical>(list: &Value) -> Vec<T> {
    list.as_array().expect("a list").iter().map(object).collect()
}

/// The key of [`Provider`], which signs the objects that a test has changed.
pub(crate) fn own_key() -> OneKey {
    OneKey(PublicKey::from_signing_key(&Provider::new().public_key()))
}

pub(crate) fn code<T>(result: Result<T, impl Into<Refusal>>) -> &'static str {
    result.map_or_else(|refusal| refusal.into().code(), |_| "ok")
}
