//! Holds a subscription open, and reads its items from the store.

use std::future::Future;

use futures_util::stream::{self, LocalBoxStream};
use futures_util::{StreamExt, TryStreamExt};
use remuda_position::PositionKey;

use super::progress::Reading;
use super::Remuda;
use crate::authors::Patience;
use crate::tabs::{Earlier, Wish};
use crate::{Command, Failure, ReadItem, Start, SubscriptionSpec};

pub(super) const PAGE_BYTES: usize = 1 << 20;

/// It works alike in every tab.
pub(crate) struct Reader {
    pub(super) remuda: Remuda,
    pub key: PositionKey,
    /// The number of the last item that [`Self::next_page`] has returned.
    pub after: u64,
}

impl Remuda {
    pub(crate) fn key_of(&self, spec: &SubscriptionSpec, start: Start) -> PositionKey {
        start.key(spec, spec.key(&self.client().context, &self.client().stream_id))
    }

    pub(crate) fn reader(&self, spec: SubscriptionSpec, start: Start, after: u64) -> Reader {
        let reader = self.stored_reader(spec, start, after);
        let (spec, start) = reader.reading(|it| {
            (it.failure, it.is_subscribed, it.may_leap) = (None, true, false);
            (it.spec.clone(), it.start)
        });
        let is_default = start == Start::default_of(&spec);
        let command = if is_default { Command::Subscribe(spec) } else { Command::SubscribeFrom(spec, start) };
        self.client().commands.send(command);
        reader
    }

    /// As [`Self::reader`], but it does not subscribe.
    pub(crate) fn stored_reader(&self, spec: SubscriptionSpec, start: Start, after: u64) -> Reader {
        let key = self.key_of(&spec, start);
        self.0.progress.borrow_mut().readings.entry(key).or_insert_with(|| Reading::new(spec, start)).readers += 1;
        Reader { remuda: self.clone(), key, after }
    }
}

impl Reader {
    pub(super) fn into_items(self) -> LocalBoxStream<'static, Result<ReadItem, Failure>> {
        let pages = stream::try_unfold(self, move |mut reader| async move {
            let page = reader.next_page().await?;
            Ok::<_, Failure>(Some((stream::iter(page).map(Ok), reader)))
        });
        pages.try_flatten().boxed_local()
    }

    /// A page of stored items. It waits while it cannot tell whether a record is forged.
    async fn read(&self, after: u64) -> Result<Vec<ReadItem>, Failure> {
        let mut page = self.read_items(self.key, after, usize::MAX, Patience::ForMissing).await?;
        // The connection has ended during that wait.
        let unchecked = page.iter().position(ReadItem::is_unchecked);
        page.truncate(unchecked.unwrap_or(usize::MAX));
        Ok(page)
    }

    /// At most `count` stored items. `key` is this subscription's, or that of its earlier records.
    pub async fn read_items(
        &self,
        key: PositionKey,
        after: u64,
        count: usize,
        patience: Patience,
    ) -> Result<Vec<ReadItem>, Failure> {
        let client = self.remuda.client();
        let read = async {
            let page = client.read_at_most(key, after, PAGE_BYTES, count).await?;
            self.renewed().await;
            client.open_page(key, after, page, patience).await
        };
        read.await.map_err(|failure| self.remuda.ended().unwrap_or(failure))
    }

    /// Waits until this tab has the data keys and the removals that the leader had when it stored the rows.
    pub async fn renewed(&self) {
        while self.remuda.0.progress.borrow().renewals > 0 && self.failure().is_none() {
            self.changed().await;
        }
    }

    fn reading<T>(&self, look: impl FnOnce(&mut Reading) -> T) -> T {
        let mut progress = self.remuda.0.progress.borrow_mut();
        look(progress.readings.get_mut(&self.key).expect("a reading lives as long as its readers"))
    }

    /// Resolves once this subscription has stored items, caught up or failed after this call.
    pub fn changed(&self) -> impl Future<Output = ()> + Unpin + use<> {
        self.reading(|it| it.waiters.next())
    }

    /// The failure that has ended the subscription.
    pub fn failure(&self) -> Option<Failure> {
        self.reading(|it| it.failure.clone()).or_else(|| self.remuda.ended())
    }

    /// As [`Self::failure`], but it continues after expired records. A gap item then stands for them.
    #[cfg(feature = "access")]
    pub fn failure_past_gaps(&self) -> Option<Failure> {
        if self.reading(|it| it.failure.take_if(|failure| failure.code == "provider/cursor-too-old")).is_some() {
            self.remuda.client().commands.send(Command::AcceptGap(self.key));
        }
        self.failure()
    }

    /// Whether the store has every record that the provider had at the start.
    #[cfg_attr(not(feature = "access"), allow(dead_code, reason = "for message lists"))]
    pub fn is_caught_up(&self) -> bool {
        self.reading(|it| it.position.is_caught_up)
    }

    /// Waits for the stored items after [`Self::after`]. Dropping the future loses no item.
    pub async fn next_page(&mut self) -> Result<Vec<ReadItem>, Failure> {
        loop {
            // Both are taken before the read, so that no commit falls between the read and the wait.
            let (changed, failure) = (self.changed(), self.failure());
            let page = self.read(self.after).await?;
            if let Some(last) = page.last() {
                self.after = last.number;
                return Ok(page);
            }
            if let Some(failure) = failure {
                return Err(self.remuda.explain(failure).await);
            }
            changed.await;
        }
    }

    /// Lets the subscription leave a hole in place of many missed records. Call it directly after [`Remuda::reader`].
    #[cfg(feature = "access")]
    pub fn allow_leap(&self) {
        // A hole hides the erasure orders in it. Only an owner's facts announce them otherwise.
        let has_facts = self.remuda.member().is_some_and(|member| member.source.answer().facts.is_some());
        self.reading(|it| it.may_leap = has_facts);
    }

    /// Stores one earlier range, or the last records of a hole.
    #[cfg_attr(not(feature = "access"), allow(dead_code, reason = "for message lists"))]
    pub async fn load_earlier(&self, hole: Option<u64>, count: u32) -> Result<bool, Failure> {
        let wish = self.reading(|it| Wish { spec: it.spec.clone(), start: it.start });
        let loaded = self.remuda.0.tab.load_earlier(Earlier { wish, count }, hole).await;
        self.renewed().await;
        loaded.map_err(|failure| self.remuda.ended().unwrap_or(failure))
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.reading(|it| it.readers -= 1);
        if self.reading(|it| it.readers == 0) {
            let reading = self.remuda.0.progress.borrow_mut().readings.remove(&self.key);
            if reading.is_some_and(|it| it.is_subscribed) {
                self.remuda.client().commands.send(Command::Unsubscribe(self.key));
            }
        }
    }
}
