//! The list that an application sees: a lane's messages, with their edits and reactions applied.
//!
//! A second list reads the lane's companion. It opens once that has a record, and reaches back to the oldest message.

use std::cell::{Cell, OnceCell};
use std::collections::BTreeSet;
use std::future::pending;
use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{select, try_join, try_join3, Either};
use remuda_position::Store;
use remuda_web::network::Pause;
use remuda_wire::companion::companion_of;
use remuda_wire::grant::Verb;
use remuda_wire::range::StreamPoint;
use remuda_wire::{Bytes32, Remedy};
use serde::de::DeserializeOwned;

use super::change::{Change, Changes};
use super::companions::Word;
use super::follow::{may_pass, Follower};
use super::range::Range;
use super::signal::{Signal, Task};
use super::surroundings::Surroundings;
use super::{position, Entry, Erasure, Skip, Skipped, State};
use crate::access::{already_sent, erase_denied};
use crate::turns::Turns;
use crate::{Failure, Remuda, Start, Ticket};

/// The start of a companion's subscription.
pub const LATEST_CHANGES: u32 = 64;
pub const EARLIER_CHANGES: usize = 256;

/// The number of latest messages that run beside a list around a position.
const LATEST: u32 = 50;

/// The messages with which a list opens.
pub struct Plan {
    /// `None` starts at the oldest.
    pub last: Option<u32>,
    pub range: Range,
    pub around: Option<Around>,
}

pub struct Around {
    pub position: String,
    /// The number of messages on each side.
    pub count: usize,
}

impl Plan {
    pub fn around(around: Around) -> Self {
        Self { last: Some(LATEST), range: Range::default(), around: Some(around) }
    }
}

pub struct Conversation<T> {
    pub remuda: Remuda,
    pub lane_id: Bytes32,
    pub signal: Rc<Signal>,
    messages: Follower<T>,
    /// Present if the list has opened around a message before the latest ones.
    older: OnceCell<Surroundings<T>>,
    companion: OnceCell<Follower<Change>>,
    word: Cell<Word>,
    /// Whether the last request for earlier changes has failed.
    is_delayed: Cell<bool>,
    /// Stays true while later pages wait for their changes.
    was_complete: Cell<bool>,
    /// While earlier messages wait for their changes, the list starts at this place.
    shown_from: Cell<Option<StreamPoint>>,
    paging: Turns,
}

impl<T: DeserializeOwned + 'static> Conversation<T> {
    /// The list follows its lane until the task is dropped.
    pub async fn open(remuda: &Remuda, lane_id: Bytes32, plan: Plan) -> Result<(Rc<Self>, Task), Failure> {
        let signal = Rc::new(Signal::default());
        let list = Rc::new(Self {
            messages: Follower::new(remuda, lane_id, plan.last, &signal)?,
            older: OnceCell::new(),
            remuda: remuda.clone(),
            lane_id,
            signal,
            companion: OnceCell::new(),
            word: Cell::new(Word::Awaited),
            is_delayed: Cell::new(false),
            was_complete: Cell::new(false),
            shown_from: Cell::new(None),
            paging: Turns::default(),
        });
        let is_bounded = plan.around.is_some() || plan.range.after.is_some() || plan.range.through.is_some();
        if plan.last.is_some() && !is_bounded {
            list.messages.allow_leap();
        }
        list.messages.list.borrow_mut().range = plan.range;
        let mut is_stored = list.messages.open().await?;
        if let Some(around) = plan.around {
            is_stored &= list.open_around(around).await?;
        }
        list.open_stored_changes().await?;
        let running = Rc::clone(&list);
        let task = Task::spawn(async move { running.run().await });
        if !is_stored {
            list.until_settled().await?;
        }
        Ok((list, task))
    }

    /// Returns whether the message is among the latest stored ones.
    async fn open_around(&self, Around { position, count }: Around) -> Result<bool, Failure> {
        let is_latest = || self.messages.list.borrow().has_record(&position);
        if is_latest() {
            return Ok(true);
        }
        self.messages.until_settled().await?;
        self.messages.read_lane().await?;
        if !is_latest() {
            self.messages.is_caught_up.get().then_some(()).ok_or_else(Failure::no_session)?;
            let older = Surroundings::open(&self.remuda, self.lane_id, &self.messages, &position, count).await?;
            self.older.get_or_init(|| older);
        }
        Ok(false)
    }

    async fn run(&self) {
        let reading = pin!(try_join(self.messages.run(), self.follow_changes()));
        let Either::Left((Err(failure), _)) = select(reading, pin!(self.follow_erasing())).await else { return };
        self.signal.fail(self.remuda.cause_of(failure).await);
    }

    /// It never ends.
    async fn follow_erasing(&self) {
        let Some(member) = self.remuda.member() else { return pending().await };
        loop {
            member.source.erasing_changed().await;
            self.signal.raise();
        }
    }
}

impl<T: DeserializeOwned> Conversation<T> {
    pub fn entries(&self) -> Vec<Entry<T>>
    where
        T: Clone,
    {
        let is_erasing = |it: &Entry<T>| self.remuda.member().is_some_and(|member| member.source.is_erasing(&it.id));
        let is_shown =
            |it: &&Entry<T>| !is_erasing(it) && it.place().is_none_or(|place| Some(place) >= self.shown_from.get());
        let mut entries: Vec<_> = self.with_messages(|all| all.into_iter().filter(is_shown).cloned().collect());
        if let Some(companion) = self.companion.get() {
            let list = companion.list.borrow();
            let changes = Changes::new(list.entries());
            entries.iter_mut().for_each(|entry| changes.apply(entry));
        }
        entries
    }

    /// Shows the messages without their changes. The older ones come first, unless the latest have them too.
    fn with_messages<R>(&self, look: impl FnOnce(Vec<&Entry<T>>) -> R) -> R {
        let older = self.older.get().map(|older| older.list(&self.messages));
        let latest = self.messages.list.borrow();
        let joined: Vec<_> = if self.has_later() { Vec::new() } else { latest.entries().collect() };
        let Some(older) = &older else { return look(joined) };
        let keys: BTreeSet<_> = joined.iter().map(|entry| &entry.key).collect();
        let is_before = |entry: &&Entry<T>| self.has_later() || entry.place() < latest.first_place;
        let before = older.entries().filter(is_before).filter(|entry| !keys.contains(&entry.key));
        look(before.chain(joined).collect())
    }

    pub fn skipped(&self) -> Vec<Skipped> {
        let mut skipped = self.older.get().map(|older| older.list(&self.messages).skipped.clone()).unwrap_or_default();
        if !self.has_later() {
            let latest = &self.messages.list.borrow().skipped;
            skipped.retain(|it| !latest.contains(it));
            skipped.extend_from_slice(latest);
        }
        skipped
    }

    pub fn has_earlier(&self) -> bool {
        self.older.get().map_or(&self.messages.has_earlier, |older| &older.has_earlier).get()
    }

    pub fn has_later(&self) -> bool {
        self.older.get().is_some_and(|older| !older.has_met(&self.messages))
    }

    pub fn is_caught_up(&self) -> bool {
        let has_changes = match self.companion.get() {
            Some(companion) => companion.is_caught_up.get() && !self.lacks_changes(),
            None => self.word.get() == Word::Empty,
        };
        self.was_complete.update(|was_complete| was_complete || has_changes && self.messages.is_caught_up.get());
        self.was_complete.get()
    }

    /// Waits until the list has its changes, or cannot get them now.
    pub async fn until_settled(&self) -> Result<(), Failure> {
        loop {
            self.signal.check()?;
            let is_delayed =
                self.is_delayed.get() || self.companion.get().is_none() && self.word.get() == Word::Delayed;
            if self.is_caught_up() || is_delayed || self.remuda.is_offline() {
                return Ok(());
            }
            select(self.signal.next(), self.remuda.connection_changed()).await;
        }
    }

    /// Returns the number of messages that it has added. They appear together with their changes.
    pub async fn load_earlier(&self, count: usize) -> Result<usize, Failure> {
        let _turn = self.paging.take().await;
        let _hidden = self.hide_earlier();
        let added = match self.older.get() {
            Some(older) => older.load_earlier(&self.messages, count).await?,
            None => self.messages.load_earlier(count).await?,
        };
        match self.cover().await {
            Err(failure) if !may_pass(&failure) => Err(failure),
            _ => Ok(added),
        }
    }

    /// Returns the number of messages that it has added.
    pub async fn load_later(&self, count: usize) -> Result<usize, Failure> {
        let _turn = self.paging.take().await;
        let Some(older) = self.older.get() else { return Ok(0) };
        let before = self.with_messages(|all| all.len());
        let loaded = older.load_later(&self.messages, count).await;
        self.signal.raise();
        loaded.map(|_| self.with_messages(|all| all.len()).saturating_sub(before))
    }

    fn hide_earlier(&self) -> Hidden<'_> {
        self.shown_from.set(self.companion.get().and(self.oldest_place()));
        Hidden { shown_from: &self.shown_from, signal: &self.signal }
    }

    /// Stores an edit or a reaction in the outbox.
    pub async fn change(&self, entry: &Entry<T>, payload: String) -> Result<Ticket, Failure> {
        self.check_lane(entry)?;
        if self.remuda.member().is_some_and(|it| !it.source.answer().grant.verbs.contains(Verb::Append)) {
            let meaning = "A viewer can neither edit nor react. Admit the user as an editor.";
            return Err(Failure::new("provider/verb-denied", Remedy::FixRequest, meaning));
        }
        if let Some(member) = self.remuda.member() {
            member.source.save_changed_lane(self.lane_id).await?;
        }
        self.append(companion_of(&self.lane_id), payload).await
    }

    pub async fn erase(&self, entry: &Entry<T>) -> Result<Erasure, Failure> {
        self.check_lane(entry)?;
        let source = &self.remuda.member().ok_or_else(erase_denied)?.source;
        let position = entry.position.as_deref().map(position::check).transpose()?.map(position::of_record);
        let erasure = source.erase(entry.lane_id, entry.id, position.map(str::to_owned)).await?;
        if let Err(failure) = self.read_outbox().await {
            self.remuda.link().report(failure);
        }
        Ok(erasure)
    }

    fn check_lane(&self, entry: &Entry<T>) -> Result<(), Failure> {
        let is_own = self.messages.lanes.contains(&entry.lane_id);
        is_own.then_some(()).ok_or_else(|| Failure::argument("Pass a message of this lane."))
    }

    pub async fn append(&self, lane_id: Bytes32, payload: String) -> Result<Ticket, Failure> {
        let ticket = self.remuda.append(lane_id, payload).await?;
        // The shared listing of the outbox counts as current until the tab has taken the append's command.
        if self.remuda.ended().is_none() {
            self.remuda.outbox_changed().await;
        }
        if let Err(failure) = self.read_outbox().await {
            self.remuda.link().report(failure);
        }
        Ok(ticket)
    }

    /// The changes go first, because the outbox sends them as soon as their message has left it.
    pub async fn dismiss(&self, entry: &Entry<T>) -> Result<(), Failure> {
        self.read_outbox().await?;
        let listed = self.messages.list.borrow().entries().find(|it| it.key == entry.key).map(|it| it.state.clone());
        // The outbox has dropped an entry that the list lacks.
        let state = listed.unwrap_or_else(|| entry.record_id.map_or(State::Unsent, |_| State::Confirmed));
        let (message, changes) = self.numbers_to_dismiss(entry, &state);
        if state == State::Confirmed && changes.is_empty() {
            return Err(already_sent());
        }
        let (link, member) = (self.remuda.link(), self.remuda.member().map(Rc::as_ref));
        for number in &message {
            link.check_unsent(*number).await?;
        }
        for number in changes.into_iter().rev() {
            match link.dismiss(member, number).await {
                // A failed message does not hold its changes back, and must still be able to leave the list.
                Err(failure) if failure == already_sent() && matches!(state, State::Failed(_)) => {}
                outcome => outcome?,
            }
        }
        for number in message {
            link.dismiss(member, number).await?;
        }
        self.read_outbox().await
    }

    /// The outbox's numbers of the message, and those of its changes.
    fn numbers_to_dismiss(&self, entry: &Entry<T>, state: &State) -> (Vec<u64>, Vec<u64>) {
        let companion = self.companion.get().map(|it| it.list.borrow());
        let dismissal = Changes::new(companion.iter().flat_map(|list| list.entries())).to_dismiss(entry, state);
        let message = dismissal.has_message.then(|| self.messages.list.borrow().numbers_of(&entry.key));
        let changes = companion.iter().flat_map(|list| dismissal.changes.iter().flat_map(|key| list.numbers_of(key)));
        (message.unwrap_or_default(), changes.collect())
    }

    async fn read_outbox(&self) -> Result<(), Failure> {
        self.messages.read_outbox().await?;
        if self.companion.get().is_some() || self.has_own_changes().await? {
            self.companion()?.read_outbox().await?;
        }
        Ok(())
    }

    /// Without signatures, nobody can tell whose a change is.
    fn has_authors(&self) -> bool {
        self.remuda.client().authors().is_some()
    }

    async fn has_own_changes(&self) -> Result<bool, Failure> {
        let (companion, rows) = (companion_of(&self.lane_id), self.remuda.shared_outbox().entries(&self.remuda).await?);
        Ok(self.has_authors() && rows.iter().any(|(_, entry)| entry.request.lane_id == companion))
    }

    /// Subscribes to the companion at the first call.
    fn companion(&self) -> Result<&Follower<Change>, Failure> {
        if let Some(companion) = self.companion.get() {
            return Ok(companion);
        }
        let new = Follower::new(&self.remuda, companion_of(&self.lane_id), Some(LATEST_CHANGES), &self.signal)?;
        new.allow_leap();
        Ok(self.companion.get_or_init(|| new))
    }

    /// The list would otherwise show the text from before an edit for a moment.
    async fn open_stored_changes(&self) -> Result<(), Failure> {
        if !self.has_authors() {
            self.word.set(Word::Empty);
            return Ok(());
        }
        let spec = self.remuda.spec(&[companion_of(&self.lane_id)])?;
        let stored = self.remuda.client().store.load(self.remuda.key_of(&spec, Start::Last(LATEST_CHANGES))).await?;
        if stored.is_some() || self.has_own_changes().await? {
            let companion = self.companion()?;
            companion.open_stored().await?;
            while self.lacks_changes() && companion.add_stored(EARLIER_CHANGES).await? > 0 {}
        }
        Ok(())
    }

    async fn follow_changes(&self) -> Result<(), Failure> {
        if !self.has_authors() {
            return Ok(());
        }
        if self.companion.get().is_none() {
            select(pin!(self.until_begun()), pin!(self.until_own_change())).await.factor_first().0?;
        }
        try_join3(self.companion()?.run(), self.keep_covering(), self.erase_orphans()).await.map(drop)
    }

    /// A device that was offline can send a change of a message that is erased. Any reader then has that erased too.
    async fn erase_orphans(&self) -> Result<(), Failure> {
        let Some(member) = self.remuda.member() else { return Ok(()) };
        let mut handled = BTreeSet::new();
        loop {
            let (changed, known) = (self.signal.next(), handled.len());
            handled.extend(self.orphans());
            if handled.len() > known {
                if let Err(failure) = member.source.erase_orphans(self.lane_id).await {
                    self.remuda.link().report(failure);
                }
            }
            changed.await;
        }
    }

    /// The keys of the durable changes that name an erased message.
    fn orphans(&self) -> Vec<String> {
        let erased = self.skipped().into_iter().filter(|it| it.reason == Skip::Erased);
        let ids: BTreeSet<_> = erased.filter_map(|it| Some(it.message_id?.to_string())).collect();
        let Some(companion) = self.companion.get().filter(|_| !ids.is_empty() && self.is_caught_up()) else {
            return Vec::new();
        };
        let is_orphan = |it: &&Entry<Change>| it.state == State::Confirmed && ids.contains(it.data.message_id());
        companion.list.borrow().entries().filter(is_orphan).map(|it| it.key.clone()).collect()
    }

    async fn until_begun(&self) -> Result<(), Failure> {
        let listener = self.remuda.companions().listen(&self.remuda, companion_of(&self.lane_id));
        while let Some(listener) = listener.as_ref().filter(|_| self.word.get() != Word::Begun) {
            self.word.set(listener.word_after(self.word.get()).await?);
            self.signal.raise();
        }
        Ok(())
    }

    async fn until_own_change(&self) -> Result<(), Failure> {
        loop {
            let changed = self.remuda.outbox_changed();
            if self.companion.get().is_some() || self.has_own_changes().await? {
                return Ok(());
            }
            changed.await;
        }
    }

    fn oldest_place(&self) -> Option<StreamPoint> {
        let older = self.older.get().and_then(|older| older.list(&self.messages).oldest_place());
        older.or_else(|| self.messages.list.borrow().oldest_place())
    }

    /// Whether the companion may have unread changes of the oldest message.
    fn lacks_changes(&self) -> bool {
        self.companion.get().zip(self.oldest_place()).is_some_and(|(companion, place)| companion.lacks_after(place))
    }

    /// Loads the changes back to the oldest message. Offline, it loads the stored ones and then fails.
    async fn cover(&self) -> Result<(), Failure> {
        while self.lacks_changes() {
            self.companion()?.load_earlier(EARLIER_CHANGES).await?;
        }
        Ok(())
    }

    /// As [`Self::cover`], through any outage.
    async fn keep_covering(&self) -> Result<(), Failure> {
        let mut failures = 0;
        loop {
            match self.cover().await {
                Ok(()) => {
                    failures = 0;
                    self.is_delayed.set(false);
                    self.signal.next().await;
                }
                Err(failure) if may_pass(&failure) => {
                    if !self.is_delayed.replace(true) {
                        self.signal.raise();
                    }
                    select(pin!(Pause::after(failures).wait()), self.remuda.connection_changed()).await;
                    failures += 1;
                }
                Err(failure) => return Err(failure),
            }
        }
    }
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
