//! Recently used rows of a store with one writer. An append reads about ten rows, and most are the same each time.

use std::collections::HashSet;

use lru::LruCache;
use remuda_store::WriteSet;

const MAX_ROWS: usize = 256;
const MAX_ROW_BYTES: usize = 2 << 10;

/// A value, or `None` for a key that has none.
type Value = Option<Vec<u8>>;

/// The state of the cache when a key was missing from it.
pub(crate) struct Miss(u64);

#[derive(Debug)]
pub(crate) struct Cache {
    rows: LruCache<Vec<u8>, Value>,
    /// The keys of the commit that is under way. Only the database knows their values.
    committing: HashSet<Vec<u8>>,
    /// Rises when a commit begins and when it ends.
    version: u64,
}

impl Cache {
    pub fn new() -> Self {
        Self { rows: LruCache::unbounded(), committing: HashSet::new(), version: 0 }
    }

    pub fn get(&mut self, key: &[u8]) -> Result<Value, Miss> {
        self.rows.get(key).cloned().ok_or(Miss(self.version))
    }

    /// Stores a value that was read after `miss`, unless a commit may have replaced it.
    pub fn fill(&mut self, miss: &Miss, key: &[u8], value: Option<&[u8]>) {
        if miss.0 == self.version && !self.committing.contains(key) {
            self.put(key, value);
        }
    }

    pub fn begin_commit(&mut self, writes: &WriteSet) {
        self.version += 1;
        for (key, _) in writes.iter() {
            self.rows.pop(key);
            self.committing.insert(key.to_vec());
        }
    }

    /// `applied` is `None` after a failure.
    pub fn end_commit(&mut self, applied: Option<&WriteSet>) {
        self.version += 1;
        self.committing = HashSet::new();
        for (key, value) in applied.into_iter().flat_map(WriteSet::iter) {
            self.put(key, value);
        }
    }

    fn put(&mut self, key: &[u8], value: Option<&[u8]>) {
        if key.len() + value.map_or(0, <[u8]>::len) <= MAX_ROW_BYTES {
            self.rows.put(key.to_vec(), value.map(<[u8]>::to_vec));
        }
        if self.rows.len() > MAX_ROWS {
            self.rows.pop_lru();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Cache, WriteSet};

    #[test]
    fn a_read_that_overlaps_a_commit_is_not_stored() {
        let writes: WriteSet = [(vec![1], b"new".to_vec())].into_iter().collect();
        let mut cache = Cache::new();
        let before = cache.get(&[1]).expect_err("a miss");
        cache.begin_commit(&writes);
        let during = cache.get(&[1]).expect_err("a miss");
        cache.fill(&during, &[1], Some(b"old"));
        assert!(cache.get(&[1]).is_err());
        cache.end_commit(Some(&writes));
        for miss in [before, during] {
            cache.fill(&miss, &[1], Some(b"old"));
        }
        assert_eq!(cache.get(&[1]).ok(), Some(Some(b"new".to_vec())));
    }
}
