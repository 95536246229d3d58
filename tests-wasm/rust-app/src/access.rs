//! Gives `rust-access.spec.ts` a connection that shows its failures.

use std::future::ready;

use futures_util::{StreamExt, TryStreamExt};
use remuda::wire::preimage::lane_id;
use remuda::wire::Bytes32;
use remuda::{Access, Callback, Command, Event, Item, Remuda};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen_futures::spawn_local;

use crate::{code, show};

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(js_name = onFailure)]
    fn on_failure(code: &str);
}

/// One connection through the page's own endpoint.
#[wasm_bindgen]
pub struct AccessApp(Remuda);

#[wasm_bindgen]
impl AccessApp {
    /// Without a token, the page's cookie signs the user in.
    pub async fn connect(token: Option<String>) -> Result<AccessApp, String> {
        let token = token.map(|token| Callback::new(move |()| ready(token.clone())));
        let remuda = Access { token, ..Access::default() }.connect("/access").await.map_err(code)?;
        spawn_local(remuda.events().for_each(|event| {
            if let Event::Failure(failure) = event {
                on_failure(&failure.code);
            }
            ready(())
        }));
        Ok(Self(remuda))
    }

    /// The connection's user.
    pub fn user(&self) -> String {
        self.0.user()
    }

    /// The id of a lane.
    pub fn lane(&self, name: &str) -> String {
        self.0.lane(name).to_string()
    }

    /// Stores an append.
    pub async fn queue(&self, lane: &str, text: &str) -> Result<(), String> {
        self.0.append(self.0.lane(lane), text).await.map(drop).map_err(code)
    }

    /// Appends, and waits until the record is durable.
    pub async fn put(&self, lane: &str, text: &str) -> Result<(), String> {
        let ticket = self.0.append(self.0.lane(lane), text).await.map_err(code)?;
        ticket.durable().await.map(drop).map_err(code)
    }

    /// Shows the records of a lane after an item number. The promise rejects if one names another lane.
    pub async fn follow(&self, lane: &str, after: u64) -> Result<(), String> {
        let lane = self.0.lane(lane);
        let mut items = self.0.subscribe_with_authors(&[lane], after);
        while let Some((item, _)) = items.try_next().await.map_err(code)? {
            let Item::Record(record) = item else { continue };
            if record.header.lane_id != lane {
                return Err("another lane".into());
            }
            show(&String::from_utf8_lossy(&record.payload.map_err(code)?));
        }
        Ok(())
    }

    /// Uses a lane as release 0.7.0 did, by the digest of a name that it had not composed.
    /// It appends `text`, reads it if `is_read`, and returns its item number.
    #[wasm_bindgen(js_name = putUncomposed)]
    pub async fn put_uncomposed(&self, nonce: &[u8], text: &str, is_read: bool) -> Result<u64, String> {
        let (client, nonce) = (self.0.client(), Bytes32(nonce.try_into().map_err(|_| "no nonce")?));
        client.commands.send(Command::CreateOnDemand(nonce));
        let lane = lane_id(&client.stream_id, &nonce);
        self.0.append(lane, text).await.map_err(code)?.durable().await.map_err(code)?;
        if !is_read {
            return Ok(0);
        }
        let mut items = self.0.subscribe(&[lane]);
        loop {
            match items.try_next().await.map_err(code)?.ok_or("no record")? {
                Item::Record(record) if record.payload.as_deref() == Ok(text.as_bytes()) => return Ok(record.number),
                _ => {}
            }
        }
    }

    /// Counts the unsent appends.
    pub async fn unsent(&self) -> Result<usize, String> {
        self.0.count_unsent().await.map_err(code)
    }
}
