//! Deterministic CBOR as JavaScript values: an integer is a `bigint`, a float a `number`, and a map a `Map`.

use js_sys::{Array, Uint8Array};
use remuda_watchtower::cbor::{self, Float64, Map, Value, MAX_DEPTH};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::{JsCast, JsValue};

/// Encodes a value. Returns `undefined` if a part of it has no encoding.
#[wasm_bindgen(js_name = encodeCbor)]
pub fn encode_cbor(value: &JsValue) -> Option<Vec<u8>> {
    from_js(value, MAX_DEPTH).map(|value| value.to_bytes())
}

/// Decodes a value. Returns `undefined` if the bytes are not deterministic CBOR.
#[wasm_bindgen(js_name = decodeCbor)]
pub fn decode_cbor(bytes: &[u8]) -> JsValue {
    cbor::decode(bytes).as_ref().map_or(JsValue::UNDEFINED, to_js)
}

fn from_js(value: &JsValue, depth: usize) -> Option<Value> {
    if let Some(bytes) = value.dyn_ref::<Uint8Array>() {
        return Some(Value::Bytes(bytes.to_vec()));
    }
    if let Some(array) = value.dyn_ref::<Array>() {
        let depth = depth.checked_sub(1)?;
        return array.iter().map(|element| from_js(&element, depth)).collect::<Option<_>>().map(Value::Array);
    }
    if value.is_instance_of::<js_sys::Map>() {
        let depth = depth.checked_sub(1)?;
        let entry = |entry: JsValue| {
            let pair: Array = entry.unchecked_into();
            Some((pair.get(0).as_string()?, from_js(&pair.get(1), depth)?))
        };
        return Some(Map::new(Array::from(value).iter().map(entry).collect::<Option<Vec<_>>>()?).into());
    }
    match (value.as_string(), value.as_bool(), value.as_f64()) {
        (Some(text), ..) => Some(Value::Text(text)),
        (_, Some(bool), _) => Some(Value::Bool(bool)),
        (.., Some(number)) => Float64::new(number).map(Value::Float),
        _ if value.is_null() => Some(Value::Null),
        _ => u64::try_from(value.clone()).ok().map(Value::Unsigned),
    }
}

fn to_js(value: &Value) -> JsValue {
    match value {
        Value::Unsigned(number) => JsValue::from(*number),
        Value::Negative(number) => JsValue::from(-1 - i128::from(*number)),
        Value::Bytes(bytes) => Uint8Array::from(bytes.as_slice()).into(),
        Value::Text(text) => JsValue::from_str(text),
        Value::Array(elements) => elements.iter().map(to_js).collect::<Array>().into(),
        Value::Map(entries) => {
            let map = js_sys::Map::new();
            for (key, value) in entries.entries() {
                map.set(&JsValue::from_str(key), &to_js(value));
            }
            map.into()
        }
        Value::Bool(bool) => JsValue::from_bool(*bool),
        Value::Null => JsValue::NULL,
        Value::Float(number) => JsValue::from_f64(number.get()),
    }
}
