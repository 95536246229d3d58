//! Published envelopes on disk. Without them a restart would reuse sequence ids that clients have already passed.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context, Result};
use prost::Message;
use redb::{Database, ReadableTable, TableDefinition};
use remuda_store::embedded::stored_file;
use remuda_store::Engine;
use remuda_streaming::proto::ServerEnvelope;

use super::tap::{sequence_id, Tap};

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
        let mut journal = Self { path: stored_file(&folder.join(FILE))?, database: None };
        let mut envelopes = Vec::new();
        if journal.path.exists() {
            let transaction = journal.database()?.begin_write()?;
            for row in transaction.open_table(ENVELOPES)?.iter()? {
                envelopes.push(ServerEnvelope::decode(row?.1.value())?);
            }
        }
        Ok((journal, envelopes))
    }

    /// Returns an engine that stores the envelopes of each commit here before it commits to `engine`.
    pub fn before(self, engine: Arc<dyn Engine>) -> Arc<dyn Engine> {
        let journal = Mutex::new(self);
        Tap::wrap(engine, move |envelopes| journal.lock().unwrap_or_else(PoisonError::into_inner).append(&envelopes))
    }

    /// Stores envelopes by sequence id, in one durable transaction.
    fn append(&mut self, envelopes: &[ServerEnvelope]) -> Result<()> {
        let transaction = self.database()?.begin_write()?;
        let mut table = transaction.open_table(ENVELOPES)?;
        for envelope in envelopes {
            table.insert(sequence_id(envelope), envelope.encode_to_vec().as_slice())?;
        }
        drop(table);
        Ok(transaction.commit()?)
    }

    fn database(&mut self) -> Result<&Database> {
        let database = self.database.take().map_or_else(|| Database::create(&self.path), Ok);
        Ok(self.database.insert(database.with_context(|| format!("cannot open {}", self.path.display()))?))
    }
}
