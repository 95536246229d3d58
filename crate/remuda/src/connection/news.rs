//! Reduces the events of the leading tab's engine to the changes that every tab needs.

use std::collections::BTreeMap;

use remuda_client::{Connection as Session, Engine, Event, Failure, OutboxCounts, SubscriptionState};
use remuda_position::outbox::{DurableAppend, OutboxState};
use remuda_position::PositionKey;
use remuda_wire::audit::HeldObject;
use remuda_wire::{Bytes32, Remedy};

use super::events::{Connection, Status};
use crate::Transport;

/// A change that the store already holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum News {
    Network(Network),
    Position(PositionKey, Position),
    /// A failure that the engine retries.
    Failure(Failure),
    SubscriptionFailed(PositionKey, Failure),
    /// A verified receipt or checkpoint of own appends. It precedes their outcomes, and the store does not hold it.
    Receipt(Box<HeldObject>),
    /// The outcome of the append with this message id.
    Settled(Bytes32, Result<DurableAppend, Failure>),
    /// An entry of the outbox was added, changed or deleted.
    Outbox,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Network {
    pub status: Status,
    /// Whether the provider could tell the client of a change now.
    pub is_reachable: bool,
    /// The provider's clock minus this device's.
    pub clock_offset_ms: i64,
}

/// How far a subscription is stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    pub last_item: u64,
    pub is_caught_up: bool,
}

/// Remembers the last news of one engine.
#[derive(Default)]
pub struct Reporter {
    pub network: Network,
    pub positions: BTreeMap<PositionKey, Position>,
    outbox: OutboxCounts,
}

impl Reporter {
    pub fn observe(&mut self, engine: &Engine, event: &Event) -> Vec<News> {
        // One commit has such an event for each quiet subscription, and a status follows them.
        if matches!(event, Event::Batch { batch, .. } if batch.records == 0) {
            return Vec::new();
        }
        let mut news = self.moved_positions(engine);
        news.extend(news_of(engine, event));
        let earlier_counts = std::mem::replace(&mut self.outbox, engine.outbox());
        if earlier_counts != self.outbox || matches!(event, Event::Append(_)) {
            news.push(News::Outbox);
        }
        let network = network_of(engine);
        if std::mem::replace(&mut self.network, network) != network {
            news.push(News::Network(network));
        }
        news
    }

    /// A position also moves without an event of its own, when it inherits the rows of another.
    fn moved_positions(&mut self, engine: &Engine) -> Vec<News> {
        let subscriptions = engine.subscriptions();
        self.positions.retain(|key, _| subscriptions.contains_key(key));
        let mut news = Vec::new();
        for (key, subscription) in subscriptions.iter().filter(|(_, it)| !it.is_internal()) {
            let last_item = subscription.boundary().last_item();
            let position = Position { last_item, is_caught_up: subscription.is_caught_up() != Some(false) };
            if self.positions.insert(*key, position) != Some(position) {
                news.push(News::Position(*key, position));
            }
        }
        news
    }
}

fn news_of(engine: &Engine, event: &Event) -> Option<News> {
    let has_failed = |key| engine.subscriptions().get(key).is_some_and(|it| *it.state() == SubscriptionState::Failed);
    match event {
        Event::Failure { key: Some(key), failure } if has_failed(key) => {
            Some(News::SubscriptionFailed(*key, failure.clone()))
        }
        Event::Failure { failure, .. } => Some(News::Failure(failure.clone())),
        Event::Receipt(receipt) => Some(News::Receipt(Box::new(*receipt))),
        Event::Append(update) => Some(News::Settled(update.client_message_id, outcome_of(&update.state)?)),
        Event::Unconfirmed(update) => Some(News::Settled(update.client_message_id, Err(Failure::unverified_append()))),
        _ => None,
    }
}

/// `None` for an entry that has not ended.
pub fn outcome_of(state: &OutboxState) -> Option<Result<DurableAppend, Failure>> {
    match state {
        OutboxState::Durable(durable) => Some(Ok(*durable)),
        OutboxState::Failed(why) => Some(Err(Failure::new(&why.code, Remedy::Surface, &why.meaning))),
        _ => None,
    }
}

fn network_of(engine: &Engine) -> Network {
    let connection = match engine.connection() {
        Session::Open { .. } => Connection::Open,
        Session::Waiting { .. } => Connection::Offline,
        // Another tab may continue after this engine has closed.
        Session::Idle | Session::Connecting | Session::Closed => Connection::Connecting,
    };
    let is_reachable = match engine.connection() {
        // An idle client without a WebSocket has no request open, although its session is.
        Session::Open { transport: Transport::LongPoll } => {
            engine.subscriptions().values().any(|it| *it.state() == SubscriptionState::Live)
        }
        _ => connection == Connection::Open,
    };
    let OutboxCounts { queued, sent, provisional, void, .. } = engine.outbox();
    let unsent = u32::try_from(queued + sent + provisional + void).unwrap_or(u32::MAX);
    Network { status: Status { connection, unsent }, is_reachable, clock_offset_ms: engine.clock().offset_ms() }
}
