//! The chain of one stream, in that stream's store (§4). Every finalized block can be read again, byte for byte.
//!
//! ```text
//! block hash = keccak("remuda-dev-block:" || chain instance || height)[..24] || height
//! ```
//! A hash carries its own height, so a pinned read needs no index. Records are stored at the height of each change.

use std::sync::{Arc, Mutex, PoisonError, RwLock};

use anyhow::{ensure, Context, Result};
use remuda_broker::chain::{Chain, Records};
use remuda_broker::refusal::Refusal;
use remuda_broker::table::{Cell, Table};
use remuda_store::Store;
use remuda_wire::chain::BrokerState;
use remuda_wire::context::{FinalizedView, SigningContext};
use remuda_wire::preimage::keccak256;
use remuda_wire::{Bytes32, VersionOne};

mod records;

pub use records::{endpoints, key_stream_config, new_records, standard_config};

const RECORDS: Table<u64, Records> = Table::new("chain");
const HEIGHT: Cell<u64> = Cell::new("height");

/// A chain with one stream, and the key stream of an encrypted one.
#[derive(Debug)]
pub struct LocalChain {
    context: SigningContext,
    latest: RwLock<(FinalizedView, Arc<Records>)>,
    /// Locked while a block is finalized.
    finalizing: Mutex<()>,
    store: Arc<Store>,
}

impl LocalChain {
    /// Stores the records of a new stream. [`Self::open`] finalizes the block after `height`.
    ///
    /// # Errors
    /// When the store fails.
    pub fn create(store: &Store, height: u64, records: &Records) -> Result<()> {
        store.write(|transaction| {
            HEIGHT.put(transaction, &height);
            RECORDS.put(transaction, 1, records);
            Ok(())
        })
    }

    /// The latest records in a store, if it holds a stream.
    ///
    /// # Errors
    /// When the store fails.
    pub fn stored(store: &Store) -> Result<Option<Records>> {
        Ok(RECORDS.last(store, 0..=u64::MAX)?.map(|(_, records)| records))
    }

    /// Opens the chain and finalizes one block, which announces the endpoints at `address`.
    ///
    /// # Errors
    /// When the store fails, holds no stream, or holds one of another chain.
    pub fn open(store: Arc<Store>, context: SigningContext, address: &str) -> Result<Self> {
        let records = Self::stored(&store)?.context("the database holds no stream")?;
        ensure!(
            records.stream.chain_instance_id == context.chain_instance_id,
            "the database belongs to a provider with another key"
        );
        let view = view_at(&context, HEIGHT.get(&*store)?.context("the database has no block height")?);
        let chain =
            Self { context, latest: RwLock::new((view, Arc::new(records))), finalizing: Mutex::default(), store };
        let endpoints = endpoints(address)?;
        chain.change(|records| records.provider.endpoints = endpoints)?;
        Ok(chain)
    }

    fn latest(&self) -> std::sync::RwLockReadGuard<'_, (FinalizedView, Arc<Records>)> {
        self.latest.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Finalizes one more block, which may change the records. It is stored before it is served.
    ///
    /// # Errors
    /// When the store fails; nothing has changed then.
    pub fn change(&self, change: impl FnOnce(&mut Records)) -> Result<()> {
        let _finalizing = self.finalizing.lock().unwrap_or_else(PoisonError::into_inner);
        let (height, before) = (self.view().height.saturating_add(1), self.records());
        let mut records = Records::clone(&before);
        change(&mut records);
        self.store.write(|transaction| {
            HEIGHT.put(transaction, &height);
            if records != *before {
                RECORDS.put(transaction, height, &records);
            }
            anyhow::Ok(())
        })?;
        *self.latest.write().unwrap_or_else(PoisonError::into_inner) =
            (view_at(&self.context, height), Arc::new(records));
        Ok(())
    }

    /// A stream's state at the latest block, or at `block`. The result is `None` for a block that was never finalized.
    ///
    /// # Errors
    /// When the store fails.
    pub fn broker_state(&self, stream_id: &Bytes32, block: Option<&Bytes32>) -> Result<Option<BrokerState>> {
        let (mut view, mut records) = self.latest().clone();
        if let Some(block) = block.filter(|block| **block != view.block_hash) {
            let pinned = view_at(&self.context, height_of(block));
            if pinned.height > view.height || pinned.block_hash != *block {
                return Ok(None);
            }
            let Some((_, stored)) = RECORDS.last(&*self.store, 0..=pinned.height)? else { return Ok(None) };
            (view, records) = (pinned, Arc::new(stored));
        }
        Ok(Some(BrokerState {
            version: VersionOne,
            effective_rent_height: view.height,
            view,
            stream: records.of(stream_id).cloned(),
            provider: Some(records.provider.clone()),
        }))
    }
}

impl Chain for LocalChain {
    fn context(&self) -> &SigningContext {
        &self.context
    }

    fn view(&self) -> FinalizedView {
        self.latest().0.clone()
    }

    fn records(&self) -> Arc<Records> {
        Arc::clone(&self.latest().1)
    }

    fn check(&self) -> Result<(), Refusal> {
        Ok(())
    }
}

fn view_at(context: &SigningContext, height: u64) -> FinalizedView {
    let (instance, height_bytes) = (context.chain_instance_id, height.to_be_bytes());
    let mut block_hash = keccak256(&[b"remuda-dev-block:", instance.0.as_slice(), &height_bytes].concat());
    block_hash.0[24..].copy_from_slice(&height_bytes);
    FinalizedView { chain_instance_id: instance, height, block_hash }
}

fn height_of(block: &Bytes32) -> u64 {
    block.0[24..].iter().fold(0, |height, byte| height << 8 | u64::from(*byte))
}
