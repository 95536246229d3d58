//! Stored messages: replay, import and deletion (STR-098 to STR-103).

use std::future::ready;

use futures_util::stream::{self, LocalBoxStream};
use futures_util::{Stream, StreamExt, TryStreamExt};
use remuda_topics::position::message::{delete, import};
use remuda_topics::position::prune;
use remuda_topics::position::reader::{beginning, page, ReplayReader};
use remuda_wire::Bytes32;

use super::{date_now_ms, Delivery, DeliveryCursor, DeliveryNumber, NewMessage, Retention, Scope, Topics, Usage};
use crate::{closed, Failure};

impl Topics {
    /// The stored messages after a cursor, or all of them, then new ones. It moves no position, and works in every tab.
    ///
    /// It reads a page at a time, and notices another tab's deletion at the next poll of the database.
    /// An error ends the stream. A cursor of another database fails with `delivery/cursor-database`.
    pub fn replay(
        &self,
        scope: Scope,
        after: Option<DeliveryCursor>,
    ) -> LocalBoxStream<'static, Result<Delivery, Failure>> {
        let topics = self.clone();
        let opened = async move {
            let cursor = match after {
                Some(cursor) => cursor,
                None => beginning(&topics.shared.store).await?,
            };
            let reader = ReplayReader::open(&topics.shared.store, cursor, scope).await?;
            Ok::<_, Failure>(stream::try_unfold((topics, reader), |(topics, mut reader)| async move {
                let delivery = topics.wait_for_message(async || topics.read_next(&mut reader).await).await?;
                Ok(Some((delivery, (topics, reader))))
            }))
        };
        deliveries(stream::once(opened).try_flatten())
    }

    /// One batch of [`Self::replay`], and the number after which the next batch starts.
    #[doc(hidden)]
    pub async fn replay_page(
        &self,
        scope: Scope,
        after: DeliveryCursor,
    ) -> Result<(Vec<Delivery>, DeliveryNumber), Failure> {
        Ok(page(&self.shared.store, after, &scope, date_now_ms()).await?)
    }

    async fn read_next(&self, reader: &mut ReplayReader) -> Result<Option<Delivery>, Failure> {
        // Only a running engine polls the disk, which shows other tabs' deletions in the recent rows (STR-078).
        if !self.is_running() {
            beginning(&self.shared.store).await?;
        }
        Ok(reader.next(&self.shared.store, |_| true, date_now_ms()).await?)
    }

    /// The cursor after every message that is stored now.
    pub async fn cursor(&self) -> Result<DeliveryCursor, Failure> {
        let (_, cursor) = ReplayReader::history(&self.shared.store, Scope::AllGroups).await?;
        Ok(cursor)
    }

    /// Makes the messages of an accepted history deliverable. Returns how many were new.
    pub async fn import_messages(&self, messages: &[NewMessage]) -> Result<usize, Failure> {
        let count = self.write(async || import(&self.shared.store, messages).await).await?;
        self.wake();
        Ok(count)
    }

    /// Deletes a message. No reader gets it any more, and no copy of it comes back.
    pub async fn delete_message(&self, stable_id: Bytes32) -> Result<(), Failure> {
        Ok(self.write(async || delete(&self.shared.store, &stable_id).await).await?)
    }

    /// Deletes the oldest messages, acknowledged or not, and returns their count.
    ///
    /// # Errors
    /// `misuse/argument` for `before_ms`, because messages have no timestamp.
    pub async fn prune(&self, retention: Retention) -> Result<usize, Failure> {
        if retention.before_ms.is_some() {
            return Err(Failure::argument("Messages have no timestamp. Prune with `through` or `max_bytes`."));
        }
        Ok(prune::prune(&self.shared.store, retention).await?)
    }

    /// The number and size of the stored messages.
    pub async fn usage(&self) -> Result<Usage, Failure> {
        Ok(prune::usage(&self.shared.store).await?)
    }
}

/// Ends a reader without an error when the topics close, and skips a message that expired while it was read (STR-103).
pub(super) fn deliveries(
    reader: impl Stream<Item = Result<Delivery, Failure>> + 'static,
) -> LocalBoxStream<'static, Result<Delivery, Failure>> {
    let is_delivered = |item: &Result<Delivery, Failure>| match item {
        Ok(delivery) => !delivery.message.has_disappeared(date_now_ms()),
        Err(failure) => failure.code != closed().code,
    };
    reader.filter(move |item| ready(is_delivered(item))).boxed_local()
}
