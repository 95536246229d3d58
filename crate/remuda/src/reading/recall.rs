//! Finds the originals of repeats among the stored items before a reader's start.
//!
//! A repeat has the message id of its original. Only the ids are therefore noted, and an earlier record is decrypted and
//! judged once a page has its id.

use remuda_position::{PositionKey, StoredItem};
use remuda_wire::Bytes32;

use super::{record_of, ReadItem};
use crate::messages::repeats::Recent;
use crate::{Client, Failure};

/// A reader that resumes looks at this many stored items before its start, or at about this many bytes of them.
const EARLIER_ITEMS: u64 = 4_096;
const EARLIER_ITEMS_WITHOUT_AUTHORS: u64 = 1_024;
const EARLIER_BYTES: usize = 8 << 20;
const STEP_ITEMS: u64 = 512;
const STEP_BYTES: usize = 128 << 10;

/// The items of a subscription after one number, through another.
struct Stretch {
    key: PositionKey,
    after: u64,
    through: u64,
}

#[derive(Default)]
pub struct Recall {
    /// The items that were read or noted. Stretches of one subscription do not touch.
    covered: Vec<Stretch>,
    /// The numbers of the noted records that are not judged yet, by message id.
    unjudged: Recent<(Bytes32, PositionKey), Vec<u64>>,
}

impl Recall {
    pub fn cover(&mut self, key: PositionKey, mut after: u64, mut through: u64) {
        self.covered.retain(|it| {
            let touches = it.key == key && it.after <= through && after <= it.through;
            if touches {
                (after, through) = (after.min(it.after), through.max(it.through));
            }
            !touches
        });
        self.covered.push(Stretch { key, after, through });
    }

    /// Takes an original that has been judged.
    pub fn forget(&mut self, key: PositionKey, original: &ReadItem) {
        let Some((header, _)) = original.record() else { return };
        self.noted(key, header.client_message_id).retain(|number| *number != original.number);
    }

    fn noted(&mut self, key: PositionKey, message_id: Bytes32) -> &mut Vec<u64> {
        self.unjudged.get_or_insert((message_id, key), Vec::new())
    }

    /// The last number through `number` that is not covered, or zero.
    fn last_uncovered(&self, key: PositionKey, number: u64) -> u64 {
        let stretch = self.covered.iter().find(|it| it.key == key && it.after < number && number <= it.through);
        stretch.map_or(number, |it| it.after)
    }
}

impl Client {
    /// Notes the stored items through the number `start`.
    pub(super) async fn recall(&self, key: PositionKey, start: u64) -> Result<(), Failure> {
        let count = if self.authors().is_some() { EARLIER_ITEMS } else { EARLIER_ITEMS_WITHOUT_AUTHORS };
        let floor = start.saturating_sub(count);
        let (mut end, mut bytes) = (start, 0);
        loop {
            end = self.reading.recall.borrow().last_uncovered(key, end);
            if end <= floor || bytes >= EARLIER_BYTES {
                break;
            }
            let after = floor.max(end.saturating_sub(STEP_ITEMS));
            bytes += self.note_between(key, after, end).await?;
            end = after;
        }
        self.reading.recall.borrow_mut().cover(key, floor, start);
        Ok(())
    }

    /// Returns the bytes of their payloads.
    async fn note_between(&self, key: PositionKey, mut after: u64, through: u64) -> Result<usize, Failure> {
        let mut bytes = 0;
        while after < through {
            let page = self.read(key, after, STEP_BYTES).await?;
            after = page.last().map_or(through, |(number, _)| *number);
            let (mut recall, mut repeats) = (self.reading.recall.borrow_mut(), self.reading.repeats.borrow_mut());
            for (number, item) in page.iter().filter(|(number, _)| *number <= through) {
                repeats.note_erased(item);
                if let Some((header, payload)) = record_of(item) {
                    bytes += payload.len();
                    recall.noted(key, header.client_message_id).push(*number);
                }
            }
        }
        Ok(bytes)
    }

    /// The noted records that precede a record of this page and have its message id.
    pub(super) async fn recalled_originals(
        &self,
        key: PositionKey,
        page: &[(u64, StoredItem)],
    ) -> Result<Vec<(u64, StoredItem)>, Failure> {
        let first = page.first().map_or(0, |(number, _)| *number);
        let mut ids = Vec::new();
        let mut originals = Vec::new();
        for (header, _) in page.iter().filter_map(|(_, item)| record_of(item)) {
            let id = header.client_message_id;
            let noted = self.reading.recall.borrow().unjudged.get(&(id, key)).cloned().unwrap_or_default();
            if noted.iter().all(|number| *number >= first) || ids.contains(&id) {
                continue;
            }
            ids.push(id);
            for number in noted.into_iter().filter(|number| *number < first) {
                let found = self.read(key, number - 1, 1).await?.into_iter().next();
                originals.extend(found.filter(|(found, _)| *found == number));
            }
        }
        Ok(originals)
    }
}
