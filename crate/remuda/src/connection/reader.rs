//! Holds a subscription open, and reads its items from the store.

use std::future::Future;

use futures_util::stream::{self, LocalBoxStream};
use futures_util::{StreamExt, TryStreamExt};
use remuda_position::PositionKey;

use super::progress::Reading;
use super::Remuda;
use crate::tabs::{Earlier, Wish};
use crate::{Authored, Command, Failure, Item, Start, SubscriptionSpec};

pub(super) const PAGE_BYTES: usize = 1 << 20;
/// A reader that resumes first looks at this many stored items before its start, for the originals of repeats.
#[cfg(feature = "access")]
const EARLIER_ITEMS: u64 = 4_096;

/// It works alike in every tab.
pub(crate) struct Reader {
    pub(super) remuda: Remuda,
    pub key: PositionKey,
    /// The number of the last item that [`Self::next_page`] has returned.
    pub after: u64,
}

impl Remuda {
    pub(crate) fn reader(&self, spec: SubscriptionSpec, start: Start, after: u64) -> Reader {
        let client = self.client();
        let key = start.key(&spec, spec.key(&client.context, &client.stream_id));
        let mut progress = self.0.progress.borrow_mut();
        let reading = progress.readings.entry(key).or_insert_with(|| Reading::new(spec, start));
        reading.readers += 1;
        reading.failure = None;
        let (spec, start) = (reading.spec.clone(), reading.start);
        let is_default = start == Start::default_of(&spec);
        client.commands.send(if is_default { Command::Subscribe(spec) } else { Command::SubscribeFrom(spec, start) });
        Reader { remuda: self.clone(), key, after }
    }
}

impl Reader {
    pub(super) fn into_items(self) -> LocalBoxStream<'static, Result<Authored, Failure>> {
        #[cfg(feature = "access")]
        let after = self.after;
        let pages = stream::try_unfold(self, move |mut reader| async move {
            #[cfg(feature = "access")]
            if reader.after == after {
                reader.recall().await?;
            }
            #[allow(unused_mut, reason = "only a client with an access endpoint checks authors")]
            let mut page: Vec<Authored> = reader.next_page().await?.into_iter().map(|item| (item, None)).collect();
            #[cfg(feature = "access")]
            if let Some(authors) = reader.remuda.authors() {
                authors.check(&mut page).await?;
            }
            Ok::<_, Failure>(Some((stream::iter(page).map(Ok), reader)))
        });
        pages.try_flatten().boxed_local()
    }

    /// A page of stored items, after the number of its last one.
    async fn read(&self, after: u64) -> Result<Option<(u64, Vec<Item>)>, Failure> {
        let client = self.remuda.client();
        let page =
            client.read(self.key, after, PAGE_BYTES).await.map_err(|failure| self.remuda.ended().unwrap_or(failure))?;
        self.renewed().await;
        let (last, keyring) = (page.last().map(|(last, _)| *last), client.keyring());
        let items = page.into_iter().map(|(number, item)| Item::new(number, item, keyring.as_deref()));
        Ok(last.map(|last| (last, items.collect())))
    }

    #[cfg(feature = "access")]
    async fn recall(&self) -> Result<(), Failure> {
        let Some(authors) = self.remuda.authors() else { return Ok(()) };
        let mut after = self.after.saturating_sub(EARLIER_ITEMS);
        while after < self.after {
            let Some((last, page)) = self.read(after).await? else { break };
            authors.recall(&page, self.after);
            after = last;
        }
        Ok(())
    }

    /// Waits until this tab has the data keys and the removals that the leader had when it stored the rows.
    async fn renewed(&self) {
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

    /// Whether the store has every record that the provider had at the start.
    #[allow(dead_code, reason = "for message lists")]
    pub fn is_caught_up(&self) -> bool {
        self.reading(|it| it.position.is_caught_up)
    }

    /// Waits until [`Self::is_caught_up`].
    #[allow(dead_code, reason = "for message lists")]
    pub async fn caught_up(&self) -> Result<(), Failure> {
        loop {
            let changed = self.changed();
            self.failure().map_or(Ok(()), Err)?;
            if self.is_caught_up() {
                return Ok(());
            }
            changed.await;
        }
    }

    /// Waits for the stored items after [`Self::after`]. Dropping the future loses no item.
    pub async fn next_page(&mut self) -> Result<Vec<Item>, Failure> {
        loop {
            // Both are taken before the read, so that no commit falls between the read and the wait.
            let (changed, failure) = (self.changed(), self.failure());
            if let Some((last, page)) = self.read(self.after).await? {
                self.after = last;
                return Ok(page);
            }
            if let Some(failure) = failure {
                return Err(self.remuda.explain(failure).await);
            }
            changed.await;
        }
    }

    /// Stores one earlier range, as [`crate::Client::load_earlier`] does.
    #[allow(dead_code, reason = "for message lists")]
    pub async fn load_earlier(&self, count: u32) -> Result<bool, Failure> {
        let wish = self.reading(|it| Wish { spec: it.spec.clone(), start: it.start });
        let loaded = self.remuda.0.tab.load_earlier(Earlier { wish, count }).await;
        self.renewed().await;
        loaded.map_err(|failure| self.remuda.ended().unwrap_or(failure))
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.reading(|it| it.readers -= 1);
        if self.reading(|it| it.readers == 0) {
            self.remuda.0.progress.borrow_mut().readings.remove(&self.key);
            self.remuda.client().commands.send(Command::Unsubscribe(self.key));
        }
    }
}
