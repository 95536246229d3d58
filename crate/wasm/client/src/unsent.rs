//! The export of the user's own messages. `pkg/src/cbqs/messages/unsent.ts` has its types.

use js_sys::Array;
use remuda::messages::unsent::{Change, Content};
use remuda_position::outbox::HEAD;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::client::Client;
use crate::object::{number, time_ms, Builder};
use crate::thrown::store_error;

#[wasm_bindgen(wasm_bindgen_futures = crate::promise)]
impl Client {
    /// Resolves to an `OwnChange` for each change of the outbox since the last call. Calls must not overlap.
    /// With `only_new`, it reads only the entries that were added since.
    ///
    /// # Errors
    /// Throws a `store/…`.
    #[wasm_bindgen(js_name = ownChanges)]
    pub async fn own_changes(&self, only_new: bool) -> Result<Array, JsValue> {
        let (outbox, rows) = self.open_outbox(false)?;
        let after = if only_new { self.2.borrow().last_number() } else { HEAD };
        let listed = outbox.list(&rows, after, usize::MAX).await.map_err(|error| store_error(&error))?;
        let entries: Vec<_> = listed.iter().collect();
        let changes =
            self.2.borrow_mut().update_after(after, &entries, self.0.keyring().as_deref(), self.0.authors().is_some());
        let objects = Array::new();
        for change in changes {
            let ((hold, entry), content) = match change {
                Change::Gone(entry) => {
                    objects.push(&Builder::new().with("gone", &entry).build());
                    continue;
                }
                Change::Open(row, content) => (row, content),
                Change::Durable(row) => (row, None),
            };
            let mut object = Builder::new().with_value("outbox", &self.listed(hold.as_ref(), entry));
            if let Some(Content { bytes, fingerprint, created_at_ms }) = content {
                object = object
                    .with("content", &bytes[..])
                    .with_value("fingerprint", &number(fingerprint))
                    .with_value("createdAtMs", &time_ms(created_at_ms));
            }
            objects.push(&object.build());
        }
        Ok(objects)
    }
}
