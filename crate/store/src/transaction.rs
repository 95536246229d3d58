//! A write set under construction.

use std::cell::RefCell;

use crate::error::Result;
use crate::read::{Read, Row, Scan};
use crate::write_set::WriteSet;

/// Collects changes in memory. Its reads see these changes and those of every earlier transaction.
pub struct Transaction<'a> {
    base: &'a dyn Read,
    writes: RefCell<WriteSet>,
}

impl<'a> Transaction<'a> {
    pub(crate) fn new(base: &'a dyn Read) -> Self {
        Self { base, writes: RefCell::default() }
    }

    /// Sets a key's value.
    pub fn put(&self, key: Vec<u8>, value: Vec<u8>) {
        self.writes.borrow_mut().set(key, Some(value));
    }

    /// Deletes a key, if it exists.
    pub fn delete(&self, key: Vec<u8>) {
        self.writes.borrow_mut().set(key, None);
    }

    /// Discards the changes so far.
    pub fn roll_back(&self) {
        self.writes.take();
    }

    pub(crate) fn into_writes(self) -> WriteSet {
        self.writes.into_inner()
    }
}

impl Read for Transaction<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.writes.borrow().over(self.base).get(key)
    }

    fn scan(&self, scan: &Scan) -> Result<Vec<Row>> {
        self.writes.borrow().over(self.base).scan(scan)
    }
}
