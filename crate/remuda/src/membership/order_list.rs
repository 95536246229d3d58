//! Follows the provider's list of erasure orders, for the stored data that no tab reads (`spec/ERASURE.md`).
//!
//! A driver calls [`next`] with the pages that it has applied so far, until the reading ends.

use remuda_wire::erasure::MAX_PAGE_ORDERS;
use remuda_wire::{object, tags, Bytes32};

object! {
    /// Everything that the first `listed` orders name is erased. The crate stores its canonical bytes.
    #[derive(Copy)]
    pub struct Cursor {
        /// The id of the last of them.
        last: Bytes32,
        listed: u64,
        /// The owner's number of orders when the list last had them all.
        announced: u64,
    }
}

impl Cursor {
    /// That of a device which has applied no order.
    pub const START: Self = Self { last: Bytes32::ZERO, listed: 0, announced: 0 };
}

tags! {
    /// Why the list is read.
    pub enum Occasion: u8 {
        /// The client has an answer with the owner's number of orders.
        Answer = 0,
        /// The provider claims an order. The client's number may be older than the cursor's.
        Claim = 1,
        /// The endpoint has just erased something for this client, and has given its number.
        Erasure = 2,
    }
}

/// One reading of the list.
#[derive(Clone, Copy, Debug)]
pub struct Reading {
    /// The cursor before it.
    pub stored: Cursor,
    /// The owner's number of orders.
    pub announced: u64,
    /// Its cause.
    pub occasion: Occasion,
}

/// A page of verified orders.
#[derive(Clone, Copy, Debug)]
pub struct Page {
    /// The id of its last order.
    pub last: Option<Bytes32>,
    /// The number of its orders.
    pub count: u64,
    /// False if something that it names has stayed, such as a document with unsent edits.
    pub is_applied: bool,
}

/// The next step of a reading.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// Store the cursor, if there is one. Then fetch and apply the page after this order.
    Fetch(Option<Cursor>, Bytes32),
    /// Store the cursor, if there is one. The reading has ended.
    Done(Option<Cursor>),
    /// The provider has failed in this way. Begin another reading later.
    Failed(String),
}

/// Says what follows `pages`.
pub fn next(Reading { stored, announced, occasion }: Reading, pages: &[Page]) -> Next {
    if stored.announced == announced && occasion == Occasion::Answer {
        return Next::Done(None);
    }
    // A restored provider gets its orders again, perhaps fewer and in another sequence.
    let was_restored = announced < stored.announced && occasion != Occasion::Claim;
    let mut cursor = if was_restored { Cursor::START } else { stored };
    let mut has_restarted = false;
    let mut passed = Vec::new();
    // An order that was not applied must be read again, so no later cursor is stored.
    let mut is_complete = true;
    let mut to_store = None;
    for page in pages {
        passed.push(cursor.last);
        cursor.last = page.last.unwrap_or(cursor.last);
        cursor.listed = cursor.listed.saturating_add(page.count);
        is_complete &= page.is_applied;
        if usize::try_from(page.count) == Ok(MAX_PAGE_ORDERS) {
            if passed.contains(&cursor.last) {
                return Next::Failed("its list of erasure orders repeats itself".to_owned());
            }
            to_store = is_complete.then_some(cursor);
        } else if cursor.listed >= announced {
            return Next::Done(is_complete.then_some(Cursor { announced, ..cursor }));
        } else if has_restarted {
            return Next::Failed(format!("it lists {} of the owner's {announced} erasure orders", cursor.listed));
        } else {
            // After a restore, new orders may lie before the cursor.
            (cursor, to_store, has_restarted) = (Cursor::START, None, true);
            passed.clear();
        }
    }
    Next::Fetch(to_store, cursor.last)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FULL: u64 = 1_024;
    const STORED: Cursor = Cursor { last: id(3), listed: 3, announced: 3 };

    const fn id(byte: u8) -> Bytes32 {
        Bytes32([byte; 32])
    }

    fn page(last: u8, count: u64) -> Page {
        Page { last: (count > 0).then_some(id(last)), count, is_applied: true }
    }

    fn after(announced: u64, pages: &[Page]) -> Next {
        next(Reading { stored: STORED, announced, occasion: Occasion::Answer }, pages)
    }

    #[test]
    fn a_reading_starts_at_the_cursor_unless_the_owner_has_fewer_orders() {
        let start = |occasion, announced| next(Reading { stored: STORED, announced, occasion }, &[]);
        let [resumed, restarted] = [id(3), Bytes32::ZERO].map(|last| Next::Fetch(None, last));
        for (occasion, expected) in [
            (Occasion::Answer, [&restarted, &Next::Done(None), &resumed]),
            (Occasion::Claim, [&resumed, &resumed, &resumed]),
            (Occasion::Erasure, [&restarted, &resumed, &resumed]),
        ] {
            assert_eq!([2, 3, 4].map(|announced| start(occasion, announced)).each_ref(), expected);
        }
    }

    #[test]
    fn only_the_end_of_the_list_stores_the_owners_number() {
        let pages = [page(4, FULL), page(5, 1)];
        let halfway = Cursor { last: id(4), listed: FULL + 3, announced: 3 };
        assert_eq!(after(FULL + 4, &pages[..1]), Next::Fetch(Some(halfway), id(4)));
        let end = Cursor { last: id(5), listed: FULL + 4, announced: FULL + 4 };
        assert_eq!(after(FULL + 4, &pages), Next::Done(Some(end)));
    }

    #[test]
    fn no_cursor_passes_an_order_that_was_not_applied() {
        let pages = [Page { is_applied: false, ..page(4, FULL) }, page(5, FULL), page(6, 1)];
        assert_eq!(after(5, &pages[..2]), Next::Fetch(None, id(5)));
        assert_eq!(after(5, &pages), Next::Done(None));
    }

    #[test]
    fn a_short_list_is_read_once_more_from_its_start() {
        assert_eq!(after(4, &[page(0, 0)]), Next::Fetch(None, Bytes32::ZERO));
        let end = Cursor { last: id(3), listed: 4, announced: 4 };
        assert_eq!(after(4, &[page(0, 0), page(3, 4)]), Next::Done(Some(end)));
        let failure = Next::Failed("it lists 3 of the owner's 4 erasure orders".to_owned());
        assert_eq!(after(4, &[page(0, 0), page(3, 3)]), failure);
    }

    #[test]
    fn a_list_that_repeats_itself_fails() {
        assert!(matches!(after(4, &[page(4, FULL), page(3, FULL)]), Next::Failed(_)));
    }
}
