//! Applies the owner's erasure orders to the stored records (`spec/ERASURE.md`).

use remuda_position::history::{self, HistoryStore, HistoryTransaction};
use remuda_verify::erasure::check_order;
use remuda_wire::erasure::{Order, MAX_PAGE_ORDERS};
use remuda_wire::verdict::{Refusal, VerifyError};
use remuda_wire::{Bytes32, Canonical, List};

use crate::{Client, Failure};

impl Client {
    /// Verifies a page of the provider's list of orders, and erases the stored payloads that they cover.
    /// After a `decode/…`, `verify/…` or `store/…`, nothing is erased.
    #[doc(hidden)]
    pub async fn apply_orders(
        &self,
        page: &[u8],
        authority: &Bytes32,
    ) -> Result<List<Order, MAX_PAGE_ORDERS>, Failure> {
        let orders = List::<Order, MAX_PAGE_ORDERS>::from_bytes(page).map_err(Refusal::from)?;
        for order in orders.iter() {
            if order.stream_id != self.stream_id {
                return Err(Refusal::from(VerifyError::StreamMismatch).into());
            }
            if order.only_hides() {
                return Err(Refusal::from(VerifyError::ErasureScope).into());
            }
            check_order(Some(authority), order)?;
        }
        let transaction = self.store.history(true)?;
        history::erase(&transaction, &orders).await?;
        transaction.complete().await?;
        self.store.forget_recent();
        Ok(orders)
    }
}
