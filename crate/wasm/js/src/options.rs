//! Reading what JavaScript passes in. Whatever is missing or of another kind is named.

use js_sys::{Array, Function, Reflect, Uint8Array};
use remuda_client::Failure;
use remuda_wire::{Address, Bytes32, Canonical, Refusal};
use wasm_bindgen::{JsCast, JsValue};

use crate::property::with_name;
use crate::thrown::{bad_argument, thrown};

/// A member of an options object; `undefined` when absent.
pub fn member(options: &JsValue, name: &str) -> JsValue {
    with_name(name, |name| Reflect::get(options, name)).unwrap_or(JsValue::UNDEFINED)
}

/// The error for a value of the wrong type. It shows only the type, because the value may be a secret.
fn wrong_type(name: &str, expected: &str, value: &JsValue) -> JsValue {
    let actual = if value.is_null() { None } else { value.js_typeof().as_string() };
    bad_argument(&format!("`{name}` must be {expected}, but its type is {}", actual.as_deref().unwrap_or("null")))
}

/// A text member.
pub fn text(options: &JsValue, name: &str) -> Result<String, JsValue> {
    let value = member(options, name);
    value.as_string().ok_or_else(|| wrong_type(name, "a string", &value))
}

/// A text member that may be absent.
pub fn optional_text(options: &JsValue, name: &str) -> Result<Option<String>, JsValue> {
    let value = member(options, name);
    if value.is_undefined() || value.is_null() {
        Ok(None)
    } else {
        text(options, name).map(Some)
    }
}

/// A list of texts.
pub fn texts(options: &JsValue, name: &str) -> Result<Vec<String>, JsValue> {
    let wrong = || bad_argument(&format!("`{name}` must be a list of strings"));
    let list: Array = member(options, name).dyn_into().map_err(|_| wrong())?;
    list.iter().map(|text| text.as_string().ok_or_else(wrong)).collect()
}

/// A bool member; absent is false.
pub fn flag(options: &JsValue, name: &str) -> bool {
    member(options, name).as_bool().unwrap_or(false)
}

/// A function member.
pub fn function(options: &JsValue, name: &str) -> Result<Function, JsValue> {
    member(options, name).dyn_into().map_err(|value| wrong_type(name, "a function", &value))
}

/// A `Uint8Array` member.
pub fn bytes(options: &JsValue, name: &str) -> Result<Vec<u8>, JsValue> {
    let array: Uint8Array =
        member(options, name).dyn_into().map_err(|value| wrong_type(name, "a Uint8Array", &value))?;
    Ok(array.to_vec())
}

/// Hexadecimal digits without their optional `0x`.
pub fn unprefixed(hexadecimal: &str) -> &str {
    hexadecimal.strip_prefix("0x").or_else(|| hexadecimal.strip_prefix("0X")).unwrap_or(hexadecimal)
}

fn wrong_hex(name: &str, digits: usize, hexadecimal: &str) -> JsValue {
    let length = unprefixed(hexadecimal).chars().count();
    let actual = if length == digits { "another character".into() } else { format!("{length}") };
    bad_argument(&format!("`{name}` must be {digits} hexadecimal characters, but has {actual}"))
}

/// A digest in hexadecimal.
pub fn digest(hexadecimal: &str, name: &str) -> Result<Bytes32, JsValue> {
    let mut digest = Bytes32::ZERO;
    hex::decode_to_slice(unprefixed(hexadecimal), &mut digest.0).map_err(|_| wrong_hex(name, 64, hexadecimal))?;
    Ok(digest)
}

/// A member that may be absent: `undefined` and `null` are.
pub fn optional(options: &JsValue, name: &str) -> Option<JsValue> {
    Some(member(options, name)).filter(|value| !value.is_undefined() && !value.is_null())
}

/// A member within 64 bits: a `bigint`, or a safe integer.
pub fn unsigned(options: &JsValue, name: &str) -> Result<u64, JsValue> {
    let value = member(options, name);
    whole(&value)
        .or_else(|| u64::try_from(value).ok())
        .ok_or_else(|| bad_argument(&format!("`{name}` must be a whole number or bigint from 0 to 2^64 - 1")))
}

/// A number member, whole and not negative.
pub fn count<T: TryFrom<u64>>(options: &JsValue, name: &str) -> Result<T, JsValue> {
    let wrong = || bad_argument(&format!("`{name}` must be a whole number, zero or more"));
    whole(&member(options, name)).and_then(|number| T::try_from(number).ok()).ok_or_else(wrong)
}

/// By way of digits it would carry along the tables that floats are printed and parsed by.
fn whole(value: &JsValue) -> Option<u64> {
    let number = value.as_f64().filter(|number| js_sys::Number::is_safe_integer(value) && *number >= 0.0)?;
    #[expect(clippy::as_conversions, reason = "the only way from a float, exact for these")]
    Some(number as u64)
}

/// Bytes of a fixed length.
pub fn fixed<const N: usize>(bytes: &[u8], name: &str) -> Result<[u8; N], JsValue> {
    bytes.try_into().map_err(|_| bad_argument(&format!("`{name}` must have {N} bytes, but has {}", bytes.len())))
}

/// An address in hexadecimal.
pub fn address(hexadecimal: &str, name: &str) -> Result<Address, JsValue> {
    let mut address = Address::ZERO;
    hex::decode_to_slice(unprefixed(hexadecimal), &mut address.0).map_err(|_| wrong_hex(name, 40, hexadecimal))?;
    Ok(address)
}

/// A canonical object from bytes.
pub fn object<T: Canonical>(bytes: &[u8]) -> Result<T, JsValue> {
    T::from_bytes(bytes)
        .map_err(|error| thrown(&Failure::from(Refusal::from(error)).with_version(bytes.first().copied())))
}
