//! An engine that shows the envelopes of each commit to a listener first.

use std::sync::Arc;

use remuda_provider::topics::log::all_envelopes;
use remuda_store::memory::MemoryEngine;
use remuda_store::{Engine, Error, Read, Result, Row, Scan, WriteSet};
use remuda_streaming::proto::ServerEnvelope;

type Listener = Box<dyn Fn(Vec<ServerEnvelope>) -> anyhow::Result<()> + Send + Sync>;

pub(super) struct Tap {
    engine: Arc<dyn Engine>,
    listener: Listener,
}

impl Tap {
    /// The listener gets the envelopes in the order of their ids. Its error fails the commit.
    pub fn wrap(
        engine: Arc<dyn Engine>,
        listener: impl Fn(Vec<ServerEnvelope>) -> anyhow::Result<()> + Send + Sync + 'static,
    ) -> Arc<dyn Engine> {
        Arc::new(Self { engine, listener: Box::new(listener) })
    }

    fn announce(&self, writes: &WriteSet) -> anyhow::Result<()> {
        let written = MemoryEngine::default();
        written.commit(writes)?;
        let mut envelopes = all_envelopes(&written)?;
        envelopes.sort_by_key(sequence_id);
        (self.listener)(envelopes)
    }
}

pub(super) fn sequence_id(envelope: &ServerEnvelope) -> u64 {
    envelope.meta.as_ref().and_then(|meta| meta.cursor).unwrap_or_default().sequence_id
}

impl std::fmt::Debug for Tap {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tap").finish_non_exhaustive()
    }
}

impl Read for Tap {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.engine.get(key)
    }

    fn scan(&self, scan: &Scan) -> Result<Vec<Row>> {
        self.engine.scan(scan)
    }
}

impl Engine for Tap {
    fn commit(&self, writes: &WriteSet) -> Result<()> {
        self.announce(writes).map_err(|error| Error::Unavailable(format!("{error:#}")))?;
        self.engine.commit(writes)
    }

    fn maintain(&self) -> Result<()> {
        self.engine.maintain()
    }

    fn export(&self, sink: &mut dyn FnMut(Vec<Row>) -> Result<()>) -> Result<()> {
        self.engine.export(sink)
    }

    fn erase(&self) -> Result<()> {
        self.engine.erase()
    }

    fn stored_bytes(&self) -> Result<u64> {
        self.engine.stored_bytes()
    }

    fn close(&self) -> Result<()> {
        self.engine.close()
    }
}
