//! Chooses the tab that runs the network.
//!
//! The leader holds a Web Lock, which the browser passes on when the tab closes or crashes. A suspended page releases it.
//! A follower steals it from a leader that is silent or lacks access, and for a command that only its own engine can answer.

use std::cell::{Cell, RefCell};
use std::future::pending;
use std::pin::pin;
use std::rc::Rc;

use futures_channel::oneshot;
use futures_util::future::{select, Either};
use remuda_position::{Store, StoreError};
use remuda_web::clock::{now_ms, sleep_until};
use remuda_web::locks::{self, Lock};

use super::{Defer, Tab};
use crate::connection::news::News;
use crate::{Client, Failure};

/// A tab that has lost the lead leaves the store to its rival for this long.
const YIELD_MS: u64 = 1_000;

/// The work that only the leading tab may do. It runs again each time that this tab takes the lead.
///
/// Its futures are dropped when the tab loses the lead. A failure ends the connection.
/// It must not hold a [`crate::Remuda`], which would keep the connection open.
pub trait Duty: 'static {
    /// Runs after the former leader is fenced off, and before anything is sent. It cannot use the provider.
    async fn prepare(&self, _client: &Rc<Client>) -> Result<(), Failure> {
        Ok(())
    }

    /// Runs beside the network.
    async fn run(&self, _client: &Rc<Client>) -> Result<(), Failure> {
        Ok(())
    }
}

impl Duty for () {}

/// Fires once this tab follows, or leads and has prepared.
type Joined = RefCell<Option<oneshot::Sender<()>>>;

impl Tab {
    /// Makes this tab a candidate until the connection ends. If it leads at once, this waits for [`Duty::prepare`].
    pub async fn join(self: &Rc<Self>, duty: impl Duty) -> Result<(), Failure> {
        let (tab, (joined, has_joined)) = (Rc::clone(self), oneshot::channel());
        self.following.is_candidate.set(true);
        self.spawn(async move {
            let joined = RefCell::new(Some(joined));
            loop {
                tab.until(|| !tab.is_suspended.get()).await;
                let (turn, suspended) = (pin!(tab.take_turn(&duty, &joined)), tab.until(|| tab.is_suspended.get()));
                if let Either::Left((Err(failure), _)) = select(turn, pin!(suspended)).await {
                    return tab.end(failure);
                }
            }
        });
        has_joined.await.map_err(|_| self.ended())
    }

    /// Follows, and then leads until another tab takes over.
    async fn take_turn(self: &Rc<Self>, duty: &impl Duty, joined: &Joined) -> Result<(), Failure> {
        let (is_stolen, tab) = (Rc::new(Cell::new(false)), Rc::downgrade(self));
        let stealing = Rc::clone(&is_stolen);
        let on_stolen = Rc::new(move || {
            stealing.set(true);
            tab.upgrade().into_iter().for_each(|tab| tab.changes.borrow_mut().wake());
        });
        let lock = self.win(on_stolen, joined).await;
        let led = match select(pin!(self.lead(duty, joined)), pin!(self.until(|| is_stolen.get()))).await {
            Either::Left((led, _)) => led,
            Either::Right(_) => Ok(()),
        };
        drop(lock);
        if let Err(failure) = led {
            let may_pass = [StoreError::Aborted, StoreError::Quota].iter().any(|it| it.code() == failure.code);
            if joined.borrow().is_some() || !may_pass {
                return Err(failure);
            }
            self.progress.borrow_mut().apply(News::Failure(failure));
        }
        announce(joined);
        sleep_until(now_ms().saturating_add(YIELD_MS)).await;
        Ok(())
    }

    /// Follows until this tab may lead. Where the browser denies locks, the fence alone decides, and a new tab takes over.
    async fn win(&self, on_stolen: Rc<dyn Fn()>, joined: &Joined) -> Option<Lock> {
        let name = self.name.as_ref()?;
        match locks::take_if_free(name, Rc::clone(&on_stolen)).await {
            Ok(Some(lock)) => return Some(lock),
            Err(_) if !self.following.has_led.get() => return None,
            _ => announce(joined),
        }
        let queued = async {
            match locks::wait(name, Rc::clone(&on_stolen)).await {
                Ok(lock) => lock,
                Err(_) => pending().await,
            }
        };
        let needs_engine = pin!(self.needs_engine());
        let (silence, stuck) = (pin!(self.silence()), pin!(self.leader_stuck()));
        if let Either::Left((lock, _)) = select(pin!(queued), select(needs_engine, select(silence, stuck))).await {
            return Some(lock);
        }
        locks::steal(name, on_stolen).await.ok()
    }

    async fn lead(self: &Rc<Self>, duty: &impl Duty, joined: &Joined) -> Result<(), Failure> {
        self.following.has_led.set(true);
        let fence = self.client.store.take_fence().await?;
        self.client.restore_keys().await?;
        duty.prepare(&self.client).await?;
        self.begin_term(fence);
        let _ending = Defer(|| self.end_term());
        self.changes.borrow_mut().wake();
        announce(joined);
        let work = async {
            duty.run(&self.client).await?;
            // It may have settled entries past the engine.
            self.reread();
            pending().await
        };
        match select(pin!(self.until(|| !self.is_leading())), pin!(work)).await {
            Either::Left(_) => Ok(()),
            Either::Right((failed, _)) => failed,
        }
    }
}

fn announce(joined: &Joined) {
    if let Some(joined) = joined.take() {
        // The caller may have stopped waiting.
        let _ = joined.send(());
    }
}
