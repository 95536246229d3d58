//! Release 0.1.0 stored a document as the items of a subscription. They were verified when they were stored.

/// The meaning of one stored item for the completeness of its lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImportedItem {
    /// A record that the reader can use.
    Record,
    /// A gap, a pruned item, or a record that the reader cannot use.
    Missing,
    /// A snapshot, which replaces every earlier item. The application stores its content.
    Snapshot,
}

/// Whether the items have the whole lane. `has_base` says that the application has supplied its snapshot's content.
pub fn is_whole_import(items: &[ImportedItem], has_base: bool) -> bool {
    match items.iter().rfind(|item| **item != ImportedItem::Record) {
        Some(last) => has_base && *last == ImportedItem::Snapshot,
        None => has_base || !items.is_empty(),
    }
}

#[cfg(test)]
mod tests {
    use super::is_whole_import;
    use super::ImportedItem::{self, Missing, Record, Snapshot};

    #[test]
    fn only_a_supplied_snapshot_makes_up_for_missing_items() {
        let cases: [(&[ImportedItem], _); 5] = [
            (&[], [false, true]),
            (&[Record], [true, true]),
            (&[Missing, Record], [false, false]),
            (&[Missing, Snapshot, Record], [false, true]),
            (&[Snapshot, Missing], [false, false]),
        ];
        for (items, expected) in cases {
            assert_eq!([false, true].map(|has_base| is_whole_import(items, has_base)), expected, "{items:?}");
        }
    }
}
