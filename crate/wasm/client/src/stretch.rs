//! The records between two places of a lane, for JavaScript. The leader verifies them, and the asking tab opens them.

use js_sys::{Array, Uint8Array};
use remuda_position::{StoredItem, StreamPoint};
use remuda_verify::authors::point_after;
use remuda_wire::{Canonical, List};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::client::Client;
use crate::options::object;
use crate::page;
use crate::thrown::{bad_argument, thrown, thrown_finding};

pub type Records = List<StoredItem, 65_536>;

#[wasm_bindgen(wasm_bindgen_futures = crate::promise)]
impl Client {
    /// The verified records after one place and through another, or undefined if the subscription must read them. By the owner.
    ///
    /// # Errors
    /// Throws `misuse/argument`, and those of [`remuda::Client::load_earlier`].
    #[wasm_bindgen(js_name = verifyStretch)]
    pub async fn verify_stretch(
        &self,
        spec: JsValue,
        after: String,
        through: String,
        count: u32,
    ) -> Result<Option<Uint8Array>, JsValue> {
        let (key, lanes) = self.subscription(&spec)?;
        let (start, end) = point_after(&after).zip(point_after(&through)).ok_or_else(|| bad_argument("not a place"))?;
        let last = StreamPoint { next_sequence: end.next_sequence.saturating_sub(1), ..end };
        let records = self.0.read_stretch(key, &lanes, start, last, count).await.map_err(|it| thrown_finding(&it))?;
        let records = records.and_then(|records| Records::new(records).ok());
        Ok(records.map(|records| Uint8Array::from(&records.to_bytes()[..])))
    }

    /// The items of the records of [`Client::verify_stretch`], as [`Client::read`] gives them. They have no numbers.
    ///
    /// # Errors
    /// Throws a `decode/…` or `store/…`.
    #[wasm_bindgen(js_name = openStretch)]
    pub async fn open_stretch(&self, records: Uint8Array) -> Result<Array, JsValue> {
        let records: Records = object(&records.to_vec())?;
        let items = self.0.open_stretch(records.into_vec()).await.map_err(|failure| thrown(&failure))?;
        Ok(page::pack(items, &self.0))
    }
}
