//! A sorted set of numbers that mostly come at the end and leave at the start. A `BTreeSet` adds kilobytes to a page's download.

use alloc::collections::vec_deque::{IntoIter, Iter};
use alloc::collections::VecDeque;

#[derive(Debug, Default)]
pub(crate) struct NumberSet(VecDeque<u64>);

impl NumberSet {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains(&self, number: u64) -> bool {
        self.0.binary_search(&number).is_ok()
    }

    pub fn first(&self) -> Option<&u64> {
        self.0.front()
    }

    pub fn last(&self) -> Option<&u64> {
        self.0.back()
    }

    /// Ascending.
    pub fn iter(&self) -> Iter<'_, u64> {
        self.0.iter()
    }

    pub fn insert(&mut self, number: u64) {
        if let Err(place) = self.0.binary_search(&number) {
            self.0.insert(place, number);
        }
    }

    /// Returns whether it had the number.
    pub fn remove(&mut self, number: u64) -> bool {
        self.0.binary_search(&number).is_ok_and(|place| self.0.remove(place).is_some())
    }

    pub fn pop_first(&mut self) -> Option<u64> {
        self.0.pop_front()
    }
}

impl Extend<u64> for NumberSet {
    fn extend<I: IntoIterator<Item = u64>>(&mut self, numbers: I) {
        numbers.into_iter().for_each(|number| self.insert(number));
    }
}

impl IntoIterator for NumberSet {
    type Item = u64;
    type IntoIter = IntoIter<u64>;

    fn into_iter(self) -> IntoIter<u64> {
        self.0.into_iter()
    }
}
