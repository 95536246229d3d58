//! A WebSocket without a network.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

use futures_channel::mpsc::{unbounded, UnboundedReceiver, UnboundedSender};
use futures_util::StreamExt;
use js_sys::{Function, Uint8Array};
use remuda_provider::snapshots::PresenceLink;
use remuda_provider::stream::Endpoint;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;
use wasm_bindgen_futures::spawn_local;

/// The client's end. Freeing it closes it.
#[wasm_bindgen]
pub struct Connection(UnboundedSender<Vec<u8>>);

#[wasm_bindgen]
impl Connection {
    /// Takes one binary message.
    pub fn send(&self, message: Vec<u8>) {
        // Whoever speaks into a closed connection is told of its end.
        let _ = self.0.unbounded_send(message);
    }
}

/// Serves a connection until either side ends it. `code` is what it ends with when the provider does.
pub fn open(endpoint: Arc<dyn Endpoint>, code: Rc<Cell<u16>>, told: Function) -> Connection {
    let (sender, messages) = unbounded();
    spawn_local(async move {
        let tell = |what: &JsValue| {
            let _ = told.call1(&JsValue::UNDEFINED, what);
        };
        let ended = converse(&*endpoint, messages, |frame| tell(&Uint8Array::from(frame).into())).await;
        tell(&JsValue::from(ended.unwrap_or_else(|| code.get())));
    });
    Connection(sender)
}

/// Answers the code that it closes with; `None` when the provider is what ends.
async fn converse(
    endpoint: &dyn Endpoint,
    mut messages: UnboundedReceiver<Vec<u8>>,
    tell: impl Fn(&[u8]),
) -> Option<u16> {
    let mut connection = PresenceLink::new(endpoint);
    loop {
        let frames = tokio::select! {
            message = messages.next() => match connection.take(vec![message?]).await {
                Ok(Ok(frames)) => frames,
                Ok(Err((code, _))) => return Some(code),
                Err(_) => return Some(1011),
            },
            frames = connection.ready() => frames.ok().filter(|frames| !frames.is_empty())?,
        };
        frames.iter().for_each(|frame| tell(frame));
    }
}
