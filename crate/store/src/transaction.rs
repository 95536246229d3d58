//! A write set under construction.

use std::cell::RefCell;

use crate::error::Result;
use crate::read::{Read, Row, Scan};
use crate::write_set::WriteSet;

/// Work to do once a transaction is durable.
pub(crate) struct Effect(pub Box<dyn FnOnce() + Send>);

impl std::fmt::Debug for Effect {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Effect")
    }
}

/// Collects changes in memory. Its reads see these changes and those of every earlier transaction.
pub struct Transaction<'a> {
    base: &'a dyn Read,
    writes: RefCell<WriteSet>,
    effects: RefCell<Vec<Effect>>,
}

impl<'a> Transaction<'a> {
    pub(crate) fn new(base: &'a dyn Read) -> Self {
        Self { base, writes: RefCell::default(), effects: RefCell::default() }
    }

    /// Sets a key's value.
    pub fn put(&self, key: Vec<u8>, value: Vec<u8>) {
        self.writes.borrow_mut().set(key, Some(value));
    }

    /// Deletes a key, if it exists.
    pub fn delete(&self, key: Vec<u8>) {
        self.writes.borrow_mut().set(key, None);
    }

    /// Runs `effect` once this transaction's changes are durable, and before its ticket says so. Effects run in the order of their
    /// transactions, and must not use the store. They never run for a transaction that fails or changes nothing.
    pub fn after_commit(&self, effect: impl FnOnce() + Send + 'static) {
        self.effects.borrow_mut().push(Effect(Box::new(effect)));
    }

    pub(crate) fn into_parts(self) -> (WriteSet, Vec<Effect>) {
        (self.writes.into_inner(), self.effects.into_inner())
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
