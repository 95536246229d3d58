//! The rules that all connections of this thread share: the end of back-offs, silence detection, and `Retry-After`.

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::rc::{Rc, Weak};

use futures_channel::mpsc::{unbounded, UnboundedReceiver, UnboundedSender};
use futures_util::future::select;
use futures_util::StreamExt;
use remuda_wire::backoff::Backoff;
use vecmap::VecMap;
use wasm_bindgen::JsCast;

use crate::clock::{date_ms, jitter, milliseconds, now_ms, sleep_until, Timer};
use crate::dial::Endpoint;
use crate::event::Listener;

/// A connection that stays silent this long after a network change is half-open.
const SILENCE_AFTER_CHANGE_MS: u64 = 6_000;
/// A longer `Retry-After` is shortened to this, so that one bad header cannot disable a page.
const MAX_RETRY_AFTER_MS: u64 = 3_600_000;

thread_local! {
    static DRIVERS: RefCell<Vec<UnboundedSender<()>>> = RefCell::default();
    static ONLINE_COUNT: Cell<u64> = const { Cell::new(0) };
    static WATCHDOGS: RefCell<Vec<Weak<Watchdog>>> = RefCell::default();
    static RETRY_AT_MS: RefCell<VecMap<String, u64>> = RefCell::default();
}

/// Calls [`changed`] at each later `online` event of this page or worker. A second call does nothing.
pub fn watch() {
    thread_local! {
        static LISTENER: Listener = Listener::new(js_sys::global().unchecked_ref(), "online", |_| changed());
    }
    LISTENER.with(|_| ());
}

/// Reports a network change. Every open request and socket must now receive something soon, or it times out.
pub fn changed() {
    WATCHDOGS.with_borrow(|all| {
        for watchdog in all.iter().filter_map(Weak::upgrade) {
            watchdog.after_change.borrow_mut().get_or_insert_with(|| watchdog.timer(SILENCE_AFTER_CHANGE_MS));
        }
    });
    online();
}

/// Ends every [`Pause`], and the back-offs of this thread's topics, feeds and broadcasts. A `Retry-After` still holds.
pub fn online() {
    ONLINE_COUNT.set(ONLINE_COUNT.get().wrapping_add(1));
    DRIVERS.with_borrow_mut(|all| all.retain(|driver| driver.unbounded_send(()).is_ok()));
}

/// Yields an item for each later call of [`online`].
pub(crate) fn online_events() -> UnboundedReceiver<()> {
    let (sender, receiver) = unbounded();
    DRIVERS.with_borrow_mut(|all| {
        all.retain(|driver| !driver.is_closed());
        all.push(sender);
    });
    receiver
}

/// A delay before a retry, outside an engine. [`online`] ends it, also before anything waits for it.
#[derive(Clone, Copy, Debug)]
pub struct Pause {
    until_ms: u64,
    online_count: u64,
}

impl Pause {
    /// A delay that starts now.
    pub fn new(delay_ms: u64) -> Self {
        Self { until_ms: now_ms().saturating_add(delay_ms), online_count: ONLINE_COUNT.get() }
    }

    /// The default back-off after `failures` earlier failures in a row.
    pub fn after(failures: u32) -> Self {
        Self::new(Backoff::DEFAULT.delay_ms(failures, jitter()))
    }

    /// Waits for the rest of the delay.
    pub async fn wait(self) {
        if self.online_count == ONLINE_COUNT.get() {
            select(pin!(sleep_until(self.until_ms)), online_events().next()).await;
        }
    }
}

/// Ends one connection when it stays silent.
pub(crate) struct Watchdog {
    expire: Rc<dyn Fn()>,
    idle: RefCell<Option<Timer>>,
    after_change: RefCell<Option<Timer>>,
}

impl Watchdog {
    /// Calls `expire` unless it is reset within `timeout_ms`.
    pub fn start(timeout_ms: u64, expire: Rc<dyn Fn()>) -> Rc<Self> {
        let watchdog = Rc::new(Self { expire, idle: RefCell::default(), after_change: RefCell::default() });
        watchdog.reset(Some(timeout_ms));
        WATCHDOGS.with_borrow_mut(|all| {
            all.retain(|other| other.strong_count() > 0);
            all.push(Rc::downgrade(&watchdog));
        });
        watchdog
    }

    /// Records a sign of life. The next one is due within `timeout_ms`, if given.
    pub fn reset(&self, timeout_ms: Option<u64>) {
        self.after_change.take();
        self.idle.replace(timeout_ms.map(|ms| self.timer(ms)));
    }

    fn timer(&self, ms: u64) -> Timer {
        let expire = Rc::clone(&self.expire);
        Timer::after(ms, move || expire())
    }
}

/// The pause of a `Retry-After` header, in seconds or as a date. `date` is the response's `Date` header.
pub(crate) fn requested_pause_ms(header: &str, date: Option<&str>) -> u64 {
    let parse = |date| milliseconds(js_sys::Date::parse(date));
    match header.parse::<u64>() {
        Ok(seconds) => seconds.saturating_mul(1_000),
        Err(_) => parse(header).saturating_sub(date.map_or_else(|| date_ms(now_ms()), parse)),
    }
}

/// Records a `Retry-After` header.
pub(crate) fn retry_after(endpoint: &Endpoint, header: &str, date: Option<&str>) {
    let delay_ms = requested_pause_ms(header, date).min(MAX_RETRY_AFTER_MS);
    // Clients that were refused together must not return together.
    let at_ms = now_ms() + delay_ms + jitter() % (delay_ms / 10 + 1);
    RETRY_AT_MS.with_borrow_mut(|hosts| hosts.insert(endpoint.authority().to_owned(), at_ms));
}

/// The time before which the endpoint's host asked not to be contacted, if that is in the future.
pub(crate) fn retry_at_ms(endpoint: &Endpoint) -> Option<u64> {
    RETRY_AT_MS.with_borrow(|hosts| hosts.get(endpoint.authority()).copied()).filter(|at_ms| *at_ms > now_ms())
}
