//! Delivery to the application: the default consumer, replay and history.

use js_sys::Array;
use remuda::topics::DeliveryCursor;
use remuda_wasm_js::object::Builder;
use remuda_wasm_js::options::digest;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::from_js::{messages, scope};
use crate::to_js::{self, error};
use crate::topics::Topics;

#[wasm_bindgen]
impl Topics {
    /// Becomes the default consumer of the database, for messages of these groups; of null, of every group. `is_alone` says that
    /// no page that lives is one: whoever has the lease was killed.
    ///
    /// # Errors
    /// Throws `delivery/already-active`; a `store/…`.
    pub async fn consume(&self, groups: JsValue, is_alone: bool) -> Result<(), JsValue> {
        self.0.consume(scope(&groups)?, is_alone).await.map_err(error)
    }

    /// The next message, after the one with the delivery number `acknowledged` is durably done; null when there is none yet.
    ///
    /// # Errors
    /// Throws `delivery/not-owner`, `delivery/token`; a `store/…`. Nothing was acknowledged.
    pub async fn next(&self, acknowledged: Option<u64>) -> Result<JsValue, JsValue> {
        let next = self.0.next_message(acknowledged).await.map_err(error)?;
        Ok(next.as_ref().map_or(JsValue::NULL, to_js::delivery))
    }

    /// Wants messages of other groups from the next one on. No group's progress moves by it.
    ///
    /// # Errors
    /// Throws `delivery/not-owner`, `streaming/topic`.
    #[wasm_bindgen(js_name = setScope)]
    pub async fn set_scope(&self, groups: JsValue) -> Result<(), JsValue> {
        self.0.set_scope(scope(&groups)?).await.map_err(error)
    }

    /// Is the default consumer no longer. What was handed over and not acknowledged comes again.
    pub async fn release(&self) {
        self.0.release().await;
    }

    /// Behind everything that is deliverable now: `{ databaseId, lastItem }`, the latter a delivery number.
    ///
    /// # Errors
    /// Throws a `store/…`.
    pub async fn standing(&self) -> Result<JsValue, JsValue> {
        let cursor = self.0.cursor().await.map_err(error)?;
        let standing = Builder::new().with("databaseId", &cursor.database_id);
        Ok(standing.with("lastItem", &cursor.delivery_number.get()).build())
    }

    /// Retained messages strictly after a cursor, a batch of them: `{ messages, after }`, the latter where to go on. It moves
    /// nothing and owns nothing.
    ///
    /// # Errors
    /// Throws `delivery/cursor-database`, `delivery/cursor-range`; a `store/…`.
    pub async fn replay(&self, database_id: &str, after: u64, groups: JsValue) -> Result<JsValue, JsValue> {
        let cursor = DeliveryCursor::kept(digest(database_id, "databaseId")?, after);
        let (page, after) = self.0.replay_page(scope(&groups)?, cursor).await.map_err(error)?;
        let messages: Array = page.iter().map(to_js::delivery).collect();
        Ok(Builder::new().with_value("messages", &messages).with("after", &after.get()).build())
    }

    /// Makes messages of an accepted history deliverable, each with its `group`; answers how many are new.
    ///
    /// # Errors
    /// Throws `misuse/argument`; a `store/…`.
    #[wasm_bindgen(js_name = importMessages)]
    pub async fn import_messages(&self, history: JsValue) -> Result<u32, JsValue> {
        let history = messages(&Builder::new().with("messages", &history).build(), None, None)?;
        let count = self.0.import_messages(&history).await.map_err(error)?;
        Ok(u32::try_from(count).unwrap_or(u32::MAX))
    }

    /// Deletes a message: it is delivered and replayed no more, and no copy of it comes back.
    ///
    /// # Errors
    /// Throws `misuse/argument`; a `store/…`.
    #[wasm_bindgen(js_name = deleteMessage)]
    pub async fn delete_message(&self, id: &str) -> Result<(), JsValue> {
        self.0.delete_message(digest(id, "id")?).await.map_err(error)
    }
}
