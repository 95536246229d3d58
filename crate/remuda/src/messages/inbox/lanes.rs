//! The lanes of one inbox as they change.
//!
//! ```text
//! stored state ─▶ stored preview ─▶ shown
//! poll ─▶ new state ─▶ stored, while the lane's new records are downloaded and verified ─▶ shown
//! ```
//! A lane has a subscription only while its preview is outdated.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{abortable, select, try_join3, try_join_all, AbortHandle, Either};
use futures_util::stream::FuturesUnordered;
use futures_util::StreamExt;
use remuda_position::StoreError;
use remuda_verify::authors::point_after;
use remuda_web::network::Pause;
use remuda_wire::companion::is_companion;
use remuda_wire::range::StreamPoint;
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes32, Remedy};
use serde::de::{DeserializeOwned, IgnoredAny};

use super::states::{unread, States};
use super::InboxRow;
use crate::authors::place_before;
use crate::lists::{Conversation, Ends, Signal};
use crate::messages::connected::Connected;
use crate::messages::open_list::OpenList;
use crate::messages::poll::{Asker, LaneState, News, Poll, Question, MAX_LANES};
use crate::messages::request::options_around;
use crate::messages::{position, Entry};
use crate::reader::{may_pass, Origin};
use crate::turns::Turns;
use crate::{Failure, Remuda};

const STATES: &[u8] = b"inbox";

struct Lane<T> {
    name: String,
    id: Bytes32,
    /// The id, as the provider writes it.
    key: String,
    /// The point through which the user has marked it on this device.
    mark: Cell<StreamPoint>,
    sent_mark: Cell<StreamPoint>,
    last: RefCell<Option<Entry<Rc<T>>>>,
    /// The ends of the lane and of its companion, for which `last` is current.
    shown: Cell<Option<(StreamPoint, StreamPoint)>>,
    /// Whether the provider has refused it under the current grant.
    is_denied: Cell<bool>,
    download: RefCell<Option<AbortHandle>>,
}

impl<T> Lane<T> {
    fn shows(&self, state: &LaneState) -> bool {
        self.shown.get() == Some((state.end, state.companion_end))
    }
}

pub struct Lanes<T> {
    pub remuda: Remuda,
    pub signal: Signal,
    poll: Poll,
    /// In the application's order.
    lanes: RefCell<Vec<Rc<Lane<T>>>>,
    states: RefCell<States>,
    is_answered: Cell<bool>,
    /// The application's calls take effect in their order.
    calls: Turns,
}

impl<T: DeserializeOwned> Lanes<T> {
    pub async fn load(remuda: &Remuda) -> Result<Self, Failure> {
        let no_endpoint = || Failure::argument("An inbox needs an access endpoint. Connect with `remuda::connect`.");
        Ok(Self {
            remuda: remuda.clone(),
            signal: Signal::default(),
            poll: Poll::new(remuda).ok_or_else(no_endpoint)?,
            lanes: RefCell::default(),
            states: RefCell::new(stored_states(remuda).await?),
            is_answered: Cell::new(false),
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
        let states = self.states.borrow();
        let row = |lane: &Rc<Lane<T>>| {
            let (state, last) = (states.get(&lane.key)?, lane.last.borrow().clone().map(Entry::unshared));
            let place = last.as_ref().and_then(Entry::place);
            let unread = if lane.shows(state) { unread(state, lane.mark.get(), place) } else { state.unread };
            let is_known = last.is_some() || lane.shown.get().is_some();
            is_known.then(|| InboxRow { lane: lane.name.clone(), last, unread })
        };
        let mut rows: Vec<_> = self.readable().iter().filter_map(row).collect();
        rows.sort_by(|a, b| b.position().cmp(&a.position()));
        rows
    }

    pub fn is_caught_up(&self) -> bool {
        let is_current =
            |lane: &Rc<Lane<T>>| self.states.borrow().is_current(&lane.key) && self.news_of(lane).is_none();
        self.is_answered.get() && self.readable().iter().all(is_current)
    }

    pub async fn add(&self, names: Vec<String>) -> Result<(), Failure> {
        let _turn = self.calls.take().await;
        self.remuda.ended().map_or(Ok(()), Err)?;
        let lineage = self.remuda.lineage();
        let marks = self.poll.source.marks(&lineage.stream_ids()).await?;
        let mut known: BTreeSet<_> = self.lanes.borrow().iter().map(|lane| lane.name.clone()).collect();
        let mut added = Vec::new();
        for name in names.into_iter().filter(|name| known.insert(name.clone())) {
            let id = self.remuda.lane(&name);
            if name.is_empty() || is_companion(&id) {
                return Err(Failure::argument("Pass the names of lanes of messages."));
            }
            added.push(Rc::new(Lane {
                mark: Cell::new(marks.of(&name).and_then(|mark| lineage.end_of(mark)).unwrap_or_default()),
                name,
                id,
                key: id.to_string(),
                sent_mark: Cell::default(),
                last: RefCell::default(),
                shown: Cell::default(),
                is_denied: Cell::default(),
                download: RefCell::default(),
            }));
        }
        try_join_all(added.iter().map(|lane| self.read(lane, Origin::Store))).await?;
        // The user may have got a lane since the grant was issued.
        if added.iter().any(|lane| !self.is_granted(&lane.id)) {
            self.remuda.link().spawn(Rc::clone(&self.poll.source).renew_and_offer());
        }
        self.lanes.borrow_mut().extend(added);
        self.changed();
        Ok(())
    }

    pub async fn remove(&self, names: BTreeSet<String>) {
        let _turn = self.calls.take().await;
        for lane in self.lanes.borrow_mut().extract_if(.., |lane| names.contains(&lane.name)) {
            lane.download.take().iter().for_each(AbortHandle::abort);
        }
        self.signal.raise();
    }

    pub async fn mark_read(&self, name: &str, given: Option<&str>) -> Result<(), Failure> {
        let _turn = self.calls.take().await;
        self.remuda.ended().map_or(Ok(()), Err)?;
        let lane = self.lanes.borrow().iter().find(|lane| lane.name == name).cloned();
        let lane = lane.ok_or_else(|| Failure::argument(&format!("The inbox has no lane {name}. `add` it first.")))?;
        let last = lane.last.borrow().as_ref().and_then(|entry| entry.position.clone());
        let Some(wanted) = given.or(last.as_deref()) else { return Ok(()) };
        let lineage = self.remuda.lineage();
        let mark = lineage.current_form(position::of_mark(position::check(wanted)?));
        let end = lineage.end_of(&mark).ok_or_else(position::no_message)?;
        if end > lane.mark.get() {
            if Some(wanted) != last.as_deref() {
                self.require_in(&lane, &mark).await?;
            }
            self.poll.source.save_mark(name, &mark).await?;
            lane.mark.set(end);
            self.changed();
        }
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

    fn changed(&self) {
        self.poll.questions.raise();
        self.signal.raise();
    }

    fn is_granted(&self, lane_id: &Bytes32) -> bool {
        self.poll.source.answer().grant.lane_scope.contains(lane_id)
    }

    fn readable(&self) -> Vec<Rc<Lane<T>>> {
        self.lanes.borrow().iter().filter(|lane| self.is_granted(&lane.id) && !lane.is_denied.get()).cloned().collect()
    }

    /// A new grant may cover other lanes.
    async fn follow_grants(&self) -> Result<(), Failure> {
        loop {
            let (renewed, answer) = (self.poll.source.next_answer(), self.poll.source.answer());
            self.keep_only(&answer.grant.lane_scope);
            renewed.await;
            // An answer under the grant before may have come meanwhile.
            self.keep_only(&answer.grant.lane_scope);
            self.lanes.borrow().iter().for_each(|lane| lane.is_denied.set(false));
            self.changed();
        }
    }

    fn keep_only(&self, scope: &LaneScope) {
        if let Some(lanes) = scope.lanes() {
            let granted: BTreeSet<_> = lanes.iter().map(Bytes32::to_string).collect();
            self.states.borrow_mut().retain(|lane| granted.contains(lane));
        }
    }

    /// The lane's state, if its preview is not that of it.
    fn news_of(&self, lane: &Lane<T>) -> Option<LaneState> {
        self.states.borrow().get(&lane.key).filter(|state| !lane.shows(state)).cloned()
    }

    /// Returns whether the preview is complete.
    async fn read(&self, lane: &Lane<T>, origin: Origin) -> Result<bool, Failure> {
        let Some(state) = self.news_of(lane) else { return Ok(true) };
        let (mut last, mut is_complete) = (None, true);
        if state.end > StreamPoint::START {
            let list = Conversation::glance(&Connected::<T>::quiet(&self.remuda, lane.id), origin)?;
            is_complete = list.read_last(Ends { lane: state.end, companion: state.companion_end }, origin).await?;
            list.show(&mut |shown| last = Entry::of(shown, &self.remuda.lineage()));
        }
        lane.shown.set(is_complete.then_some((state.end, state.companion_end)));
        lane.last.replace(last);
        Ok(is_complete)
    }

    async fn download_all(&self) -> Result<(), Failure> {
        let mut running = FuturesUnordered::new();
        loop {
            let changed = self.signal.next();
            let is_due = |lane: &Rc<Lane<T>>| lane.download.borrow().is_none() && self.news_of(lane).is_some();
            for lane in self.readable().into_iter().filter(is_due) {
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
                    lane.is_denied.set(true);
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
        self.states.borrow_mut().adopt(stored);
        let bytes = serde_json::to_vec(&*self.states.borrow()).map_err(|_| StoreError::Corrupt)?;
        Ok(database.cache(&[(STATES.to_vec(), bytes)]).await?)
    }
}

async fn stored_states(remuda: &Remuda) -> Result<States, StoreError> {
    let Some(database) = remuda.client().store.database() else { return Ok(States::default()) };
    let Some(bytes) = database.cached(&[STATES.to_vec()]).await?.pop().flatten() else { return Ok(States::default()) };
    serde_json::from_slice(&bytes).map_err(|_| StoreError::Corrupt)
}

impl<T: DeserializeOwned> Asker for Lanes<T> {
    fn question(&self) -> Question {
        let (lanes, states) = (self.readable(), self.states.borrow());
        let lacks_mark = |lane: &&Rc<Lane<T>>| {
            let known = states.get(&lane.key).map_or(StreamPoint::START, |state| state.mark);
            lane.mark.get() > known.max(lane.sent_mark.get())
        };
        let asked = lanes.iter().filter(|lane| !states.is_current(&lane.key)).take(MAX_LANES);
        let marked = lanes.iter().filter(lacks_mark).take(MAX_LANES);
        Question {
            lanes: asked.map(|lane| lane.key.clone()).collect(),
            marks: marked.map(|lane| (lane.key.clone(), place_before(lane.mark.get()))).collect(),
            since: states.cursor.clone(),
            counts: true,
            wait_ms: 0,
        }
    }

    async fn take(&self, news: News, question: &Question) -> Result<(), Failure> {
        let answered: BTreeSet<_> = news.rows.iter().map(|state| &state.lane).collect();
        let named = question.lanes.iter().chain(question.marks.iter().map(|(lane, _)| lane));
        let denied: BTreeSet<_> = named.filter(|lane| !answered.contains(lane)).collect();
        for lane in self.lanes.borrow().iter() {
            let sent =
                question.marks.iter().find(|(key, _)| *key == lane.key).and_then(|(_, place)| point_after(place));
            if denied.contains(&lane.key) {
                lane.is_denied.set(true);
            } else if news.is_reset || sent.is_some() {
                lane.sent_mark.set(sent.unwrap_or_default());
            }
        }
        let has_news = self.states.borrow_mut().take(news);
        if !self.is_answered.replace(true) || has_news || !denied.is_empty() {
            self.signal.raise();
        }
        if has_news {
            self.save().await?;
        }
        Ok(())
    }

    fn miss(&self, failure: Failure) -> Result<(), Failure> {
        (failure.remedy == Remedy::Retry).then_some(()).ok_or(failure)
    }
}
