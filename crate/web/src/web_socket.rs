//! One WebSocket: messages within a bound, and one word on how it ended.
//!
//! ```text
//! open ──▶ Opened ──▶ (Message | Text)* ──▶ Ended(why)         dropped: closed, and nothing more is told
//!   └──────────────────────────────────────▲
//! ```
//! A browser does not say why a connection could not be opened: it is 1006, as when one breaks.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use futures_util::StreamExt;
use gloo_net::websocket::futures::WebSocket;
use gloo_net::websocket::{Message, WebSocketError};
use js_sys::{ArrayBuffer, JsString, Uint8Array};
use remuda_session::TransportError;
use remuda_wire::bound;
use wasm_bindgen::JsCast;
use wasm_bindgen_futures::spawn_local;
use web_sys::{Event, MessageEvent};

use crate::dial::Endpoint;
use crate::event::Listener;
use crate::network::{self, Watchdog};

/// How long a connection may take to open.
const OPEN_TIMEOUT_MS: u64 = 15_000;

/// What a connection tells, in order.
#[derive(Debug, PartialEq, Eq)]
pub enum SocketEvent {
    /// It is open.
    Opened,
    /// One binary message of at most [`bound::MAX_WIRE_FRAME_BYTES`] bytes.
    Message(Vec<u8>),
    /// One text message of at most as many UTF-16 units.
    Text(String),
    /// It ended, or was never opened. Nothing comes after.
    Ended(TransportError),
}

/// A connection. Dropping it closes it.
pub struct Socket {
    socket: web_sys::WebSocket,
    told: Rc<Teller>,
    watchdog: Rc<Watchdog>,
    /// How long the open connection may be silent. Without a limit, its user times it.
    silence_ms: Rc<Cell<Option<u64>>>,
}

impl Socket {
    /// Begins to open a connection; `told` learns what becomes of it.
    ///
    /// # Errors
    /// [`TransportError::Other`] where the browser refuses even to try; [`TransportError::Http`] during a `Retry-After`.
    pub fn open(endpoint: &Endpoint, told: impl FnMut(SocketEvent) + 'static) -> Result<Self, TransportError> {
        if network::retry_at_ms(endpoint).is_some() {
            return Err(TransportError::Http { status: 429 });
        }
        let socket = web_sys::WebSocket::new(endpoint.as_str()).map_err(|_| TransportError::Other)?;
        let told = Rc::new(Teller(RefCell::new(Some(Box::new(told)))));
        let [expired, opened, refused, heard] = [(); 4].map(|()| Rc::clone(&told));
        let watchdog = Watchdog::start(
            OPEN_TIMEOUT_MS,
            Rc::new(move || expired.tell(SocketEvent::Ended(TransportError::Timeout))),
        );
        let opening = Rc::clone(&watchdog);
        let listeners = [
            Listener::new(&socket, "open", move |_| {
                opening.reset(None);
                opened.tell(SocketEvent::Opened);
            }),
            // Runs before gloo-net's listener, which copies a message of any size into wasm memory.
            Listener::new(&socket, "message", move |event| {
                if !is_within_bound(&event) {
                    refused.tell(SocketEvent::Ended(TransportError::Message));
                    // Node's `ws` package has events of its own class.
                    event.dyn_ref::<Event>().into_iter().for_each(Event::stop_immediate_propagation);
                }
            }),
        ];
        let mut messages = WebSocket::try_from(socket.clone()).map_err(|_| TransportError::Other)?;
        let silence_ms = Rc::new(Cell::new(None));
        let connection = Self { socket, told, watchdog: Rc::clone(&watchdog), silence_ms: Rc::clone(&silence_ms) };
        // The task outlives `Self` until the close event: gloo-net's listener for it must not be dropped earlier.
        spawn_local(async move {
            while let Some(message) = messages.next().await {
                watchdog.reset(silence_ms.get());
                heard.tell(match message {
                    Ok(Message::Bytes(bytes)) => SocketEvent::Message(bytes),
                    Ok(Message::Text(text)) => SocketEvent::Text(text),
                    Err(WebSocketError::ConnectionClose(close)) => {
                        SocketEvent::Ended(TransportError::Closed { code: close.code })
                    }
                    // An `error` says nothing that the `close` after it does not.
                    Err(_) => continue,
                });
            }
            drop(listeners);
        });
        Ok(connection)
    }

    /// From now on, the connection ends with [`TransportError::Timeout`] if no message comes for `silence_ms`.
    pub fn limit_silence(&self, silence_ms: Option<u64>) {
        self.silence_ms.set(silence_ms);
        self.watchdog.reset(silence_ms);
    }

    /// Sends one binary message. What cannot be sent is lost with the connection, whose end is told.
    pub fn send(&self, message: &[u8]) {
        // gloo-net's sink wraps every message in a Blob, which the browser reads back asynchronously.
        let _ = self.socket.send_with_js_u8_array(&Uint8Array::from(message));
    }

    /// As [`Self::send`], for a text message.
    pub fn send_text(&self, text: &str) {
        let _ = self.socket.send_with_str(text);
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.told.0.take();
        self.limit_silence(None);
        let _ = self.socket.close();
    }
}

/// Who is told, until the end is.
struct Teller(RefCell<Option<Observer>>);

type Observer = Box<dyn FnMut(SocketEvent)>;

impl Teller {
    fn tell(&self, event: SocketEvent) {
        let Some(mut told) = self.0.take() else { return };
        let is_last = matches!(event, SocketEvent::Ended(_));
        told(event);
        if !is_last {
            self.0.replace(Some(told));
        }
    }
}

fn is_within_bound(event: &Event) -> bool {
    let data = event.unchecked_ref::<MessageEvent>().data();
    let length = data.dyn_ref().map(ArrayBuffer::byte_length).or_else(|| data.dyn_ref().map(JsString::length));
    length.and_then(|length| usize::try_from(length).ok()).is_some_and(|length| length <= bound::MAX_WIRE_FRAME_BYTES)
}
