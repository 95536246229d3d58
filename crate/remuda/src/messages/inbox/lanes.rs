//! Connects the rules of [`crate::inbox`] to the poll, the database and the lists of a connection.
//!
//! A lane has a subscription only while its preview is outdated.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{abortable, select, try_join3, try_join_all, AbortHandle, Either};
use futures_util::stream::FuturesUnordered;
use futures_util::StreamExt;
use remuda_position::StoreError;
use remuda_web::network::Pause;
use remuda_wire::companion::is_companion;
use remuda_wire::range::StreamPoint;
use remuda_wire::{Bytes32, Remedy};
use serde::de::{DeserializeOwned, IgnoredAny};

use super::InboxRow;
use crate::inbox::{Inbox, Last, News, Question};
use crate::lists::{Conversation, Signal};
use crate::messages::connected::Connected;
use crate::messages::open_list::OpenList;
use crate::messages::poll::{Asker, Poll};
use crate::messages::request::options_around;
use crate::messages::{position, Entry};
use crate::reader::{may_pass, Origin};
use crate::turns::Turns;
use crate::{Failure, Remuda};

const STATES: &[u8] = b"inbox";
/// A provider that does not answer delays `mark_read` by this long.
const MARK_WAIT_MS: u64 = 10_000;

struct Lane<T> {
    name: String,
    id: Bytes32,
    last: RefCell<Option<Entry<Rc<T>>>>,
    download: RefCell<Option<AbortHandle>>,
}

pub struct Lanes<T> {
    pub remuda: Remuda,
    pub signal: Signal,
    poll: Poll,
    rules: RefCell<Inbox>,
    /// By name.
    lanes: RefCell<BTreeMap<String, Rc<Lane<T>>>>,
    /// The application's calls take effect in their order.
    calls: Turns,
}

impl<T: DeserializeOwned> Lanes<T> {
    pub async fn load(remuda: &Remuda) -> Result<Self, Failure> {
        let no_endpoint = || Failure::argument("An inbox needs an access endpoint. Connect with `remuda::connect`.");
        let poll = Poll::new(remuda).ok_or_else(no_endpoint)?;
        let stored = stored_states(remuda).await?;
        let may_have_expired = remuda.client().expired_before_ms.get() > 0;
        let rules = Inbox::new(&stored, poll.source.answer().grant.lane_scope.clone(), may_have_expired);
        Ok(Self {
            remuda: remuda.clone(),
            signal: Signal::default(),
            poll,
            rules: RefCell::new(rules),
            lanes: RefCell::default(),
            calls: Turns::default(),
        })
    }

    /// Runs until the connection ends, or the provider refuses the inbox.
    pub async fn run(&self) {
        let Err(failure) = try_join3(self.poll.run(self), self.download_all(), self.follow_grants()).await else {
            return;
        };
        self.signal.fail(self.remuda.cause_of(failure).await);
    }

    pub fn rows(&self) -> Vec<InboxRow<T>>
    where
        T: Clone,
    {
        let row = |(name, unread): (&str, u64)| {
            let last = self.lane(name)?.last.borrow().clone().map(Entry::unshared);
            Some(InboxRow { lane: name.into(), last, unread })
        };
        self.rules.borrow().rows().filter_map(row).collect()
    }

    pub fn is_caught_up(&self) -> bool {
        self.rules.borrow().is_caught_up()
    }

    pub async fn add(&self, names: Vec<String>) -> Result<(), Failure> {
        let _turn = self.calls.take().await;
        self.remuda.ended().map_or(Ok(()), Err)?;
        if names.iter().any(|name| name.is_empty() || is_companion(&self.remuda.lane(name))) {
            return Err(Failure::argument("Pass the names of lanes of messages."));
        }
        let lineage = self.remuda.lineage();
        let marks = self.poll.source.marks(&lineage.stream_ids()).await?;
        let mut added = Vec::new();
        for name in names {
            if self.lane(&name).is_some() {
                continue;
            }
            let id = self.remuda.lane(&name);
            let mark = marks.of(&name).and_then(|mark| lineage.end_of(mark));
            self.rules.borrow_mut().add(name.clone(), id);
            self.rules.borrow_mut().mark(&name, mark.unwrap_or_default());
            let lane = Rc::new(Lane { name: name.clone(), id, last: RefCell::default(), download: RefCell::default() });
            self.lanes.borrow_mut().insert(name, Rc::clone(&lane));
            added.push(lane);
        }
        let stored = try_join_all(added.iter().map(|lane| self.read(lane, Origin::Store))).await;
        self.changed();
        stored.map(drop)
    }

    pub async fn remove(&self, names: BTreeSet<String>) {
        let _turn = self.calls.take().await;
        for name in names {
            self.rules.borrow_mut().remove(&name);
            let download = self.lanes.borrow_mut().remove(&name).and_then(|lane| lane.download.take());
            download.iter().for_each(AbortHandle::abort);
        }
        self.signal.raise();
    }

    pub async fn mark_read(&self, name: &str, given: Option<&str>) -> Result<(), Failure> {
        self.store_mark(name, given).await?;
        // Memory storage would lose the mark at a close.
        if self.remuda.client().store.database().is_none() {
            select(pin!(self.marks_sent()), pin!(Pause::new(MARK_WAIT_MS).wait())).await;
        }
        Ok(())
    }

    /// Returns once the provider has answered every mark, or cannot.
    async fn marks_sent(&self) {
        let can_send = || self.remuda.link().is_open() && self.signal.check().is_ok();
        while can_send() && self.rules.borrow().has_unsent_marks() {
            select(self.signal.next(), self.remuda.connection_changed()).await;
        }
    }

    async fn store_mark(&self, name: &str, given: Option<&str>) -> Result<(), Failure> {
        let _turn = self.calls.take().await;
        self.remuda.ended().map_or(Ok(()), Err)?;
        let unknown = || Failure::argument(&format!("The inbox has no lane {name}. `add` it first."));
        let lane = self.lane(name).ok_or_else(unknown)?;
        let last = lane.last.borrow().as_ref().and_then(|entry| entry.position.clone());
        let Some(wanted) = given.or(last.as_deref()) else { return Ok(()) };
        let lineage = self.remuda.lineage();
        let mark = lineage.current_form(position::of_mark(position::check(wanted)?));
        let end = lineage.end_of(&mark).ok_or_else(position::no_message)?;
        if !self.rules.borrow().is_unmarked(name, end) {
            return Ok(());
        }
        if Some(wanted) != last.as_deref() {
            self.require_in(&lane, &mark).await?;
        }
        self.poll.source.save_mark(name, &mark).await?;
        self.rules.borrow_mut().mark(name, end);
        self.changed();
        Ok(())
    }

    /// No mark can be taken back, so another lane's position is refused. Offline, one that is not stored must pass.
    async fn require_in(&self, lane: &Lane<T>, position: &str) -> Result<(), Failure> {
        let options = options_around(position.to_owned(), 0);
        match OpenList::<IgnoredAny>::open(&self.remuda, lane.id, options).await {
            Err(failure) if !may_pass(&failure) => Err(failure),
            _ => Ok(()),
        }
    }

    fn lane(&self, name: &str) -> Option<Rc<Lane<T>>> {
        self.lanes.borrow().get(name).cloned()
    }

    fn changed(&self) {
        self.renew_if_wanted();
        self.poll.questions.raise();
        self.signal.raise();
    }

    fn renew_if_wanted(&self) {
        if self.rules.borrow_mut().wants_grant() {
            self.remuda.link().spawn(Rc::clone(&self.poll.source).renew_and_offer());
        }
    }

    async fn follow_grants(&self) -> Result<(), Failure> {
        loop {
            let renewed = self.poll.source.next_answer();
            self.rules.borrow_mut().set_scope(self.poll.source.answer().grant.lane_scope.clone());
            self.changed();
            renewed.await;
        }
    }

    /// Returns whether the preview is complete.
    async fn read(&self, lane: &Lane<T>, origin: Origin) -> Result<bool, Failure> {
        let Some(ends) = self.rules.borrow().wanted(&lane.name) else { return Ok(true) };
        let (mut entry, mut is_complete) = (None, true);
        if ends.lane > StreamPoint::START {
            let list = Conversation::glance(&Connected::<T>::quiet(&self.remuda, lane.id), origin)?;
            is_complete = list.read_last(ends, origin).await?;
            list.show(&mut |shown| entry = Entry::of(shown, &self.remuda.lineage()));
        }
        // A download may have been faster than the store.
        if self.rules.borrow().wanted(&lane.name).is_some() {
            let last =
                entry.as_ref().and_then(|it| Some(Last { position: it.position.clone()?, end: it.place()?.next() }));
            self.rules.borrow_mut().show(&lane.name, last, is_complete.then_some(ends));
            lane.last.replace(entry);
        }
        Ok(is_complete)
    }

    async fn download_all(&self) -> Result<(), Failure> {
        let mut running = FuturesUnordered::new();
        loop {
            let changed = self.signal.next();
            let due: Vec<_> = self.rules.borrow().due().filter_map(|name| self.lane(name)).collect();
            for lane in due.into_iter().filter(|lane| lane.download.borrow().is_none()) {
                let (download, abort) = abortable(self.download(Rc::clone(&lane)));
                lane.download.replace(Some(abort));
                running.push(download);
            }
            if running.is_empty() {
                changed.await;
            } else if let Either::Left((Some(Ok(outcome)), _)) = select(running.next(), changed).await {
                outcome?;
            }
        }
    }

    async fn download(&self, lane: Rc<Lane<T>>) -> Result<(), Failure> {
        for failures in 0.. {
            match self.read(&lane, Origin::Provider).await {
                Ok(true) => break,
                Ok(false) => self.signal.raise(),
                Err(failure) if failure.code == "provider/lane-scope-denied" => {
                    self.rules.borrow_mut().deny(&lane.name);
                    break;
                }
                Err(failure) if may_pass(&failure) => {}
                Err(failure) => return Err(failure),
            }
            select(pin!(Pause::after(failures).wait()), self.remuda.connection_changed()).await;
        }
        lane.download.take();
        self.signal.raise();
        Ok(())
    }

    async fn save(&self) -> Result<(), Failure> {
        let Some(database) = self.remuda.client().store.database() else { return Ok(()) };
        let stored = stored_states(&self.remuda).await?;
        let bytes = self.rules.borrow_mut().bytes_to_store(&stored);
        Ok(database.cache(&[(STATES.to_vec(), bytes)]).await?)
    }
}

async fn stored_states(remuda: &Remuda) -> Result<Vec<u8>, StoreError> {
    let Some(database) = remuda.client().store.database() else { return Ok(Vec::new()) };
    Ok(database.cached(&[STATES.to_vec()]).await?.pop().flatten().unwrap_or_default())
}

impl<T: DeserializeOwned> Asker for Lanes<T> {
    const COUNTS: bool = true;

    fn question(&self) -> Question {
        self.rules.borrow_mut().question().clone()
    }

    async fn take(&self, news: News, _: &Question) -> Result<(), Failure> {
        if self.rules.borrow_mut().take(&news) {
            self.renew_if_wanted();
            self.signal.raise();
        }
        if !news.is_empty() {
            self.save().await?;
        }
        Ok(())
    }

    fn miss(&self, failure: Failure) -> Result<(), Failure> {
        (failure.remedy == Remedy::Retry).then_some(()).ok_or(failure)
    }
}
