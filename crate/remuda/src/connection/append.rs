//! Stores appends in the outbox, which all tabs share.

use std::future::Future;

use futures_channel::oneshot;
use remuda_client::Append;
use remuda_position::outbox::AppendOrder;
use remuda_web::clock::now_ms;
use remuda_wire::{Bytes, Bytes32};

use super::{Remuda, Ticket};
use crate::{random, too_large, Command, Connection, Failure};

impl Remuda {
    /// Stores a record in the outbox. It is sent, also after a reload, until its outcome is known.
    ///
    /// # Errors
    /// `misuse/argument` for a payload above 1 MiB, an `encryption/…`, a `store/…`, or the failure that ended the client.
    pub async fn append(&self, lane_id: Bytes32, payload: impl Into<Vec<u8>>) -> Result<Ticket, Failure> {
        self.enqueue(lane_id, payload.into(), AppendOrder::Ordered).await
    }

    /// As [`Self::append`], but many such records of a lane are in flight at once. A retry can change their order.
    ///
    /// # Errors
    /// As [`Self::append`].
    pub async fn append_unordered(&self, lane_id: Bytes32, payload: impl Into<Vec<u8>>) -> Result<Ticket, Failure> {
        self.enqueue(lane_id, payload.into(), AppendOrder::Unordered).await
    }

    async fn enqueue(&self, lane_id: Bytes32, payload: Vec<u8>, order: AppendOrder) -> Result<Ticket, Failure> {
        let progress = &self.0.progress;
        if let Some(failure) = self.ended() {
            return Err(self.explain(failure).await);
        }
        let client_created_at_ms = self.provider_ms();
        let owner_ms = self.client().owner_offset_ms.get().map(|offset_ms| now_ms().saturating_add_signed(offset_ms));
        let client_message_id =
            remuda_verify::authors::dated_id(owner_ms.unwrap_or(client_created_at_ms), Bytes32(random()?));
        #[cfg(feature = "access")]
        let payload = match self.authors() {
            Some(authors) => authors.sign(lane_id, client_message_id, &payload)?,
            None => payload,
        };
        let payload = Bytes::new(payload).map_err(|_| too_large())?;
        let (sender, outcome) = oneshot::channel();
        progress.borrow_mut().tickets.insert(client_message_id, sender);
        let append = Append { lane_id, client_message_id, client_created_at_ms, expires_at_ms: 0, payload };
        let stored = self.store(append, order).await.map_err(|failure| self.ended().unwrap_or(failure));
        stored.inspect_err(|_| drop(progress.borrow_mut().tickets.remove(&client_message_id)))?;
        progress.borrow_mut().note_stored(client_message_id);
        // The leading tab notices a write only when it sends it.
        if self.status().connection != Connection::Open {
            self.client().has_written.set(true);
        }
        self.client().commands.send(Command::Enqueued);
        Ok(Ticket {
            remuda: self.clone(),
            lane_id,
            #[cfg(feature = "access")]
            message_id: client_message_id,
            outcome,
        })
    }

    async fn store(&self, append: Append, order: AppendOrder) -> Result<u64, Failure> {
        #[cfg(feature = "access")]
        if let Some(member) = self.0.member.get() {
            if member.has_formers {
                // The appends that the leader moves from an earlier stream come first.
                self.0.tab.led().await;
                self.ended().map_or(Ok(()), Err)?;
            }
            return member.enqueue(self.client(), append, order).await;
        }
        self.client().enqueue(append, order).await
    }

    /// Resolves once any tab has changed the outbox after this call, or the connection has ended.
    /// Call it before you read the outbox, so that no change falls between the read and the wait.
    #[cfg_attr(not(feature = "access"), allow(dead_code, reason = "for message lists"))]
    pub(crate) fn outbox_changed(&self) -> impl Future<Output = ()> + Unpin + use<> {
        self.0.progress.borrow_mut().outbox_waiters.next()
    }
}
