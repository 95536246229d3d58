//! Connects a list to `pkg/src/cbqs/worker/lists.ts`. The page parses the JSON, and keeps each result under a handle.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use js_sys::Array;
use remuda::authors::place_before;
use remuda::lists::change::{Change, Content};
use remuda::lists::own::OwnRow;
use remuda::lists::{Data, Host, Lane, Offer, Parsed, Use};
use remuda::messages::Lineage;
use remuda_client::{Failure, Start};
use remuda_position::StreamPoint;
use remuda_wire::companion::companion_of;
use remuda_wire::Bytes32;
use wasm_bindgen::JsValue;

use crate::calls::{answer, call, failure};
use crate::object::{number, time_ms, Builder, ToJs};
use crate::options::{count, flag, member};
use crate::source::{point_of, WorkerSource};
use crate::{page, to_js};

/// The news of a list's handles since its last view.
#[derive(Default)]
pub struct Ledger {
    next: Cell<u32>,
    pub released: RefCell<Vec<u32>>,
    /// Each with the time of its erasure.
    pub erased: RefCell<Vec<(u32, u64)>>,
}

/// The page forgets its content once this is dropped.
pub struct Handle {
    pub id: u32,
    ledger: Rc<Ledger>,
}

impl Data for Handle {
    fn erase(&mut self, at_ms: u64) {
        self.ledger.erased.borrow_mut().push((self.id, at_ms));
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.ledger.released.borrow_mut().push(self.id);
    }
}

pub struct WorkerHost {
    pub object: JsValue,
    pub client: Rc<remuda::Client>,
    pub lineage: Rc<Lineage>,
    pub lane_id: Bytes32,
    pub is_carried: bool,
    pub ledger: Rc<Ledger>,
}

impl Host for WorkerHost {
    type Data = Handle;
    type Source = WorkerSource;

    fn lane_ids(&self, lane: Lane) -> Vec<Bytes32> {
        vec![self.lane_id(lane)]
    }

    fn subscribe(&self, lane: Lane, start: Start, purpose: Use) -> Result<WorkerSource, Failure> {
        let from = match start {
            Start::First => "start".to_js(),
            Start::Now => "now".to_js(),
            Start::Last(count) => Builder::new().with_value("last", &number(count)).build(),
        };
        let purpose = match purpose {
            Use::Stored => "stored",
            Use::All => "all",
            Use::Latest => "latest",
        };
        let source = call(&self.object, "subscribe", &[&self.lane_id(lane).to_js(), &from, &purpose.to_js()]);
        WorkerSource::new(source, &self.client, &self.lineage).map_err(failure)
    }

    async fn parse(&self, lane: Lane, offer: Offer<'_>) -> Result<Vec<Parsed<Handle>>, Failure> {
        let (name, length, content) = match offer {
            Offer::Items(items) => ("page", items.len(), page::pack_numbered(items, &self.client)),
            Offer::Own(rows) => ("own", rows.len(), rows.iter().map(|row| self.own_row(row)).collect()),
        };
        let first = self.ledger.next.get();
        let handle =
            |_| Handle { id: self.ledger.next.replace(self.ledger.next.get() + 1), ledger: Rc::clone(&self.ledger) };
        let mut parsed: Vec<_> =
            (0..length).map(|at| Parsed { data: handle(at), change: None, refusal: None }).collect();
        let offer =
            Builder::new().with_value("firstHandle", &number(first)).with("isOfChanges", &(lane == Lane::Changes));
        let verdicts = answer(call(&self.object, "parse", &[&offer.with_value(name, &content).build()])).await?;
        for verdict in Array::from(&verdicts).iter() {
            let Some(parsed) = parsed.get_mut(count::<usize>(&verdict, "at").map_err(failure)?) else { continue };
            parsed.refusal = flag(&verdict, "isInvalid").then(String::new);
            parsed.change = change(&verdict);
        }
        Ok(parsed)
    }

    async fn read_outbox(&self) -> Result<(), Failure> {
        answer(call(&self.object, "readOutbox", &[])).await.map(drop)
    }

    async fn seek(&self, after: StreamPoint, count: usize) -> Result<StreamPoint, Failure> {
        point_of(&answer(call(&self.object, "seek", &[&place_before(after).to_js(), &number(count)])).await?)
    }

    fn is_carried(&self) -> bool {
        self.is_carried
    }

    async fn carry(&self, start: Option<i64>) -> Result<Option<i64>, Failure> {
        let found = answer(call(&self.object, "carry", &[&start.map(JsValue::from).to_js()])).await?;
        Ok(found.try_into().ok())
    }
}

impl WorkerHost {
    fn lane_id(&self, lane: Lane) -> Bytes32 {
        match lane {
            Lane::Messages => self.lane_id,
            Lane::Changes => companion_of(&self.lane_id),
        }
    }

    fn own_row(&self, OwnRow { entry, content, .. }: &OwnRow) -> JsValue {
        let outbox = to_js::outbox_entry(entry, self.client.keyring().as_deref()).build();
        let row = Builder::new().with_value("outbox", &outbox);
        let Some(content) = content else { return row.build() };
        row.with("content", &content.bytes[..])
            .with_value("fingerprint", &number(content.fingerprint))
            .with_value("createdAtMs", &time_ms(content.created_at_ms))
            .build()
    }
}

fn change(verdict: &JsValue) -> Option<Box<Change>> {
    let text = |name| member(verdict, name).as_string();
    let content = match text("reaction") {
        Some(reaction) => Content::Reaction { reaction, is_on: flag(verdict, "isOn") },
        None if flag(verdict, "hasData") => Content::Edit,
        None => Content::RefusedEdit,
    };
    Change::new(&text("id")?, text("author"), content)
}
