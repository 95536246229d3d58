//! The outcome of an append.

use std::collections::VecDeque;

use futures_channel::oneshot;
use remuda_position::outbox::{DurableAppend, MAX_OPEN_ENTRIES};
use remuda_web::network::Pause;
use remuda_wire::audit::HeldObject;
use remuda_wire::record::RecordId;
use remuda_wire::signed::digest;
use remuda_wire::{Bytes32, Canonical, Remedy};

use super::Remuda;
use crate::{closed, Failure};

/// The provider's signed proof that a record is durable. [`crate::audit::Verifier::receipt`] checks it again.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Receipt {
    /// The record's place in the stream.
    pub record_id: RecordId,
    /// The record's position, which is the same on every device and after a recovery.
    #[cfg(feature = "access")]
    pub position: String,
    /// The digest of the signed object.
    pub evidence: Bytes32,
    /// The signed object: the record's append receipt, or on a fast stream the checkpoint of its batch.
    pub bytes: Vec<u8>,
}

impl AsRef<[u8]> for Receipt {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// A durable append, and its signed object if this tab has seen it.
pub(super) type Settled = (DurableAppend, Option<HeldObject>);

/// The latest signed objects of own appends, by digest. The outbox stores only that digest.
#[derive(Default)]
pub(super) struct Receipts(VecDeque<(Bytes32, HeldObject)>);

impl Receipts {
    pub fn push(&mut self, receipt: HeldObject) {
        if u32::try_from(self.0.len()) == Ok(MAX_OPEN_ENTRIES) {
            self.0.pop_front();
        }
        self.0.push_back((digest(receipt.signed()), receipt));
    }

    pub fn join(&self, durable: DurableAppend) -> Settled {
        let found = self.0.iter().rev().find(|(digest, _)| *digest == durable.evidence);
        (durable, found.map(|(_, receipt)| *receipt))
    }
}

/// A record in the outbox.
pub struct Ticket {
    pub(super) remuda: Remuda,
    pub(super) lane_id: Bytes32,
    #[cfg(feature = "access")]
    pub(super) message_id: Bytes32,
    pub(super) outcome: oneshot::Receiver<Result<Settled, Failure>>,
}

impl Ticket {
    /// Waits for the provider's signed proof that the record is durable.
    ///
    /// # Errors
    /// The provider's refusal, or the failure that ended the client.
    /// After a failure that has ended the client, such as `client/stream-changed`, a record in durable storage stays queued.
    /// The next connection sends it, so do not append it again.
    /// After `client/receipt-lost`, the record is durable.
    pub async fn durable(self) -> Result<Receipt, Failure> {
        let (durable, receipt) =
            match self.outcome.await.unwrap_or_else(|_| Err(self.remuda.ended().unwrap_or_else(closed))) {
                Ok(settled) => settled,
                Err(failure) => return Err(self.remuda.explain(failure).await),
            };
        let bytes = match receipt {
            Some(receipt) => receipt.to_bytes(),
            None => fetch_again(&self.remuda, self.lane_id, durable).await?,
        };
        Ok(Receipt {
            record_id: durable.record_id,
            #[cfg(feature = "access")]
            position: self.remuda.lineage().position(durable.record_id, &self.message_id),
            evidence: durable.evidence,
            bytes,
        })
    }
}

/// Another tab has verified the receipt, and has closed before it passed the receipt on.
async fn fetch_again(remuda: &Remuda, lane_id: Bytes32, durable: DurableAppend) -> Result<Vec<u8>, Failure> {
    let mut failures = 0;
    loop {
        match remuda.receipt(lane_id, durable.record_id).await {
            Ok(bytes) if remuda.verifier().await?.receipt(&bytes)?.digest == durable.evidence => return Ok(bytes),
            Err(failure) if failure.remedy == Remedy::Retry => Pause::after(failures).wait().await,
            _ => return Err(receipt_lost()),
        }
        failures += 1;
    }
}

fn receipt_lost() -> Failure {
    Failure::new(
        "client/receipt-lost",
        Remedy::Surface,
        "The record is durable, so do not append it again. A closed tab had its receipt, and the provider did not serve that again.",
    )
}
