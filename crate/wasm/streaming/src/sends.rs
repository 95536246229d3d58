//! Sends: into the database first, then until their outcome is known.

use remuda_client::Failure;
use remuda_position::topic::limits::{ACTIVE_DATABASE_POLL_INTERVAL_MS, BARRIER_TIMEOUT_MS};
use remuda_position::topic::sending::{dismiss, enqueue, outcome, queued, SendOutcome, SendRefused};
use remuda_wasm_js::object::Builder;
use remuda_wasm_js::thrown::{bad_argument, store_error, thrown};
use remuda_web::clock::{now_ms, sleep_until};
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
        let number = enqueue(&self.store, &topic(group)?, content).await.map_err(|error| store_error(&error))?;
        self.written(Ok(()))?;
        Ok(number)
    }

    /// The sends of a group that are not applied or refused yet: `[{ number, content }]`.
    ///
    /// # Errors
    /// Throws `streaming/topic`; a `store/…`.
    pub async fn queued(&self, group: &str) -> Result<js_sys::Array, JsValue> {
        let queued = queued(&self.store, &topic(group)?).await.map_err(|error| store_error(&error))?;
        Ok(queued
            .iter()
            .map(|(number, content)| Builder::new().with("number", number).with("content", content.as_slice()).build())
            .collect())
    }

    /// Waits until a message came back in order and was applied, and what follows it is published.
    ///
    /// # Errors
    /// Throws `send/published-unconfirmed` or `send/unconfirmed` when time runs out: it stays what is sent, and waiting again is
    /// all there is to do; `send/backend-refused`, `send/processor-refused`; `misuse/argument` for a number that `send` never gave; a `store/…`.
    pub async fn confirmed(&self, group: &str, number: u64, timeout_ms: Option<u32>) -> Result<(), JsValue> {
        let group = topic(group)?;
        let deadline_ms = now_ms().saturating_add(timeout_ms.map_or(BARRIER_TIMEOUT_MS, u64::from));
        loop {
            let refused = match outcome(&self.store, &group, number).await.map_err(|error| store_error(&error))? {
                SendOutcome::Confirmed => return Ok(()),
                SendOutcome::Unknown => {
                    let meaning =
                        format!("This group has no send with `number` {number}. Pass the result of its `send`.");
                    return Err(bad_argument(&meaning));
                }
                SendOutcome::Refused(refusal) => {
                    dismiss(&self.store, &group, number).await.map_err(|error| store_error(&error))?;
                    return Err(thrown(&refusal.into()));
                }
                SendOutcome::Open(published) if now_ms() >= deadline_ms => match published {
                    Some(_) => SendRefused::PublishedUnconfirmed,
                    None => SendRefused::Unconfirmed,
                },
                SendOutcome::Open(_) => {
                    sleep_until(now_ms().saturating_add(ACTIVE_DATABASE_POLL_INTERVAL_MS).min(deadline_ms)).await;
                    continue;
                }
            };
            return Err(thrown(&Failure::from(refused)));
        }
    }
}
