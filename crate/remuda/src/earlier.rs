//! Extends a subscription's stored history backwards.

use std::cell::RefCell;
use std::pin::pin;
use std::rc::Rc;

use futures_channel::oneshot;
use futures_util::future::{select, Either};
use remuda_client::{Archive, EarlierReader, Failure, Finding, SharedChecks, SubscriptionSpec};
use remuda_position::history::{self, Extension, Filling, Front, OpenHole};
use remuda_position::{PositionKey, StoreError, StoredItem, StreamPoint};
use remuda_verify::authors::point_after;
use remuda_web::driver::{Command, Holder};
use remuda_web::store::AnyStore;
use remuda_wire::range::{RangePage, RangeQuery, MAX_LAST_RECORDS};

use crate::turns::Turns;
use crate::{closed, Client, Outcome};

/// Many lists that open together read backwards together. They share the checks of signatures, and a commit.
#[derive(Default)]
pub(crate) struct Extensions {
    checks: RefCell<SharedChecks>,
    /// The verified ranges that are not stored yet.
    waiting: RefCell<Vec<Extension>>,
    /// Their callers. They wake together when these are dropped, and so share their next read.
    callers: RefCell<Vec<oneshot::Sender<()>>>,
    turns: Turns,
}

impl Extensions {
    /// If another caller's commit takes this extension and fails, this caller finds no records and reads them again.
    async fn store(&self, store: &AnyStore, extension: Extension) -> Result<(), StoreError> {
        let (caller, written) = oneshot::channel();
        self.waiting.borrow_mut().push(extension);
        self.callers.borrow_mut().push(caller);
        let Either::Right((_turn, _)) = select(written, pin!(self.turns.take())).await else { return Ok(()) };
        let _callers = self.callers.take();
        history::extend(store, self.waiting.take()).await
    }
}

impl Client {
    /// Takes the `facts` of an access answer that say which records can have expired. The points are in hexadecimal.
    #[doc(hidden)]
    pub fn note_expiry(&self, before_ms: Option<u64>, accepted_floor: Option<&str>, retained_from: Option<&str>) {
        let point = |text: Option<&str>| {
            let after = point_after(text?)?;
            Some(StreamPoint { next_sequence: after.next_sequence.checked_sub(1)?, ..after })
        };
        self.expired_before_ms.set(before_ms.unwrap_or(0));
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
        self.load_before(key, spec, None, count).await
    }

    /// As [`Self::load_earlier`]. With a `hole`, as [`Self::fill_hole`].
    pub(crate) async fn load_before(
        &self,
        key: PositionKey,
        spec: &SubscriptionSpec,
        hole: Option<u64>,
        count: u32,
    ) -> Result<bool, Failure> {
        let load = async || match hole {
            Some(number) => self.fill_hole(key, spec, number, count).await.map(|()| true),
            None => self.load_earlier_with_evidence(key, spec, count).await,
        };
        let mut outcome = load().await;
        // The first records may have expired since the owner's last answer.
        if outcome.as_ref().is_err_and(|it| it.failure.code == "client/unexplained-gap") && self.renew_grant().await? {
            outcome = load().await;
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
        let (to, records) = self.read_earlier(spec, front.clone(), count).await?;
        self.extensions.store(&self.store, Extension { key, scope, from: front, to, records }).await?;
        Ok(true)
    }

    /// Reads, verifies and stores about `count` of the latest records in the hole with this number.
    /// Call it in the tab that runs the network. It does nothing if no open hole has the number.
    #[doc(hidden)]
    pub async fn fill_hole(
        &self,
        key: PositionKey,
        spec: &SubscriptionSpec,
        number: u64,
        count: u32,
    ) -> Result<(), Finding> {
        let Some(hole) = OpenHole::find(&*self.store, key, number).await? else { return Ok(()) };
        let mut filling = Filling { records: Vec::new(), front: hole.front.clone(), floor: None };
        // The first range may have only the batch of the oldest stored record.
        while filling.records.is_empty() && filling.front.has_earlier {
            let count = count.saturating_add(1).min(MAX_LAST_RECORDS);
            let mut reader = EarlierReader::new(&*self.archive().await?, spec, filling.front, count);
            let (front, records) = self.read_pages(&mut reader).await?;
            filling = Filling { records, front, floor: reader.origin() };
        }
        match hole.fill(&*self.store, filling).await {
            // Another call has stored this range.
            Ok(true) | Err(StoreError::Conflict) => Ok(()),
            Ok(false) => Err(Failure::rolled_back().into()),
            Err(error) => Err(error.into()),
        }
    }

    /// Verifies one range of about `count` records before `front`. Returns the next front, and the records in order.
    pub(crate) async fn read_earlier(
        &self,
        spec: &SubscriptionSpec,
        front: Front,
        count: u32,
    ) -> Result<(Front, Vec<StoredItem>), Finding> {
        self.read_pages(&mut EarlierReader::new(&*self.archive().await?, spec, front, count)).await
    }

    /// Gives a reader its pages, until its range ends.
    pub(crate) async fn read_pages(&self, reader: &mut EarlierReader) -> Result<(Front, Vec<StoredItem>), Finding> {
        reader.judge_floors_by(self.floors.get());
        loop {
            let page = self.read_range(reader.query()).await?;
            if let Some(range) = reader.take_sharing(page, &mut self.extensions.checks.borrow_mut())? {
                return Ok(range);
            }
        }
    }

    pub(crate) async fn archive(&self) -> Result<Box<Archive>, Failure> {
        match self.call(|id| Command::Archive(id, None)).await? {
            Outcome::Archive(archive) => archive,
            _ => Err(closed()),
        }
    }

    /// One page, which is not verified.
    pub(crate) async fn read_range(&self, query: RangeQuery) -> Result<RangePage, Failure> {
        match self.call(|id| Command::ReadRange(id, Box::new(query))).await? {
            Outcome::Range(page) => page.map(Rc::unwrap_or_clone),
            _ => Err(closed()),
        }
    }

    /// Fetches a grant, and with it the owner's latest facts. Returns whether that has succeeded.
    pub(crate) async fn renew_grant(&self) -> Result<bool, Failure> {
        let Some(grant) = self.credentials.renew_grant().await else { return Ok(false) };
        self.offer_grant(grant).map(|()| true)
    }
}
