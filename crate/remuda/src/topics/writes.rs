//! The application's writes. They compete with each other, with the engine and with other tabs.

use remuda_position::StoreError;

use super::Topics;

impl Topics {
    /// Runs a write after this tab's earlier ones, and repeats it if another writer overtakes it.
    ///
    /// The repeats need no limit, because each conflict means that another write has succeeded.
    pub(super) async fn write<T>(&self, attempt: impl AsyncFn() -> Result<T, StoreError>) -> Result<T, StoreError> {
        let _turn = self.shared.writes.take().await;
        loop {
            match attempt().await {
                Err(StoreError::Conflict) => {}
                outcome => return outcome,
            }
        }
    }
}
