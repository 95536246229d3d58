//! Starts a subscription at a verified snapshot anchor (CIP-39 §15).

use futures_util::stream::LocalBoxStream;
use remuda_position::{StoredItemBody, StreamPoint};
use remuda_wire::audit::HeldObject;
use remuda_wire::record::RecordId;
use remuda_wire::Bytes32;

use super::reader::{Reader, PAGE_BYTES};
use super::subscribe::accepted;
use super::Remuda;
use crate::{closed, Command, Failure, Item, Outcome, SnapshotGeneration, Start};

impl Remuda {
    /// Verifies snapshots of these lanes and the provider's receipt that anchors them.
    /// Returns the content of each snapshot, and the items after the anchor as [`Self::subscribe`] gives them.
    ///
    /// The contents are not stored. After a reload, pass the same snapshots or newer ones: the stored position resumes.
    ///
    /// # Errors
    /// A `verify/…` or `admission/…` for false snapshots, the failure of a chain read, or a `store/…`.
    /// `client/snapshot-rollback` if the stored items begin after this anchor. Pass newer snapshots then.
    pub async fn subscribe_from_snapshot(
        &self,
        lanes: &[Bytes32],
        generation: SnapshotGeneration,
    ) -> Result<(Vec<Vec<u8>>, LocalBoxStream<'static, Result<Item, Failure>>), Failure> {
        let spec = self.spec(lanes)?;
        let anchor = end_of(&generation.receipt);
        let contents = generation.snapshots.iter().map(|snapshot| snapshot.bytes.clone()).collect();
        let mut reader = self.reader(spec.clone(), Start::default_of(&spec), 0);
        let outcome = loop {
            let hydrate = |id| Command::Hydrate(id, spec.clone(), Box::new(generation.clone()));
            match self.client().call(hydrate).await {
                // Another tab has taken over the network. A repeat finds the position if it was stored.
                Err(failure) if failure == Failure::outcome_unknown() => {}
                outcome => break outcome,
            }
        };
        let outcome = outcome.map_err(|failure| self.ended().unwrap_or(failure))?;
        let Outcome::Hydrated(hydrated) = outcome else { return Err(closed()) };
        reader.after = match (hydrated, anchor) {
            (Ok(hydrated), _) => hydrated.last_item,
            // The engine gives this only for verified snapshots, if the position has reached their anchor.
            (Err(failure), Some(anchor)) if failure == Failure::snapshot_rollback() => {
                reader.last_item_through(anchor).await?.ok_or(failure)?
            }
            (Err(failure), _) => return Err(self.ended().unwrap_or(failure)),
        };
        Ok((contents, accepted(reader.into_items())))
    }
}

impl Reader {
    /// The number of the last stored item that the anchor covers. `None` if a later start has skipped records after it.
    async fn last_item_through(&self, anchor: StreamPoint) -> Result<Option<u64>, Failure> {
        let mut covered = None;
        let mut after = 0;
        loop {
            let page = self.remuda.client().read(self.key, after, PAGE_BYTES).await?;
            if page.is_empty() {
                return Ok(covered);
            }
            for (number, item) in page {
                after = number;
                let end = match &item.body {
                    StoredItemBody::Record(it) => StreamPoint::before(RecordId::Fast(it.record_id)).next(),
                    StoredItemBody::StandardRecord(it) => StreamPoint::before(RecordId::Standard(it.record_id)).next(),
                    StoredItemBody::Gap(it) => StreamPoint::before(it.before),
                    StoredItemBody::Snapshot(it) => match end_of(&it.receipt) {
                        Some(end) if end <= anchor => end,
                        _ => return Ok(None),
                    },
                    _ => continue,
                };
                if end <= anchor {
                    covered = Some(number);
                }
            }
        }
    }
}

/// The point after the last record of a receipt.
fn end_of(receipt: &HeldObject) -> Option<StreamPoint> {
    let last = match receipt {
        HeldObject::AppendReceipt(it) => StreamPoint::before(it.record_id),
        HeldObject::CheckpointReceipt(it) => {
            StreamPoint { broker_epoch: it.broker_epoch, next_sequence: it.last_sequence }
        }
        _ => return None,
    };
    Some(last.next())
}
