//! The audit of one export, as the package calls it.

use std::collections::BTreeMap;
use std::mem::take;

use remuda_verify::authors::Envelope;
use serde_json::{json, Value};
use wasm_bindgen::prelude::wasm_bindgen;

use super::comparison::Comparison;
use super::earlier::Earlier;
use super::format::{lane_id, Fault};
use super::reader::{signer_json, Output, Reader};
use super::verdict::verdict;

/// Takes the export, and then each earlier file. Its methods throw only if they are called out of that order.
#[wasm_bindgen]
#[derive(Debug)]
pub struct ExportReader {
    reader: Reader,
    comparison: Option<Comparison>,
    earlier: Option<Earlier>,
    contents: Vec<u8>,
}

#[wasm_bindgen]
impl ExportReader {
    /// `pins` is the trust root as JSON. Only an audit that `compares` keeps a digest of each entry.
    #[wasm_bindgen(constructor)]
    pub fn new(pins: &str, compares: bool) -> Result<Self, Fault> {
        let reader = Reader::trusting(serde_json::from_str(pins).map_err(|_| Fault::MALFORMED)?);
        Ok(Self { reader, comparison: compares.then(Comparison::default), earlier: None, contents: Vec::new() })
    }

    /// Takes the next bytes, however they are cut. Returns a JSON list of events, each with the `length` of its content.
    pub fn push(&mut self, chunk: &[u8]) -> String {
        let mut output = self.reader.push(chunk);
        if let Some(comparison) = &mut self.comparison {
            comparison.add_later(&mut output);
        }
        self.events(output)
    }

    /// Takes the contents of the last events, joined.
    pub fn contents(&mut self) -> Vec<u8> {
        take(&mut self.contents)
    }

    /// The SHA-256 of the file through its last good frame.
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
    pub fn begin_earlier(&mut self, is_export: bool) {
        self.earlier = Some(Earlier::new(is_export, self.reader.erasures.clone()));
    }

    /// As [`Self::push`], for the earlier file.
    #[wasm_bindgen(js_name = pushEarlier)]
    pub fn push_earlier(&mut self, chunk: &[u8]) -> Result<String, Fault> {
        let (Some(history), Some(comparison), Some(earlier)) =
            (&self.reader.history, &mut self.comparison, &mut self.earlier)
        else {
            return Err(Fault::MALFORMED);
        };
        let mut output = earlier.push(&history.header, Some(chunk));
        comparison.add_earlier(&mut output);
        Ok(self.events(output))
    }

    /// Ends the earlier file, and returns the outcome and the records that were erased since, as JSON.
    /// `lanes` maps its lane ids to those of their copies.
    #[wasm_bindgen(js_name = endEarlier)]
    pub fn end_earlier(&mut self, lanes: &str) -> Result<String, Fault> {
        let (Some(history), Some(comparison), Some(mut earlier)) =
            (&self.reader.history, &mut self.comparison, self.earlier.take())
        else {
            return Err(Fault::MALFORMED);
        };
        let lanes: BTreeMap<String, String> = serde_json::from_str(lanes).map_err(|_| Fault::MALFORMED)?;
        let lanes = lanes.iter().map(|(old, new)| Ok((lane_id(old)?, lane_id(new)?))).collect::<Result<_, Fault>>()?;
        comparison.add_earlier(&mut earlier.push(&history.header, None));
        let (outcome, erased) = comparison.conclude(history, &self.reader.erasures, &earlier, &lanes);
        Ok(json!({ "outcome": outcome.to_json(), "erased": erased }).to_string())
    }

    /// The date of the order that has erased an attached file, if the export has one.
    #[wasm_bindgen(js_name = fileErasedAt)]
    pub fn file_erased_at(&self, hash: &str) -> Result<Option<u64>, Fault> {
        Ok(self.reader.erasures.date_of_file(&lane_id(hash)?))
    }

    /// The result so far and its reasons, as JSON.
    pub fn verdict(&self, lacks_files: bool) -> String {
        let outcomes = self.comparison.as_ref().map_or(&[][..], |it| &it.outcomes);
        verdict(&self.reader, outcomes, lacks_files).to_string()
    }
}

impl ExportReader {
    fn events(&mut self, output: Output) -> String {
        self.contents = output.contents;
        Value::from(output.events).to_string()
    }
}
