//! Sends: into the database first, then until their outcome is known.

use remuda::topics::{Stage, Unsent};
use remuda_wasm_js::object::Builder;
use remuda_wasm_js::thrown::failure_object;
use remuda_web::clock::now_ms;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::from_js::topic;
use crate::to_js::error;
use crate::topics::Topics;

#[wasm_bindgen]
impl Topics {
    /// Takes a message to be sent, durably; answers its number in its group.
    ///
    /// # Errors
    /// Throws `streaming/topic`; a `store/…`.
    pub async fn send(&self, group: &str, content: &[u8]) -> Result<u64, JsValue> {
        self.0.send(topic(group)?, content).await.map_err(error)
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
        let unsent = self.0.outbox(topic(group)?).await.map_err(error)?;
        Ok(unsent.into_iter().map(convert).collect())
    }

    /// Cancels a send that has no attempt. Returns whether it is cancelled.
    ///
    /// # Errors
    /// Throws `streaming/topic`; a `store/…`.
    pub async fn cancel(&self, group: &str, number: u64) -> Result<bool, JsValue> {
        self.0.cancel(topic(group)?, number).await.map_err(error)
    }

    /// Deletes the content of a refused send.
    ///
    /// # Errors
    /// Throws `streaming/topic`; a `store/…`.
    pub async fn dismiss(&self, group: &str, number: u64) -> Result<(), JsValue> {
        self.0.dismiss(topic(group)?, number).await.map_err(error)
    }

    /// Whether a message came back in order and was applied, and what follows it is published.
    ///
    /// # Errors
    /// Throws `send/backend-refused`, `send/processor-refused`, `send/cancelled`; `misuse/argument` for a number that `send` never
    /// gave; a `store/…`. With `is_final`, an open send throws `send/published-unconfirmed` or `send/unconfirmed`.
    #[wasm_bindgen(js_name = isConfirmed)]
    pub async fn is_confirmed(&self, group: &str, number: u64, is_final: bool) -> Result<bool, JsValue> {
        self.0.is_confirmed(topic(group)?, number, is_final).await.map_err(error)
    }
}
