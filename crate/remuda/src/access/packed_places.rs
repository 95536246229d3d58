//! The compressed form of a redirection's long place maps (`spec/REDIRECTIONS.md`).

use base64::engine::general_purpose::STANDARD;
use base64::Engine;
use js_sys::{Promise, Uint8Array};
use remuda_wire::Bytes32;
use serde::Deserialize;
use serde_json::Value;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;
use wasm_bindgen_futures::JsFuture;

use super::answer::{invalid, Answer};
use crate::messages::Lineage;
use crate::Failure;

const PACKED: &str = "packedPlaces";

#[wasm_bindgen]
extern "C" {
    type DecompressionStream;
    type ReadableStream;
    type Response;

    #[wasm_bindgen(constructor, catch)]
    fn new(format: &str) -> Result<DecompressionStream, JsValue>;

    #[wasm_bindgen(method, js_name = pipeThrough)]
    fn pipe_through(this: &ReadableStream, transform: &DecompressionStream) -> ReadableStream;

    #[wasm_bindgen(constructor)]
    fn new(body: &JsValue) -> Response;

    #[wasm_bindgen(method, getter)]
    fn body(this: &Response) -> ReadableStream;

    #[wasm_bindgen(method)]
    fn text(this: &Response) -> Promise;
}

impl Answer {
    /// Whether the endpoint has left out the maps, because the request had no `wantsPlaces`.
    pub(super) fn lacks_places(&self) -> bool {
        self.json["redirection"][PACKED] == ""
    }

    /// Takes the lacking maps from a stored answer of the same move.
    pub(super) fn copy_places(&mut self, stored: &Self) {
        let (own, known) = (&self.json["redirection"], &stored.json["redirection"]);
        let is_same_move = self.stream_id() == stored.stream_id() && own["issuedAtMs"] == known["issuedAtMs"];
        if self.lacks_places() && is_same_move && known[PACKED].is_string() {
            self.json["redirection"][PACKED] = known[PACKED].clone();
        }
    }

    pub(super) async fn lineage(&self) -> Result<Lineage, Failure> {
        lineage_of(self.stream_id(), &self.json["redirection"]).await
    }
}

/// Takes the `redirection` of an answer for that stream.
pub(super) async fn lineage_of(stream_id: Bytes32, given: &Value) -> Result<Lineage, Failure> {
    let mut redirection = given.clone();
    if let Some(packed) = given[PACKED].as_str().filter(|packed| !packed.is_empty()) {
        redirection["places"] = unpack(packed).await.ok_or_else(|| invalid(PACKED))?;
    }
    Lineage::parse(stream_id, &redirection)
}

async fn unpack(packed: &str) -> Option<Value> {
    let gzipped = Response::new(&Uint8Array::from(&STANDARD.decode(packed).ok()?[..]));
    let plain = Response::new(&gzipped.body().pipe_through(&DecompressionStream::new("gzip").ok()?));
    let mut places: Value = serde_json::from_str(&JsFuture::from(plain.text()).await.ok()?.as_string()?).ok()?;
    for map in places.get_mut("maps")?.as_array_mut()? {
        let runs = map.get_mut("runs")?;
        *runs = absolute(Vec::deserialize(&*runs).ok()?).into();
    }
    Some(places)
}

/// Each packed run is relative to the end of the one before it.
fn absolute(mut runs: Vec<[i64; 5]>) -> Vec<[i64; 5]> {
    let mut base = [0; 5];
    for run in &mut runs {
        for (number, offset) in run.iter_mut().zip(base) {
            *number = number.saturating_add(offset);
        }
        let [epoch, sequence, copy_epoch, copy_sequence, count] = *run;
        base = [epoch, sequence.saturating_add(count), copy_epoch, copy_sequence.saturating_add(count), 0];
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::absolute;

    #[test]
    fn a_packed_run_follows_the_end_of_the_one_before() {
        let packed = vec![[1, 10, 0, 2, 2], [0, 3, 0, 0, 1], [1, -16, 0, 1, 4]];
        assert_eq!(absolute(packed), [[1, 10, 0, 2, 2], [1, 15, 0, 4, 1], [2, 0, 0, 6, 4]]);
    }
}
