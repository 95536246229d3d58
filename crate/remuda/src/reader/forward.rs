//! Reads the items after a number, and decides how many of them are ready.

use remuda_client::OpenedPayload;
use remuda_position::history;
use remuda_wire::Remedy;

use super::{items_gone, Cursor, Link, Next, Numbered, Reader, Source, Stop};
use crate::authors::Patience;
use crate::{Client, Failure, ReadItem};

const PAGE_BYTES: usize = 1 << 20;
/// A reader that needs every record of a hole loads this many at a time.
const FILLED_RECORDS: u32 = 2_048;
/// The records from before the subscription's start that one step gives.
const EARLIER_PAGE: u8 = 128;

impl<S: Source> Reader<'_, S> {
    /// A new database has other numbers, so a reader that went on by number would skip records.
    pub(super) async fn check_numbers(&self, cursor: &mut Cursor) -> Result<(), Failure> {
        let passed = cursor.after.unwrap_or(0).max(cursor.latest_item);
        if cursor.life != self.state.life && passed > 0 {
            if self.extent().await?.last_item < passed {
                return Err(items_gone());
            }
            let number = u64::try_from(cursor.latest_item).unwrap_or(0);
            let stored = self.source.client().read(self.source.key(), number.saturating_sub(1), 1).await?;
            // Pruning changes no number.
            let same_number = stored.first().filter(|(found, _)| *found == number);
            let id = same_number.map(|(_, item)| item.record().map(|(_, _, header, _)| header.client_message_id));
            if id.is_some_and(|id| id != cursor.latest_id) {
                return Err(items_gone());
            }
        }
        cursor.life = self.state.life;
        Ok(())
    }

    /// The next stored items, and whether the reader has left out a hole before them.
    pub(super) async fn read_on(&self, after: i64, cursor: &mut Cursor) -> Result<(Vec<Numbered>, bool), Stop> {
        for from in (after..0).step_by(EARLIER_PAGE.into()) {
            let through = (from + i64::from(EARLIER_PAGE)).min(0);
            let mut items = self.page_back(through + 1, usize::try_from(through - from).unwrap_or(0)).await?;
            items.retain(|(number, _)| *number > from);
            if !items.is_empty() {
                return Ok((items, false));
            }
        }
        loop {
            let mut items = self.read_stored(u64::try_from(after).unwrap_or(0)).await?;
            let is_hole = |(_, item): &Numbered| item.stored.is_hole();
            if let Some(last_hole) = items.iter().rposition(is_hole).filter(|_| cursor.may_leap) {
                cursor.after = Some(items[last_hole].0);
                cursor.start = cursor.after;
                return Ok((items.split_off(last_hole + 1), true));
            }
            let first_hole = items.iter().position(is_hole);
            if first_hole != Some(0) {
                items.truncate(first_hole.unwrap_or(usize::MAX));
                return Ok((items, false));
            }
            if self.source.state().link != Link::Open {
                return Err(Stop::Until(Next::Blocked));
            }
            let filled = self.source.load_earlier(Some(items[0].1.number), FILLED_RECORDS).await;
            filled.map_err(|failure| self.retry_later(failure))?;
        }
    }

    async fn read_stored(&self, after: u64) -> Result<Vec<Numbered>, Failure> {
        let (client, key) = (self.source.client(), self.source.key());
        let mut awaited = Vec::new();
        loop {
            let page = client.read(key, after, PAGE_BYTES).await?;
            let Some((first, _)) = page.first() else { return Ok(Vec::new()) };
            if after > 0 && *first > after + 1 && history::is_pruned(&*client.store, key, after).await? {
                return Err(items_pruned());
            }
            self.source.until_current().await;
            let opened = client.open_page(key, after, page, Patience::WhileOnline).await?;
            let items: Vec<_> = opened.into_iter().map(|item| (item.number.cast_signed(), item)).collect();
            if !self.gains_key(&items, &mut awaited).await? {
                return Ok(items);
            }
        }
    }

    /// Whether a data key that these items lack has arrived. `awaited` has the generations of earlier calls.
    pub(super) async fn gains_key(&self, items: &[Numbered], awaited: &mut Vec<u64>) -> Result<bool, Failure> {
        let missing = items.iter().filter_map(|(_, item)| missing_key(item)).filter(|it| !awaited.contains(it)).max();
        let Some(generation) = missing else { return Ok(false) };
        awaited.push(generation);
        self.source.await_key(generation, false).await
    }

    /// Cuts the page before the first record that waits for its key or its certificate. Returns when to read that again.
    pub(super) async fn hold_back_unready(
        &self,
        items: &mut Vec<Numbered>,
        cursor: &mut Cursor,
    ) -> Result<Option<Next>, Failure> {
        // A record can overtake its key.
        let new_key = |item: &ReadItem| {
            let generation = new_key_of(self.source.client(), item).filter(|_| self.plan.waits_for_keys)?;
            (generation >= cursor.awaited_generation).then_some(generation)
        };
        // A reader that starts offline does not wait. One stored record of an unknown key would hide all later ones.
        let waits_for_authors = self.plan.waits_for_authors && cursor.was_connected;
        let is_unready = |item: &ReadItem| new_key(item).is_some() || waits_for_authors && item.is_unchecked();
        let Some(at) = items.iter().position(|(_, item)| is_unready(item)) else { return Ok(None) };
        let generation = new_key(&items[at].1);
        items.truncate(at);
        Ok(Some(match generation {
            _ if at > 0 => Next::Now,
            Some(generation) => {
                self.source.await_key(generation, true).await?;
                cursor.awaited_generation = generation.saturating_add(1);
                Next::Now
            }
            // A connected read waits for certificates.
            None if self.source.state().link == Link::Open => Next::Retry,
            None => Next::Blocked,
        }))
    }
}

/// The generation of a record's key, if that is newer than all of the device's.
pub fn new_key_of(client: &Client, item: &ReadItem) -> Option<u64> {
    let generation = missing_key(item)?;
    let newest = client.keyring().and_then(|keyring| keyring.generations().next_back());
    (Some(generation) > newest).then_some(generation)
}

fn missing_key(item: &ReadItem) -> Option<u64> {
    let (header, _) = item.record().filter(|_| item.opened == OpenedPayload::Sealed)?;
    Some(header.encryption_generation)
}

fn items_pruned() -> Failure {
    let meaning =
        "The next items were pruned before this reader got them. Iterate without `after` to read what remains.";
    Failure::new("client/items-pruned", Remedy::Surface, meaning)
}
