//! Beginning a broker epoch (§12.1): the signed transition is durable before the first append is accepted.
//!
//! ```text
//! new stream            -> genesis, Clean, epoch 0, anchored to checkpoint genesis
//! clean marker present  -> Clean, provisional = durable
//! otherwise             -> Void, the provisional end unknown: a killed process cannot say it
//! ```

use anyhow::Context;

use crate::batches::{last_checkpoint, CLEAN, EPOCH, INDEXED_EPOCH, TRANSITIONS};
use crate::env::Env;
use crate::opened::Opened;
use remuda_wire::preimage::checkpoint_genesis;
use remuda_wire::transition::{BrokerEpochTransition, FastLineage, TransitionKind};
use remuda_wire::{Bytes32, ProviderEpoch, Signature, Signed};

/// What is durable, as a reader of the stream sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// The adopted broker epoch.
    pub epoch: u64,
    /// The sequence after the last durable one of that epoch.
    pub next_sequence: u64,
    /// What the next checkpoint names as its predecessor.
    pub tail: Bytes32,
    /// The last checkpoint of any epoch, or checkpoint genesis.
    pub checkpoint: Bytes32,
    /// The last sequence of that checkpoint; `None` for genesis.
    pub last_durable_sequence: Option<u64>,
}

/// The head of the last stored epoch. It signs nothing, because a lost commit may have held a later epoch or checkpoint.
///
/// # Errors
/// When the store fails, or has no epoch.
pub(crate) fn last(env: &Env) -> anyhow::Result<Head> {
    let store = &*env.store;
    let (epoch, transition) = TRANSITIONS.last(store, 0..=u64::MAX)?.context("its storage has lost every record")?;
    let last = last_checkpoint(store)?;
    let checkpoint = last.as_ref().map_or(transition.last_durable_checkpoint, Signed::digest);
    let of_epoch = last.as_ref().filter(|receipt| receipt.broker_epoch == epoch);
    let (next_sequence, tail) = of_epoch.map_or((0, transition.digest()), |it| (it.last_sequence + 1, checkpoint));
    Ok(Head {
        epoch,
        next_sequence,
        tail,
        checkpoint,
        last_durable_sequence: last.map(|receipt| receipt.last_sequence),
    })
}

/// Continues the epoch that [`crate::broker::Broker::suspend`] has left. Without its clean marker, the next one begins.
///
/// # Errors
/// When the store fails.
pub(crate) fn resume(env: &Env, opened: Opened) -> anyhow::Result<Head> {
    if CLEAN.get(&*env.store)?.is_none() {
        return begin(env, opened);
    }
    env.write(|transaction| {
        CLEAN.delete(transaction);
        opened.store(transaction);
        Ok(())
    })?;
    last(env)
}

/// Durably begins the next epoch.
///
/// # Errors
/// When the store fails.
pub(crate) fn begin(env: &Env, opened: Opened) -> anyhow::Result<Head> {
    let (store, context, stream_id) = (&*env.store, env.chain.context(), env.stream_id());
    let last_run = EPOCH.get(store)?;
    let last = last_checkpoint(store)?;
    let checkpoint = last.as_ref().map_or_else(|| checkpoint_genesis(context, &stream_id), Signed::digest);
    let last_durable_sequence = last.map(|receipt| receipt.last_sequence);
    let clean = last_run.is_none() || CLEAN.get(store)?.is_some();
    let epoch = last_run.map_or(0, |run| run.saturating_add(1));
    let mut transition = BrokerEpochTransition {
        context: context.clone(),
        served_at: env.chain.view(),
        stream_id,
        provider_epoch: ProviderEpoch,
        previous_lineage: last_run.map(FastLineage::new),
        replacement_broker_epoch: epoch,
        kind: if clean { TransitionKind::Clean } else { TransitionKind::Void },
        last_durable_checkpoint: checkpoint,
        last_durable_sequence,
        last_provisional_sequence: if clean { last_durable_sequence } else { None },
        created_at_ms: env.now_ms(),
        signature: Signature::ZERO,
    };
    transition.signature = env.sign(&transition);
    env.write(|transaction| {
        EPOCH.put(transaction, &epoch);
        INDEXED_EPOCH.put(transaction, &epoch);
        CLEAN.delete(transaction);
        opened.store(transaction);
        TRANSITIONS.put(transaction, epoch, &transition);
        Ok(())
    })?;
    tracing::info!(epoch, kind = transition.kind.name(), "broker epoch begins");
    Ok(Head { epoch, next_sequence: 0, tail: transition.digest(), checkpoint, last_durable_sequence })
}
