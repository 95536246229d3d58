//! The one connection of a machine of BPS: dialled when it asks, told as inputs.

use futures_channel::mpsc::UnboundedSender;
use remuda_bps::connection::{
    CloseReason, Dial, Moment, CLOSE_UNAUTHENTICATED, KEEPALIVE, KEEPALIVE_INTERVAL_MS, RENEW_TOKEN,
};
use remuda_client::Failure;
use remuda_session::{Transport, TransportError};
use wasm_bindgen_futures::spawn_local;

use super::token::TokenSource;
use super::{failure, random, send};
use crate::clock::now_ms;
use crate::dial::{Endpoint, PlainLoopback};
use crate::web_socket::{Socket, SocketEvent};

/// A connection that misses three keepalives is dead.
const SILENCE_MS: u64 = 3 * KEEPALIVE_INTERVAL_MS;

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

/// How far the latest connection has come.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Opening,
    Open,
    /// The broker sends keepalives, and answers ours.
    KeptAlive,
    /// It was open, and then timed out.
    Silent,
}

/// The connection, if there is one.
pub struct Line<T> {
    address: BrokerAddress,
    sender: UnboundedSender<T>,
    connection: u64,
    uri: String,
    socket: Option<Socket>,
    token: Option<String>,
    stage: Stage,
}

impl<T: From<Heard> + 'static> Line<T> {
    /// No connection yet; what comes of later ones is sent to `sender`.
    pub fn new(address: BrokerAddress, sender: UnboundedSender<T>) -> Self {
        Self { address, sender, connection: 0, uri: String::new(), socket: None, token: None, stage: Stage::Opening }
    }

    /// Begins a connection in the place of the one before. It first gets a new token, if it needs one.
    pub fn connect(&mut self, dial: &Dial) {
        self.disconnect();
        self.uri = match dial {
            Dial::Bridge(path) => format!("{}{path}", self.address.endpoint.trim_end_matches('/')),
            Dial::Direct => self.address.endpoint.clone(),
        };
        self.stage = Stage::Opening;
        if self.request_token() {
            // Only Remuda's broker takes tokens, so no other one sees this parameter.
            let separator = if self.uri.contains('?') { '&' } else { '?' };
            self.uri = format!("{}{separator}{KEEPALIVE}=1", self.uri);
        } else {
            self.open();
        }
    }

    /// Asks for a sign of life, so that a quiet connection which has survived a network change is not replaced.
    pub fn probe(&self) {
        if let (Some(socket), Stage::KeptAlive) = (&self.socket, self.stage) {
            socket.send_text(KEEPALIVE);
        }
    }

    /// The failure for the end of the latest connection. One close code covers several causes.
    pub fn failure(&self, reason: CloseReason) -> Failure {
        let meaning = match (reason, self.stage) {
            (CloseReason::Abnormal, Stage::Opening) => {
                "The WebSocket could not be opened, and the platform hides the HTTP status. \
                 Check the network, the URL, the allowed origins, and that the proxy forwards WebSockets."
            }
            (CloseReason::Abnormal, Stage::Silent) => "The BPS connection went silent. The client reconnects.",
            _ => return failure::of_close(reason),
        };
        Failure { meaning: meaning.into(), ..failure::of_close(reason) }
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

    /// What was heard, unless it is of an earlier connection or only concerns the token or the keepalive.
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
                self.stage = Stage::Open;
                self.send_token();
                Some(SocketEvent::Opened)
            }
            LineEvent::Socket(SocketEvent::Text(text)) if text == KEEPALIVE && self.token.is_some() => {
                self.stage = Stage::KeptAlive;
                self.socket.as_ref()?.limit_silence(Some(SILENCE_MS));
                None
            }
            LineEvent::Socket(SocketEvent::Ended(error)) => {
                if error == TransportError::Timeout && self.stage != Stage::Opening {
                    self.stage = Stage::Silent;
                }
                self.disconnect();
                Some(SocketEvent::Ended(error))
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
