//! The hashes of the files that were deleted last. They tell a reader that it need not wait for an upload.
//!
//! A deletion frees all of a file's quota, so nobody pays for these rows. Their number is bounded instead.

use anyhow::Result;
use remuda_store::{Read, Transaction};
use remuda_wire::Bytes32;

use crate::table::Table;

/// All hashes fit into the body of one request.
const MAX_DELETIONS: u64 = 16_384;

/// The number of each file's deletion.
const NUMBERS: Table<Bytes32, u64> = Table::new("deleted-files");
const ORDER: Table<u64, Bytes32> = Table::new("deleted-file-order");

pub(crate) fn contains(source: &dyn Read, id: Bytes32) -> Result<bool> {
    Ok(NUMBERS.get(source, id)?.is_some())
}

/// Oldest first.
pub(crate) fn list(source: &dyn Read) -> Result<Vec<Bytes32>> {
    ORDER.all(source).map(|row| Ok(row?.1)).collect()
}

/// Adds a file, and forgets the oldest one beyond the bound.
pub(crate) fn insert(transaction: &Transaction<'_>, id: Bytes32) -> Result<()> {
    if contains(transaction, id)? {
        return Ok(());
    }
    let number = ORDER.last(transaction, 0..=u64::MAX)?.map_or(0, |(last, _)| last + 1);
    NUMBERS.put(transaction, id, &number);
    ORDER.put(transaction, number, &id);
    let Some(expired) = number.checked_sub(MAX_DELETIONS) else { return Ok(()) };
    ORDER.get(transaction, expired)?.map_or(Ok(()), |oldest| remove(transaction, oldest))
}

pub(crate) fn remove(transaction: &Transaction<'_>, id: Bytes32) -> Result<()> {
    if let Some(number) = NUMBERS.get(transaction, id)? {
        NUMBERS.delete(transaction, id);
        ORDER.delete(transaction, number);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use remuda_store::Store;

    use super::*;

    fn id(number: u64) -> Bytes32 {
        let mut id = Bytes32::ZERO;
        id.0[..8].copy_from_slice(&number.to_le_bytes());
        id
    }

    #[test]
    fn only_the_latest_deletions_stay() {
        let store = Store::in_memory();
        let work = |transaction: &Transaction<'_>| {
            (0..=MAX_DELETIONS).try_for_each(|number| insert(transaction, id(number)))?;
            insert(transaction, id(2))?;
            remove(transaction, id(1))
        };
        store.write(work).unwrap();
        assert_eq!(list(&store).unwrap(), (2..=MAX_DELETIONS).map(id).collect::<Vec<_>>());
        assert_eq!([0, 1, 2].map(|number| contains(&store, id(number)).unwrap()), [false, false, true]);
    }
}
