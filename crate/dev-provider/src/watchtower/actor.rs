//! The stream actor (CIP-7): what it takes from a publisher, what it retains, and what it answers.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::Context;
use remuda_watchtower::cbor::Map;
use remuda_watchtower::content_key::SecretBytes;
use remuda_watchtower::publisher::Draft;
use remuda_watchtower::{StreamId, StreamMessage, Tag};
use remuda_wire::Bytes32;
use serde_json::json;

use super::author::Author;
use super::call::{Args, Refusal};
use super::lie::FeedLie;
use super::log::MessageLog;
use super::FeedSettings;
use remuda_broker::clock::Clock;

/// An answer: of status 409 when it is refused, else 200.
#[derive(Clone, Debug)]
pub struct Answer {
    /// Whether it is an error.
    pub refused: bool,
    /// Deterministic CBOR, when nobody lies.
    pub body: Vec<u8>,
}

impl Answer {
    fn ok(body: Map) -> Self {
        Self { refused: false, body: body.to_bytes() }
    }

    fn refused(refusal: &Refusal) -> Self {
        Self { refused: true, body: refusal.to_bytes() }
    }
}

/// A stream, and whoever writes it.
#[derive(Debug)]
pub struct FeedActor {
    settings: FeedSettings,
    stream_id: StreamId,
    clock: Clock,
    state: Mutex<ActorState>,
}

#[derive(Debug)]
struct ActorState {
    author: Author,
    log: MessageLog,
}

impl FeedActor {
    /// `init`, and the backlog that the settings ask for.
    ///
    /// # Errors
    /// When publishing fails.
    pub fn new(settings: &FeedSettings, seed: Bytes32, clock: Clock) -> anyhow::Result<Self> {
        let stream_id = StreamId::Text(format!("feed-{}", &seed.to_string()[..12]));
        let (author, first) = Author::new(seed, stream_id.clone())?;
        let state = ActorState { author, log: MessageLog::new(first.pubkey, settings.feed_capacity.into()) };
        let actor = Self { settings: settings.clone(), stream_id, clock, state: Mutex::new(state) };
        (0..settings.feed_backlog).try_for_each(|_| actor.publish_demo().map(drop))?;
        Ok(actor)
    }

    /// Which stream.
    pub const fn stream_id(&self) -> &StreamId {
        &self.stream_id
    }

    fn state(&self) -> MutexGuard<'_, ActorState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Has the author sign a payload, and publishes it. Answers its sequence.
    ///
    /// # Errors
    /// For a payload that is too large.
    pub fn publish(&self, kind: &str, payload: &[u8]) -> anyhow::Result<u64> {
        let mut state = self.state();
        let next = state.log.head_sequence() + 1;
        let every = self.settings.feed_rotate_every;
        if every > 0 && next > 1 && (next - 1).is_multiple_of(every) {
            state.rotate()?;
        }
        let number = Tag::number(f64::from(u32::try_from(next % 1_000)?)).context("a finite tag")?;
        let draft = Draft {
            timestamp_unix_ms: self.clock.now_ms(),
            kind: kind.into(),
            content_type: None,
            tags: BTreeMap::from([("n".into(), number), ("even".into(), Tag::Bool(next.is_multiple_of(2)))]),
            payload: payload.into(),
        };
        let key_epoch = self.settings.feed_paid.then(|| next / self.settings.feed_epoch_messages);
        let message = state.author.write(draft, key_epoch)?;
        state.log.accept(message)?;
        Ok(next)
    }

    /// Publishes something: what the author does by itself.
    ///
    /// # Errors
    /// Those of [`Self::publish`].
    pub fn publish_demo(&self) -> anyhow::Result<u64> {
        let at = self.clock.now_ms();
        self.publish("price", format!("{{\"at\":{at}}}").as_bytes())
    }

    /// `rotate_publisher_key`. Answers the new id.
    ///
    /// # Errors
    /// Never for a key that the author made itself.
    pub fn rotate(&self) -> anyhow::Result<u64> {
        self.state().rotate()
    }

    /// The content key of an epoch: what the committee would deliver.
    pub fn content_key(&self, key_epoch: u64) -> SecretBytes {
        self.state().author.content_key(key_epoch)
    }

    /// What a page is told about the feed.
    pub fn info(&self) -> serde_json::Value {
        let state = self.state();
        let StreamId::Text(stream_id) = &self.stream_id else { return serde_json::Value::Null };
        let schedule = state.log.schedule().iter().map(|entry| {
            json!({
                "signingKeyId": entry.signing_key_id.to_string(),
                "pubkey": entry.pubkey.to_string(),
                "effectiveSequence": entry.effective_sequence.to_string(),
            })
        });
        json!({
            "streamId": stream_id,
            "schedule": schedule.collect::<Vec<_>>(),
            "paid": self.settings.feed_paid,
            "headSequence": state.log.head_sequence().to_string(),
            "floorSequence": state.log.floor_sequence().to_string(),
        })
    }

    fn lie_at(&self, cursor: u64) -> Option<FeedLie> {
        self.settings.feed_lie.filter(|_| cursor >= self.settings.feed_lie_after)
    }

    /// `get_since`. `None` when the body is not the documented request.
    pub fn get_since(&self, body: &[u8]) -> Option<Answer> {
        let args = Args::decode(body).ok()?;
        let (cursor, limit) = (args.u64("cursor").ok()?, args.u64("limit").ok()?);
        let state = self.state();
        let lie = self.lie_at(cursor);
        let mut page = match state.log.page(cursor, limit) {
            Ok(_) if lie == Some(FeedLie::FalseFloor) => return Some(Answer::refused(&state.log.too_old())),
            Ok(page) => page,
            Err(refusal) => return Some(Answer::refused(&refusal)),
        };
        if lie.is_none() {
            // What is below the threshold is told honestly, up to it.
            let honest = |message: &StreamMessage| message.sequence <= self.settings.feed_lie_after;
            page.retain(|message| self.settings.feed_lie.is_none() || honest(message));
        }
        let messages = match lie {
            Some(lie) => lie.bend_page(page, &state.author),
            None => page.iter().map(StreamMessage::to_value).collect(),
        };
        let mut answer = Answer::ok(state.log.page_answer(messages));
        if lie == Some(FeedLie::TrailingByte) {
            answer.body.push(0);
        }
        Some(answer)
    }

    /// `get_key_history`. `None` when the body is not the documented request.
    pub fn get_key_history(&self, body: &[u8]) -> Option<Answer> {
        let args = Args::decode(body).ok()?;
        let history = self.state().log.key_history(args.u64("from_signing_key_id").ok()?, args.u64("limit").ok()?);
        Some(history.map_or_else(|refusal| Answer::refused(&refusal), Answer::ok))
    }
}

impl ActorState {
    fn rotate(&mut self) -> anyhow::Result<u64> {
        Ok(self.log.rotate(self.author.rotate()?.pubkey).signing_key_id)
    }
}
