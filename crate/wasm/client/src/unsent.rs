//! Gives the outbox to the lists of messages. `pkg/src/cbqs/worker/outbox-watch.ts` calls it.

use js_sys::Array;
use remuda_position::outbox::hold::Hold;
use remuda_position::outbox::{DurableAppend, HEAD};
use remuda_wire::record::{FastRecordId, RecordId, StandardRecordId};
use remuda_wire::ProviderEpoch;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::calls::{call, settled};
use crate::client::Client;
use crate::object::ToJs;
use crate::options::{digest, member, text, unsigned};
use crate::thrown::thrown;

#[wasm_bindgen(wasm_bindgen_futures = crate::promise)]
impl Client {
    /// Reads the outbox for the lists. With `only_new`, it reads only the entries that were added since the last call.
    /// `watch.listedPages` chooses among the unconfirmed pages that hold entries. Calls must not overlap.
    /// Resolves to whether the lists have a failed entry.
    ///
    /// # Errors
    /// Throws a `store/…`.
    #[wasm_bindgen(js_name = readOwn)]
    pub async fn read_own(&self, only_new: bool, watch: JsValue) -> Result<bool, JsValue> {
        let after = if only_new { self.0.own_messages().last_number() } else { HEAD };
        let mut listing = self.0.list_own(after).await.map_err(|failure| thrown(&failure))?;
        let page_of = |hold: &Option<Hold>| match hold {
            Some(Hold::Unconfirmed(page)) => Some(page.to_js()),
            _ => None,
        };
        let pages: Array = listing.iter().filter_map(|(hold, _)| page_of(hold)).collect();
        if pages.length() > 0 {
            let listed = Array::from(&settled(call(&watch, "listedPages", &[&pages])).await?);
            listing.retain(|(hold, _)| page_of(hold).is_none_or(|page| listed.includes(&page, 0)));
        }
        self.0.update_own(after, listing);
        Ok(self.0.own_messages().has_failed())
    }

    /// Takes the `append` event of a durable entry.
    ///
    /// # Errors
    /// Throws `misuse/argument`.
    #[wasm_bindgen(js_name = noteDurable)]
    pub fn note_durable(&self, event: &JsValue) -> Result<(), JsValue> {
        let record = member(event, "record");
        let (provider_epoch, sequence) = (ProviderEpoch, unsigned(&record, "sequence")?);
        let record_id = match u64::try_from(member(&record, "brokerEpoch")) {
            Ok(broker_epoch) => RecordId::Fast(FastRecordId { provider_epoch, broker_epoch, sequence }),
            Err(_) => RecordId::Standard(StandardRecordId { provider_epoch, sequence }),
        };
        let durable = DurableAppend { record_id, evidence: digest(&text(&record, "evidence")?, "evidence")? };
        let message_id = digest(&text(event, "messageId")?, "messageId")?;
        self.0.own_messages().note_durable(unsigned(event, "entry")?, message_id, durable);
        Ok(())
    }
}
