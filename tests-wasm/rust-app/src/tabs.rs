//! Gives `rust-tabs.spec.ts` a connection's events, and the calls that need the leading tab.

use futures_util::StreamExt;
use remuda::wire::chain::DeliveryClass;
use remuda::wire::grant::StreamGrant;
use remuda::wire::{Bytes32, Canonical, Signature};
use remuda::{
    Access, Addresses, Callback, ChainNodes, Command, Config, Credentials, Event, Outcome, PlainLoopback, Remuda,
    Storage,
};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::{code, App};

#[wasm_bindgen]
extern "C" {
    fn note(event: &str);
    /// Resolves to a string with one character for each byte of the signature.
    async fn sign(digest: Vec<u8>) -> JsValue;
}

#[wasm_bindgen]
impl App {
    /// Connects with a bearer token.
    #[wasm_bindgen(js_name = connectWithToken)]
    pub async fn connect_with_token(token: String) -> Result<App, String> {
        let token = Some(Callback::new(move |()| std::future::ready(token.clone())));
        Access { token, ..Access::default() }.connect("/access").await.map(Self).map_err(code)
    }

    /// Opens a plain standard stream with the page's own grant and key.
    pub async fn open(grant: Vec<u8>, node: String, endpoint: String) -> Result<App, String> {
        let grant = StreamGrant::from_bytes(&grant).map_err(|_| "not a grant")?;
        let nodes = ChainNodes::new(vec![node], None).ok_or("not a node")?;
        let sign = Callback::new(async |digest: Bytes32| {
            let signature = sign(digest.0.to_vec()).await.as_string()?;
            let bytes: Option<Vec<u8>> = signature.chars().map(|it| it.try_into().ok()).collect();
            Signature::from_bytes(&bytes?).ok()
        });
        let config = Config {
            context: grant.context,
            stream_id: grant.stream_id,
            addresses: Addresses::new(nodes, vec![endpoint], PlainLoopback::Allow).map_err(|it| it.to_string())?,
            credentials: Credentials { grant, sign, renew_grant: None },
            storage: Storage::Durable { database: "own".into(), user: "alice".into(), may_adopt: false },
            keyring: None,
            key_stream: None,
            void_appends: Default::default(),
            stale_appends: Default::default(),
        };
        Remuda::open(config, DeliveryClass::Standard).await.map(Self).map_err(code)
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
