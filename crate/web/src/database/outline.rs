//! The verified runs of a stream's outline, by the position of their ends. Any of them can be downloaded again.

use remuda_position::{StoreError, StreamPoint};
use remuda_wire::Canonical;

use super::schema::META;
use super::transaction::Mode;
use super::IdbStore;

const PAGE_BYTES: usize = 512 << 10;
const LAST: StreamPoint = StreamPoint { broker_epoch: u64::MAX, next_sequence: u64::MAX };

impl IdbStore {
    /// The first runs that end after a position, ascending.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn runs_after(&self, position: StreamPoint) -> Result<Vec<Vec<u8>>, StoreError> {
        let transaction = self.begin(&[META], Mode::Read)?;
        let meta = transaction.store(META)?;
        let page = meta.page(&self.run_key(position.next()), &self.run_key(LAST), usize::MAX, PAGE_BYTES).await?;
        Ok(page.into_iter().map(|(_, row)| row).collect())
    }

    /// Deletes the runs that end at or before a position, and stores others by their ends.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn write_runs(
        &self,
        deleted_through: StreamPoint,
        runs: &[(StreamPoint, Vec<u8>)],
    ) -> Result<(), StoreError> {
        let transaction = self.begin(&[META], Mode::WriteStrict)?;
        let meta = transaction.store(META)?;
        meta.delete_range(&self.run_key(StreamPoint::START), &self.run_key(deleted_through))?;
        runs.iter().try_for_each(|(end, row)| meta.put(&self.run_key(*end), row))?;
        transaction.complete().await
    }

    /// It starts with the key of the stream's fence, so the runs are deleted with the stream.
    fn run_key(&self, end: StreamPoint) -> Vec<u8> {
        [&self.stream.0[..], b"outline", &end.to_bytes()].concat()
    }
}
