//! The exports of [`remuda::lists`]. `pkg/src/cbqs/list-types.ts` has the types of their objects.

use std::cell::RefCell;
use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{select, Either};
use js_sys::Promise;
use remuda::lists::list::Signer;
use remuda::lists::{Around, Conversation, Ends, Opening, Options, Word};
use remuda::reader::{Cursor, Origin};
use remuda_client::{Failure, Start};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::calls::{call, settled};
use crate::client::Client;
use crate::inbox::ends;
use crate::list_host::WorkerHost;
use crate::list_view::View;
use crate::object::{number, ToJs};
use crate::options::{self, count, digest, flag, member, optional, optional_text, text};
use crate::promise::future_to_promise;
use crate::reader::{self, position, signed};
use crate::thrown::thrown;

struct Open {
    host: Rc<WorkerHost>,
    conversation: Conversation<WorkerHost>,
    /// Present for a look at the last message.
    preview: Option<(Ends, Origin)>,
    view: RefCell<View>,
}

/// One list of messages. Its promises outlive it.
#[wasm_bindgen]
pub struct List(Rc<Open>);

#[wasm_bindgen]
impl Client {
    /// Takes a `ListHost` and a `ListPlan`, and subscribes.
    ///
    /// # Errors
    /// Throws `misuse/argument`.
    #[wasm_bindgen(js_name = openList)]
    pub fn open_list(&self, object: JsValue, plan: &JsValue) -> Result<List, JsValue> {
        let host = Rc::new(WorkerHost {
            lane_id: digest(&text(&object, "lane")?, "lane")?,
            object,
            client: Rc::clone(&self.0),
            lineage: Rc::clone(&self.2.borrow()),
            is_carried: flag(plan, "hasCarriedNumbers"),
            ledger: Rc::default(),
        });
        let preview = optional(plan, "preview").map(|it| preview(&it)).transpose()?;
        let conversation = match preview {
            Some((_, origin)) => Conversation::glance(&host, origin),
            None => Conversation::new(&host, options(plan)?),
        };
        let conversation = conversation.map_err(|failure| thrown(&failure))?;
        Ok(List(Rc::new(Open { host, conversation, preview, view: RefCell::default() })))
    }
}

#[wasm_bindgen]
impl List {
    /// Follows the lane until `closed` resolves, and calls the host's `changed`. A preview resolves to whether it is complete.
    pub fn run(&self, closed: Promise) -> Promise {
        let open = Rc::clone(&self.0);
        future_to_promise(async move {
            let mut closed = settled(closed.into());
            let watch = async {
                while let Either::Left(_) = select(open.conversation.signal.next(), &mut closed).await {
                    call(&open.host.object, "changed", &[]);
                }
                Ok(false)
            };
            let work = async {
                match open.preview {
                    Some((ends, origin)) => open.conversation.read_last(ends, origin).await,
                    None => open.conversation.run().await.map(|()| false),
                }
            };
            let outcome: Result<bool, Failure> = select(pin!(watch), pin!(work)).await.factor_first().0;
            Ok(outcome.map_err(|failure| thrown(&failure))?.to_js())
        })
    }

    /// The change since the last call, or null. Until the list has ended, it waits for the stored edits.
    pub fn view(&self, has_ended: bool) -> JsValue {
        let Open { host, conversation, preview, view } = &*self.0;
        let is_ready = has_ended || preview.is_none() && conversation.is_ready();
        if !(is_ready && conversation.has_begun()) {
            return JsValue::NULL;
        }
        view.borrow_mut().update(conversation, host)
    }

    /// Adds `count` earlier or later messages, and resolves to the number that it has found.
    pub fn load(&self, count: usize, is_later: bool) -> Promise {
        let open = Rc::clone(&self.0);
        future_to_promise(async move {
            let list = &open.conversation;
            let added = if is_later { list.load_later(count).await } else { list.load_earlier(count).await };
            added.map(number).map_err(|failure| thrown(&failure))
        })
    }

    /// Keeps only the latest `limit` messages, until the next load of earlier ones.
    #[wasm_bindgen(js_name = setLimit)]
    pub fn set_limit(&self, limit: usize) {
        self.0.conversation.set_limit(limit);
    }

    /// Takes the provider's word on whether the companion has records.
    #[wasm_bindgen(js_name = noteCompanion)]
    pub fn note_companion(&self, has_records: bool) {
        self.0.conversation.note_word(if has_records { Word::Begun } else { Word::Empty });
    }
}

fn preview(given: &JsValue) -> Result<(Ends, Origin), JsValue> {
    Ok((ends(given)?, if flag(given, "mayFetch") { Origin::Provider } else { Origin::Store }))
}

fn options(given: &JsValue) -> Result<Options, JsValue> {
    let latest_id = optional_text(given, "latestId")?.map(|id| digest(&id, "latestId")).transpose()?;
    let latest_item = signed(given, "latestItem").unwrap_or(0);
    let opening = Opening {
        start: options::start(&member(given, "spec"))?.unwrap_or(Start::First),
        plan: reader::plan(given)?,
        cursor: Cursor { after: signed(given, "after"), latest_item, latest_id, ..Cursor::default() },
        starts_at_item: flag(given, "startsAtItem"),
        former_start: optional_text(given, "restartMark")?,
    };
    let around = match position(given, "around")? {
        Some(position) => Some(Around { position, before: count(given, "before")?, after: count(given, "later")? }),
        None => None,
    };
    let signer =
        |user: JsValue| Signer { author: member(&user, "author").as_string(), is_owner: flag(&user, "isOwner") };
    Ok(Options { opening, around, user: optional(given, "user").map(signer) })
}
