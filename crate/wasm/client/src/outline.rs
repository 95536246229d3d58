//! The outline for the worker, which does its I/O. The key of a run is the position of its end in hexadecimal.

use js_sys::{Array, Function, Uint8Array};
use remuda_client::OutlineRequest;
use remuda_position::StoreError;
use remuda_verify::coverage::{OutlineWalk, Step, VerifiedRun};
use remuda_web::driver::Commands;
use remuda_web::IdbStore;
use remuda_wire::outline::OutlinePage;
use remuda_wire::range::StreamPoint;
use remuda_wire::Canonical;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::archive::place_before;
use crate::client::Client;
use crate::config::whole_ms;
use crate::coverage::{malformed, point, point_text, position_after};
use crate::object::{Builder, ToJs};
use crate::options::{bytes, digest, object, text, texts};
use crate::snapshots::list;
use crate::thrown::{store_error, thrown};

enum Asker {
    Documents(OutlineWalk),
    Subscription(OutlineRequest, Commands),
}

/// One pass over the outline. [`Walk::finish`] frees it.
#[wasm_bindgen]
pub struct Walk(Asker);

#[wasm_bindgen]
impl Walk {
    /// The stretch to read next, as `{ key, after, through }`. Null once the walk is done or no longer wanted.
    pub fn missing(&mut self) -> JsValue {
        let missing = self.walk().missing();
        if missing.is_empty() || matches!(&self.0, Asker::Subscription(request, _) if !request.is_wanted()) {
            return JsValue::NULL;
        }
        let after = if missing.start == StreamPoint::START { String::new() } else { place_before(missing.start) };
        Builder::new()
            .with("key", &key_of(missing.start))
            .with("after", &after)
            .with("through", &place_before(missing.end))
            .build()
    }

    /// See [`OutlineWalk::take_stored`].
    #[wasm_bindgen(js_name = takeStored)]
    pub fn take_stored(&mut self, rows: &Array) -> bool {
        self.walk().take_stored(&rows.iter().map(|row| Uint8Array::from(row).to_vec()).collect::<Vec<_>>())
    }

    /// Takes the `runs` of [`Client::verify_outline`]. See [`OutlineWalk::take_downloaded`].
    ///
    /// # Errors
    /// Throws `misuse/argument`.
    #[wasm_bindgen(js_name = takeDownloaded)]
    pub fn take_downloaded(&mut self, runs: &Array) -> Result<bool, JsValue> {
        let runs = list(runs, "runs", |run| VerifiedRun::import(&bytes(run, "row")?).map_err(|_| malformed()))?;
        Ok(self.walk().take_downloaded(&runs))
    }

    /// See [`OutlineWalk::has_conflict`].
    #[wasm_bindgen(js_name = hasConflict)]
    pub fn has_conflict(&mut self) -> bool {
        self.walk().has_conflict()
    }

    /// `{ end, step, lanes }` for each span.
    pub fn spans(&mut self) -> Array {
        let spans = self.walk().spans().map(|span| {
            Builder::new()
                .with("end", &point_text(span.link().end()))
                .with("step", &Step::Batch(span.link()).export()[..])
                .with_value("lanes", &span.lanes().iter().map(ToJs::to_js).collect::<Array>())
                .build()
        });
        spans.collect()
    }

    /// Ends the walk. A subscription that waits for it continues.
    pub fn finish(self) {
        if let Asker::Subscription(request, commands) = self.0 {
            commands.return_outline(request);
        }
    }

    fn walk(&mut self) -> &mut OutlineWalk {
        match &mut self.0 {
            Asker::Documents(walk) => walk,
            Asker::Subscription(request, _) => &mut request.walk,
        }
    }
}

#[wasm_bindgen]
impl Client {
    /// Lets subscriptions use the outline. `serve` is an asynchronous function that gets each of their walks.
    #[wasm_bindgen(js_name = serveOutline)]
    pub fn serve_outline(&self, serve: Function) {
        let commands = self.0.commands.clone();
        self.0.commands.serve_outline(move |request| {
            let walk = Walk(Asker::Subscription(request, commands.clone()));
            // An asynchronous function does not throw.
            drop(serve.call1(&JsValue::NULL, &walk.into()));
        });
    }

    /// Starts a walk for documents. It takes `{ lanes, after, through, points }`.
    ///
    /// # Errors
    /// Throws `misuse/argument` or a `decode/…`.
    #[wasm_bindgen(js_name = walkOutline)]
    pub fn walk_outline(&self, query: &JsValue) -> Result<Walk, JsValue> {
        let lanes: Result<Vec<_>, _> = texts(query, "lanes")?.iter().map(|lane| digest(lane, "lanes")).collect();
        let points: Result<Vec<_>, _> = texts(query, "points")?.iter().map(|text| point(text)).collect();
        let after = point(&text(query, "after")?)?;
        let through = position_after(&text(query, "through")?)?;
        Ok(Walk(Asker::Documents(OutlineWalk::new(&lanes?, after, through, &points?))))
    }

    /// Verifies a page of the outline, and returns `{ runs: { key, row }[], batches, expired }`.
    /// `expired` is the key through which the `oldest` stored runs are older than the stream's retention.
    ///
    /// # Errors
    /// Throws a `decode/…` or `verify/…`, or `client/no-session`.
    #[wasm_bindgen(js_name = verifyOutline)]
    pub async fn verify_outline(&self, page: Uint8Array, oldest: Array, now_ms: f64) -> Result<JsValue, JsValue> {
        let archive = self.archive(None).await?;
        let page: OutlinePage = object(&page.to_vec())?;
        let runs = Array::new();
        for run in page.runs.iter() {
            let run = archive.verify_run(run).map_err(|refusal| thrown(&refusal.into()))?;
            runs.push(&Builder::new().with("key", &key_of(run.end())).with("row", &run.export()[..]).build());
        }
        let batches: usize = page.runs.iter().map(|run| run.batches.len()).sum();
        let retained_ms = whole_ms(now_ms).saturating_sub(archive.retention_ms);
        let oldest = oldest.iter().filter_map(|row| VerifiedRun::import(&Uint8Array::from(row).to_vec()).ok());
        let dated = oldest.filter_map(|run| Some((run.committed_at_ms()?, run.end())));
        let expired = dated.take_while(|(at_ms, _)| *at_ms < retained_ms).last();
        Ok(Builder::new()
            .with_value("runs", &runs)
            .with_value("batches", &JsValue::from(batches))
            .with("expired", &key_of(expired.map_or(StreamPoint::START, |(_, end)| end)))
            .build())
    }

    /// The first runs in the database after a key.
    ///
    /// # Errors
    /// Throws `misuse/argument` or a `store/…`.
    #[wasm_bindgen(js_name = runsAfter)]
    pub async fn runs_after(&self, key: String) -> Result<Array, JsValue> {
        let rows = self.database()?.runs_after(position_of(&key)?).await.map_err(|error| store_error(&error))?;
        Ok(rows.iter().map(|row| row[..].to_js()).collect())
    }

    /// Deletes the runs in the database through a key, and stores others.
    ///
    /// # Errors
    /// Throws `misuse/argument` or a `store/…`.
    #[wasm_bindgen(js_name = writeRuns)]
    pub async fn write_runs(&self, deleted_through: String, runs: Array) -> Result<(), JsValue> {
        let runs = list(&runs, "runs", |run| Ok((position_of(&text(run, "key")?)?, bytes(run, "row")?)))?;
        self.database()?.write_runs(position_of(&deleted_through)?, &runs).await.map_err(|error| store_error(&error))
    }

    fn database(&self) -> Result<&IdbStore, JsValue> {
        self.0.store.database().ok_or_else(|| store_error(&StoreError::Unavailable))
    }
}

fn key_of(position: StreamPoint) -> String {
    hex::encode(position.to_bytes())
}

fn position_of(key: &str) -> Result<StreamPoint, JsValue> {
    object(&hex::decode(key).map_err(|_| malformed())?)
}
