//! The exports of `remuda/inspect`: what an audit file (`RESOLUTIONS.md` §8) holds, as JSON for people to look at.
//!
//! Besides decoding, it computes digests, folds lane proofs, exports evidence and entries, and checks authors.
//! It uses the verifier's functions for those.

mod authors;
mod cut;
mod describe;
mod export;
mod json;
mod objects;
mod outline;
mod page;
mod path;
mod portable;

use outline::Outline;
use page::Page;
use wasm_bindgen::prelude::wasm_bindgen;

/// An outline in the making.
#[wasm_bindgen]
#[derive(Debug, Default)]
pub struct FileOutline(Outline);

#[wasm_bindgen]
impl FileOutline {
    /// Before the first byte.
    #[wasm_bindgen(constructor)]
    pub fn new() -> Self {
        Self::default()
    }

    /// Takes the next bytes of the file, however they are cut.
    pub fn push(&mut self, chunk: &[u8]) {
        self.0.push(chunk);
    }

    /// Items seen so far.
    pub fn items(&self) -> u32 {
        self.0.items()
    }

    /// The end of the file: the outline as JSON.
    pub fn finish(self) -> String {
        self.0.finish()
    }
}

/// Some items of a file, read from the place of an earlier one.
#[wasm_bindgen]
#[derive(Debug)]
pub struct ItemPage(Page);

#[wasm_bindgen]
impl ItemPage {
    /// The bytes that follow begin with item `at`; `count` items are wanted from `first` on.
    #[wasm_bindgen(constructor)]
    pub fn new(at: u32, first: u32, count: u32) -> Self {
        Self(Page::new(at, first, count))
    }

    /// Takes the next bytes. Answers whether all that is wanted is there.
    pub fn push(&mut self, chunk: &[u8]) -> bool {
        self.0.push(chunk)
    }

    /// The end: the items as JSON, those that came.
    pub fn finish(self) -> String {
        self.0.finish()
    }
}

/// Checks who wrote the records of a file.
#[wasm_bindgen]
#[derive(Debug)]
pub struct FileAuthors(authors::AuthorAudit);

#[wasm_bindgen]
impl FileAuthors {
    /// `directory` is JSON with `stream`, `authority` and `certificates`. Returns `undefined` if a certificate is false.
    pub fn under(directory: &str) -> Option<Self> {
        authors::AuthorAudit::new(directory).map(Self)
    }

    /// Takes the next bytes of the file, however they are cut.
    pub fn push(&mut self, chunk: &[u8]) {
        self.0.push(chunk);
    }

    /// Ends the file, and returns JSON: the report, and the ids of the certificates that were missing.
    pub fn finish(self) -> String {
        self.0.finish()
    }
}

/// One item in full, as JSON, from its bytes; `undefined` where they are no item.
#[wasm_bindgen(js_name = describeItem)]
pub fn describe_item(item: &[u8]) -> Option<String> {
    describe::describe(item).map(|described| described.to_string())
}

/// A file with the two signed objects of two items that contradict each other; `undefined` where no two do.
/// Each item comes with the head of its file.
#[wasm_bindgen(js_name = portableEvidence)]
pub fn portable_evidence(head: &[u8], a: &[u8], b: &[u8], head_of_b: &[u8]) -> Option<Vec<u8>> {
    portable::portable_evidence([head, head_of_b], a, b)
}
