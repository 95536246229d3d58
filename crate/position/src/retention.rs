//! Which stored items an application wants deleted. The same rules apply to every protocol.

/// Pruning limits. The oldest items are deleted until every limit holds.
#[derive(Clone, Copy, Debug, Default)]
pub struct Retention {
    /// Delete the items numbered up to this one.
    pub through: Option<u64>,
    /// Delete the leading items that were created before this time.
    pub before_ms: Option<u64>,
    /// Retain at most this many bytes.
    pub max_bytes: Option<u64>,
}

/// The facts by which [`Retention`] judges one stored item.
#[derive(Debug)]
pub struct ItemSize {
    /// The item's number.
    pub number: u64,
    /// Its encoded size.
    pub bytes: usize,
    /// Its creation time, if it has one.
    pub created_at_ms: Option<u64>,
}

impl Retention {
    /// The prefix of `items` to delete.
    pub fn expired(self, items: &[ItemSize]) -> &[ItemSize] {
        let by_item = items.partition_point(|item| Some(item.number) <= self.through);
        // An undated item, such as a gap, goes only with a later dated one.
        let dated = items.iter().zip(1..).filter(|(item, _)| item.created_at_ms.is_some());
        let by_age =
            dated.take_while(|(item, _)| item.created_at_ms < self.before_ms).last().map_or(0, |(_, count)| count);
        let mut retained = Usage::default();
        let over_size = items.iter().rposition(|item| {
            retained.add(1, item.bytes);
            self.max_bytes.is_some_and(|max_bytes| retained.bytes > max_bytes)
        });
        items.split_at(by_item.max(by_age).max(over_size.map_or(0, |index| index + 1))).0
    }
}

/// An amount of stored data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Items or outbox entries.
    pub items: u64,
    /// Their encoded size.
    pub bytes: u64,
}

impl Usage {
    /// The amount of `items`.
    pub fn of(items: &[ItemSize]) -> Self {
        let mut usage = Self::default();
        items.iter().for_each(|item| usage.add(1, item.bytes));
        usage
    }

    /// Counts more data.
    pub fn add(&mut self, items: u64, bytes: usize) {
        self.items = self.items.saturating_add(items);
        self.bytes = self.bytes.saturating_add(u64::try_from(bytes).unwrap_or(u64::MAX));
    }
}
