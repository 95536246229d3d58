//! The exports of `remuda::membership`. They keep no state, so a worker that restarts loses none.
//! `pkg/src/cbqs/membership-types.ts` has the forms of their values.

use js_sys::{Array, Uint8Array};
use remuda::access::rules::admit;
use remuda::membership::evidence::{Evidence, Identity};
use remuda::membership::order_list::{self, Cursor, Next, Occasion, Page, Reading};
use remuda::membership::{Clocks, Connection, Fault, Input, Machine, Output, Purpose, Situation, Timer};
use remuda_wire::{Bytes32, Canonical};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::access::{seat, Parsed};
use crate::client::Client;
use crate::object::{time_ms, Builder};
use crate::options::{digest, flag, member, object, optional, text, unsigned};
use crate::thrown::bad_argument;

#[wasm_bindgen]
impl Client {
    /// Gives one input to the machine of `state`, which is absent at first. Returns the next `state` and the `outputs`.
    ///
    /// # Errors
    /// Throws `misuse/argument`, or `client/access-invalid` for an answer with a malformed grant.
    #[wasm_bindgen(js_name = stepMembership)]
    pub fn step_membership(
        &self,
        state: Option<Uint8Array>,
        given: &JsValue,
        now: &JsValue,
    ) -> Result<JsValue, JsValue> {
        let mut machine = match state {
            Some(state) => object(&state.to_vec())?,
            None => Machine::default(),
        };
        let outputs = Array::new();
        if let Some(input) = input(given)? {
            for output in machine.step(input, &situation(now)?) {
                outputs.push(&output_object(output));
            }
        } else {
            let purpose = purpose(given)?;
            if machine.permits(purpose) {
                outputs.push(&output_object(Output::Ask(purpose)));
            }
        }
        Ok(Builder::new().with("state", &machine.to_bytes()[..]).with_value("outputs", &outputs).build())
    }

    /// Whether the user of a fresh answer counts as the author of the changes since an earlier answer, or of a page.
    #[wasm_bindgen(js_name = isAuthor)]
    pub fn is_author(&self, earlier: JsValue, fresh: JsValue) -> bool {
        Evidence::read(&Parsed(earlier)).is_by(&Identity::read(&Parsed(fresh)))
    }

    /// Says what follows the `pages` of a reading: a `cursor` to store, the order to fetch `after`, or a `failure`.
    ///
    /// # Errors
    /// Throws `misuse/argument`.
    #[wasm_bindgen(js_name = nextOrders)]
    pub fn next_orders(&self, given: &JsValue, applied: &Array) -> Result<JsValue, JsValue> {
        let occasion = text(given, "occasion")?;
        let occasion = *Occasion::ALL.iter().find(|it| it.name() == occasion).ok_or_else(unknown_name)?;
        let stored = optional(given, "stored").map_or(Ok(Cursor::START), |it| cursor(&it))?;
        let mut pages = Vec::new();
        for page in applied.iter() {
            let count = unsigned(&page, "count")?;
            pages.push(Page { last: last(&page)?, count, is_applied: flag(&page, "isApplied") });
        }
        let reading = Reading { stored, announced: unsigned(given, "announced")?, occasion };
        let (cursor, after, failure) = match order_list::next(reading, &pages) {
            Next::Fetch(cursor, after) => (cursor, Some(after), None),
            Next::Done(cursor) => (cursor, None, None),
            Next::Failed(cause) => (None, None, Some(cause)),
        };
        let cursor = cursor.map(cursor_object);
        Ok(Builder::new().with("cursor", &cursor).with("after", &after).with("failure", &failure).build())
    }
}

/// `None` for the question whether a request is permitted.
fn input(given: &JsValue) -> Result<Option<Input>, JsValue> {
    Ok(Some(match text(given, "type")?.as_str() {
        "Permits" => return Ok(None),
        "StartedUnconfirmed" => Input::StartedUnconfirmed,
        "Changed" => Input::Changed,
        "RenewalWanted" => Input::RenewalWanted,
        "Elapsed" => {
            let name = text(given, "timer")?;
            Input::Elapsed(*Timer::ALL.iter().find(|it| it.name() == name).ok_or_else(unknown_name)?)
        }
        "Answered" => {
            let admission = admit(&seat(member(given, "known"))?, &seat(member(given, "answer"))?);
            Input::Answered(purpose(given)?, admission)
        }
        "Checked" => {
            Input::Checked { is_current: flag(given, "isCurrent"), has_new_orders: flag(given, "hasNewOrders") }
        }
        "Failed" => {
            let (is_forbidden, has_reply) = (flag(given, "isForbidden"), flag(given, "hasReply"));
            let fault = Fault::of(&text(given, "code")?, is_forbidden, has_reply, flag(given, "namesOtherUser"));
            Input::Failed(purpose(given)?, fault, unsigned(given, "pauseMs")?)
        }
        "Finished" => Input::Finished,
        "Relayed" => Input::Relayed(flag(given, "isRenewed")),
        "StreamDoubted" => Input::StreamDoubted,
        _ => return Err(unknown_name()),
    }))
}

fn purpose(given: &JsValue) -> Result<Purpose, JsValue> {
    let name = text(given, "purpose")?;
    Purpose::ALL.iter().copied().find(|it| it.name() == name).ok_or_else(unknown_name)
}

fn situation(now: &JsValue) -> Result<Situation, JsValue> {
    #[expect(clippy::as_conversions, reason = "the only way from a float, and a fraction does not matter")]
    let offset_ms = |name| member(now, name).as_f64().map(|ms| ms as i64);
    let owner_offset_ms = offset_ms("ownerOffsetMs");
    Ok(Situation {
        connection: match text(now, "connection")?.as_str() {
            "open" => Connection::Open,
            "waiting" => Connection::Waiting,
            "closed" => Connection::Closed,
            _ => Connection::Connecting,
        },
        is_reachable: flag(now, "isReachable"),
        leads: flag(now, "leads"),
        has_endpoint: flag(now, "hasEndpoint"),
        has_token: flag(now, "hasToken"),
        can_check: flag(now, "canCheck"),
        can_hold: flag(now, "canHold"),
        can_relay: true,
        clocks: offset_ms("clockOffsetMs").map(|provider_offset_ms| Clocks { provider_offset_ms, owner_offset_ms }),
    })
}

/// Every output has the same members, which keeps this code small.
fn output_object(output: Output) -> JsValue {
    let (kind, name, ms, is_set) = match output {
        Output::Ask(purpose) => ("Ask", purpose.name(), purpose.timeout_ms(), false),
        Output::Wait(timer, ms) => ("Wait", timer.name(), ms, false),
        Output::BackOff { failures, pause_ms } => ("BackOff", Timer::Retry.name(), pause_ms, failures == 0),
        Output::Refuse(refusal) => ("Refuse", refusal.name(), 0, false),
        Output::Suspend { is_for_all_tabs } => ("Suspend", "", 0, is_for_all_tabs),
        Output::Failing { may_hand_over } => ("Failing", "", 0, may_hand_over),
        Output::Recovered => ("Failing", "", 0, false),
        Output::Halt => ("Halt", "", 0, false),
        Output::HaltForOtherUser => ("Halt", "", 0, true),
        Output::Adopt => ("Adopt", "", 0, false),
        Output::Confirm => ("Confirm", "", 0, false),
        Output::Finish => ("Finish", "", 0, false),
        Output::Renewed => ("Renewed", "", 0, false),
        Output::Abandon => ("Abandon", "", 0, false),
        Output::ReplaceGrant => ("ReplaceGrant", "", 0, false),
        Output::Hold => ("Hold", "", 0, false),
        Output::NoteRefusal => ("NoteRefusal", "", 0, false),
        Output::Report => ("Report", "", 0, false),
        Output::RenewByLeader => ("RenewByLeader", "", 0, false),
        Output::LookUpByLeader => ("LookUpByLeader", "", 0, false),
        Output::AskNodes => ("AskNodes", "", 0, false),
        Output::HaltIfDeleted => ("HaltIfDeleted", "", 0, false),
    };
    Builder::new().with("type", kind).with("name", name).with_value("ms", &time_ms(ms)).with("isSet", &is_set).build()
}

fn cursor(given: &JsValue) -> Result<Cursor, JsValue> {
    let last = last(given)?.unwrap_or(Bytes32::ZERO);
    Ok(Cursor { last, listed: unsigned(given, "listed")?, announced: unsigned(given, "announced")? })
}

fn cursor_object(Cursor { last, listed, announced }: Cursor) -> JsValue {
    let object = Builder::new().with("last", &last);
    object.with_value("listed", &time_ms(listed)).with_value("announced", &time_ms(announced)).build()
}

fn last(given: &JsValue) -> Result<Option<Bytes32>, JsValue> {
    member(given, "last").as_string().map(|id| digest(&id, "last")).transpose()
}

fn unknown_name() -> JsValue {
    bad_argument("the page and its worker are of different releases")
}
