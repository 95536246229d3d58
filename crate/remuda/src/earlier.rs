//! Extends a subscription's stored history backwards.

use std::rc::Rc;

use remuda_client::{EarlierReader, Failure, Finding, SubscriptionSpec};
use remuda_position::{history, PositionKey, StoreError, StreamPoint};
use remuda_verify::authors::point_after;
use remuda_web::driver::{Command, Holder};

use crate::{closed, Client, Outcome};

impl Client {
    /// Takes the `facts` of an access answer that say which records can have expired. The points are in hexadecimal.
    #[doc(hidden)]
    pub fn note_expiry(&self, before_ms: Option<u64>, accepted_floor: Option<&str>, retained_from: Option<&str>) {
        let point = |text: Option<&str>| {
            let after = point_after(text?)?;
            Some(StreamPoint { next_sequence: after.next_sequence.checked_sub(1)?, ..after })
        };
        self.commands.send(Command::Expiry(before_ms));
        self.commands.bound_floors(point(accepted_floor), point(retained_from));
    }

    /// Reads, verifies and stores one range of about `count` records before those that are stored for `key`.
    /// They are the next items of [`PositionKey::earlier`], newest first. Call it in the tab that runs the network.
    ///
    /// Returns false, without a request, once the stored records reach the start of the stream or an explained floor.
    ///
    /// # Errors
    /// `client/no-session`, also before the subscription has a position; `client/range-read` or
    /// `client/no-range-reads`; `client/unexplained-gap`; a `verify/…` or `protocol/…`; a `store/…`.
    pub async fn load_earlier(&self, key: PositionKey, spec: &SubscriptionSpec, count: u32) -> Result<bool, Failure> {
        let mut outcome = self.load_earlier_with_evidence(key, spec, count).await;
        // The first records may have expired since the owner's last answer.
        if outcome.as_ref().is_err_and(|it| it.failure.code == "client/unexplained-gap") {
            if let Some(grant) = self.credentials.renew_grant().await {
                self.offer_grant(grant)?;
                outcome = self.load_earlier_with_evidence(key, spec, count).await;
            }
        }
        outcome.map_err(|finding| finding.failure)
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
        reader.judge_floors_by(self.floors.get());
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
