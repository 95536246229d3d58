//! The application's own functions as a processor: called inside the attempt, in the worker, and answered at once.

use std::cell::Cell;

use js_sys::{Array, Function};
use remuda_client::Failure;
use remuda_streaming::{SequenceId, Topic};
use remuda_topics::position::processor::{
    Applied, Attempt, Block, IdentityReference, Join, JoinAnchor, Outcome, Preparation, PrepareRefused, Prepared,
    Processor, RejectionReason,
};
use remuda_topics::position::sending::MAX_FOLLOW_UP;
use remuda_wasm_js::object::{Builder, ToJs};
use remuda_wasm_js::options::{bytes, flag, function, member, optional, optional_text, text, unsigned};
use remuda_wasm_js::source::{failure_event, tell};
use remuda_wasm_js::thrown::bad_argument;
use remuda_wire::{Bytes32, Remedy};
use wasm_bindgen::{JsCast, JsValue};

use crate::from_js::{messages, topic};
use crate::to_js::hexadecimal;

/// `process` and `prepare` of the application.
#[derive(Clone, Debug)]
pub struct JsProcessor {
    process: Function,
    prepare: Option<Function>,
    strict: Option<Strict>,
    on_event: Function,
    /// The `destination` of the latest unresolved pointer.
    destination: Cell<Option<Topic>>,
}

/// The further functions of a strict processor.
#[derive(Clone, Debug)]
struct Strict {
    holds: Function,
    rejoin: Function,
    can_batch: Function,
}

impl Strict {
    fn new(strict: &JsValue) -> Result<Self, JsValue> {
        Ok(Self {
            holds: function(strict, "holds")?,
            rejoin: function(strict, "rejoin")?,
            can_batch: function(strict, "canBatch")?,
        })
    }
}

impl JsProcessor {
    /// Takes them from the options.
    pub fn new(options: &JsValue) -> Result<Self, JsValue> {
        let prepare = optional(options, "prepare").map(|_| function(options, "prepare")).transpose()?;
        let strict = optional(options, "strict").as_ref().map(Strict::new).transpose()?;
        Ok(Self {
            process: function(options, "process")?,
            prepare,
            strict,
            on_event: function(options, "onEvent")?,
            destination: Cell::new(None),
        })
    }

    /// What it threw, or answered that is no answer: the envelope waits, and somebody is told.
    fn failed(&self, thrown: &JsValue) {
        let words = thrown.dyn_ref::<js_sys::Error>().map(|error| String::from(error.message()));
        let meaning = words
            .or_else(|| thrown.as_string())
            .unwrap_or_else(|| "The processor threw a value without a message. Throw an `Error`.".to_owned());
        let code = "processor/failed".to_owned();
        let failure = Failure { code, remedy: Remedy::Retry, rule: "STR-074".to_owned(), meaning };
        tell(&self.on_event, &failure_event(&failure));
    }

    /// `None` without `prepare`, and for work that a strict processor drops because it has become needless.
    fn call_prepare(&self, preparation: &Preparation<'_>) -> Result<Option<Prepared>, JsValue> {
        let Some(prepare) = &self.prepare else { return Ok(None) };
        let answer = prepare.call1(&JsValue::UNDEFINED, &to_preparation(preparation))?;
        (!answer.is_null() || !self.is_strict()).then(|| prepared(&answer)).transpose()
    }

    fn call_process(&self, envelope: Builder, attempt: &Attempt<'_>) -> Outcome {
        let answered = self.process.call1(&JsValue::UNDEFINED, &envelope.build()).and_then(|answer| {
            let outcome = outcome(&answer, attempt)?;
            if matches!(outcome, Outcome::Blocked(Block::UnresolvedPointer)) {
                let destination = optional_text(&answer, "destination")?;
                self.destination.set(destination.as_deref().map(topic).transpose()?);
            }
            Ok(outcome)
        });
        answered.unwrap_or_else(|thrown| {
            self.failed(&thrown);
            Outcome::Retry
        })
    }
}

impl Processor for JsProcessor {
    fn process(&self, attempt: &Attempt<'_>) -> Outcome {
        self.call_process(to_envelope(attempt), attempt)
    }

    fn destination(&self, _pointer: &Attempt<'_>) -> Option<Topic> {
        self.destination.take()
    }

    fn process_pointee(&self, pointer: &Attempt<'_>, pointee: &Attempt<'_>) -> Outcome {
        let envelope = to_envelope(pointer).with_value("pointee", &to_envelope(pointee).build());
        self.call_process(envelope, pointer)
    }

    fn prepare(&self, preparation: &Preparation<'_>) -> Result<Prepared, PrepareRefused> {
        let answered = self.call_prepare(preparation);
        answered.inspect_err(|thrown| self.failed(thrown)).ok().flatten().ok_or(PrepareRefused)
    }

    fn prepare_ahead(&self, preparation: &Preparation<'_>) -> Option<Prepared> {
        // `prepare` reports the error when the send is the first one.
        self.call_prepare(preparation).ok().flatten()
    }

    fn can_batch(&self, prepared: &Prepared) -> bool {
        let Some(Strict { can_batch, .. }) = &self.strict else { return prepared.is_self_contained() };
        let answer = can_batch.call1(&JsValue::UNDEFINED, &prepared.staged.as_slice().to_js());
        answer.inspect_err(|thrown| self.failed(thrown)).is_ok_and(|answer| answer.is_truthy())
    }

    fn is_strict(&self) -> bool {
        self.strict.is_some()
    }

    fn holds(&self, preparation: &Preparation<'_>) -> bool {
        let Some(Strict { holds, .. }) = &self.strict else { return false };
        let answer = holds.call1(&JsValue::UNDEFINED, &to_preparation(preparation));
        // `prepare` meets the same error, and refuses the send.
        answer.is_ok_and(|answer| answer.is_truthy())
    }

    fn rejoin(&self, join: &Join, stored: &[u8]) -> Option<Result<Vec<u8>, RejectionReason>> {
        let Strict { rejoin, .. } = self.strict.as_ref()?;
        let answer = rejoin.call2(&JsValue::UNDEFINED, &join.state.as_slice().to_js(), &stored.to_js());
        let answer = answer.inspect_err(|thrown| self.failed(thrown)).ok().filter(|answer| !answer.is_null())?;
        Some(match answer.as_string().as_deref() {
            Some("stale") => Err(RejectionReason::StaleWelcome),
            Some(_) => Err(RejectionReason::ConflictingWelcome),
            None => Ok(js_sys::Uint8Array::new(&answer).to_vec()),
        })
    }
}

fn to_envelope(attempt: &Attempt<'_>) -> Builder {
    let identity = |(reference, state): &(IdentityReference, Vec<u8>)| {
        Builder::new()
            .with("inbox", &hexadecimal(&reference.inbox))
            .with("at", &reference.at.get())
            .with("state", state.as_slice())
            .build()
    };
    Builder::new()
        .with("topic", &hexadecimal(&attempt.topic))
        .with("kind", attempt.topic.kind().name())
        .with("sequenceId", &attempt.sequence_id.get())
        .with_value("payload", &attempt.payload().map_or(JsValue::NULL, |payload| payload.to_js()))
        .with("envelope", attempt.envelope)
        .with("messageHash", &Bytes32(*attempt.message_hash))
        .with_value("state", &attempt.state.map_or(JsValue::NULL, ToJs::to_js))
        .with_value("own", &attempt.own.map_or(JsValue::NULL, ToJs::to_js))
        .with_value("identities", &attempt.identities.iter().map(identity).collect::<Array>())
}

fn to_preparation(preparation: &Preparation<'_>) -> JsValue {
    Builder::new()
        .with("group", &hexadecimal(&preparation.group))
        .with("number", &preparation.number)
        .with("epoch", &preparation.epoch)
        .with_value("state", &preparation.state.map_or(JsValue::NULL, ToJs::to_js))
        .with("content", preparation.content)
        .build()
}

fn outcome(answer: &JsValue, attempt: &Attempt<'_>) -> Result<Outcome, JsValue> {
    let default_id = Some(Bytes32(*attempt.message_hash));
    let epoch = || optional(answer, "epoch").map_or(Ok(0), |_| unsigned(answer, "epoch"));
    Ok(match text(answer, "outcome")?.as_str() {
        "applied" => (if flag(answer, "isInterim") { Outcome::Interim } else { Outcome::Applied })(Applied {
            state: bytes(answer, "state")?,
            epoch: epoch()?,
            messages: messages(answer, Some(attempt.topic), default_id)?,
            removes_us: flag(answer, "removesUs"),
            follow_up: follow_up(answer)?,
        }),
        "joined" => {
            let group = topic(&text(answer, "group")?)?;
            let anchor = match optional(answer, "anchor") {
                Some(_) => JoinAnchor::At(place(answer, "anchor")?),
                None => JoinAnchor::InitialState,
            };
            let messages = messages(answer, Some(group), default_id)?;
            Outcome::Joined(Join { group, anchor, epoch: epoch()?, state: bytes(answer, "state")?, messages })
        }
        "rejected" => {
            let reason = member(answer, "reason").as_f64().filter(|reason| (0.0..=65_535.0).contains(reason));
            let reason = reason.ok_or_else(|| bad_argument("`reason` must be a number from 0 to 65,535"))?;
            #[expect(clippy::as_conversions, reason = "the only way from a float, exact in this range")]
            let reason = RejectionReason::Validation(reason as u16);
            match optional(answer, "recordedState") {
                Some(_) => Outcome::RejectedWithState(reason, bytes(answer, "recordedState")?),
                None => Outcome::Rejected(reason),
            }
        }
        "blocked" => Outcome::Blocked(match text(answer, "on")?.as_str() {
            "identity" => {
                let inbox = topic(&text(answer, "inbox")?)?;
                Block::Identity(IdentityReference { inbox, at: place(answer, "at")? })
            }
            "missing-state" => Block::MissingState,
            "unsupported" => Block::Unsupported,
            "unresolved-pointer" => Block::UnresolvedPointer,
            _ => {
                return Err(bad_argument(
                    "`on` must be \"identity\", \"missing-state\", \"unsupported\" or \"unresolved-pointer\"",
                ))
            }
        }),
        "retry" => Outcome::Retry,
        _ => {
            return Err(bad_argument(
                "`outcome` must be \"applied\", \"joined\", \"rejected\", \"blocked\" or \"retry\"",
            ))
        }
    })
}

fn place(answer: &JsValue, name: &str) -> Result<SequenceId, JsValue> {
    SequenceId::of_row(unsigned(answer, name)?)
        .map_err(|_| bad_argument(&format!("`{name}` must be a sequence id from 1 to 2^63 - 1")))
}

fn prepared(answer: &JsValue) -> Result<Prepared, JsValue> {
    let optional_bytes = |name| optional(answer, name).map_or(Ok(Vec::new()), |_| bytes(answer, name));
    Ok(Prepared {
        data: bytes(answer, "data")?,
        sender_hmac: optional_bytes("senderHmac")?,
        should_push: flag(answer, "shouldPush"),
        staged: optional_bytes("staged")?,
        signature: optional_bytes("signature")?,
        state: optional(answer, "state").map(|_| bytes(answer, "state")).transpose()?,
        follow_up: follow_up(answer)?.unwrap_or_default(),
    })
}

fn follow_up(answer: &JsValue) -> Result<Option<Vec<Vec<u8>>>, JsValue> {
    let Some(list) = optional(answer, "followUp") else { return Ok(None) };
    let list = list.dyn_into::<Array>().ok().filter(|list| list.iter().len() <= MAX_FOLLOW_UP);
    let list = list.ok_or_else(|| bad_argument("`followUp` must be an array of at most 1,000 ClientEnvelopes"))?;
    Ok(Some(list.iter().map(|envelope| js_sys::Uint8Array::new(&envelope).to_vec()).collect()))
}
