//! The audit of one export, as the package calls it.

use std::collections::BTreeMap;
use std::mem::take;

use remuda_verify::authors::Envelope;
use serde_json::{json, Value};
use wasm_bindgen::prelude::wasm_bindgen;

use super::comparison::{Files, Links};
use super::format::{lane_id, Fault};
use super::reader::{Output, Reader};
use super::records::signer_json;
use super::verdict::verdict;

/// Takes the export, then the earlier exports from the latest to the first, and then the other earlier files.
/// Files are numbered in that order, from zero. Its methods throw only if they are called out of order.
#[wasm_bindgen]
#[derive(Debug)]
pub struct ExportReader {
    reader: Reader,
    files: Option<Files>,
    links: Links,
    contents: Vec<u8>,
}

#[wasm_bindgen]
impl ExportReader {
    /// `pins` is the trust root as JSON. Only an audit that `compares` keeps a digest of each entry.
    #[wasm_bindgen(constructor)]
    pub fn new(pins: &str, compares: bool) -> Result<Self, Fault> {
        let reader = Reader::trusting(serde_json::from_str(pins).map_err(|_| Fault::MALFORMED)?);
        Ok(Self { reader, files: compares.then(Files::default), links: Links::default(), contents: Vec::new() })
    }

    /// Takes the next bytes, however they are cut. Returns a JSON list of events, each with the `length` of its content.
    pub fn push(&mut self, chunk: &[u8]) -> String {
        let mut output = self.reader.push(chunk);
        if let Some(files) = &mut self.files {
            files.add_audited(&self.reader, &mut output);
        }
        self.events(output)
    }

    /// Takes the contents of the last events, joined.
    pub fn contents(&mut self) -> Vec<u8> {
        take(&mut self.contents)
    }

    /// The SHA-256 of the frames so far, unless there is a fault.
    pub fn digest(&self) -> Vec<u8> {
        self.reader.digest()
    }

    /// Ends the audit, because the caller has found a false name, a false chunk of a file, or malformed content.
    pub fn refuse(&mut self, code: &str) {
        let known = ["lane-name", "attachment"].into_iter().find(|it| *it == code);
        self.reader.fault = Some(known.map_or(Fault::MALFORMED, Fault));
    }

    /// Returns the signer of an inflated snapshot as JSON. [`Self::contents`] then has its content.
    #[wasm_bindgen(js_name = judgeSnapshot)]
    pub fn judge_snapshot(&mut self, lane: &str, payload: &[u8]) -> Result<String, Fault> {
        self.contents = Envelope::parse(payload).map_or(payload, |it| it.content).to_vec();
        Ok(signer_json(self.reader.judge_snapshot(lane_id(lane)?, payload).as_ref()).to_string())
    }

    /// Begins an earlier export or recording.
    #[wasm_bindgen(js_name = beginEarlier)]
    pub fn begin_earlier(&mut self, is_export: bool) -> Result<(), Fault> {
        self.files.as_mut().ok_or(Fault::MALFORMED)?.begin(&self.reader, is_export);
        Ok(())
    }

    /// As [`Self::push`], for the earlier file. No chunk ends that file.
    #[wasm_bindgen(js_name = pushEarlier)]
    pub fn push_earlier(&mut self, chunk: Option<Vec<u8>>) -> Result<String, Fault> {
        let output = self.files.as_mut().ok_or(Fault::MALFORMED)?.push(&self.reader, chunk.as_deref())?;
        Ok(self.events(output))
    }

    /// Each export with each whole copy of its stream, as JSON. [`Self::map_lanes`] needs the lanes of these pairs.
    pub fn copies(&self) -> Result<String, Fault> {
        let pairs = self.files.as_ref().ok_or(Fault::MALFORMED)?.copies(&self.reader);
        let of_pair = |(earlier, later, erasures): (usize, usize, Value)| json!({ "earlier": earlier, "later": later, "erasures": erasures });
        Ok(pairs.into_iter().map(of_pair).collect::<Value>().to_string())
    }

    /// `lanes` is a JSON object that maps the lane ids of an export to those of their copies.
    #[wasm_bindgen(js_name = mapLanes)]
    pub fn map_lanes(&mut self, earlier: usize, later: usize, lanes: &str) -> Result<(), Fault> {
        let lanes: BTreeMap<String, String> = serde_json::from_str(lanes).map_err(|_| Fault::MALFORMED)?;
        let lanes = lanes.iter().map(|(old, new)| Ok((lane_id(old)?, lane_id(new)?))).collect::<Result<_, Fault>>()?;
        self.files.as_mut().ok_or(Fault::MALFORMED)?.copied_lanes.insert((earlier, later), lanes);
        Ok(())
    }

    /// Compares the files, and returns the link of each earlier one as JSON.
    pub fn compare(&mut self) -> Result<String, Fault> {
        self.links = Links::of(self.files.as_ref().ok_or(Fault::MALFORMED)?, &self.reader);
        Ok(self.links.to_json().to_string())
    }

    /// The date of the order that has erased an attached file, if the export has one.
    #[wasm_bindgen(js_name = fileErasedAt)]
    pub fn file_erased_at(&self, hash: &str) -> Result<Option<u64>, Fault> {
        Ok(self.reader.erasures.date_of_file(&lane_id(hash)?))
    }

    /// The result so far and its reasons, as JSON.
    pub fn verdict(&self, lacks_files: bool) -> String {
        verdict(&self.reader, &self.links, lacks_files).to_string()
    }
}

impl ExportReader {
    fn events(&mut self, output: Output) -> String {
        self.contents = output.contents;
        Value::from(output.events).to_string()
    }
}
