//! What goes wrong on request, beside the chain: nothing of it is a lie.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use remuda_broker::clock::Clock;
use remuda_broker::refusal::{Code, Refusal};
use tokio::sync::watch;

/// A kind of fault, named as in the test kit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Kind {
    Cut,
    Offline,
    DelayMs,
    Refuse,
    Node,
}

/// Faults in force.
#[derive(Debug, Default)]
pub struct Faults(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    refusals: VecDeque<Code>,
    delay: Duration,
    is_offline: bool,
    cuts: watch::Sender<()>,
    /// Every kind that was ever set, and whether it has reached a client.
    record: BTreeMap<Kind, bool>,
}

impl State {
    fn note(&mut self, kind: Kind, has_reached: bool) {
        *self.record.entry(kind).or_default() |= has_reached;
    }

    fn end_connections(&mut self, kind: Kind) {
        self.note(kind, self.cuts.receiver_count() > 0);
        self.cuts.send_replace(());
    }
}

impl Faults {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that a fault was set, or that it has reached a client.
    pub(crate) fn note(&self, kind: Kind, has_reached: bool) {
        self.state().note(kind, has_reached);
    }

    /// A JSON object that says of every kind that was ever set whether it has reached a client.
    pub fn record(&self) -> serde_json::Value {
        serde_json::json!(self.state().record)
    }

    /// The next requests are refused with this code, whatever they ask.
    pub fn refuse(&self, code: Code, times: usize) {
        self.note(Kind::Refuse, false);
        self.state().refusals.extend(std::iter::repeat_n(code, times));
    }

    /// The refusal of this request, when it is told to be refused.
    ///
    /// # Errors
    /// The code that was asked for.
    pub fn check(&self) -> Result<(), Refusal> {
        let Some(code) = self.state().refusals.pop_front() else { return Ok(()) };
        self.note(Kind::Refuse, true);
        Err(Refusal::new(code, "told to refuse"))
    }

    /// Every frame waits so long before it is looked at.
    pub fn set_delay(&self, delay: Duration) {
        if !delay.is_zero() {
            self.note(Kind::DelayMs, false);
        }
        self.state().delay = delay;
    }

    /// Delays one frame or request.
    pub(crate) async fn wait(&self, clock: &Clock) {
        let delay = self.delay();
        if !delay.is_zero() {
            self.note(Kind::DelayMs, true);
            clock.sleep(delay).await;
        }
    }

    /// How long a frame waits.
    pub fn delay(&self) -> Duration {
        self.state().delay
    }

    /// No request is answered and no connection accepted.
    pub fn set_offline(&self, is_offline: bool) {
        let mut state = self.state();
        state.is_offline = is_offline;
        if is_offline {
            state.end_connections(Kind::Offline);
        }
    }

    /// Whether a client's request or connection must be turned away. If so, the fault has reached that client.
    pub fn blocks_client(&self) -> bool {
        let mut state = self.state();
        if state.is_offline {
            state.note(Kind::Offline, true);
        }
        state.is_offline
    }

    /// Every open connection ends.
    pub fn cut(&self) {
        self.state().end_connections(Kind::Cut);
    }

    /// Changes when connections that are open have to end.
    pub fn cuts(&self) -> watch::Receiver<()> {
        self.state().cuts.subscribe()
    }
}
