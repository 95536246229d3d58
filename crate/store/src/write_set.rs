//! The changes of one commit, and reading through changes that are not committed yet.

use std::collections::BTreeMap;

use crate::error::Result;
use crate::read::{Read, Row, Scan, MAX_PAGE_ROWS};

/// New values and deletions, by key. A later change of a key replaces an earlier one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteSet(BTreeMap<Vec<u8>, Option<Vec<u8>>>);

impl WriteSet {
    /// Sets a key's value, or deletes the key if `value` is `None`.
    pub fn set(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.0.insert(key, value);
    }

    /// Whether it changes nothing.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The changes in key order. `None` is a deletion.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        self.0.iter().map(|(key, value)| (key.as_slice(), value.as_deref()))
    }

    /// Adds later changes.
    pub fn merge(&mut self, later: Self) {
        self.0.extend(later.0);
    }

    /// `base` as it would be after these changes.
    pub(crate) const fn over<'a>(&'a self, base: &'a dyn Read) -> Overlay<'a> {
        Overlay { writes: self, base }
    }
}

impl FromIterator<Row> for WriteSet {
    fn from_iter<I: IntoIterator<Item = Row>>(rows: I) -> Self {
        Self(rows.into_iter().map(|(key, value)| (key, Some(value))).collect())
    }
}

pub(crate) struct Overlay<'a> {
    writes: &'a WriteSet,
    base: &'a dyn Read,
}

impl Read for Overlay<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.writes.0.get(key).map_or_else(|| self.base.get(key), |value| Ok(value.clone()))
    }

    fn scan(&self, scan: &Scan) -> Result<Vec<Row>> {
        let (mut rows, mut rest) = (Vec::new(), scan.clone());
        while rows.len() < scan.limit && !rest.keys.is_empty() {
            let page = self.base.scan(&rest)?;
            // A full page says nothing about the keys after its last one, so only the changes up to there apply.
            let mut known = rest.keys.clone();
            match page.last().filter(|_| page.len() == rest.limit) {
                Some((last, _)) => {
                    rest.skip_through(last);
                    if scan.reverse {
                        known.start.clone_from(&rest.keys.end);
                    } else {
                        known.end.clone_from(&rest.keys.start);
                    }
                }
                None => rest.keys.end.clear(),
            }
            let wanted = scan.limit - rows.len();
            let mut merged: BTreeMap<_, _> =
                page.into_iter().filter(|(key, _)| !self.writes.0.contains_key(key)).collect();
            let added = self.writes.0.range(known).filter_map(|(key, value)| Some((key, value.as_ref()?)));
            merged.extend(
                first(added, scan.reverse, wanted).into_iter().map(|(key, value)| (key.clone(), value.clone())),
            );
            rows.extend(first(merged.into_iter(), scan.reverse, wanted));
            // Larger pages cross a long run of deleted keys in fewer requests.
            rest.limit = rest.limit.max((rest.limit * 2).min(MAX_PAGE_ROWS));
        }
        Ok(rows)
    }
}

/// The first `limit` items from the front, or with `reverse` from the back.
pub(crate) fn first<T>(items: impl DoubleEndedIterator<Item = T>, reverse: bool, limit: usize) -> Vec<T> {
    if reverse {
        items.rev().take(limit).collect()
    } else {
        items.take(limit).collect()
    }
}
