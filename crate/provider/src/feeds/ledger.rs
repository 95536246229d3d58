//! The transactions of hosted feeds, with the storage that each user holds.

use std::sync::{Arc, Mutex};

use anyhow::Result;
use remuda_broker::table::{Cell, Table};
use remuda_store::{Store, Transaction};
use remuda_watchtower::cbor::Map;
use remuda_watchtower::signing::sha256;
use remuda_wire::codec::VersionOne;
use remuda_wire::object;

use super::actor::{self, needs_chain};
use super::call::{require, Account, Args, Call, Outcome, Refusal};
use super::log::Feed;
use super::settings::FeedLimits;
use crate::admission::lock;
use crate::admission::quota::is_fair_share;

const MAX_NAME_BYTES: usize = 256;
const TOTALS: Cell<Totals> = Cell::new("totals");
/// An account in hexadecimal -> the bytes of its feeds
const ACCOUNTS: Table<String, u64> = Table::new("accounts");

object! {
    /// The sums over all feeds.
    #[derive(Copy)]
    pub struct Totals {
        version: VersionOne,
        /// Feeds.
        feeds: u64,
        /// Retained messages.
        messages: u64,
        /// The use of the storage limit.
        bytes: u64,
    }
}

const EMPTY: Totals = Totals { version: VersionOne, feeds: 0, messages: 0, bytes: 0 };

#[derive(Debug)]
pub(super) struct Ledger {
    pub store: Arc<Store>,
    pub limits: FeedLimits,
    /// The latest durable totals, for reports only.
    totals: Arc<Mutex<Totals>>,
}

/// The account of a token's user.
fn account_of(user: &str) -> Account {
    let mut account = Account::default();
    account.copy_from_slice(&sha256(format!("remuda-feeds:{user}").as_bytes()).0[..20]);
    account
}

impl Ledger {
    pub fn open(store: Arc<Store>, limits: FeedLimits) -> Result<Self> {
        let totals = Arc::new(Mutex::new(TOTALS.get(&*store)?.unwrap_or(EMPTY)));
        Ok(Self { store, limits, totals })
    }

    pub fn totals(&self) -> Totals {
        *lock(&self.totals)
    }

    pub fn query(&self, name: &str, method: &str, body: &[u8]) -> Result<Map> {
        actor::query(&*self.store, &Feed::load(&*self.store, name)?, method, &Args::decode(body)?)
    }

    /// Runs a transaction of `user`, and returns `{result, events}` once it is durable.
    pub fn submit(&self, user: &str, name: &str, method: &str, body: &[u8]) -> Result<Map> {
        let mut call = Call { sender: account_of(user), block: 0, args: Args::decode(body)?, events: Vec::new() };
        let result = self.store.write(|transaction| {
            if method == "init" {
                self.check_init(user, name, &call.args)?;
                let feed = actor::init(transaction, name, &mut call)?;
                return self.charge(transaction, None, &feed).map(|()| Map::default());
            }
            let mut feed = Feed::load(transaction, name)?;
            let before = (feed.messages(), feed.bytes());
            let result = actor::submit(transaction, &mut feed, method, &mut call, self.limits.retained_bytes)?;
            self.charge(transaction, Some(before), &feed).map(|()| result)
        })?;
        Ok(call.answer(result))
    }

    fn check_init(&self, user: &str, name: &str, args: &Args) -> Outcome<()> {
        let publishers = &self.limits.publishers;
        require(publishers.is_empty() || publishers.iter().any(|publisher| publisher == user), "UNAUTHORIZED")?;
        if name.len() > MAX_NAME_BYTES {
            return Err(Refusal::argument("stream_id"));
        }
        // Every token reads every feed, so an allow-list would promise a privacy that the feed lacks.
        let is_public = args.optional("subscription_policy", |args, name| args.one_of(name, &["PUBLIC"])).is_ok();
        let is_free = args.one_of("access_mode", &["SUBSCRIBER_PAID"]).is_err();
        (is_public && is_free).then_some(()).ok_or_else(needs_chain)
    }

    /// Records the change of a feed that had these messages and bytes `before`. Only growth can be refused.
    fn charge(&self, transaction: &Transaction<'_>, before: Option<(u64, u64)>, feed: &Feed) -> Result<()> {
        let (owner, (messages, bytes)) = (hex::encode(feed.owner()), before.unwrap_or_default());
        let held = (ACCOUNTS.get(transaction, owner.clone())?.unwrap_or(0) + feed.bytes()).saturating_sub(bytes);
        let mut totals = TOTALS.get(transaction)?.unwrap_or(EMPTY);
        totals.feeds += u64::from(before.is_none());
        totals.messages = (totals.messages + feed.messages()).saturating_sub(messages);
        totals.bytes = (totals.bytes + feed.bytes()).saturating_sub(bytes);
        require(feed.bytes() <= bytes || is_fair_share(held, totals.bytes, self.limits.max_bytes), "STORAGE_FULL")?;
        ACCOUNTS.put(transaction, owner, &held);
        TOTALS.put(transaction, &totals);
        let cached = Arc::clone(&self.totals);
        transaction.after_commit(move || *lock(&cached) = totals);
        Ok(())
    }
}
