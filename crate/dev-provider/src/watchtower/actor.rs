//! The demo feed: an author, the provider's log in memory, and the lies about it.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::{Context, Result};
use remuda_broker::clock::Clock;
use remuda_provider::feeds::actor::{page_answer, query};
use remuda_provider::feeds::call::{path_segment, Account, Args};
use remuda_provider::feeds::log::Feed;
use remuda_store::Store;
use remuda_watchtower::content_key::SecretBytes;
use remuda_watchtower::publisher::Draft;
use remuda_watchtower::{StreamId, StreamMessage, Tag};
use remuda_wire::Bytes32;
use serde_json::json;

use super::author::Author;
use super::lie::FeedLie;
use super::FeedSettings;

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
    store: Store,
    feed: Feed,
}

impl FeedActor {
    /// `init`, and the backlog that the settings ask for.
    ///
    /// # Errors
    /// When publishing fails.
    pub fn new(settings: &FeedSettings, seed: Bytes32, clock: Clock) -> Result<Self> {
        let stream_id = StreamId::Text(format!("feed-{}", &seed.to_string()[..12]));
        let (author, first) = Author::new(seed, stream_id.clone())?;
        let (store, capacity) = (Store::in_memory(), settings.feed_capacity.into());
        let feed = store.write(|it| Feed::create(it, stream_id.clone(), Account::default(), first.pubkey, capacity))?;
        let state = ActorState { author, store, feed };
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
    pub fn publish(&self, kind: &str, payload: &[u8]) -> Result<u64> {
        let mut state = self.state();
        let next = state.feed.head_sequence() + 1;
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
        let ActorState { store, feed, .. } = &mut *state;
        store.write(|transaction| feed.append(transaction, &message, u64::MAX))?;
        Ok(next)
    }

    /// Publishes something: what the author does by itself.
    ///
    /// # Errors
    /// Those of [`Self::publish`].
    pub fn publish_demo(&self) -> Result<u64> {
        let at = self.clock.now_ms();
        self.publish("price", format!("{{\"at\":{at}}}").as_bytes())
    }

    /// `rotate_publisher_key`. Answers the new id.
    ///
    /// # Errors
    /// Never for a key that the author made itself.
    pub fn rotate(&self) -> Result<u64> {
        self.state().rotate()
    }

    /// The content key of an epoch: what the committee would deliver.
    pub fn content_key(&self, key_epoch: u64) -> SecretBytes {
        self.state().author.content_key(key_epoch)
    }

    /// What a page is told about the feed.
    ///
    /// # Errors
    /// Never for a store in memory.
    pub fn info(&self) -> Result<serde_json::Value> {
        let state = self.state();
        let schedule = state.feed.keys(&state.store, 1).collect::<Result<Vec<_>>>()?;
        let schedule = schedule.iter().map(|entry| {
            json!({
                "signingKeyId": entry.signing_key_id.to_string(),
                "pubkey": entry.pubkey.to_string(),
                "effectiveSequence": entry.effective_sequence.to_string(),
            })
        });
        Ok(json!({
            "streamId": path_segment(&self.stream_id),
            "schedule": schedule.collect::<Vec<_>>(),
            "paid": self.settings.feed_paid,
            "headSequence": state.feed.head_sequence().to_string(),
            "floorSequence": state.feed.floor_sequence().to_string(),
        }))
    }

    fn lie_at(&self, cursor: u64) -> Option<FeedLie> {
        self.settings.feed_lie.filter(|_| cursor >= self.settings.feed_lie_after)
    }

    /// The body of the answer to `get_since`.
    ///
    /// # Errors
    /// The refusal of the call.
    pub fn get_since(&self, body: &[u8]) -> Result<Vec<u8>> {
        let args = Args::decode(body)?;
        let (cursor, limit) = (args.u64("cursor")?, args.u64("limit")?);
        let state = self.state();
        let lie = self.lie_at(cursor);
        let mut page = state.feed.page(&state.store, cursor, limit)?;
        if lie == Some(FeedLie::FalseFloor) {
            return Err(state.feed.too_old().into());
        }
        if lie.is_none() {
            // What is below the threshold is told honestly, up to it.
            let honest = |message: &StreamMessage| message.sequence <= self.settings.feed_lie_after;
            page.retain(|message| self.settings.feed_lie.is_none() || honest(message));
        }
        let messages = match lie {
            Some(lie) => lie.bend_page(page, &state.author),
            None => page.iter().map(StreamMessage::to_value).collect(),
        };
        let mut answer = page_answer(&state.feed, messages).to_bytes();
        if lie == Some(FeedLie::TrailingByte) {
            answer.push(0);
        }
        Ok(answer)
    }

    /// The body of the answer to `get_key_history`.
    ///
    /// # Errors
    /// The refusal of the call.
    pub fn get_key_history(&self, body: &[u8]) -> Result<Vec<u8>> {
        let state = self.state();
        Ok(query(&state.store, &state.feed, "get_key_history", &Args::decode(body)?)?.to_bytes())
    }
}

impl ActorState {
    fn rotate(&mut self) -> Result<u64> {
        let pubkey = self.author.rotate()?.pubkey;
        Ok(self.store.write(|transaction| self.feed.add_key(transaction, pubkey))?.signing_key_id)
    }
}
