//! Sends: into the database first, then until their outcome is known.

use remuda_client::Failure;
use remuda_position::topic::outbox::{cancel, outbox, Stage, Unsent};
use remuda_position::topic::recent::Recent;
use remuda_position::topic::sending::{dismiss, enqueue, outcome, SendOutcome, SendRefused};
use remuda_wasm_js::object::Builder;
use remuda_wasm_js::thrown::{bad_argument, failure_object, store_error, thrown};
use remuda_web::clock::now_ms;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::from_js::topic;
use crate::topics::Topics;

#[wasm_bindgen]
impl Topics {
    /// Takes a message to be sent, durably; answers its number in its group.
    ///
    /// # Errors
    /// Throws `streaming/topic`; a `store/…`.
    pub async fn send(&self, group: &str, content: &[u8]) -> Result<u64, JsValue> {
        let number =
            enqueue(&Recent(&self.store), &topic(group)?, content).await.map_err(|error| store_error(&error))?;
        self.written(Ok(()))?;
        Ok(number)
    }

    /// The open and refused sends of a group: `[{ number, content, state, failure }]`.
    ///
    /// # Errors
    /// Throws `streaming/topic`; a `store/…`.
    pub async fn outbox(&self, group: &str) -> Result<js_sys::Array, JsValue> {
        let convert = |Unsent { number, content, stage }| {
            let (state, failure) = match stage {
                Stage::Waiting => ("waiting", JsValue::NULL),
                Stage::Sending => ("sending", JsValue::NULL),
                Stage::FollowUp => ("applied", JsValue::NULL),
                Stage::Refused(refusal) => ("refused", failure_object(&refusal.into(), now_ms())),
            };
            let entry = Builder::new().with("number", &number).with("content", content.as_slice());
            entry.with("state", state).with_value("failure", &failure).build()
        };
        let unsent = outbox(&self.store, &topic(group)?).await.map_err(|error| store_error(&error))?;
        Ok(unsent.into_iter().map(convert).collect())
    }

    /// Cancels a send that has no attempt. Returns whether it is cancelled.
    ///
    /// # Errors
    /// Throws `streaming/topic`; a `store/…`.
    pub async fn cancel(&self, group: &str, number: u64) -> Result<bool, JsValue> {
        let is_cancelled = cancel(&self.store, &topic(group)?, number).await.map_err(|error| store_error(&error))?;
        self.wake();
        Ok(is_cancelled)
    }

    /// Deletes the content of a refused send.
    ///
    /// # Errors
    /// Throws `streaming/topic`; a `store/…`.
    pub async fn dismiss(&self, group: &str, number: u64) -> Result<(), JsValue> {
        dismiss(&self.store, &topic(group)?, number).await.map_err(|error| store_error(&error))
    }

    /// Whether a message came back in order and was applied, and what follows it is published.
    ///
    /// # Errors
    /// Throws `send/backend-refused`, `send/processor-refused`, `send/cancelled`; `misuse/argument` for a number that `send` never
    /// gave; a `store/…`. With `is_final`, an open send throws `send/published-unconfirmed` or `send/unconfirmed`.
    #[wasm_bindgen(js_name = isConfirmed)]
    pub async fn is_confirmed(&self, group: &str, number: u64, is_final: bool) -> Result<bool, JsValue> {
        let group = topic(group)?;
        // A running engine reads the disk at each poll, so the recent rows show other tabs' writes too (STR-078).
        if self.is_running.get() && !is_final {
            match outcome(&Recent(&self.store), &group, number).await.map_err(|error| store_error(&error))? {
                SendOutcome::Confirmed => return Ok(true),
                SendOutcome::Open(_) => return Ok(false),
                SendOutcome::Unknown | SendOutcome::Refused(_) => {}
            }
        }
        match outcome(&self.store, &group, number).await.map_err(|error| store_error(&error))? {
            SendOutcome::Confirmed => Ok(true),
            SendOutcome::Unknown => Err(bad_argument(&format!(
                "This group has no send with `number` {number}. Pass the result of its `send`."
            ))),
            SendOutcome::Refused(refusal) => Err(thrown(&refusal.into())),
            SendOutcome::Open(_) if !is_final => Ok(false),
            SendOutcome::Open(Some(_)) => Err(thrown(&Failure::from(SendRefused::PublishedUnconfirmed))),
            SendOutcome::Open(None) => Err(thrown(&Failure::from(SendRefused::Unconfirmed))),
        }
    }
}
