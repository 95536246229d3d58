//! Gets and bounded range scans.

use std::ops::Range;

use crate::error::Result;

/// The most rows that [`Rows`] requests at once.
pub(crate) const MAX_PAGE_ROWS: usize = 128;
/// [`Rows`] requests fewer rows once a page would exceed this size.
const PAGE_BYTES: usize = 1 << 20;

/// A key and its value.
pub type Row = (Vec<u8>, Vec<u8>);

/// A request for the first or last rows of a key range. Keys compare as bytes.
#[derive(Clone, Debug)]
pub struct Scan {
    /// The range. It may be empty or inverted, and then has no rows.
    pub keys: Range<Vec<u8>>,
    /// Whether to start at the end and descend.
    pub reverse: bool,
    /// The most rows to return.
    pub limit: usize,
}

impl Scan {
    /// Removes `key`, and everything that the scan visits before it, from the range.
    pub(crate) fn skip_through(&mut self, key: &[u8]) {
        if self.reverse {
            self.keys.end = key.to_vec();
        } else {
            self.keys.start = [key, &[0]].concat();
        }
    }
}

/// Anything that rows can be read from. One call sees a commit whole or not at all.
pub trait Read {
    /// The value of a key.
    ///
    /// # Errors
    /// When the storage fails.
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>>;

    /// The rows of a range, in the scan's order. Fewer than `scan.limit` rows mean that the range has no more.
    ///
    /// # Errors
    /// When the storage fails.
    fn scan(&self, scan: &Scan) -> Result<Vec<Row>>;
}

/// Iterates over a range of any length in bounded memory. Outside a transaction, later pages can see later commits.
pub struct Rows<'a> {
    source: &'a dyn Read,
    next: Option<Scan>,
    page: std::vec::IntoIter<Row>,
}

impl<'a> Rows<'a> {
    /// The first request is for one row, because many callers need no more.
    pub fn new(source: &'a dyn Read, keys: Range<Vec<u8>>, reverse: bool) -> Self {
        Self { source, next: Some(Scan { keys, reverse, limit: 1 }), page: Vec::new().into_iter() }
    }

    fn fetch(&mut self, mut scan: Scan) -> Result<()> {
        let page = self.source.scan(&scan)?;
        if let Some((last, _)) = page.last().filter(|_| page.len() == scan.limit) {
            let largest = page.iter().map(|(key, value)| key.len() + value.len()).max().unwrap_or(0);
            scan.skip_through(last);
            scan.limit = (scan.limit * 4).min(PAGE_BYTES / largest.max(1)).clamp(1, MAX_PAGE_ROWS);
            self.next = Some(scan);
        }
        self.page = page.into_iter();
        Ok(())
    }
}

impl Iterator for Rows<'_> {
    type Item = Result<Row>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.page.len() == 0 {
            let scan = self.next.take()?;
            if let Err(error) = self.fetch(scan) {
                return Some(Err(error));
            }
        }
        self.page.next().map(Ok)
    }
}
