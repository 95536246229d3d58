//! Delivery to the application: the default consumer, replay and history.

use std::rc::Rc;

use futures_util::lock::Mutex;
use js_sys::Array;
use remuda_client::Failure;
use remuda_position::topic::consumer::{
    end_lease, Consumer, DeliveryCursor, DeliveryError, DeliveryRefused, HandoffToken, Scope,
};
use remuda_position::topic::limits::{DEFAULT_CONSUMER_RENEWAL_MS, MAX_LOCAL_READ};
use remuda_position::topic::message::{delete, import};
use remuda_position::topic::reader::ReplayReader;
use remuda_wasm_js::object::Builder;
use remuda_wasm_js::options::digest;
use remuda_wasm_js::thrown::thrown;
use remuda_web::clock::{now_ms, random_bytes, sleep_until};
use remuda_wire::Bytes32;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;
use wasm_bindgen_futures::spawn_local;

use crate::from_js::{messages, scope};
use crate::store::Store;
use crate::to_js;
use crate::topics::Topics;

/// The default consumer of this tab, where it has the lease.
pub type DefaultConsumer = Rc<Mutex<Option<Held>>>;

pub struct Held {
    consumer: Consumer,
    owner: Bytes32,
    /// The delivery number that was handed over, and what acknowledges it.
    handed: Option<(u64, HandoffToken)>,
}

fn refused(error: DeliveryError) -> JsValue {
    thrown(&Failure::from(&error))
}

#[wasm_bindgen]
impl Topics {
    /// Becomes the default consumer of the database, for messages of these groups; of null, of every group. `is_alone` says that
    /// no page that lives is one: whoever has the lease was killed.
    ///
    /// # Errors
    /// Throws `delivery/already-active`; a `store/…`.
    pub async fn consume(&self, groups: JsValue, is_alone: bool) -> Result<(), JsValue> {
        let scope = scope(&groups)?;
        let owner = Bytes32(random_bytes().unwrap_or_default());
        let mut held = self.consumer.lock().await;
        if held.is_some() {
            return Err(refused(DeliveryRefused::AlreadyActive.into()));
        }
        if is_alone {
            end_lease(&self.store).await.map_err(|error| refused(error.into()))?;
        }
        let consumer = Consumer::acquire(&self.store, owner, scope, now_ms()).await.map_err(refused)?;
        *held = Some(Held { consumer, owner, handed: None });
        spawn_local(keep_lease(Rc::clone(&self.consumer), Rc::clone(&self.store), owner));
        Ok(())
    }

    /// The next message, after the one with the delivery number `acknowledged` is durably done; null when there is none yet.
    ///
    /// # Errors
    /// Throws `delivery/not-owner`, `delivery/token`; a `store/…`. Nothing was acknowledged.
    pub async fn next(&self, acknowledged: Option<u64>) -> Result<JsValue, JsValue> {
        let mut held = self.consumer.lock().await;
        let Held { consumer, handed, .. } = held.as_mut().ok_or_else(|| refused(DeliveryRefused::NotOwner.into()))?;
        let token = match (acknowledged, *handed) {
            (None, _) => None,
            (Some(number), Some((of, token))) if of == number => Some(token),
            (Some(_), _) => return Err(refused(DeliveryRefused::Token.into())),
        };
        let next = consumer.next(&self.store, token, |_| true, now_ms()).await.map_err(refused)?;
        *handed = next.as_ref().map(|next| (next.delivery.cursor.delivery_number.get(), next.token));
        Ok(next.map_or(JsValue::NULL, |next| to_js::delivery(&next.delivery)))
    }

    /// Wants messages of other groups from the next one on. No group's progress moves by it.
    ///
    /// # Errors
    /// Throws `delivery/not-owner`, `streaming/topic`.
    #[wasm_bindgen(js_name = setScope)]
    pub async fn set_scope(&self, groups: JsValue) -> Result<(), JsValue> {
        let scope = scope(&groups)?;
        let mut held = self.consumer.lock().await;
        held.as_mut().ok_or_else(|| refused(DeliveryRefused::NotOwner.into()))?.consumer.set_scope(scope);
        Ok(())
    }

    /// Is the default consumer no longer. What was handed over and not acknowledged comes again.
    pub async fn release(&self) {
        let held = self.consumer.lock().await.take();
        if let Some(held) = held {
            // What cannot be given up now ends by itself.
            drop(held.consumer.close(&self.store, now_ms()).await);
        }
    }

    /// Behind everything that is deliverable now: `{ databaseId, lastItem }`, the latter a delivery number.
    ///
    /// # Errors
    /// Throws a `store/…`.
    pub async fn standing(&self) -> Result<JsValue, JsValue> {
        let (_, cursor) = ReplayReader::history(&self.store, Scope::AllGroups).await.map_err(refused)?;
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
        let mut reader = ReplayReader::open(&self.store, cursor, scope(&groups)?).await.map_err(refused)?;
        let (messages, mut bytes) = (Array::new(), 0);
        for _ in 0..MAX_LOCAL_READ.rows {
            if bytes >= MAX_LOCAL_READ.bytes {
                break;
            }
            let Some(next) = reader.next(&self.store, |_| true, now_ms()).await.map_err(refused)? else { break };
            bytes += next.message.content.len();
            messages.push(&to_js::delivery(&next));
        }
        Ok(Builder::new().with_value("messages", &messages).with("after", &reader.position().get()).build())
    }

    /// Makes messages of an accepted history deliverable, each with its `group`; answers how many are new.
    ///
    /// # Errors
    /// Throws `misuse/argument`; a `store/…`.
    #[wasm_bindgen(js_name = importMessages)]
    pub async fn import_messages(&self, history: JsValue) -> Result<u32, JsValue> {
        let history = messages(&Builder::new().with("messages", &history).build(), None, None)?;
        let imported = import(&self.store, &history).await;
        let count = *imported.as_ref().unwrap_or(&0);
        self.written(imported.map(drop))?;
        Ok(u32::try_from(count).unwrap_or(u32::MAX))
    }

    /// Deletes a message: it is delivered and replayed no more, and no copy of it comes back.
    ///
    /// # Errors
    /// Throws `misuse/argument`; a `store/…`.
    #[wasm_bindgen(js_name = deleteMessage)]
    pub async fn delete_message(&self, id: &str) -> Result<(), JsValue> {
        self.written(delete(&self.store, &digest(id, "id")?).await)
    }
}

/// Renews the lease while its owner holds it.
async fn keep_lease(consumer: DefaultConsumer, store: Store, owner: Bytes32) {
    loop {
        sleep_until(now_ms().saturating_add(DEFAULT_CONSUMER_RENEWAL_MS)).await;
        let mut held = consumer.lock().await;
        match held.as_mut() {
            // What cannot be renewed is said by the next pull.
            Some(held) if held.owner == owner => drop(held.consumer.renew(&store, now_ms()).await),
            _ => break,
        }
    }
}
