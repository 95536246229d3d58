//! The exports of the outbox. `pkg/src/cbqs/held.ts` has the types of their objects.

use js_sys::{Array, Uint8Array};
use remuda_position::outbox::hold::{HeldEntry, Hold, PageId};
use remuda_position::outbox::rows::Address;
use remuda_position::outbox::writes::NewEntry;
use remuda_position::outbox::{AppendFailure, AppendOrder, OutboxEntry};
use remuda_position::StoreError;
use remuda_web::store::AnyOutboxes;
use remuda_web::IdbStore;
use remuda_wire::{Canonical, Remedy, Text};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::client::Client;
use crate::object::{Builder, ToJs};
use crate::options::{self, optional, optional_text, text};
use crate::thrown::{bad_argument, store_error, thrown};
use crate::to_js;

#[wasm_bindgen(wasm_bindgen_futures = crate::promise)]
impl Client {
    /// Stores a record in the outbox, and resolves to `{ entry, messageId, isHeld }`. Then call [`Client::enqueued`] in the leader.
    /// `settles_holds` says that this client releases held entries, so its appends wait behind them.
    ///
    /// # Errors
    /// Throws `misuse/argument`, an `encryption/…` or a `store/…`, such as `store/outbox-full`.
    pub async fn enqueue(&self, record: JsValue, settles_holds: bool) -> Result<JsValue, JsValue> {
        let append = options::append(&record)?;
        let message_id = append.client_message_id;
        let order = match optional(&record, "ordered").map_or(Some(true), |ordered| ordered.as_bool()) {
            Some(true) => AppendOrder::Ordered,
            Some(false) => AppendOrder::Unordered,
            None => return Err(bad_argument("`ordered` must be true or false")),
        };
        let page = optional_text(&record, "heldBy")?.map(page_id).transpose()?;
        let request = self.0.seal_for_outbox(append, page.is_some()).map_err(|failure| thrown(&failure))?;
        let mut entry = NewEntry::new(request, order);
        entry.failure = if page.is_some() { failure(&record)? } else { None };
        entry.hold = page.map(Hold::Unconfirmed).or(settles_holds.then_some(Hold::Behind));
        let added = stored(self.0.add_to_outbox(entry).await)?;
        let result = Builder::new().with("entry", &added.number).with("messageId", &message_id);
        Ok(result.with("isHeld", &added.is_held).build())
    }

    /// The entries after the number `after`, ascending. It gives about `max_bytes` of them, and at least one if there is one.
    ///
    /// # Errors
    /// Throws a `store/…`.
    pub async fn outbox(&self, after: u64, max_bytes: u32) -> Result<Array, JsValue> {
        let (outbox, rows) = self.open_outbox(false)?;
        let listed = stored(outbox.list(&rows, after, usize::try_from(max_bytes).unwrap_or(usize::MAX)).await)?;
        Ok(listed.iter().map(|(hold, entry)| self.listed(hold.as_ref(), entry)).collect())
    }

    /// All held entries of the tenant. Only those of this client's stream are sure to be readable.
    ///
    /// # Errors
    /// Throws a `store/…`.
    #[wasm_bindgen(js_name = heldEntries)]
    pub async fn held_entries(&self) -> Result<Array, JsValue> {
        let (outbox, rows) = self.open_outbox(false)?;
        let held = stored(outbox.list_held(&rows).await)?;
        Ok(held.iter().map(|HeldEntry { hold, entry }| self.listed(Some(hold), entry)).collect())
    }

    /// The argument with which a successor's client takes this outbox over.
    ///
    /// # Errors
    /// Throws a `store/…`.
    #[wasm_bindgen(js_name = outboxAddress)]
    pub fn outbox_address(&self) -> Result<Uint8Array, JsValue> {
        Ok(stored(self.0.outbox())?.to_bytes()[..].into())
    }

    /// See [`Address::reopen`].
    ///
    /// # Errors
    /// Throws a `store/…`.
    #[wasm_bindgen(js_name = reopenOutbox)]
    pub async fn reopen_outbox(&self) -> Result<(), JsValue> {
        let (outbox, rows) = self.open_outbox(true)?;
        stored(outbox.reopen(rows).await)
    }

    /// See [`Address::has_successor`].
    ///
    /// # Errors
    /// Throws a `store/…`.
    #[wasm_bindgen(js_name = hasSuccessor)]
    pub async fn has_successor(&self) -> Result<bool, JsValue> {
        let (outbox, rows) = self.open_outbox(false)?;
        stored(outbox.has_successor(&rows).await)
    }

    /// See [`Address::set_aside_after`].
    ///
    /// # Errors
    /// Throws `misuse/argument` or a `store/…`.
    #[wasm_bindgen(js_name = setAsideAfter)]
    pub async fn set_aside_after(&self, after: u64, page: String) -> Result<(), JsValue> {
        let (outbox, rows) = self.open_outbox(true)?;
        stored(outbox.set_aside_after(rows, after, page_id(page)?).await)
    }

    /// The lane of each append that a user has not sent, over all streams, and then an empty name for each queued send of a topic.
    ///
    /// # Errors
    /// Throws a `store/…`.
    #[wasm_bindgen(js_name = unsentLanes, unchecked_return_type = "string[]")]
    pub async fn unsent_lanes(database: String, user: String) -> Result<Array, JsValue> {
        let lanes = stored(IdbStore::unsent_lanes(&database, &user).await)?;
        let sends = std::iter::repeat_n(JsValue::from_str(""), stored(IdbStore::count_sends(&database, &user).await)?);
        Ok(lanes.iter().map(ToJs::to_js).chain(sends).collect())
    }
}

impl Client {
    pub(crate) fn open_outbox(&self, is_writable: bool) -> Result<(Address, AnyOutboxes<'_>), JsValue> {
        Ok((stored(self.0.outbox())?, stored(self.0.store.outboxes(is_writable))?))
    }

    pub(crate) fn listed(&self, hold: Option<&Hold>, entry: &OutboxEntry) -> JsValue {
        let members = to_js::outbox_entry(entry, self.0.keyring().as_deref());
        let (reason, page) = match hold {
            None => return members.build(),
            Some(Hold::Unconfirmed(page)) => ("unconfirmed", Some(&**page)),
            Some(Hold::SetAside(page)) => ("set-aside", Some(&**page)),
            Some(Hold::Moved) => ("moved", None),
            Some(Hold::Uncertain) => ("uncertain", None),
            Some(_) => ("behind", None),
        };
        let hold = Builder::new().with("reason", reason).with("page", &page).with("streamId", &entry.request.stream_id);
        members.with_value("hold", &hold.build()).build()
    }
}

pub(crate) fn stored<T>(result: Result<T, StoreError>) -> Result<T, JsValue> {
    result.map_err(|error| store_error(&error))
}

fn page_id(page: String) -> Result<PageId, JsValue> {
    Text::new(page).map_err(|_| bad_argument("the id of a page has at most 64 bytes"))
}

/// The member `failure` of a record.
fn failure(record: &JsValue) -> Result<Option<AppendFailure>, JsValue> {
    let Some(given) = optional(record, "failure") else { return Ok(None) };
    Ok(Some(AppendFailure::new(&text(&given, "code")?, Remedy::FixRequest, "", &text(&given, "meaning")?)))
}
