//! Retention limits and usage reports as JavaScript values.

use remuda_position::retention::{Retention, Usage};
use wasm_bindgen::JsValue;

use crate::object::{time_ms, Builder};
use crate::options::{optional, unsigned};
use crate::thrown::bad_argument;

/// Reads `{ through?, beforeMs?, maxBytes? }`.
pub fn retention(options: &JsValue) -> Result<Retention, JsValue> {
    let limit = |name| optional(options, name).map(|_| unsigned(options, name)).transpose();
    match (limit("through")?, limit("beforeMs")?, limit("maxBytes")?) {
        (None, None, None) => Err(bad_argument("Pruning needs a limit. Pass `through`, `olderThanMs` or `maxBytes`.")),
        (through, before_ms, max_bytes) => Ok(Retention { through, before_ms, max_bytes }),
    }
}

/// `{ items, bytes }`, as numbers.
pub fn usage(usage: Usage) -> Builder {
    Builder::new().with_value("items", &time_ms(usage.items)).with_value("bytes", &time_ms(usage.bytes))
}

/// As [`retention`], for items without a timestamp.
pub fn undated_retention(options: &JsValue) -> Result<Retention, JsValue> {
    match optional(options, "beforeMs") {
        Some(_) => {
            Err(bad_argument("These items have no timestamp for `olderThanMs`. Prune with `through` or `maxBytes`."))
        }
        None => retention(options),
    }
}
