//! A follower's side: it applies the leader's reports, and notices the leader's silence.

use std::cell::Cell;
use std::future::pending;
use std::pin::pin;
use std::rc::Rc;

use futures_util::future::select;
use remuda_web::clock::{now_ms, sleep_until};
use remuda_web::locks;
use remuda_web::network::{self, Pause};
use remuda_web::tabs::{PageEvent, PageWatch};
use remuda_wire::Bytes32;

use super::message::{Generations, Report, Request, TabId};
use super::Tab;
use crate::connection::news::News;
use crate::{random, Connection, Failure};

const TICK_MS: u64 = 1_000;
/// A leader that stays silent for this many ticks is blocked or frozen.
const SILENT_TICKS: u32 = 8;
/// A leader that lacks access at this many pings in a row is stuck.
const STUCK_PINGS: u32 = 2;

#[derive(Default)]
pub struct Following {
    /// The fence of the latest leader. Zero before the first.
    fence: Cell<u64>,
    /// Counted in ticks, so that this tab's own sleep is not held against the leader.
    silent_ticks: Cell<u32>,
    /// At how many pings in a row the leader has lacked access.
    stuck_pings: Cell<u32>,
    /// `None` until the next answer to a ping.
    leader_has_calls: Cell<Option<bool>>,
    /// The leader's generations for which this tab has last renewed its access.
    renewed_for: Cell<Generations>,
    pub is_candidate: Cell<bool>,
    pub has_led: Cell<bool>,
}

impl Following {
    pub fn note_own_fence(&self, fence: u64) {
        self.fence.set(fence);
    }

    /// False in a tab that has started offline, until it may lead or has heard a leader.
    pub fn is_expecting_leader(&self) -> bool {
        self.is_candidate.get() || self.fence.get() > 0
    }
}

async fn tick() {
    sleep_until(now_ms().saturating_add(TICK_MS)).await;
}

impl Tab {
    pub(super) fn presence_lock(&self, tab: &TabId) -> Option<String> {
        Some(format!("{}/{}", self.name.as_ref()?, super::to_hex(tab)))
    }

    /// Keeps this tab known to the others, except while its page is suspended.
    pub(super) async fn attend(self: Rc<Self>) {
        let tab = Rc::clone(&self);
        let _page = PageWatch::new(move |event| tab.follow_page(event));
        loop {
            let id = match random() {
                Ok(bytes) => Bytes32(bytes),
                Err(failure) => return self.end(failure),
            };
            // Without locks, no leader waits for this one either.
            let lock = match self.presence_lock(&id) {
                Some(name) => locks::try_lock(&name).await.ok(),
                None => None,
            };
            self.id.set(Some(id));
            if !self.is_leading() {
                // The next report then counts as that of a new leader.
                self.following.fence.set(0);
                self.ask_others(Request::Ping);
            }
            self.until(|| self.is_suspended.get()).await;
            self.id.take();
            drop(lock);
            self.until(|| !self.is_suspended.get()).await;
        }
    }

    fn follow_page(&self, event: PageEvent) {
        match event {
            PageEvent::Online => {
                network::changed();
                self.client.online();
            }
            PageEvent::Visible => self.client.online(),
            PageEvent::Suspended | PageEvent::Resumed => {
                self.is_suspended.set(event == PageEvent::Suspended && self.name.is_some());
                self.changes.borrow_mut().wake();
            }
        }
    }

    pub(super) fn hear(self: &Rc<Self>, fence: u64, report: Report) {
        let known = self.following.fence.get();
        if fence < known {
            return;
        }
        self.following.silent_ticks.set(0);
        if fence > known {
            self.following.fence.set(fence);
            self.following.stuck_pings.set(0);
            self.end_term();
            self.meet_leader();
            self.changes.borrow_mut().wake();
        }
        match report {
            Report::Loaded(id, outcome) => self.loaded(&id, outcome),
            Report::Pong(pong) => {
                self.following.leader_has_calls.set(Some(pong.has_calls));
                self.following.stuck_pings.update(|pings| if pong.awaits_access { pings + 1 } else { 0 });
                self.changes.borrow_mut().wake();
            }
            Report::News(generations, news) => {
                self.keep_up_with(generations);
                news.into_iter().for_each(|news| self.progress.borrow_mut().apply(news));
            }
        }
    }

    /// Waits until a leader has done its [`super::Duty::prepare`].
    #[cfg(feature = "access")]
    pub async fn led(&self) {
        self.until(|| self.following.fence.get() > 0 || self.progress.borrow().ended.is_some()).await;
    }

    /// Resolves once the leader has ignored several pings. A hidden tab's timers are slow, but it answers at once.
    pub(super) async fn silence(&self) {
        let silent_ticks = &self.following.silent_ticks;
        silent_ticks.set(0);
        while silent_ticks.get() < SILENT_TICKS {
            tick().await;
            silent_ticks.update(|ticks| ticks + 1);
            let is_open = self.progress.borrow().network.status.connection == Connection::Open;
            if silent_ticks.get() > 1 || !is_open {
                self.ask_others(Request::Ping);
            }
        }
    }

    /// Resolves once a command waits for this tab's own engine, and a takeover would interrupt no call of the leader.
    pub(super) async fn needs_engine(&self) {
        let has_calls = &self.following.leader_has_calls;
        self.until(|| self.relay.borrow().has_waiting()).await;
        loop {
            has_calls.take();
            self.ask_others(Request::Ping);
            select(pin!(self.until(|| has_calls.get() == Some(false))), pin!(tick())).await;
            if has_calls.get() == Some(false) {
                return;
            }
        }
    }

    /// Resolves once this tab gets a grant and the leader does not, as when only the leader's token has expired.
    pub(super) async fn leader_stuck(&self) {
        let Some(renew) = &self.client.credentials.renew_grant else { return pending().await };
        let stuck_pings = &self.following.stuck_pings;
        loop {
            self.until(|| stuck_pings.get() >= STUCK_PINGS).await;
            let has_grant = renew.call(()).await.is_some();
            if has_grant {
                // An outage may just have ended for both tabs, so the leader tries first.
                self.ask_others(Request::Online);
            }
            let pings = stuck_pings.get();
            self.until(|| stuck_pings.get() == 0 || stuck_pings.get() > pings + STUCK_PINGS).await;
            if has_grant && stuck_pings.take() > 0 {
                return;
            }
        }
    }

    /// After a member's removal, only the leader's grant is refused. This tab needs the new key and the removal too.
    /// Its readers wait meanwhile, because they could neither decrypt nor judge the new records.
    fn keep_up_with(self: &Rc<Self>, leader: Generations) {
        if !self.generations().lacks(leader) || self.following.renewed_for.replace(leader) == leader {
            return;
        }
        self.progress.borrow_mut().renewals += 1;
        let tab = Rc::clone(self);
        self.spawn(async move {
            let renewed = tab.renew_for(leader).await;
            let mut progress = tab.progress.borrow_mut();
            renewed.unwrap_or_else(|failure| progress.apply(News::Failure(failure)));
            progress.renewals -= 1;
            progress.wake_all();
        });
    }

    async fn renew_for(&self, leader: Generations) -> Result<(), Failure> {
        self.client.restore_keys().await?;
        let Some(renew) = &self.client.credentials.renew_grant else { return Ok(()) };
        let mut failures = 0;
        while self.generations().lacks(leader) && renew.call(()).await.is_none() {
            Pause::after(failures).wait().await;
            failures += 1;
        }
        Ok(())
    }
}
