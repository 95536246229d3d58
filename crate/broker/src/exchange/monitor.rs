//! Counts of a stream's requests, and the log of its refusals.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};

use remuda_wire::frame::ServerMessage;
use remuda_wire::response::ResponseBody;
use remuda_wire::Bytes32;

use super::Exchange;
use crate::refusal::{Code, Refusal};

/// Each code is logged at most this often, because waiting clients retry.
const LOG_EVERY_MS: u64 = 10_000;
/// A session that wrote this recently is expected to write again before the next commit.
const ACTIVE_MS: u64 = 20;

/// Counts since the stream was opened.
#[derive(Clone, Debug, Default)]
pub struct Counters {
    /// Requests that succeeded.
    pub requests: u64,
    /// The appends among them.
    pub appends: u64,
    /// Refused requests and sessions.
    pub refusals: BTreeMap<Code, u64>,
}

#[derive(Debug, Default)]
struct State {
    counters: Counters,
    logged_at_ms: BTreeMap<Code, u64>,
    /// When each session last staged a transaction.
    wrote_at_ms: HashMap<Bytes32, u64>,
}

#[derive(Debug, Default)]
pub(super) struct Monitor(Mutex<State>);

impl Monitor {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn count_answer(&self, body: &ResponseBody) {
        let counters = &mut self.state().counters;
        counters.requests += 1;
        counters.appends += u64::from(matches!(body, ResponseBody::Append(_)));
    }

    pub fn note_writer(&self, session: Bytes32, steady_ms: u64) {
        self.state().wrote_at_ms.insert(session, steady_ms);
    }

    /// The number of sessions that are writing at present.
    pub fn writers(&self, steady_ms: u64) -> usize {
        let writers = &mut self.state().wrote_at_ms;
        writers.retain(|_, at_ms| steady_ms.abs_diff(*at_ms) <= ACTIVE_MS);
        writers.len()
    }
}

impl Exchange {
    /// The counts since the stream was opened.
    pub fn counters(&self) -> Counters {
        self.monitor.state().counters.clone()
    }

    /// Counts and logs a refusal, and returns its frame.
    pub(super) fn refuse(&self, refusal: Refusal, request_id: Bytes32) -> ServerMessage {
        let (mut state, now_ms) = (self.monitor.state(), self.env.clock.steady_ms());
        let total = *state.counters.refusals.entry(refusal.code).and_modify(|count| *count += 1).or_insert(1);
        if state.logged_at_ms.get(&refusal.code).is_none_or(|at_ms| now_ms.abs_diff(*at_ms) >= LOG_EVERY_MS) {
            state.logged_at_ms.insert(refusal.code, now_ms);
            drop(state);
            tracing::info!(stream = %self.log.stream_id, code = refusal.code.name(), total, "refused: {}", refusal.message);
        }
        refusal.frame(request_id)
    }
}
