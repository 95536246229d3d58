//! Retention of a fast stream (§15): whole batches expire, and each epoch's floor is signed in the same transaction.

use anyhow::Result;
use remuda_store::Transaction;
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::retention::FastRetentionAnchor;
use remuda_wire::{ProviderEpoch, Signature, Signed};

use crate::batches::{self, CHECKPOINTS, FLOORS, RECORDS};
use crate::broker::Broker;
use crate::documents::history;
use crate::expiry::Cutoff;
use crate::table::Step;

/// Prunes the batches that have passed `cutoff`. Returns whether there were any.
pub(crate) fn prune(broker: &Broker, cutoff: Cutoff) -> Result<bool> {
    let (store, mut has_pruned, mut from) = (&*broker.env.store, false, 0);
    while let Some(((epoch, _), _)) = RECORDS.first(store, (from, 0)..=(u64::MAX, u64::MAX))? {
        let pruned = Step::repeat(store, |transaction, step| prune_step(broker, transaction, step, epoch, cutoff));
        let floor = broker.floor_of(epoch)?.map_or(0, |anchor| anchor.first_retained_sequence);
        broker.forget(epoch, floor);
        has_pruned |= pruned?;
        // Later epochs are younger than a batch that stays, unless the clock has stepped back.
        let kept = batches::checkpoint_covering(store, epoch, floor)?;
        if kept.is_some_and(|receipt| receipt.committed_at_ms <= cutoff.now_ms) {
            break;
        }
        from = epoch + 1;
    }
    Ok(has_pruned)
}

/// The checkpoint that ends just before the floor is kept, because a reader may stand at it.
fn prune_step(
    broker: &Broker,
    transaction: &Transaction<'_>,
    step: &mut Step,
    epoch: u64,
    cutoff: Cutoff,
) -> Result<()> {
    let mut next = FLOORS.get(transaction, epoch)?.map_or(0, |anchor| anchor.first_retained_sequence);
    let end = CHECKPOINTS.last(transaction, (epoch, 0)..=(epoch, u64::MAX))?.map_or(0, |((_, last), _)| last + 1);
    let mut last = None;
    while let Some(receipt) = batches::checkpoint_covering(transaction, epoch, next)?.filter(|_| !step.is_full()) {
        let series = || format!("batches/{epoch}");
        if !cutoff.has_passed(transaction, series, (next, end), receipt.committed_at_ms)? {
            break;
        }
        let records = batches::records(transaction, &receipt)?;
        for (sequence, record) in (receipt.first_sequence..).zip(&records) {
            RECORDS.delete(transaction, (epoch, sequence));
            step.spend(record.payload.len());
        }
        history::expire(&broker.env, transaction, &receipt, records)?;
        if let Some(previous) = next.checked_sub(1) {
            CHECKPOINTS.delete(transaction, (epoch, previous));
        }
        next = receipt.last_sequence.saturating_add(1);
        last = Some(receipt);
    }
    if let Some(last) = last {
        FLOORS.put(transaction, epoch, &anchor(broker, &last));
    }
    Ok(())
}

fn anchor(Broker { env, .. }: &Broker, last: &CheckpointReceipt) -> FastRetentionAnchor {
    let mut anchor = FastRetentionAnchor {
        context: env.chain.context().clone(),
        served_at: env.chain.view(),
        stream_id: env.stream_id(),
        provider_epoch: ProviderEpoch,
        broker_epoch: last.broker_epoch,
        first_retained_sequence: last.last_sequence.saturating_add(1),
        previous_checkpoint: last.digest(),
        committed_at_ms: env.now_ms(),
        signature: Signature::ZERO,
    };
    anchor.signature = env.sign(&anchor);
    anchor
}
