//! The proofs of documents by the outline and by the owner's summary. Each gives spans of `{ end, step, lanes }`.

use js_sys::{Array, Uint8Array};
use remuda_verify::coverage::{Span, Step};
use remuda_verify::summary::VerifiedSummary;
use remuda_wire::outline::OutlinePage;
use remuda_wire::range::StreamPoint;
use remuda_wire::summary::SummaryProof;
use remuda_wire::Refusal;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::client::Client;
use crate::coverage::{point, point_text};
use crate::object::{Builder, ToJs};
use crate::options::{digest, object, text, texts};
use crate::thrown::thrown;

#[wasm_bindgen(wasm_bindgen_futures = crate::promise)]
impl Client {
    /// Verifies a page of the outline for `{ lanes, after, points }`, and returns `{ spans, downloaded }`.
    ///
    /// # Errors
    /// Throws a `decode/…` or `verify/…`, `misuse/argument` or `client/no-session`.
    #[wasm_bindgen(js_name = verifyOutline)]
    pub async fn verify_outline(&self, page: Uint8Array, query: JsValue) -> Result<JsValue, JsValue> {
        let archive = self.archive(None).await?;
        let page: OutlinePage = object(&page.to_vec())?;
        let lanes: Result<Vec<_>, _> = texts(&query, "lanes")?.iter().map(|lane| digest(lane, "lanes")).collect();
        let spans = archive.verify_outline(&page.runs, &lanes?, point(&text(&query, "after")?)?, &points(&query)?);
        let batches: usize = page.runs.iter().map(|run| run.batches.len()).sum();
        Ok(Builder::new()
            .with_value("spans", &list(&spans.map_err(|refusal| thrown(&refusal.into()))?))
            .with_value("downloaded", &JsValue::from(batches))
            .build())
    }

    /// Verifies an answer of the route `summary`, and returns the spans of each `{ lane, after, points }`.
    /// There are none without a summary, or without the key that signs it.
    ///
    /// # Errors
    /// Throws a `decode/…` or `verify/summary`, `misuse/argument` or `client/no-session`.
    #[wasm_bindgen(js_name = verifySummary)]
    pub async fn verify_summary(&self, answer: Uint8Array, lanes: Array) -> Result<Array, JsValue> {
        let archive = self.archive(None).await?;
        let proof: Option<SummaryProof> = object(&answer.to_vec())?;
        let all = Array::new();
        let Some((proof, key)) = proof.zip(archive.authority) else { return Ok(all) };
        let summary = VerifiedSummary::verify(&key, &archive.grant.stream_id, proof);
        let summary = summary.map_err(|error| thrown(&Refusal::from(error).into()))?;
        for query in lanes.iter() {
            let lane = digest(&text(&query, "lane")?, "lane")?;
            all.push(&list(&summary.spans(&lane, point(&text(&query, "after")?)?, &points(&query)?)));
        }
        Ok(all)
    }
}

fn points(query: &JsValue) -> Result<Vec<StreamPoint>, JsValue> {
    texts(query, "points")?.iter().map(|text| Ok(point(text)?.position)).collect()
}

fn list(spans: &[Span]) -> Array {
    let spans = spans.iter().map(|span| {
        Builder::new()
            .with("end", &point_text(span.link().end()))
            .with("step", &Step::Batch(span.link()).export()[..])
            .with_value("lanes", &span.lanes().iter().map(ToJs::to_js).collect::<Array>())
            .build()
    });
    spans.collect()
}
