//! A subscription's history backwards: the stored records, and the provider's where those end.

use js_sys::Array;
use remuda::authors::Patience;
use remuda::{Before, Lack};
use remuda_client::SubscriptionSpec;
use remuda_position::PositionKey;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::client::Client;
use crate::object::{Builder, ToJs};
use crate::options::{asked_for, digest, AskedFor};
use crate::page;
use crate::thrown::{bad_argument, thrown, thrown_finding};

#[wasm_bindgen(wasm_bindgen_futures = crate::promise)]
impl Client {
    /// `{ page, lack }`: the stored items before the one with `number`, back to `count` records, oldest first.
    ///
    /// # Errors
    /// Throws `misuse/argument`, a `store/…`.
    #[wasm_bindgen(js_name = readBefore)]
    pub async fn read_before(&self, key: String, number: i64, count: usize) -> Result<JsValue, JsValue> {
        let wanted = Before { key: PositionKey(digest(&key, "key")?), number, count };
        let mut found = self.0.read_before(wanted, Patience::WhileOnline).await.map_err(|it| thrown(&it))?;
        found.items.reverse();
        let lack = found.lack.map(|lack| match lack {
            Lack::Earlier => "earlier".to_js(),
            Lack::Gone => "gone".to_js(),
            Lack::Hole(number) => number.to_js(),
        });
        let page: Array = page::pack_numbered(&found.items, &self.0);
        Ok(Builder::new().with_value("page", &page).with("lack", &lack).build())
    }

    /// Stores about `count` more records before a subscription's first. False if the provider has none. By the owner.
    ///
    /// # Errors
    /// Those of [`remuda::Client::load_earlier`].
    #[wasm_bindgen(js_name = loadEarlier)]
    pub async fn load_earlier(&self, spec: JsValue, count: u32) -> Result<bool, JsValue> {
        let (key, lanes) = self.subscription(&spec)?;
        self.0.load_earlier_with_evidence(key, &lanes, count).await.map_err(|finding| thrown_finding(&finding))
    }

    /// Stores about `count` more records at the end of a hole. By the owner.
    ///
    /// # Errors
    /// Those of [`remuda::Client::load_earlier`], and `client/position-rolled-back`.
    #[wasm_bindgen(js_name = fillHole)]
    pub async fn fill_hole(&self, spec: JsValue, hole: u64, count: u32) -> Result<(), JsValue> {
        let (key, lanes) = self.subscription(&spec)?;
        self.0.fill_hole(key, &lanes, hole, count).await.map_err(|finding| thrown_finding(&finding))
    }
}

impl Client {
    pub(crate) fn subscription(&self, spec: &JsValue) -> Result<(PositionKey, SubscriptionSpec), JsValue> {
        let AskedFor::Subscription(lanes) = asked_for(spec)? else { return Err(bad_argument("a tail has no proofs")) };
        Ok((self.position_key(&lanes, spec)?, lanes))
    }
}
