//! Published envelopes on disk. Without them a restart would reuse sequence ids that clients have already passed.

use std::path::Path;

use anyhow::{Context, Result};
use prost::Message;
use redb::{Database, ReadableTable, TableDefinition};
use remuda_streaming::proto::ServerEnvelope;

const FILE: &str = "topics.redb";
const ENVELOPES: TableDefinition<u64, &[u8]> = TableDefinition::new("envelopes");

/// The file is created by the first publish.
#[derive(Debug)]
pub(super) struct Journal {
    path: std::path::PathBuf,
    database: Option<Database>,
}

impl Journal {
    /// Opens the journal in `folder`, and returns its envelopes in order.
    pub fn open(folder: &Path) -> Result<(Self, Vec<ServerEnvelope>)> {
        let mut journal = Self { path: folder.join(FILE), database: None };
        let mut envelopes = Vec::new();
        if journal.path.exists() {
            let transaction = journal.database()?.begin_write()?;
            for row in transaction.open_table(ENVELOPES)?.iter()? {
                envelopes.push(ServerEnvelope::decode(row?.1.value())?);
            }
        }
        Ok((journal, envelopes))
    }

    /// Stores envelopes by sequence id, in one durable transaction.
    pub fn append<'a>(&mut self, rows: impl Iterator<Item = (u64, &'a ServerEnvelope)>) -> Result<()> {
        let transaction = self.database()?.begin_write()?;
        let mut table = transaction.open_table(ENVELOPES)?;
        for (sequence_id, envelope) in rows {
            table.insert(sequence_id, envelope.encode_to_vec().as_slice())?;
        }
        drop(table);
        Ok(transaction.commit()?)
    }

    fn database(&mut self) -> Result<&Database> {
        let database = self.database.take().map_or_else(|| Database::create(&self.path), Ok);
        Ok(self.database.insert(database.with_context(|| format!("cannot open {}", self.path.display()))?))
    }
}
