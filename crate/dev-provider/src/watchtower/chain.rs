//! A chain with stream actors, the Stream Key Manager and the committee. It authenticates no sender.
//!
//! A transaction is stored before it runs, and its outcome depends only on the transactions before it.
//! A restart therefore loses no payment.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;
use remuda_broker::clock::Clock;
use remuda_provider::feeds::actor;
use remuda_provider::feeds::call::{Account, Args, Call, Outcome, Refusal};
use remuda_store::Store;
use remuda_watchtower::cbor::{map, Map, Value};
use remuda_watchtower::StreamMessage;
use remuda_wire::Bytes32;

use super::committee::Committee;
use super::journal::{Journal, Transaction};
use super::key_manager::KeyManager;
use super::paid_stream::PaidStream;
use super::stream::Stream;

/// The stream name of the transactions that steer the chain. The routes refuse it.
const SYSTEM: &str = "";
/// The greatest block height. It leaves room for the arithmetic on epochs.
const MAX_BLOCK: u64 = u64::MAX / 2;

/// The chain of one data folder.
#[derive(Debug)]
pub struct Chain {
    pub(super) seed: Bytes32,
    pub(super) clock: Clock,
    block_ms: u64,
    journal: Journal,
    state: State,
}

#[derive(Debug)]
struct State {
    /// The block of the last transaction, and when it began.
    block: (u64, u64),
    /// The messages and keys of all streams, in memory.
    store: Store,
    streams: BTreeMap<String, Stream>,
    manager: KeyManager,
    committee: Committee,
}

fn not_paid() -> Refusal {
    Refusal::new("NOT_SUBSCRIBER_PAID_STREAM")
}

impl Chain {
    /// Opens the chain in `folder`. With a `block_ms` of 0, only [`Self::advance`] makes blocks.
    ///
    /// # Errors
    /// When the journal cannot be read.
    pub fn open(folder: &Path, seed: Bytes32, block_ms: u64, clock: Clock) -> Result<Self> {
        let (streams, manager, committee) = (BTreeMap::new(), KeyManager::default(), Committee::new(seed));
        let mut state = State { block: (0, clock.now_ms()), store: Store::in_memory(), streams, manager, committee };
        // A transaction that was refused is refused again, and its sender already has that answer.
        let journal = Journal::open(folder, |transaction| drop(state.apply(transaction)))?;
        Ok(Self { seed, clock, block_ms, journal, state })
    }

    /// The current block, and when it began.
    fn now(&self) -> (u64, u64) {
        let ((block, began_ms), now_ms) = (self.state.block, self.clock.now_ms());
        match now_ms.saturating_sub(began_ms).checked_div(self.block_ms) {
            Some(blocks) => (block + blocks, began_ms + blocks * self.block_ms),
            None => (block, now_ms),
        }
    }

    /// The current block height.
    pub fn block(&self) -> u64 {
        self.now().0
    }

    /// Runs a transaction, and returns `{result, events}`.
    ///
    /// # Errors
    /// Its refusal, or when it cannot be stored. It has not run then.
    pub fn submit(&mut self, stream: &str, method: &str, sender: Account, body: &[u8]) -> Result<Map> {
        let (block, block_began_ms) = self.now();
        let transaction = Transaction { block, block_began_ms, sender, stream, method, body };
        self.journal.append(transaction)?;
        self.state.apply(transaction)
    }

    /// Adds blocks at once.
    ///
    /// # Errors
    /// When the change cannot be stored.
    pub fn advance(&mut self, blocks: u64) -> Result<Map> {
        self.submit(SYSTEM, "advance", Account::default(), &map([("blocks", blocks.into())]).to_bytes())
    }

    /// Sets the indexes of the members that are offline or faulty, and reshares the committee's key if asked.
    ///
    /// # Errors
    /// When the change cannot be stored.
    pub fn set_committee(&mut self, offline: &[u8], faulty: &[u8], reshare: bool) -> Result<Map> {
        let args = map([("offline", offline.into()), ("faulty", faulty.into()), ("reshare", Value::Bool(reshare))]);
        self.submit(SYSTEM, "set_committee", Account::default(), &args.to_bytes())
    }

    /// Answers a query.
    ///
    /// # Errors
    /// The query's refusal.
    pub fn read(&self, stream: &str, method: &str, body: &[u8]) -> Result<Map> {
        let State { store, manager, committee, .. } = &self.state;
        let args = || Args::decode(body);
        match method {
            "get_account_keys" => return Ok(manager.account_keys(&args()?.fixed("account")?)),
            "get_balance" => return Ok(map([("balance_cby", manager.balance(&args()?.fixed("account")?).into())])),
            "get_committee" => return Ok(committee.material(&args()?)?),
            _ => {}
        }
        let (stream, args) = (self.stream(stream)?, args()?);
        let query = || actor::query(store, &stream.feed, method, &args);
        Ok(match method {
            "get_head" => Ok(stream.complete_head(query()?, self.block())),
            "get_since" | "get_key_history" | "get_key_at_sequence" => Ok(query()?),
            "get_subscription" => Ok(stream.subscription(&args.fixed("subscriber")?)),
            "get_access" => Ok(paid(stream)?.access(&args.fixed("account")?)),
            "get_content_keys" => paid(stream)?.content_keys(&args),
            "get_seal_request" => paid(stream)?.seal_request(&args, self.block(), committee),
            _ => Err(Refusal::argument("method")),
        }?)
    }

    pub(super) fn stream(&self, name: &str) -> Outcome<&Stream> {
        self.state.streams.get(name).ok_or_else(|| Refusal::new("NO_STREAM"))
    }

    pub(super) fn last_message(&self, name: &str) -> Result<Option<StreamMessage>> {
        let feed = &self.stream(name)?.feed;
        Ok(feed.page(&self.state.store, feed.head_sequence().saturating_sub(1), 1)?.pop())
    }

    pub(super) const fn committee(&self) -> &Committee {
        &self.state.committee
    }
}

pub(super) fn paid(stream: &Stream) -> Outcome<&PaidStream> {
    stream.paid.as_ref().ok_or_else(not_paid)
}

impl State {
    fn apply(&mut self, transaction: Transaction<'_>) -> Result<Map> {
        let Transaction { block, block_began_ms, sender, stream, method, body } = transaction;
        self.block = (block, block_began_ms);
        let mut call = Call { sender, block, args: Args::decode(body)?, events: Vec::new() };
        let result = match (stream, method) {
            (SYSTEM, _) => self.steer(method, &call)?,
            (_, "register_account_key") => self.manager.register_account_key(&mut call)?,
            (_, "revoke_account_key") => self.manager.revoke_account_key(&mut call)?,
            (_, "init") => self.init(stream, &mut call)?,
            _ => self.call_stream(stream, method, &mut call)?,
        };
        Ok(call.answer(result))
    }

    fn steer(&mut self, method: &str, call: &Call) -> Outcome {
        if method == "advance" {
            let block = call.block.checked_add(call.args.u64("blocks")?).filter(|block| *block <= MAX_BLOCK);
            self.block.0 = block.ok_or_else(|| Refusal::argument("blocks"))?;
        } else {
            self.committee.configure(&call.args)?;
            let paid = self.streams.values_mut().filter_map(|stream| stream.paid.as_mut());
            for request in paid.flat_map(PaidStream::requests_mut) {
                self.committee.answer(request, call.block);
            }
        }
        Ok(Map::default())
    }

    fn init(&mut self, name: &str, call: &mut Call) -> Result<Map> {
        let stream = self.store.write(|transaction| Stream::init(transaction, name, call))?;
        self.streams.insert(name.into(), stream);
        Ok(Map::default())
    }

    fn call_stream(&mut self, name: &str, method: &str, call: &mut Call) -> Result<Map> {
        let Self { store, streams, manager, committee, .. } = self;
        let stream = streams.get_mut(name).ok_or_else(|| Refusal::new("NO_STREAM"))?;
        Ok(match method {
            "publish" | "rotate_publisher_key" => return store.write(|it| stream.submit(it, method, call)),
            "subscribe" => stream.subscribe(call, manager),
            "unsubscribe" => Ok(stream.unsubscribe(call)),
            "set_subscription_policy" => stream.set_subscription_policy(call),
            "allowlist_add" => stream.set_allowed(call, true),
            "allowlist_remove" => stream.set_allowed(call, false),
            "register_content_keys" => {
                stream.require_owner(call)?;
                stream.paid.as_mut().ok_or_else(not_paid)?.register_content_keys(call, committee)
            }
            "acquire_epoch_access" => {
                stream.paid.as_mut().ok_or_else(not_paid)?.acquire_epoch_access(call, manager, committee)
            }
            _ => Err(Refusal::argument("method")),
        }?)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::sync::Arc;

    use super::*;

    #[test]
    fn the_height_follows_the_clock_through_transactions_and_restarts() {
        let folder = tempfile::tempdir().expect("a folder");
        let time = Arc::new(AtomicU64::new(5_000));
        let open = |block_ms| {
            let time = Arc::clone(&time);
            let clock = Clock::Virtual(Arc::new(move || time.load(Ordering::Relaxed)));
            Chain::open(folder.path(), Bytes32([7; 32]), block_ms, clock).expect("a chain")
        };
        let mut chain = open(1_000);
        assert!(!folder.path().join("watchtower.redb").exists(), "an unused chain writes nothing");
        for _ in 0..5 {
            time.fetch_add(600, Ordering::Relaxed);
            chain.advance(0).expect("accepted");
        }
        assert_eq!(chain.block(), 3, "transactions do not hold back a block");
        chain.advance(100).expect("accepted");
        assert_eq!(chain.advance(u64::MAX).expect_err("refused").to_string(), "INVALID_ARGUMENT");
        drop(chain);

        time.fetch_add(2_000, Ordering::Relaxed);
        assert_eq!(open(1_000).block(), 105);
        assert_eq!(open(0).block(), 103);
        time.store(0, Ordering::Relaxed);
        assert_eq!(open(1_000).block(), 103, "a clock that was set back undoes no transaction's block");
    }
}
