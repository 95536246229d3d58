//! The exports of [`remuda::reader`]. `pkg/src/cbqs/reader-types.ts` has the types of their objects.

use std::rc::Rc;

use js_sys::{Array, Float64Array};
use remuda::messages::lineage::{Run, Stream};
use remuda::messages::{position, Lineage};
use remuda::reader::{Cursor, Next, Origin, Plan, Reader, Through};
use remuda_wire::Canonical;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::{JsCast, JsValue};

use crate::client::Client;
use crate::config::whole_ms;
use crate::object::{number, Builder};
use crate::options::{bytes, digest, flag, member, object, optional, optional_count, optional_text, text};
use crate::page;
use crate::source::WorkerSource;
use crate::thrown::{bad_argument, thrown};

#[wasm_bindgen(wasm_bindgen_futures = crate::promise)]
impl Client {
    /// Takes a `ReadRequest`, and resolves to a `Step`.
    ///
    /// # Errors
    /// Throws `misuse/argument`, and those of [`Reader::step`].
    #[wasm_bindgen(js_name = readOn)]
    pub async fn read_on(&self, source: JsValue, request: JsValue) -> Result<JsValue, JsValue> {
        let (source, plan) = (self.source(source)?, plan(&request)?);
        let mut cursor = match optional(&request, "cursor") {
            Some(_) => object(&bytes(&request, "cursor")?)?,
            None => Cursor::default(),
        };
        cursor.after = cursor.after.or(signed(&request, "after"));
        cursor.was_connected |= flag(&request, "wasConnected");
        let step = Reader::new(&source, &plan).step(&mut cursor).await.map_err(|failure| thrown(&failure))?;
        let next = match step.next {
            Next::Now => "now",
            Next::Drained => "drained",
            Next::Blocked => "blocked",
            Next::Retry => "retry",
            Next::FromStart => "from-start",
            Next::End => "end",
        };
        Ok(Builder::new()
            .with_value("page", &page::pack_numbered(&step.items, &self.0))
            .with("next", next)
            .with("cursor", &cursor.to_bytes()[..])
            .with("start", &cursor.start.map(JsValue::from))
            .with_value("shortfall", &number(cursor.shortfall))
            .build())
    }

    /// Resolves to the page of [`Reader::earlier`], or to null while the caller must wait.
    ///
    /// # Errors
    /// Throws `misuse/argument`, and those of [`Reader::earlier`].
    #[wasm_bindgen(js_name = readEarlier)]
    pub async fn read_earlier(&self, source: JsValue, before: i64, count: usize) -> Result<JsValue, JsValue> {
        let (source, plan) = (self.source(source)?, Plan::default());
        let found = Reader::new(&source, &plan).earlier(before, count, Origin::Provider).await;
        let found = found.map_err(|failure| thrown(&failure))?;
        Ok(found.map_or(JsValue::NULL, |found| page::pack_numbered(&found.items, &self.0).into()))
    }

    /// Takes a `LineageStream` for each predecessor, and one for this stream. Later readers use them.
    ///
    /// # Errors
    /// Throws `misuse/argument`.
    #[wasm_bindgen(js_name = useLineage)]
    pub fn use_lineage(&self, given: &Array) -> Result<(), JsValue> {
        let mut streams = Vec::new();
        for stream in given.iter() {
            let numbers = member(&stream, "runs").dyn_into::<Float64Array>().ok().map(|it| it.to_vec());
            let runs = numbers.map(|it| it.as_chunks().0.iter().map(|run| Run::from(run.map(whole_ms))).collect());
            streams.push(Stream { id: digest(&text(&stream, "id")?, "id")?, prefix: text(&stream, "prefix")?, runs });
        }
        self.2.replace(Rc::new(Lineage::new(streams).ok_or_else(|| bad_argument("a lineage has a stream"))?));
        Ok(())
    }

    /// Whether it can decrypt the records of this generation.
    #[wasm_bindgen(js_name = hasDataKey)]
    pub fn has_data_key(&self, generation: u64) -> bool {
        self.0.keyring().is_some_and(|keyring| keyring.generations().any(|own| own == generation))
    }
}

impl Client {
    fn source(&self, object: JsValue) -> Result<WorkerSource, JsValue> {
        WorkerSource::new(object, &self.0, &self.2.borrow())
    }
}

/// Takes a `ReadPlan`.
pub fn plan(given: &JsValue) -> Result<Plan, JsValue> {
    let through = match optional_text(given, "through")?.as_deref() {
        None => Through::Never,
        Some("now") => Through::Now,
        Some("nothing") => Through::Nothing,
        Some(_) => Through::Position(position(given, "through")?.unwrap_or_default()),
    };
    Ok(Plan {
        last: optional_count(given, "last")?,
        after: position(given, "position")?,
        through,
        waits_for_keys: flag(given, "waitsForKeys"),
        waits_for_authors: flag(given, "waitsForAuthors"),
    })
}

pub fn position(given: &JsValue, name: &str) -> Result<Option<String>, JsValue> {
    let text = optional_text(given, name)?;
    text.as_deref().map(position::check).transpose().map_err(|failure| thrown(&failure))?;
    Ok(text)
}

/// A `bigint` member that may be absent.
pub fn signed(given: &JsValue, name: &str) -> Option<i64> {
    member(given, name).try_into().ok()
}
