//! Extends a subscription's stored history backwards.

use std::rc::Rc;

use remuda_client::{EarlierReader, Failure, Finding, SubscriptionSpec};
use remuda_position::{history, PositionKey, StoreError};
use remuda_web::driver::Command;

use crate::{closed, Client, Outcome};

impl Client {
    /// Reads, verifies and stores one range of about `count` records before those that are stored for `key`.
    /// They are the next items of [`PositionKey::earlier`], newest first. Call it in the tab that runs the network.
    ///
    /// Returns false, without a request, once the provider has said that it retains nothing earlier.
    ///
    /// # Errors
    /// `client/no-session`, also before the subscription has a position; `client/range-read` or
    /// `client/no-range-reads`; a `verify/…` or `protocol/…`; a `store/…`.
    pub async fn load_earlier(&self, key: PositionKey, spec: &SubscriptionSpec, count: u32) -> Result<bool, Failure> {
        self.load_earlier_with_evidence(key, spec, count).await.map_err(|finding| finding.failure)
    }

    #[doc(hidden)]
    pub async fn load_earlier_with_evidence(
        &self,
        key: PositionKey,
        spec: &SubscriptionSpec,
        count: u32,
    ) -> Result<bool, Finding> {
        let scope = spec.scope();
        let front = history::front(&*self.store, key, &scope).await?.ok_or_else(Failure::no_session)?;
        if !front.has_earlier {
            return Ok(false);
        }
        let Outcome::Archive(archive) = self.call(|id| Command::Archive(id, None)).await? else {
            return Err(closed().into());
        };
        let mut reader = EarlierReader::new(&*archive?, spec, front.clone(), count);
        loop {
            let query = Box::new(reader.query());
            let Outcome::Range(page) = self.call(|id| Command::ReadRange(id, query)).await? else {
                return Err(closed().into());
            };
            if let Some((next, records)) = reader.take(Rc::unwrap_or_clone(page?))? {
                return match history::extend(&*self.store, key, &scope, (&front, next), records).await {
                    // Another call has stored this range.
                    Ok(()) | Err(StoreError::Conflict) => Ok(true),
                    Err(error) => Err(error.into()),
                };
            }
        }
    }
}
