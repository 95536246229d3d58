//! The parts that a broker gets from its caller.

use std::sync::Arc;
use std::time::Duration;

use remuda_store::{Store, Ticket, Transaction};
use remuda_wire::chain::StreamRecord;
use remuda_wire::{Bytes32, Signature, Signed};

use crate::chain::Chain;
use crate::clock::Clock;
use crate::signal::Signal;
use crate::signer::{sign, Signer};

/// How long a commit waits for the other active writers. It is short beside a network round trip.
const GATHER: Duration = Duration::from_millis(2);

/// The store, chain, signer and clock of one stream.
pub struct Env {
    /// The stream's rows.
    pub store: Arc<Store>,
    /// Its finalized records.
    pub chain: Arc<dyn Chain>,
    /// The provider's key.
    pub signer: Arc<dyn Signer>,
    /// The time.
    pub clock: Clock,
    /// Raised when a subscription may have something to send, or may have ended.
    pub signal: Signal,
}

impl Env {
    /// The main stream's id.
    pub fn stream_id(&self) -> Bytes32 {
        self.chain.records().stream.stream_id
    }

    /// The main stream's record.
    pub fn stream(&self) -> StreamRecord {
        self.chain.records().stream.clone()
    }

    /// Milliseconds since 1970.
    pub fn now_ms(&self) -> u64 {
        self.clock.now_ms()
    }

    /// The provider's signature of an object.
    pub fn sign<T: Signed>(&self, object: &T) -> Signature {
        sign(&*self.signer, object)
    }

    /// The stream's `retained_bytes_limit`, from which the size of each budget follows.
    pub(crate) fn limit(&self) -> u64 {
        self.chain.records().stream.config.retained_bytes_limit
    }

    /// Runs a transaction, blocks until it is durable, and wakes subscriptions.
    ///
    /// # Errors
    /// When the store or `work` fails.
    pub fn write<T>(&self, work: impl FnOnce(&Transaction<'_>) -> anyhow::Result<T>) -> anyhow::Result<T> {
        let result = self.store.write(work)?;
        self.signal.raise();
        Ok(result)
    }

    /// Commits a staged transaction together with others, and wakes subscriptions.
    /// The commit waits briefly until `writers` transactions are staged.
    pub(crate) async fn commit(&self, ticket: Ticket, writers: usize) -> anyhow::Result<()> {
        if !ticket.claim() {
            return Ok(ticket.durable().await?);
        }
        let (store, signal, gathers) = (Arc::clone(&self.store), self.signal.clone(), self.clock.has_threads());
        // This runs even if the caller is cancelled, because other transactions wait for it.
        let commit = move || {
            if gathers {
                store.gather(writers, GATHER);
            }
            store.commit(&ticket)?;
            signal.raise();
            Ok(())
        };
        self.clock.write(commit).await
    }
}

impl std::fmt::Debug for Env {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Env").field(&self.stream_id()).finish()
    }
}
