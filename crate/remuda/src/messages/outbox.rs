//! One listing of the outbox for all lists of a connection.

use std::cell::RefCell;
use std::rc::Rc;

use futures_util::future::LocalBoxFuture;
use futures_util::FutureExt;
use remuda_position::outbox::HEAD;

use super::unsent::Row;
use crate::turns::Turns;
use crate::{Failure, Remuda};

struct Listing {
    entries: Rc<Vec<Row>>,
    /// Resolves once the outbox has changed.
    outdated: LocalBoxFuture<'static, ()>,
}

#[derive(Default)]
pub struct SharedOutbox {
    latest: RefCell<Option<Listing>>,
    turns: Turns,
}

impl SharedOutbox {
    /// The entries, ascending. It reads the database only if the outbox has changed since the last read.
    pub async fn entries(&self, remuda: &Remuda) -> Result<Rc<Vec<Row>>, Failure> {
        let _turn = self.turns.take().await;
        let mut latest = self.latest.take();
        latest.take_if(|it| (&mut it.outdated).now_or_never().is_some());
        let listing = match latest {
            Some(listing) => listing,
            None => read(remuda).await?,
        };
        let entries = Rc::clone(&listing.entries);
        self.latest.replace(Some(listing));
        Ok(entries)
    }
}

async fn read(remuda: &Remuda) -> Result<Listing, Failure> {
    let (client, outdated) = (remuda.client(), remuda.outbox_changed().boxed_local());
    let listed = client.outbox()?.list(&client.store.outboxes(false)?, HEAD, usize::MAX).await?;
    Ok(Listing { entries: Rc::new(listed), outdated })
}
