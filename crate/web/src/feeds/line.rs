//! The one connection of a machine of BPS: dialled when it asks, told as inputs.

use futures_channel::mpsc::UnboundedSender;
use remuda_bps::connection::{Dial, Moment, CLOSE_UNAUTHENTICATED, RENEW_TOKEN};
use remuda_session::{Transport, TransportError};
use wasm_bindgen_futures::spawn_local;

use super::token::TokenSource;
use super::{random, send};
use crate::clock::now_ms;
use crate::dial::{Endpoint, PlainLoopback};
use crate::web_socket::{Socket, SocketEvent};

/// Where a broker is reached.
#[derive(Clone, Debug)]
pub struct BrokerAddress {
    /// Of the bridge the base of its paths; directly the endpoint itself.
    pub endpoint: String,
    /// Whether this machine may be dialled without TLS.
    pub plain: PlainLoopback,
    /// For a broker that takes a token as the first message.
    pub tokens: Option<TokenSource>,
}

/// Something came of a connection. Each has a number, so that what comes late of an earlier one is known for that.
#[derive(Debug)]
pub struct Heard {
    connection: u64,
    event: LineEvent,
}

#[derive(Debug)]
enum LineEvent {
    Socket(SocketEvent),
    /// The result of the [`TokenSource`].
    Token(Option<String>),
}

/// The connection, if there is one.
pub struct Line<T> {
    address: BrokerAddress,
    sender: UnboundedSender<T>,
    connection: u64,
    uri: String,
    socket: Option<Socket>,
    token: Option<String>,
}

impl<T: From<Heard> + 'static> Line<T> {
    /// No connection yet; what comes of later ones is sent to `sender`.
    pub fn new(address: BrokerAddress, sender: UnboundedSender<T>) -> Self {
        Self { address, sender, connection: 0, uri: String::new(), socket: None, token: None }
    }

    /// Begins a connection in the place of the one before. It first gets a new token, if it needs one.
    pub fn connect(&mut self, dial: &Dial) {
        self.disconnect();
        self.uri = match dial {
            Dial::Bridge(path) => format!("{}{path}", self.address.endpoint.trim_end_matches('/')),
            Dial::Direct => self.address.endpoint.clone(),
        };
        if !self.request_token() {
            self.open();
        }
    }

    /// Returns false if the broker takes no token.
    fn request_token(&self) -> bool {
        let Some(tokens) = &self.address.tokens else { return false };
        let (connection, sender, asking) = (self.connection, self.sender.clone(), tokens.call(self.token.clone()));
        spawn_local(async move { send(&sender, Heard { connection, event: LineEvent::Token(asking.await) }.into()) });
        true
    }

    fn open(&mut self) {
        let (connection, sender) = (self.connection, self.sender.clone());
        let told = move |event| send(&sender, Heard { connection, event: LineEvent::Socket(event) }.into());
        let admitted = Endpoint::admit(&self.uri, Transport::WebSocket, self.address.plain);
        match admitted.map_err(|_| TransportError::Other).and_then(|endpoint| Socket::open(&endpoint, told.clone())) {
            Ok(socket) => self.socket = Some(socket),
            Err(error) => told(SocketEvent::Ended(error)),
        }
    }

    fn send_token(&self) {
        if let (Some(socket), Some(token)) = (&self.socket, &self.token) {
            socket.send_text(token);
        }
    }

    /// Sends one binary message.
    pub fn send(&self, message: &[u8]) {
        if let Some(socket) = &self.socket {
            socket.send(message);
        }
    }

    /// Closes the connection; nothing that still comes of it is heard.
    pub fn disconnect(&mut self) {
        self.connection = self.connection.wrapping_add(1);
        self.socket = None;
    }

    /// What was heard, unless it is of an earlier connection or only concerns the token.
    pub fn current(&mut self, heard: Heard) -> Option<SocketEvent> {
        if heard.connection != self.connection {
            return None;
        }
        match heard.event {
            LineEvent::Token(Some(token)) => {
                self.token = Some(token);
                match self.socket {
                    Some(_) => self.send_token(),
                    None => self.open(),
                }
                None
            }
            LineEvent::Token(None) => {
                self.disconnect();
                Some(SocketEvent::Ended(TransportError::Closed { code: CLOSE_UNAUTHENTICATED }))
            }
            LineEvent::Socket(SocketEvent::Opened) => {
                self.send_token();
                Some(SocketEvent::Opened)
            }
            LineEvent::Socket(SocketEvent::Text(text)) if text == RENEW_TOKEN && self.request_token() => None,
            LineEvent::Socket(event) => Some(event),
        }
    }
}

/// The close code of a connection that broke or was never made.
const ABNORMAL: u16 = 1006;

/// The close code of a connection's end.
pub const fn close_code(error: &TransportError) -> u16 {
    match error {
        TransportError::Closed { code } => *code,
        _ => ABNORMAL,
    }
}

/// When an input comes.
pub fn moment() -> Moment {
    Moment { now_ms: now_ms(), random: random() }
}
