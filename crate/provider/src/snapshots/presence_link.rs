//! The requests of presence and of the inbox that a WebSocket carries between its CBQS frames. `spec/PRESENCE.md` has the format.
//! This layer also splits and joins the frames that share a message (`spec/PIPELINING.md`).

use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::Result;
use axum::http::StatusCode;
use futures_util::future::{select_all, BoxFuture};
use remuda_broker::exchange::{Ended, Exchange};
use remuda_broker::inbox;
use remuda_broker::presence::{self, Poll, Speaker, Update, MAX_BODY_BYTES};
use remuda_wire::joined;
use serde::{Deserialize, Serialize};

use super::denied::Denied;
use crate::stream::{Endpoint, Frames, Link};

/// No CBQS frame starts like this.
const PREFIX: &[u8] = b"PR";
/// The held polls of one connection. A tab has three.
const MAX_POLLS: usize = 256;
/// A longer answer would delay records, so the client must fetch it over HTTP.
const MAX_REPLY_BYTES: usize = 256 << 10;
/// A shorter round keeps a message for each frame, because those are compressed.
const MIN_JOINED_ROUND: usize = 16;
const MALFORMED: Ended = (1002, "a presence message is malformed");

static CONNECTIONS: AtomicU64 = AtomicU64::new(0);

/// With only an id, it cancels the poll of this id.
#[derive(Deserialize)]
struct Request {
    id: u64,
    set: Option<Update>,
    poll: Option<Poll>,
    inbox: Option<inbox::poll::Poll>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Answer {
    Presence(presence::Answer),
    Inbox(inbox::poll::Answer),
}

#[derive(Serialize)]
struct Reply {
    id: u64,
    status: u16,
    body: Option<Answer>,
    cause: Option<String>,
}

struct HeldPoll<'a> {
    speaker: Speaker,
    id: u64,
    answer: BoxFuture<'a, Result<Answer, Denied>>,
}

/// A persistent connection that also serves presence. Its peers are removed when it is dropped.
pub struct PresenceLink<'a> {
    link: Box<dyn Link + 'a>,
    exchange: &'a Exchange,
    number: u64,
    polls: Vec<HeldPoll<'a>>,
    has_spoken: bool,
    /// The client has sent joined frames, so it takes them too.
    takes_joined: bool,
}

impl<'a> PresenceLink<'a> {
    /// Starts a connection.
    pub fn new(endpoint: &'a dyn Endpoint) -> Self {
        let number = CONNECTIONS.fetch_add(1, Ordering::Relaxed);
        let (link, exchange) = (endpoint.connect(), endpoint.exchange());
        Self { link, exchange, number, polls: Vec::new(), has_spoken: false, takes_joined: false }
    }

    /// Takes messages that arrived together, as [`Link::take`] does.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn take(&mut self, messages: Vec<Vec<u8>>) -> Result<Result<Frames, Ended>> {
        let (mut presence, mut frames) = (Vec::new(), Vec::new());
        for message in messages {
            if message.starts_with(PREFIX) {
                presence.push(message);
            } else if joined::is_joined(&message) && self.exchange.options.pipelining {
                self.takes_joined = true;
                match joined::split(&message) {
                    Ok(parts) => frames.extend(parts.into_iter().map(<[u8]>::to_vec)),
                    Err(error) => return Ok(Err((MALFORMED.0, error.code()))),
                }
            } else {
                frames.push(message);
            }
        }
        let mut sent = match self.link.take(&frames).await? {
            Ok(sent) => self.pack(sent),
            ended => return Ok(ended),
        };
        for message in presence {
            let parts = message[PREFIX.len()..].split_first_chunk().filter(|(_, json)| json.len() <= MAX_BODY_BYTES);
            let Some((&tab, json)) = parts else { return Ok(Err(MALFORMED)) };
            let speaker = Speaker { connection: self.number, tab };
            if json.is_empty() {
                self.polls.retain(|poll| poll.speaker != speaker);
                self.dismiss(|other| *other == speaker);
                continue;
            }
            let Ok(request) = serde_json::from_slice::<Request>(json) else { return Ok(Err(MALFORMED)) };
            let id = request.id;
            if let Some(outcome) = self.perform(speaker, request) {
                sent.push(reply(id, outcome.map(|()| None))?);
            }
        }
        Ok(Ok(sent))
    }

    /// Waits for messages to push, as [`Link::ready`] does.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn ready(&mut self) -> Result<Frames> {
        if self.polls.is_empty() {
            return self.link.ready().await.map(|frames| self.pack(frames));
        }
        let (answer, index) = tokio::select! {
            frames = self.link.ready() => return frames.map(|frames| self.pack(frames)),
            (answer, index, _) = select_all(self.polls.iter_mut().map(|poll| &mut poll.answer)) => (answer, index),
        };
        Ok(vec![reply(self.polls.swap_remove(index).id, answer.map(Some))?])
    }

    /// The messages of a round of frames.
    fn pack(&self, frames: Frames) -> Frames {
        if self.takes_joined && frames.len() >= MIN_JOINED_ROUND {
            joined::pack(&frames)
        } else {
            frames
        }
    }

    /// Returns the outcome, if there is one to send now.
    fn perform(&mut self, speaker: Speaker, Request { id, set, poll, inbox }: Request) -> Option<Result<(), Denied>> {
        let exchange @ Exchange { presence, env, .. } = self.exchange;
        self.polls.retain(|held| (held.speaker, held.id) != (speaker, id));
        if set.is_none() && poll.is_none() && inbox.is_none() {
            return None;
        }
        let Some(caller) = self.link.caller().cloned() else {
            return Some(Err(Denied::new(StatusCode::UNAUTHORIZED, "the connection has no session")));
        };
        self.has_spoken |= inbox.is_none();
        let answer: BoxFuture<'a, _> = match (poll, inbox) {
            (Some(poll), _) => {
                Box::pin(async move { Ok(Answer::Presence(presence.poll(env, &caller, &poll, Some(speaker)).await?)) })
            }
            (_, Some(poll)) => Box::pin(async move { Ok(Answer::Inbox(exchange.inbox(&caller, &poll).await?)) }),
            (None, None) => return set.map(|update| Ok(presence.set(env, &caller, update, Some(speaker))?)),
        };
        if self.polls.len() >= MAX_POLLS {
            let cause = format!("a connection holds at most {MAX_POLLS} polls");
            return Some(Err(Denied::new(StatusCode::INSUFFICIENT_STORAGE, cause)));
        }
        self.polls.push(HeldPoll { speaker, id, answer });
        None
    }

    fn dismiss(&self, has_left: impl Fn(&Speaker) -> bool) {
        if self.has_spoken {
            self.exchange.presence.dismiss(&self.exchange.env, has_left);
        }
    }
}

impl Drop for PresenceLink<'_> {
    fn drop(&mut self) {
        self.dismiss(|speaker| speaker.connection == self.number);
    }
}

fn reply(id: u64, outcome: Result<Option<Answer>, Denied>) -> Result<Vec<u8>> {
    let mut bytes = PREFIX.to_vec();
    let content = match outcome {
        Ok(body) => Reply { id, status: StatusCode::OK.as_u16(), body, cause: None },
        Err(Denied(status, cause)) => Reply { id, status: status.as_u16(), body: None, cause: Some(cause) },
    };
    serde_json::to_writer(&mut bytes, &content)?;
    if bytes.len() > MAX_REPLY_BYTES {
        return reply(
            id,
            Err(Denied::new(StatusCode::PAYLOAD_TOO_LARGE, "the answer is too long for this connection")),
        );
    }
    Ok(bytes)
}
