//! A subscription as `pkg/src/cbqs/worker/source.ts` follows it.

use std::future::Future;
use std::rc::Rc;

use futures_util::FutureExt;
use js_sys::Uint8Array;
use remuda::authors::place_before;
use remuda::messages::Lineage;
use remuda::reader::{Link, Progress, Source, State};
use remuda_client::{Failure, Start};
use remuda_position::{PositionKey, StoredItem, StreamPoint};
use remuda_verify::authors::point_after;
use wasm_bindgen::{JsCast, JsValue};

use crate::calls::{answer, call, failure, settled};
use crate::object::{number, ToJs};
use crate::options::{self, count, digest, member, optional, text};
use crate::stretch::Records;
use crate::thrown::thrown;

pub struct WorkerSource {
    object: JsValue,
    client: Rc<remuda::Client>,
    lineage: Rc<Lineage>,
    key: PositionKey,
    is_fast: bool,
    start: Start,
}

impl WorkerSource {
    pub fn new(object: JsValue, client: &Rc<remuda::Client>, lineage: &Rc<Lineage>) -> Result<Self, JsValue> {
        let spec = member(&object, "spec");
        let is_fast = text(&spec, "verification")? != "receipts";
        Ok(Self {
            key: PositionKey(digest(&text(&object, "key")?, "key")?),
            start: options::start(&spec)?.unwrap_or(if is_fast { Start::Now } else { Start::First }),
            client: Rc::clone(client),
            lineage: Rc::clone(lineage),
            object,
            is_fast,
        })
    }
}

impl Drop for WorkerSource {
    fn drop(&mut self) {
        call(&self.object, "close", &[]);
    }
}

impl Source for WorkerSource {
    fn client(&self) -> &remuda::Client {
        &self.client
    }

    fn key(&self) -> PositionKey {
        self.key
    }

    fn is_fast(&self) -> bool {
        self.is_fast
    }

    fn start(&self) -> Start {
        self.start
    }

    fn lineage(&self) -> &Lineage {
        &self.lineage
    }

    fn state(&self) -> State {
        let state = call(&self.object, "state", &[]);
        let link = match member(&state, "connection").as_string().as_deref() {
            Some("open") => Link::Open,
            Some("waiting") => Link::Offline,
            _ => Link::Connecting,
        };
        let progress = match member(&state, "caughtUp").as_bool() {
            Some(true) => Progress::CaughtUp,
            Some(false) => Progress::Behind,
            None => Progress::Untold,
        };
        State {
            link,
            progress,
            failure: optional(&state, "failure").map(failure),
            life: count(&state, "life").unwrap_or(1),
        }
    }

    fn changed(&self, follows_position: bool) -> impl Future<Output = ()> + Unpin + 'static {
        settled(call(&self.object, "changed", &[&follows_position.to_js()])).map(drop)
    }

    async fn await_key(&self, generation: u64, is_patient: bool) -> Result<bool, Failure> {
        Ok(answer(call(&self.object, "awaitKey", &[&generation.to_js(), &is_patient.to_js()])).await?.is_truthy())
    }

    async fn load_earlier(&self, hole: Option<u64>, count: u32) -> Result<bool, Failure> {
        Ok(answer(call(&self.object, "loadEarlier", &[&hole.to_js(), &number(count)])).await?.is_truthy())
    }

    async fn read_stretch(
        &self,
        start: StreamPoint,
        last: StreamPoint,
        count: u32,
    ) -> Result<Option<Vec<StoredItem>>, Failure> {
        let [after, through] = [start, last.next()].map(|point| place_before(point).to_js());
        let found = answer(call(&self.object, "verifyStretch", &[&after, &through, &number(count)])).await?;
        let Some(bytes) = found.dyn_ref::<Uint8Array>() else { return Ok(None) };
        Ok(Some(options::object::<Records>(&bytes.to_vec()).map_err(failure)?.into_vec()))
    }

    async fn lane_end(&self) -> Result<StreamPoint, Failure> {
        point_of(&answer(call(&self.object, "lastPlace", &[])).await?)
    }

    fn report(&self, failure: Failure) {
        call(&self.object, "report", &[&thrown(&failure)]);
    }
}

/// The point after a place that the provider has named.
pub fn point_of(place: &JsValue) -> Result<StreamPoint, Failure> {
    place
        .as_string()
        .and_then(|place| point_after(&place))
        .ok_or_else(|| remuda::store_failure("its answer has no place"))
}
