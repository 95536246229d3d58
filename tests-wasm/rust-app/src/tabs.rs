//! Gives `rust-tabs.spec.ts` a connection's events, and the calls that need the leading tab.

use futures_util::StreamExt;
use remuda::{Access, Callback, Command, Event, Outcome};
use wasm_bindgen::prelude::wasm_bindgen;

use crate::{code, App};

#[wasm_bindgen]
extern "C" {
    fn note(event: &str);
}

#[wasm_bindgen]
impl App {
    /// Connects with a bearer token.
    #[wasm_bindgen(js_name = connectWithToken)]
    pub async fn connect_with_token(token: String) -> Result<App, String> {
        let token = Some(Callback::new(move |()| std::future::ready(token.clone())));
        Access { token, ..Access::default() }.connect("/access").await.map(Self).map_err(code)
    }

    /// Passes each event to `note`, until the connection ends.
    pub fn listen(&self) {
        wasm_bindgen_futures::spawn_local(self.0.events().for_each(async |event| match event {
            Event::Status(status) => note(&format!("{:?}", status.connection)),
            Event::Failure(failure) => note(&format!("{:?}: {}", failure.kind(), failure.code)),
            _ => {}
        }));
    }

    /// The connection and the number of unsent appends.
    pub fn status(&self) -> String {
        let status = self.0.status();
        format!("{:?} {}", status.connection, status.unsent)
    }

    /// Asks this tab's own engine for the stream's keys.
    #[wasm_bindgen(js_name = askEngine)]
    pub async fn ask_engine(&self) -> Result<bool, String> {
        let outcome = self.0.client().call(|id| Command::Archive(id, None)).await.map_err(code)?;
        Ok(matches!(outcome, Outcome::Archive(Ok(_))))
    }
}
