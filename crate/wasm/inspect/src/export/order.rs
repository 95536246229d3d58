//! Puts exports into the order of their chain. It reads only their headers and claims, so a cut file has its place too.

use std::mem::take;

use remuda_wire::range::StreamPoint;
use wasm_bindgen::prelude::wasm_bindgen;

use super::reader::Reader;

/// A reader verifies all records of a chunk, so it gets small ones.
const PIECE_BYTES: usize = 1 << 10;

/// A copy follows its originals. Exports of one stream follow the ends of their periods.
type Position = (usize, (u64, StreamPoint));

/// `None` if the file is damaged before its first claim has ended, or has neither a claim nor a `toMs`.
pub fn position(reader: &Reader) -> Option<Position> {
    let history = reader.history.as_ref()?;
    let to_ms = history.header.to_ms;
    let unclaimed = (reader.is_past_claims() && to_ms < u64::MAX).then_some((to_ms, StreamPoint::START));
    Some((history.header.terms.predecessors().len(), history.coverage.position().or(unclaimed)?))
}

/// Takes the start of one export after another.
#[wasm_bindgen]
#[derive(Debug, Default)]
pub struct ExportOrder {
    reader: Reader,
    positions: Vec<Option<Position>>,
}

#[wasm_bindgen]
impl ExportOrder {
    /// Before the first file.
    #[wasm_bindgen(constructor)]
    pub fn new() -> Self {
        Self::default()
    }

    /// Takes the next bytes of a file. Returns whether it needs more.
    pub fn push(&mut self, chunk: &[u8]) -> bool {
        chunk.chunks(PIECE_BYTES).all(|piece| {
            self.reader.push(piece);
            self.reader.fault.is_none() && !self.reader.is_past_claims()
        })
    }

    /// Ends a file.
    #[wasm_bindgen(js_name = endFile)]
    pub fn end_file(&mut self) {
        self.positions.push(position(&take(&mut self.reader)));
    }

    /// The indexes of the files, the earliest first. Files without a position come before the others.
    pub fn sorted(&self) -> Vec<usize> {
        let mut indexes: Vec<usize> = (0..self.positions.len()).collect();
        indexes.sort_by_key(|index| self.positions[*index]);
        indexes
    }
}
