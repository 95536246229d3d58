//! The chain's transactions on disk. Replaying them restores its state.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use redb::{Database, ReadableTable, TableDefinition};
use remuda_provider::feeds::call::Account;
use remuda_store::embedded::stored_file;

const FILE: &str = "watchtower.redb";
/// The fields of a [`Transaction`], in order.
type Row<'a> = (u64, u64, Account, &'a str, &'a str, &'a [u8]);
const TRANSACTIONS: TableDefinition<u64, Row<'static>> = TableDefinition::new("transactions-v1");

#[derive(Clone, Copy, Debug)]
pub(super) struct Transaction<'a> {
    pub block: u64,
    /// When the block began, in milliseconds since 1970.
    pub block_began_ms: u64,
    pub sender: Account,
    pub stream: &'a str,
    pub method: &'a str,
    pub body: &'a [u8],
}

/// The first transaction creates the file.
#[derive(Debug)]
pub(super) struct Journal {
    path: PathBuf,
    database: Option<Database>,
}

impl Journal {
    /// Opens the journal in `folder`, and passes its transactions to `replay` in order.
    pub fn open(folder: &Path, mut replay: impl FnMut(Transaction<'_>)) -> Result<Self> {
        let mut journal = Self { path: stored_file(&folder.join(FILE))?, database: None };
        if journal.path.exists() {
            let transaction = journal.database()?.begin_write()?;
            for row in transaction.open_table(TRANSACTIONS)?.iter()? {
                let (_, row) = row?;
                let (block, block_began_ms, sender, stream, method, body) = row.value();
                replay(Transaction { block, block_began_ms, sender, stream, method, body });
            }
        }
        Ok(journal)
    }

    /// Returns once the transaction is durable.
    pub fn append(&mut self, transaction: Transaction<'_>) -> Result<()> {
        let Transaction { block, block_began_ms, sender, stream, method, body } = transaction;
        let write = self.database()?.begin_write()?;
        let mut table = write.open_table(TRANSACTIONS)?;
        let number = table.last()?.map_or(0, |(number, _)| number.value() + 1);
        table.insert(number, (block, block_began_ms, sender, stream, method, body))?;
        drop(table);
        Ok(write.commit()?)
    }

    fn database(&mut self) -> Result<&Database> {
        let database = self.database.take().map_or_else(|| Database::create(&self.path), Ok);
        Ok(self.database.insert(database.with_context(|| format!("cannot open {}", self.path.display()))?))
    }
}
