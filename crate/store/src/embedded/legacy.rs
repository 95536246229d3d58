//! Reads format 1, which releases 0.1.0 and 0.2.0 wrote: one typed redb table per kind of row.
//!
//! A row's key becomes the table's name, a zero byte and the key's fields. Integers become big-endian, which keeps the order.

use redb::{ReadTransaction, ReadableDatabase, ReadableTable, TableDefinition, TableHandle};

use super::database::{copy, guarded, Database, Sink};
use crate::error::{Error, Result};

type Bytes = &'static [u8];
type Id = &'static [u8; 32];
type Pair = &'static [u8; 64];

/// Passes every row to `sink`.
pub(super) fn export(database: &Database, sink: Sink<'_>) -> Result<()> {
    let transaction = guarded(|| Ok(database.0.begin_read()?))?;
    let names: Vec<_> = guarded(|| Ok(transaction.list_tables()?.map(|table| table.name().to_owned()).collect()))?;
    for name in &names {
        let export = match name.as_str() {
            "meta" => table::<&str, Bytes>,
            "app-values" => table::<&str, (u64, Bytes)>,
            "log-state" | "log-floors" => table::<u8, Bytes>,
            "chain" | "transitions" | "fast-floors" => table::<u64, Bytes>,
            "records" | "checkpoints" => table::<(u64, u64), Bytes>,
            "log" => table::<(u8, u64), Bytes>,
            "log-lanes" => table::<(u8, Id, u64), ()>,
            "log-tails" => table::<(u8, Id), Id>,
            "log-lane-floors" => table::<(u8, Id), Bytes>,
            "accepted" => table::<(Id, Id), Bytes>,
            "lanes" | "key-stages" | "key-batches" | "app-members" | "app-blobs" => table::<Id, Bytes>,
            "holders" => table::<Id, u32>,
            "key-chunks" => table::<(Id, u32), Bytes>,
            "key-members" => table::<(u64, Id), Bytes>,
            "groups" => table::<Pair, Bytes>,
            "group-updates" | "group-cycles" => table::<(Pair, u64), Bytes>,
            "group-receipts" | "group-cycle-ids" => table::<(Pair, Id), u64>,
            "dead-letters" => table::<(Pair, u64), u64>,
            "snapshot-batches" => table::<([u8; 32], u64, u64), Bytes>,
            "snapshot-lanes" | "snapshot-files" => table::<[u8; 32], Bytes>,
            _ => return Err(Error::Damaged(format!("no release of the provider wrote its table {name:?}"))),
        };
        export(&transaction, name, sink)?;
    }
    Ok(())
}

fn table<K: Flatten + redb::Key + 'static, V: Flatten + 'static>(
    transaction: &ReadTransaction,
    name: &str,
    sink: Sink<'_>,
) -> Result<()> {
    let table = guarded(|| Ok(transaction.open_table(TableDefinition::<K, V>::new(name))?))?;
    let mut rows = guarded(|| Ok(table.iter()?))?;
    let mut next = || {
        Ok(rows.next().transpose()?.map(|(key, value)| {
            ([name.as_bytes(), &[0], &K::flatten(&key.value())].concat(), V::flatten(&value.value()))
        }))
    };
    copy(|| guarded(&mut next), sink)
}

trait Flatten: redb::Value {
    fn flatten(value: &Self::SelfType<'_>) -> Vec<u8>;
}

macro_rules! flatten {
    ($($type:ty),+ => |$value:ident| $bytes:expr) => {$(
        impl Flatten for $type {
            fn flatten($value: &Self::SelfType<'_>) -> Vec<u8> {
                $bytes.to_vec()
            }
        }
    )+};
}

flatten!(u8, u32, u64 => |value| value.to_be_bytes());
flatten!(Bytes, Id, Pair, [u8; 32] => |value| value);
flatten!(&'static str => |value| value.as_bytes());
flatten!(() => |_value| []);

impl<A: Flatten, B: Flatten> Flatten for (A, B) {
    fn flatten((a, b): &Self::SelfType<'_>) -> Vec<u8> {
        [A::flatten(a), B::flatten(b)].concat()
    }
}

impl<A: Flatten, B: Flatten, C: Flatten> Flatten for (A, B, C) {
    fn flatten((a, b, c): &Self::SelfType<'_>) -> Vec<u8> {
        [A::flatten(a), B::flatten(b), C::flatten(c)].concat()
    }
}
