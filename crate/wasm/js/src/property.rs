//! Property names as JavaScript strings. Decoding and interning a name costs more than the access that uses it.

use std::cell::Cell;

use wasm_bindgen::JsValue;

type Slot = Cell<Option<(Box<str>, JsValue)>>;

const SLOTS: usize = 509;

thread_local! {
    /// A direct-mapped cache. Nearly all names are literals, so an address is a good hash.
    static NAMES: [Slot; SLOTS] = const { [const { Cell::new(None) }; SLOTS] };
}

/// Calls `access` with the JavaScript string of `name`. `access` may call this function again, as a getter can.
pub(crate) fn with_name<T>(name: &str, access: impl FnOnce(&JsValue) -> T) -> T {
    NAMES.with(|names| {
        let slot = &names[name.as_ptr().addr() % SLOTS];
        let cached = slot.take().filter(|(text, _)| **text == *name);
        let entry = cached.unwrap_or_else(|| (name.into(), JsValue::from_str(name)));
        let result = access(&entry.1);
        slot.set(Some(entry));
        result
    })
}
