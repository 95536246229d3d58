//! The list that an application sees: a lane's messages, with their edits and reactions applied.
//!
//! A second list reads the lane's companion. It opens once that has a record, and reaches back to the oldest message.

use std::cell::{Cell, OnceCell, RefCell};
use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{select, try_join, LocalBoxFuture};
use futures_util::FutureExt;
use remuda_web::network::Pause;
use remuda_wire::range::StreamPoint;

use super::follow::{retry_ms, Follower, Opening, Stage};
use super::list::{Key, Signer};
use super::own::Listener;
use super::surroundings::Surroundings;
use super::upkeep::unless_offline;
use super::{Host, Lane, Signal, Use};
use crate::reader::{may_pass, Origin, Plan, Reader, Source, Through};
use crate::turns::Turns;
use crate::{Failure, Start};

/// The start of a companion's subscription.
pub(super) const LATEST_CHANGES: Start = Start::Last(64);
pub(super) const EARLIER_CHANGES: usize = 256;

/// The provider's word on a companion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Word {
    Awaited,
    /// The request has failed, and is repeated.
    Delayed,
    Empty,
    Begun,
}

pub struct Options {
    pub opening: Opening,
    /// With it, `opening` is that of the latest messages.
    pub around: Option<Around>,
    /// Present if the list shows the user's unsent messages. It is their author.
    pub user: Option<Signer>,
}

pub struct Around {
    pub position: String,
    /// The number of messages on each side.
    pub before: usize,
    pub after: usize,
}

pub struct Conversation<H: Host> {
    pub signal: Rc<Signal>,
    pub messages: Follower<H>,
    pub(super) companion: OnceCell<Follower<H>>,
    is_around: bool,
    /// Present until the list has found the message that it opens around.
    pub(super) around: RefCell<Option<Rc<Around>>>,
    /// Present if that message precedes the latest ones.
    pub(super) older: OnceCell<Surroundings<H>>,
    pub(super) own: Option<Own>,
    pub(super) word: Cell<Word>,
    /// Whether the device has stored changes. `None` until the list has looked.
    pub(super) has_stored_changes: Cell<Option<bool>>,
    pub(super) has_read_outbox: Cell<bool>,
    /// True until the first load of earlier changes has ended, unless the list has shown messages before.
    pub(super) is_first_cover: Cell<bool>,
    /// The failure of a request that the list repeats.
    pub delay: RefCell<Option<Failure>>,
    /// Stays true while later pages wait for their changes.
    pub(super) was_complete: Cell<bool>,
    /// While earlier messages wait for their changes, the list starts at this place.
    pub(super) shown_from: Cell<Option<StreamPoint>>,
    /// The changes of erased messages that [`Self::has_new_orphans`] has found.
    pub(super) orphans: RefCell<Vec<Key>>,
    paging: Turns,
}

/// The user's entries of the outbox.
pub(super) struct Own {
    signer: Signer,
    messages: Rc<Listener>,
    changes: Rc<Listener>,
}

impl<H: Host> Conversation<H> {
    /// Subscribes. [`Self::run`] then follows the lane.
    pub fn new(host: &Rc<H>, options: Options) -> Result<Self, Failure> {
        // A list around a position would get a hole.
        let may_leap = options.opening.latest() > 0 && !options.opening.starts_at_item && options.around.is_none();
        Self::with(host, options, if may_leap { Use::Latest } else { Use::All })
    }

    pub(super) fn with(
        host: &Rc<H>,
        Options { opening, around, user }: Options,
        purpose: Use,
    ) -> Result<Self, Failure> {
        // An unsent message lies after any position.
        let user = user.filter(|_| !matches!(opening.plan.through, Through::Position(_) | Through::Nothing));
        let signal = Rc::new(Signal::default());
        let messages = Follower::new(host, Lane::Messages, opening, purpose, &signal)?;
        let source = messages.source();
        let listen = |lane| source.client().own_messages().listen(host.lane_ids(lane));
        // Without signatures, nobody can tell whose a change is.
        let has_authors = source.client().authors().is_some();
        Ok(Self {
            own: user.map(|signer| Own { signer, messages: listen(Lane::Messages), changes: listen(Lane::Changes) }),
            signal,
            messages,
            companion: OnceCell::new(),
            is_around: around.is_some(),
            around: RefCell::new(around.map(Rc::new)),
            older: OnceCell::new(),
            word: Cell::new(if has_authors { Word::Awaited } else { Word::Empty }),
            has_stored_changes: Cell::new((!has_authors).then_some(false)),
            has_read_outbox: Cell::new(false),
            is_first_cover: Cell::new(true),
            delay: RefCell::default(),
            was_complete: Cell::new(false),
            shown_from: Cell::new(None),
            orphans: RefCell::default(),
            paging: Turns::default(),
        })
    }

    /// Runs until a subscription or the connection ends.
    pub async fn run(&self) -> Result<(), Failure> {
        let messages = both(self.follow(&self.messages, Lane::Messages), self.open_around().boxed_local());
        both(messages, self.follow_changes().boxed_local()).await
    }

    fn follow<'a>(&'a self, follower: &'a Follower<H>, lane: Lane) -> Work<'a> {
        both(self.follow_lane(follower).boxed_local(), self.follow_own(follower, lane).boxed_local())
    }

    /// A failure comes after all that the device has stored.
    async fn follow_lane(&self, follower: &Follower<H>) -> Result<(), Failure> {
        let outcome = follower.run().await;
        follower.reach(Stage::Stored);
        while !self.has_opened() {
            self.signal.next().await;
        }
        outcome
    }

    async fn follow_own(&self, follower: &Follower<H>, lane: Lane) -> Result<(), Failure> {
        let Some(own) = &self.own else { return Ok(()) };
        let listener = if lane == Lane::Messages { &own.messages } else { &own.changes };
        if lane == Lane::Messages {
            follower.host.read_outbox().await?;
        }
        loop {
            let changed = listener.signal.next();
            follower.take_own(listener, &own.signer).await?;
            if lane == Lane::Messages && !self.has_read_outbox.replace(true) {
                self.signal.raise();
            }
            changed.await;
        }
    }

    /// Resolves once the list shows the present outbox.
    pub async fn read_outbox(&self) -> Result<(), Failure> {
        let Some(own) = &self.own else { return Ok(()) };
        self.messages.host.read_outbox().await?;
        self.messages.take_own(&own.messages, &own.signer).await?;
        if self.companion.get().is_some() || self.has_own_changes() {
            self.companion(Use::Latest)?.take_own(&own.changes, &own.signer).await?;
        }
        Ok(())
    }

    pub(super) fn has_own_changes(&self) -> bool {
        let has_authors = self.messages.source().client().authors().is_some();
        has_authors && self.own.as_ref().is_some_and(|own| !own.changes.changes.borrow().is_empty())
    }

    /// Takes the provider's word on the companion. Until that has a record, the list needs no second subscription.
    pub fn note_word(&self, word: Word) {
        self.word.set(word);
        self.signal.raise();
    }

    pub fn word(&self) -> Word {
        self.word.get()
    }

    /// Subscribes to the companion at the first call.
    pub(super) fn companion(&self, purpose: Use) -> Result<&Follower<H>, Failure> {
        if let Some(companion) = self.companion.get() {
            return Ok(companion);
        }
        let new =
            Follower::new(&self.messages.host, Lane::Changes, Opening::new(LATEST_CHANGES), purpose, &self.signal)?;
        self.signal.raise();
        Ok(self.companion.get_or_init(|| new))
    }

    async fn follow_changes(&self) -> Result<(), Failure> {
        if self.has_stored_changes.get().is_some() {
            return Ok(());
        }
        let stored = self.messages.host.subscribe(Lane::Changes, LATEST_CHANGES, Use::Stored)?;
        let is_stored = Reader::new(&stored, &Plan::default()).extent().await?.last_item > 0;
        drop(stored);
        self.has_stored_changes.set(Some(is_stored));
        self.signal.raise();
        while !(is_stored || self.word.get() == Word::Begun || self.companion.get().is_some() || self.has_own_changes())
        {
            match &self.own {
                Some(own) => drop(select(self.signal.next(), own.changes.signal.next()).await),
                None => self.signal.next().await,
            }
        }
        both(self.follow(self.companion(Use::Latest)?, Lane::Changes), self.keep_covering().boxed_local()).await
    }

    async fn open_around(&self) -> Result<(), Failure> {
        let Some(around) = self.around.borrow().clone() else { return Ok(()) };
        let _turn = self.paging.take().await;
        let index = loop {
            match self.index_of(&around.position) {
                None if !self.messages.is_caught_up() => self.signal.next().await,
                index => break index,
            }
        };
        if let Some(index) = index {
            let missing = around.before.saturating_sub(index);
            unless_offline(self.messages.add_earlier(missing, Origin::Provider).await.map(drop))?;
        } else {
            let mut failures = 0;
            while let Err(failure) = self.open_older(&around).await {
                self.messages.source().report(self.if_passing(failure.clone())?);
                self.pause(failure, &mut failures).await;
            }
            self.delay.take();
        }
        self.around.take();
        self.signal.raise();
        Ok(())
    }

    async fn open_older(&self, around: &Around) -> Result<(), Failure> {
        if self.older.get().is_none() {
            let older = Surroundings::open(&self.messages, &around.position, around.before).await?;
            self.older.get_or_init(|| older);
        }
        let Some(older) = self.older.get() else { return Ok(()) };
        older.load_later(&self.messages, around.after).await
    }

    /// The number of latest messages before the record at a position, if the list of those has read it.
    fn index_of(&self, position: &str) -> Option<usize> {
        let source = self.messages.source();
        let end = source.lineage().end_of(position)?;
        let place = StreamPoint { next_sequence: end.next_sequence.checked_sub(1)?, ..end };
        let (index, record) = self.messages.list.borrow().index_of(place)?;
        (record.position(source.lineage())? == position).then_some(index)
    }

    /// Gives a failure back if a retry may cure it, and fails with it otherwise.
    fn if_passing(&self, failure: Failure) -> Result<Failure, Failure> {
        match self.messages.source().state().failure {
            None if may_pass(&failure) => Ok(failure),
            ended => Err(ended.unwrap_or(failure)),
        }
    }

    async fn pause(&self, failure: Failure, failures: &mut u32) {
        *failures += 1;
        if self.delay.replace(Some(failure)).is_none() {
            self.signal.raise();
        }
        select(pin!(Pause::new(retry_ms(*failures)).wait()), self.messages.source().changed(false)).await;
    }

    fn oldest_place(&self) -> Option<StreamPoint> {
        let older = self.older.get().and_then(|older| older.list.borrow().oldest_place());
        older.or_else(|| self.messages.list.borrow().oldest_place())
    }

    /// Whether the companion may have unread changes of the oldest message. A change follows its message.
    pub(super) fn lacks_changes(&self) -> bool {
        self.companion.get().zip(self.oldest_place()).is_some_and(|(companion, place)| companion.lacks_after(place))
    }

    /// Loads the changes back to the oldest message. Offline, it loads the stored ones and then fails.
    async fn cover(&self) -> Result<(), Failure> {
        while let Some(companion) = self.companion.get().filter(|_| self.lacks_changes()) {
            companion.add_earlier(EARLIER_CHANGES, Origin::Provider).await?;
        }
        Ok(())
    }

    /// As [`Self::cover`], through any outage.
    async fn keep_covering(&self) -> Result<(), Failure> {
        let mut failures = 0;
        loop {
            if !self.lacks_changes() {
                failures = 0;
                self.signal.next().await;
                continue;
            }
            let outcome = self.cover().await;
            self.is_first_cover.set(false);
            self.signal.raise();
            match outcome {
                Ok(()) => drop(self.delay.take()),
                Err(failure) => self.pause(self.if_passing(failure)?, &mut failures).await,
            }
        }
    }

    /// Returns the number of messages that it has added. They appear together with their changes.
    pub async fn load_earlier(&self, count: usize) -> Result<usize, Failure> {
        let _turn = self.paging.take().await;
        self.shown_from.set(self.companion.get().and(self.oldest_place()));
        let _hidden = Hidden { shown_from: &self.shown_from, signal: &self.signal };
        let added = match self.older.get() {
            Some(older) => older.load_earlier(&self.messages, count).await?,
            None => self.messages.load_earlier(count).await?,
        };
        unless_offline(self.cover().await).map(|()| added)
    }

    /// Returns the number of messages that it has added.
    pub async fn load_later(&self, count: usize) -> Result<usize, Failure> {
        let _turn = self.paging.take().await;
        let Some(older) = self.older.get() else { return Ok(0) };
        let before = self.count();
        older.load_later(&self.messages, count).await?;
        Ok(self.count().saturating_sub(before))
    }

    /// A list around a position keeps all its messages.
    pub fn set_limit(&self, limit: usize) {
        if !self.is_around {
            self.messages.set_limit(limit);
        }
    }
}

type Work<'a> = LocalBoxFuture<'a, Result<(), Failure>>;

/// Boxed work shares the code that joins it.
fn both<'a>(one: Work<'a>, other: Work<'a>) -> Work<'a> {
    try_join(one, other).map(|outcome| outcome.map(drop)).boxed_local()
}

/// Shows the earlier messages when it is dropped, also with a future that was cancelled.
struct Hidden<'a> {
    shown_from: &'a Cell<Option<StreamPoint>>,
    signal: &'a Signal,
}

impl Drop for Hidden<'_> {
    fn drop(&mut self) {
        self.shown_from.take();
        self.signal.raise();
    }
}
