//! Typed rows in a [`remuda_store::Store`]. A key is the table's name, a zero byte and the key's fields in big-endian order.

use std::marker::PhantomData;
use std::ops::{Range, RangeInclusive};

use anyhow::{ensure, Context, Result};
use remuda_store::{Read, Rows, Transaction};
use remuda_wire::{Bytes32, Canonical};

/// The most rows, and about the most bytes, that one step of maintenance handles.
pub(crate) const STEP_ROWS: usize = 512;
pub(crate) const STEP_BYTES: usize = 4 << 20;
/// A chunk and its key fit in a 64 KiB page.
const CHUNK_BYTES: usize = 63 << 10;

/// A key whose bytes sort as its values do.
pub trait Key: Sized {
    /// Appends the bytes.
    fn write(&self, out: &mut Vec<u8>);
    /// Removes a key from the front of `bytes`.
    fn take(bytes: &mut &[u8]) -> Option<Self>;
}

macro_rules! fixed_keys {
    ($($type:ty),+) => {$(
        impl Key for $type {
            fn write(&self, out: &mut Vec<u8>) {
                out.extend(self.to_bytes());
            }

            fn take(bytes: &mut &[u8]) -> Option<Self> {
                Self::from_bytes(bytes.split_off(..Self::MIN_BYTES)?).ok()
            }
        }
    )+};
}
pub(crate) use fixed_keys;

fixed_keys!(u8, u32, u64, Bytes32);

/// Text takes the rest of the key.
impl Key for String {
    fn write(&self, out: &mut Vec<u8>) {
        out.extend(self.as_bytes());
    }

    fn take(bytes: &mut &[u8]) -> Option<Self> {
        Self::from_utf8(std::mem::take(bytes).to_vec()).ok()
    }
}

macro_rules! tuple_keys {
    ($($part:ident $index:tt),+) => {
        impl<$($part: Key),+> Key for ($($part,)+) {
            fn write(&self, out: &mut Vec<u8>) {
                $(self.$index.write(out);)+
            }

            fn take(bytes: &mut &[u8]) -> Option<Self> {
                Some(($($part::take(bytes)?,)+))
            }
        }
    };
}

tuple_keys!(A 0, B 1);
tuple_keys!(A 0, B 1, C 2);

/// A stored value.
pub trait Value: Sized {
    /// Its bytes.
    fn to_row(&self) -> Vec<u8>;
    /// Parses the bytes, or fails if they are malformed.
    fn from_row(bytes: Vec<u8>) -> Result<Self>;
}

impl<T: Canonical> Value for T {
    fn to_row(&self) -> Vec<u8> {
        self.to_bytes()
    }

    fn from_row(bytes: Vec<u8>) -> Result<Self> {
        Ok(Self::from_bytes(&bytes)?)
    }
}

/// Bytes that are stored as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Raw(pub Vec<u8>);

impl Value for Raw {
    fn to_row(&self) -> Vec<u8> {
        self.0.clone()
    }

    fn from_row(bytes: Vec<u8>) -> Result<Self> {
        Ok(Self(bytes))
    }
}

/// The rows under one name. A read fails when the store does, or when a row is malformed.
#[derive(Debug)]
pub struct Table<K, V>(&'static str, PhantomData<(K, V)>);

impl<K: Key, V: Value> Table<K, V> {
    /// The name is part of the stored format.
    pub const fn new(name: &'static str) -> Self {
        Self(name, PhantomData)
    }

    fn key(&self, key: &K) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(128);
        bytes.extend(self.0.as_bytes());
        bytes.push(0);
        key.write(&mut bytes);
        bytes
    }

    /// One row.
    pub fn get(&self, source: &dyn Read, key: K) -> Result<Option<V>> {
        source.get(&self.key(&key))?.map(V::from_row).transpose()
    }

    /// Inserts or replaces a row.
    pub fn put(&self, transaction: &Transaction<'_>, key: K, value: &V) {
        transaction.put(self.key(&key), value.to_row());
    }

    /// Deletes a row, if it exists.
    pub fn delete(&self, transaction: &Transaction<'_>, key: K) {
        transaction.delete(self.key(&key));
    }

    /// The rows of a range, ascending, in bounded memory.
    pub fn range<'a>(
        &self,
        source: &'a dyn Read,
        keys: RangeInclusive<K>,
    ) -> impl Iterator<Item = Result<(K, V)>> + 'a {
        decoded(self.0, Rows::new(source, self.bounds(&keys), false))
    }

    /// All rows, ascending, in bounded memory.
    pub fn all<'a>(&self, source: &'a dyn Read) -> impl Iterator<Item = Result<(K, V)>> + 'a {
        let bound = |byte| [self.0.as_bytes(), &[byte]].concat();
        decoded(self.0, Rows::new(source, bound(0)..bound(1), false))
    }

    /// The first row of a range.
    pub fn first(&self, source: &dyn Read, keys: RangeInclusive<K>) -> Result<Option<(K, V)>> {
        self.range(source, keys).next().transpose()
    }

    /// The last row of a range.
    pub fn last(&self, source: &dyn Read, keys: RangeInclusive<K>) -> Result<Option<(K, V)>> {
        decoded(self.0, Rows::new(source, self.bounds(&keys), true)).next().transpose()
    }

    /// The number of rows. It reads all of them.
    pub fn count(&self, source: &dyn Read) -> Result<u64> {
        self.all(source).try_fold(0, |count, row| row.map(|_| count + 1))
    }

    /// One step of deleting every row.
    pub(crate) fn clear(&self, transaction: &Transaction<'_>, step: &mut Step) -> Result<()> {
        for row in self.all(transaction) {
            if step.is_full() {
                break;
            }
            self.delete(transaction, row?.0);
            step.spend(0);
        }
        Ok(())
    }

    fn bounds(&self, keys: &RangeInclusive<K>) -> Range<Vec<u8>> {
        self.key(keys.start())..[self.key(keys.end()), vec![0]].concat()
    }
}

fn decoded<'a, K: Key, V: Value>(name: &'static str, rows: Rows<'a>) -> impl Iterator<Item = Result<(K, V)>> + 'a {
    rows.map(move |row| {
        let (key, value) = row?;
        let key = key.get(name.len() + 1..).and_then(|mut fields| K::take(&mut fields));
        Ok((key.with_context(|| format!("a key of the table {name} is malformed"))?, V::from_row(value)?))
    })
}

/// One named value in the table `meta`. A read fails when the store does, or when the value is malformed.
#[derive(Debug)]
pub struct Cell<V>(&'static str, Table<String, V>);

impl<V: Value> Cell<V> {
    /// The name is part of the stored format.
    pub const fn new(name: &'static str) -> Self {
        Self(name, Table::new("meta"))
    }

    /// The value, if it is set.
    pub fn get(&self, source: &dyn Read) -> Result<Option<V>> {
        self.1.get(source, self.0.to_owned())
    }

    /// Sets the value.
    pub fn put(&self, transaction: &Transaction<'_>, value: &V) {
        self.1.put(transaction, self.0.to_owned(), value);
    }

    /// Unsets the value.
    pub fn delete(&self, transaction: &Transaction<'_>) {
        self.1.delete(transaction, self.0.to_owned());
    }
}

/// Large values, stored in chunks. The caller stores the length of each.
#[derive(Debug)]
pub(crate) struct Blobs<K>(Table<(K, u32), Raw>);

impl<K: Key + Copy> Blobs<K> {
    pub const fn new(name: &'static str) -> Self {
        Self(Table::new(name))
    }

    /// Returns the length.
    pub fn put(&self, transaction: &Transaction<'_>, key: K, bytes: &[u8]) -> u64 {
        for (chunk, index) in bytes.chunks(CHUNK_BYTES).zip(0..) {
            transaction.put(self.0.key(&(key, index)), chunk.to_vec());
        }
        size(bytes.len())
    }

    /// Fails if the value is deleted during the read.
    pub fn get(&self, source: &dyn Read, key: K, length: u64) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        for row in self.0.range(source, (key, 0)..=(key, u32::MAX)) {
            bytes.extend(row?.1 .0);
        }
        ensure!(size(bytes.len()) == length, "a value was deleted while it was read");
        Ok(bytes)
    }

    pub fn delete(&self, transaction: &Transaction<'_>, key: K, length: u64) {
        for (_, index) in (0..length).step_by(CHUNK_BYTES).zip(0..) {
            self.0.delete(transaction, (key, index));
        }
    }
}

/// A length as it is stored and counted.
pub(crate) fn size(length: usize) -> u64 {
    u64::try_from(length).unwrap_or(u64::MAX)
}

/// The remaining work of one step of maintenance. It bounds the step's memory and the time that other writers wait.
#[derive(Debug, Default)]
pub(crate) struct Step {
    rows: usize,
    bytes: usize,
}

impl Step {
    pub const fn spend(&mut self, bytes: usize) {
        self.rows += 1;
        self.bytes += bytes;
    }

    pub const fn is_full(&self) -> bool {
        self.rows >= STEP_ROWS || self.bytes >= STEP_BYTES
    }

    /// Runs `work` in one transaction after another, until it ends with room to spare. Returns whether it did anything.
    pub fn repeat(
        store: &remuda_store::Store,
        mut work: impl FnMut(&Transaction<'_>, &mut Self) -> Result<()>,
    ) -> Result<bool> {
        let mut has_worked = false;
        loop {
            let mut step = Self::default();
            store.write(|transaction| work(transaction, &mut step))?;
            has_worked |= step.rows > 0;
            if !step.is_full() {
                return Ok(has_worked);
            }
        }
    }
}
