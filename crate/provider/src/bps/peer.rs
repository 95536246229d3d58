//! One WebSocket with its token, its user's limits and its keepalive.
//!
//! A browser cannot set a header on a WebSocket, and proxies log URLs. The token is therefore the first text message.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::ws::{CloseFrame, Message, WebSocket};
use remuda_bps::connection::{CLOSE_UNAUTHENTICATED, KEEPALIVE, KEEPALIVE_INTERVAL_MS, RENEW_TOKEN};
use remuda_broker::clock::Clock;
use tokio::time::{sleep, timeout, Instant};

use crate::admission::quota::{Rate, Slot, Slots};
use crate::admission::token::{Caller, Tokens};
use crate::admission::Refusals;

/// How long a peer has for its first message, for a new token, and to take a message.
const PATIENCE: Duration = Duration::from_secs(30);
/// Shorter than the idle timeout of common proxies. A peer that misses two pings in a row is gone.
const PING_INTERVAL: Duration = Duration::from_secs(30);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Why a connection ends: a close code of the bridge with its reason, or `None` if the peer is gone.
pub(super) type End = Option<(u16, &'static str)>;

pub(super) const INVALID_CHUNK: End = Some((4001, "the chunk is not valid"));
pub(super) const INVALID_MESSAGE: End = Some((4002, "the message is not valid"));
pub(super) const BROKER_GONE: End = Some((4003, "the broker ended the stream"));
pub(super) const EXHAUSTED: End = Some((1013, "a limit of the broker is reached"));

/// The tokens and the limits of each user.
#[derive(Debug)]
pub(super) struct Gate {
    pub tokens: Tokens,
    pub messages: Rate,
    pub slots: Arc<Slots>,
    pub refusals: Refusals,
    pub clock: Clock,
}

impl Gate {
    fn verify(&self, token: Option<&str>) -> Result<Caller, End> {
        self.tokens.verify(token.map(str::as_bytes), self.clock.now_ms()).map_err(|cause| self.reject(cause))
    }

    fn reject(&self, cause: &'static str) -> End {
        self.refusals.count("token");
        Some((CLOSE_UNAUTHENTICATED, cause))
    }

    /// When to look at a token again. A distant expiry is approached in steps, which keeps the sum in range.
    fn expiry(&self, caller: &Caller) -> Instant {
        Instant::now() + Duration::from_millis(caller.expires_ms.saturating_sub(self.clock.now_ms()).min(86_400_000))
    }
}

struct Session<'a> {
    gate: &'a Gate,
    caller: Caller,
    /// When the peer is asked for a new token, or must have sent one.
    due: Instant,
    is_asked: bool,
    _slot: Slot,
}

pub(super) struct Peer<'a> {
    pub socket: WebSocket,
    session: Option<Session<'a>>,
    ping_at: Instant,
    missed_pings: u32,
    /// `None` for a peer that has not asked for keepalives. It would take one for a violation.
    keepalive_at: Option<Instant>,
}

impl<'a> Peer<'a> {
    pub fn new(socket: WebSocket) -> Self {
        Self { socket, session: None, ping_at: Instant::now() + PING_INTERVAL, missed_pings: 0, keepalive_at: None }
    }

    /// Sends a keepalive now, and then one in each interval.
    pub async fn keep_alive(&mut self) -> Result<(), End> {
        self.keepalive_at = Some(Instant::now() + Duration::from_millis(KEEPALIVE_INTERVAL_MS));
        self.send(KEEPALIVE).await
    }

    /// Reads the token, and takes one of its user's connections.
    pub async fn admit(&mut self, gate: &'a Gate) -> Result<(), End> {
        let caller = match timeout(PATIENCE, self.socket.recv()).await {
            Ok(Some(Ok(Message::Text(token)))) => gate.verify(Some(token.as_str()))?,
            Ok(None | Some(Err(_) | Ok(Message::Close(_)))) => return Err(None),
            Ok(Some(Ok(_))) | Err(_) => gate.verify(None)?,
        };
        let Some(slot) = gate.slots.take(&caller.user) else {
            gate.refusals.count("connections");
            return Err(EXHAUSTED);
        };
        self.session = Some(Session { gate, due: gate.expiry(&caller), caller, is_asked: false, _slot: slot });
        Ok(())
    }

    /// The first binary message.
    pub async fn first(&mut self) -> Result<Vec<u8>, End> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let message = tokio::time::timeout_at(deadline, self.socket.recv()).await.map_err(|_| INVALID_MESSAGE)?;
            if let Some(bytes) = self.handle(message).await? {
                return Ok(bytes);
            }
        }
    }

    /// Handles what the socket received, and returns it if it is a binary message. It waits while the user is over the rate.
    pub async fn handle(&mut self, message: Option<Result<Message, axum::Error>>) -> Result<Option<Vec<u8>>, End> {
        let Some(Ok(message)) = message else { return Err(None) };
        self.missed_pings = 0;
        if let Some(Session { gate, caller, .. }) = &self.session {
            gate.messages.charge(&caller.user, 1, gate.clock.steady_ms());
            if let Some(delay_ms) = gate.messages.delay_ms(&caller.user, gate.clock.steady_ms()) {
                gate.refusals.count("rate");
                sleep(Duration::from_millis(delay_ms)).await;
            }
        }
        match message {
            Message::Binary(bytes) => Ok(Some(bytes.into())),
            Message::Text(text) if text.as_str() == KEEPALIVE => self.keep_alive().await.map(|()| None),
            Message::Text(token) => self.renew(token.as_str()).map(|()| None),
            Message::Ping(_) | Message::Pong(_) => Ok(None),
            Message::Close(_) => Err(None),
        }
    }

    /// A broker without tokens ignores one, so a client needs no other options for it.
    fn renew(&mut self, token: &str) -> Result<(), End> {
        let Some(session) = &mut self.session else {
            return if token.starts_with("Bearer ") { Ok(()) } else { Err(INVALID_MESSAGE) };
        };
        let caller = session.gate.verify(Some(token))?;
        if caller.user != session.caller.user {
            return Err(session.gate.reject("the new token is of another user"));
        }
        (session.due, session.is_asked) = (session.gate.expiry(&caller), false);
        session.caller = caller;
        Ok(())
    }

    /// When [`Self::tick`] has work.
    pub fn due(&self) -> Instant {
        let token_due = self.session.as_ref().map(|session| session.due);
        token_due.into_iter().chain(self.keepalive_at).fold(self.ping_at, Instant::min)
    }

    /// Sends a ping or keepalive, or asks for a new token. The connection stays open meanwhile, because a missed update is lost.
    pub async fn tick(&mut self) -> Result<(), End> {
        let now = Instant::now();
        if let Some(session) = self.session.as_mut().filter(|session| session.due <= now) {
            if session.is_asked {
                return Err(session.gate.reject("the token has expired"));
            }
            if session.gate.clock.now_ms() < session.caller.expires_ms {
                session.due = session.gate.expiry(&session.caller);
                return Ok(());
            }
            (session.due, session.is_asked) = (now + PATIENCE, true);
            return self.send(RENEW_TOKEN).await;
        }
        if self.keepalive_at.is_some_and(|at| at <= now) {
            return self.keep_alive().await;
        }
        if self.missed_pings == 2 {
            return Err(None);
        }
        (self.ping_at, self.missed_pings) = (now + PING_INTERVAL, self.missed_pings + 1);
        self.send(Message::Ping(Default::default())).await
    }

    pub async fn send(&mut self, message: impl Into<Message>) -> Result<(), End> {
        timeout(PATIENCE, self.socket.send(message.into())).await.map_err(|_| None)?.map_err(|_| None)
    }

    /// Reads on until the peer closes. Unread bytes would reset the connection before the peer has the code.
    pub async fn close(self, end: End) {
        let Self { mut socket, session, .. } = self;
        drop(session);
        let Some((code, reason)) = end else { return };
        let closing = async {
            if socket.send(Message::Close(Some(CloseFrame { code, reason: reason.into() }))).await.is_ok() {
                while let Some(Ok(_)) = socket.recv().await {}
            }
        };
        if timeout(CLOSE_TIMEOUT, closing).await.is_err() {
            tracing::debug!("a BPS peer did not answer the close");
        }
    }
}
