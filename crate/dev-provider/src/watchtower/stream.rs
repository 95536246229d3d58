//! What the chain adds to the provider's feed: payment terms and subscriptions. It pushes nothing.

use std::collections::{BTreeMap, BTreeSet};

use remuda_provider::feeds::actor;
use remuda_provider::feeds::call::{nullable, require, Account, Args, Call, Outcome, Refusal};
use remuda_provider::feeds::log::Feed;
use remuda_store::Transaction;
use remuda_watchtower::cbor::{map, Map, Value};
use remuda_watchtower::filter::Filter;

use super::key_manager::KeyManager;
use super::paid_stream::PaidStream;

const DEFAULT_MAX_SUBSCRIBERS: u64 = 10_000;

#[derive(Debug)]
pub(super) struct Stream {
    pub feed: Feed,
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

impl Stream {
    pub fn init(transaction: &Transaction<'_>, name: &str, call: &mut Call) -> anyhow::Result<Self> {
        let feed = actor::init(transaction, name, call)?;
        let args = &call.args;
        let config = args.optional("paid_stream_config", Args::nested)?;
        if config.is_some() != args.one_of("access_mode", &["SUBSCRIBER_PAID"]).is_ok() {
            return Err(Refusal::argument("paid_stream_config").into());
        }
        Ok(Self {
            paid: config.map(|config| PaidStream::new(feed.id.clone(), &config)).transpose()?,
            max_subscribers: args.optional("max_subscribers", Args::positive)?.unwrap_or(DEFAULT_MAX_SUBSCRIBERS),
            policy: args.optional("subscription_policy", policy)?.unwrap_or("PUBLIC"),
            allowlist: BTreeSet::new(),
            subscriptions: BTreeMap::new(),
            feed,
        })
    }

    /// Adds the chain's fields to the answer of `get_head`.
    pub fn complete_head(&self, mut head: Map, block: u64) -> Map {
        head.insert("subscription_policy".into(), self.policy.into());
        head.insert("paid_stream_config".into(), nullable(self.paid.as_ref().map(PaidStream::config)));
        head.insert("block_height".into(), block.into());
        head
    }

    pub fn subscription(&self, subscriber: &Account) -> Map {
        map([("subscription", nullable(self.subscriptions.get(subscriber).map(|it| it.to_map(subscriber))))])
    }

    pub fn require_owner(&self, call: &Call) -> Outcome<()> {
        actor::require_owner(&self.feed, call)
    }

    /// `publish` and `rotate_publisher_key`.
    pub fn submit(&mut self, transaction: &Transaction<'_>, method: &str, call: &mut Call) -> anyhow::Result<Map> {
        self.require_owner(call)?;
        if method == "publish" && self.paid.is_some() && call.args.u64("key_epoch").is_err() {
            return Err(Refusal::argument("payload_format").into());
        }
        actor::submit(transaction, &mut self.feed, method, call, u64::MAX)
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
                let cursor = args.optional("start_cursor", Args::u64)?.unwrap_or(self.feed.head_sequence());
                self.feed.check_cursor(cursor)?;
                (self.feed.head_sequence(), cursor)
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
            ("stream_id", self.feed.id.to_value()),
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
