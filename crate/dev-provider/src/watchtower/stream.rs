//! A stream actor that an account deployed: CIP-7, "Actor Interface". It records subscriptions, and pushes nothing.

use std::collections::{BTreeMap, BTreeSet};

use remuda_provider::identity::CHAIN_ID;
use remuda_verify::signature::PublicKey;
use remuda_watchtower::cbor::{map, Map, Value};
use remuda_watchtower::filter::Filter;
use remuda_watchtower::message::VERSION;
use remuda_watchtower::{StreamId, StreamMessage};
use remuda_wire::Bytes32;

use super::call::{nullable, require, Account, Args, Call, Outcome, Refusal};
use super::key_manager::KeyManager;
use super::log::MessageLog;
use super::paid_stream::PaidStream;

const DEFAULT_RING_BUFFER_CAPACITY: u64 = 10_000;
const DEFAULT_MAX_SUBSCRIBERS: u64 = 10_000;

#[derive(Debug)]
pub(super) struct Stream {
    pub id: StreamId,
    pub owner: Account,
    pub log: MessageLog,
    pub paid: Option<PaidStream>,
    max_subscribers: u64,
    policy: &'static str,
    allowlist: BTreeSet<Account>,
    subscriptions: BTreeMap<Account, Subscription>,
}

#[derive(Clone, Debug)]
struct Subscription {
    mode: &'static str,
    filter: Option<String>,
    created_at_sequence: u64,
    start_cursor: u64,
    account_key_id: Option<u64>,
    is_active: bool,
}

impl Subscription {
    fn to_map(&self, subscriber: &Account) -> Map {
        map([
            ("subscriber", subscriber.as_slice().into()),
            ("mode", self.mode.into()),
            ("filter", nullable(self.filter.as_deref())),
            ("created_at_sequence", self.created_at_sequence.into()),
            ("start_cursor", self.start_cursor.into()),
            ("account_key_id", nullable(self.account_key_id)),
            ("status", self.status().into()),
        ])
    }

    const fn status(&self) -> &'static str {
        if self.is_active {
            "ACTIVE"
        } else {
            "CANCELLED"
        }
    }
}

fn policy(args: &Args, name: &str) -> Outcome<&'static str> {
    args.one_of(name, &["PUBLIC", "PRIVATE_ALLOWLIST"])
}

fn publisher_key(args: &Args, name: &str) -> Outcome<Bytes32> {
    Some(Bytes32(args.fixed(name)?))
        .filter(|key| PublicKey::parse(key).is_some())
        .ok_or_else(|| Refusal::argument(name))
}

impl Stream {
    pub fn init(id: StreamId, call: &mut Call) -> Outcome<Self> {
        let args = &call.args;
        let key = publisher_key(args, "initial_publisher_key")?;
        let access_mode = args.one_of("access_mode", &["OPEN", "SUBSCRIBER_PAID"])?;
        let config = args.optional("paid_stream_config", Args::nested)?;
        if config.is_some() != (access_mode == "SUBSCRIBER_PAID") {
            return Err(Refusal::argument("paid_stream_config"));
        }
        let capacity = args.optional("ring_buffer_capacity", Args::positive)?;
        let stream = Self {
            owner: call.sender,
            log: MessageLog::new(key, capacity.unwrap_or(DEFAULT_RING_BUFFER_CAPACITY)),
            paid: config.map(|config| PaidStream::new(id.clone(), &config)).transpose()?,
            max_subscribers: args.optional("max_subscribers", Args::positive)?.unwrap_or(DEFAULT_MAX_SUBSCRIBERS),
            policy: args.optional("subscription_policy", policy)?.unwrap_or("PUBLIC"),
            allowlist: BTreeSet::new(),
            subscriptions: BTreeMap::new(),
            id,
        };
        let event = map([
            ("stream_id", stream.id.to_value()),
            ("owner", stream.owner.as_slice().into()),
            ("access_mode", access_mode.into()),
            ("initial_publisher_key", key.0.as_slice().into()),
            ("initial_signing_key_id", 1.into()),
        ]);
        call.emit("StreamInitialized", event);
        Ok(stream)
    }

    /// `get_head`.
    pub fn head(&self, block: u64) -> Map {
        let key = self.log.active_key();
        map([
            ("head_sequence", self.log.head_sequence().into()),
            ("floor_sequence", self.log.floor_sequence().into()),
            ("owner", self.owner.as_slice().into()),
            ("publisher_key", key.pubkey.0.as_slice().into()),
            ("current_signing_key_id", key.signing_key_id.into()),
            ("subscription_policy", self.policy.into()),
            ("paid_stream_config", nullable(self.paid.as_ref().map(PaidStream::config))),
            ("chain_id", CHAIN_ID.into()),
            ("block_height", block.into()),
        ])
    }

    pub fn subscription(&self, subscriber: &Account) -> Map {
        map([("subscription", nullable(self.subscriptions.get(subscriber).map(|it| it.to_map(subscriber))))])
    }

    pub fn require_owner(&self, call: &Call) -> Outcome<()> {
        require(call.sender == self.owner, "UNAUTHORIZED")
    }

    /// The arguments are the whole signed message, because the signature also covers its timestamp.
    pub fn publish(&mut self, call: &mut Call) -> Outcome {
        self.require_owner(call)?;
        let message =
            StreamMessage::from_value(call.args.0.clone().into()).map_err(|_| Refusal::argument("message"))?;
        require(message.stream_id == self.id, "INVALID_SIGNATURE")?;
        if self.paid.is_some() && message.key_epoch.is_none() {
            return Err(Refusal::argument("payload_format"));
        }
        let event = map([
            ("stream_id", self.id.to_value()),
            ("version", VERSION.into()),
            ("sequence", message.sequence.into()),
            ("kind", message.kind.as_str().into()),
            ("content_type", message.content_type.as_str().into()),
            ("payload_format", message.payload_format().name().into()),
            ("payload_hash", message.payload_hash.0.as_slice().into()),
            ("key_epoch", nullable(message.key_epoch)),
            ("signing_key_id", message.signing_key_id.into()),
            ("timestamp_unix_ms", message.timestamp_unix_ms.into()),
        ]);
        self.log.accept(message)?;
        call.emit("StreamMessagePublished", event);
        Ok(Map::default())
    }

    pub fn rotate_publisher_key(&mut self, call: &mut Call) -> Outcome {
        self.require_owner(call)?;
        let old = self.log.active_key();
        let new = self.log.rotate(publisher_key(&call.args, "new_key")?);
        let event = map([
            ("stream_id", self.id.to_value()),
            ("old_key", old.pubkey.0.as_slice().into()),
            ("new_key", new.pubkey.0.as_slice().into()),
            ("old_signing_key_id", old.signing_key_id.into()),
            ("new_signing_key_id", new.signing_key_id.into()),
            ("effective_sequence", new.effective_sequence.into()),
        ]);
        call.emit("PublisherKeyRotated", event);
        self.log.key_at(new.effective_sequence)
    }

    pub fn set_subscription_policy(&mut self, call: &Call) -> Outcome {
        self.require_owner(call)?;
        self.policy = policy(&call.args, "policy")?;
        Ok(Map::default())
    }

    /// `allowlist_add` and `allowlist_remove`.
    pub fn set_allowed(&mut self, call: &Call, is_allowed: bool) -> Outcome {
        self.require_owner(call)?;
        let address = call.args.fixed("address")?;
        if is_allowed {
            self.allowlist.insert(address);
        } else {
            self.allowlist.remove(&address);
        }
        Ok(Map::default())
    }

    pub fn subscribe(&mut self, call: &mut Call, manager: &KeyManager) -> Outcome {
        let args = &call.args;
        let mode = args.one_of("mode", &["PUSH", "PULL", "PUSH_WITH_PULL_FALLBACK"])?;
        let filter = args.optional("filter", |args, name| args.get(name, Value::as_text))?;
        require(filter.is_none_or(|filter| Filter::from_text(filter).is_ok()), "INVALID_FILTER")?;
        require(self.policy == "PUBLIC" || self.allowlist.contains(&call.sender), "SUBSCRIPTION_NOT_ALLOWED")?;
        let account_key_id = args.optional("account_key_id", Args::u64)?;
        if let (Some(id), Some(_)) = (account_key_id, &self.paid) {
            require(manager.active_key(&call.sender, id).is_ok(), "INVALID_ACCOUNT_KEY")?;
        }
        let (created_at_sequence, start_cursor) = match self.subscriptions.get(&call.sender) {
            Some(existing) if existing.is_active => (existing.created_at_sequence, existing.start_cursor),
            _ => {
                let active = self.subscriptions.values().filter(|it| it.is_active).map(|_| 1).sum::<u64>();
                require(active < self.max_subscribers, "SUBSCRIBER_CAP_REACHED")?;
                let cursor = args.optional("start_cursor", Args::u64)?.unwrap_or(self.log.head_sequence());
                self.log.check_cursor(cursor)?;
                (self.log.head_sequence(), cursor)
            }
        };
        let filter = filter.map(String::from);
        let subscription =
            Subscription { mode, filter, created_at_sequence, start_cursor, account_key_id, is_active: true };
        Ok(self.update(call, subscription))
    }

    pub fn unsubscribe(&mut self, call: &mut Call) -> Map {
        match self.subscriptions.get(&call.sender).filter(|it| it.is_active) {
            Some(existing) => self.update(call, Subscription { is_active: false, ..existing.clone() }),
            None => Map::default(),
        }
    }

    fn update(&mut self, call: &mut Call, subscription: Subscription) -> Map {
        let event = map([
            ("stream_id", self.id.to_value()),
            ("subscriber", call.sender.as_slice().into()),
            ("mode", subscription.mode.into()),
            ("status", subscription.status().into()),
        ]);
        call.emit("SubscriberUpdated", event);
        let result = subscription.to_map(&call.sender);
        self.subscriptions.insert(call.sender, subscription);
        result
    }
}
