//! Rights that change while the client runs. A refusal for a missing lane, group or verb waits for one renewal of the grant.
//!
//! The session stays open meanwhile. A grant with other rights opens a new session, where the request is made again.

use alloc::vec::Vec;

use remuda_session::{ErrorKind, ProviderError, RequestHandle};
use remuda_wire::grant::StreamGrant;
use remuda_wire::grant_flags;

use super::Engine;
use crate::command::Asker;

/// How long a refusal waits for the application's answer.
const WAIT_MS: u64 = 10_000;
/// The least time between two renewals that refusals cause.
const SPACING_MS: u64 = 1_000;

/// Refusals that wait for a renewal. Their requests stay in the engine's tables.
#[derive(Debug, Default)]
pub(super) struct Denials {
    waiting: Vec<(RequestHandle, ProviderError)>,
    asked_at_ms: u64,
    /// The outbox entries up to this one have had their renewal.
    renewed_through: u64,
}

impl Denials {
    pub(super) fn wake_at(&self) -> Option<u64> {
        (!self.waiting.is_empty()).then(|| self.asked_at_ms.saturating_add(WAIT_MS))
    }
}

impl Engine {
    /// Returns true if the refusal now waits for a renewal.
    pub(super) fn defer_denial(&mut self, handle: RequestHandle, error: &ProviderError, now_ms: u64) -> bool {
        let is_denial =
            matches!(error.kind(), ErrorKind::VerbDenied | ErrorKind::LaneScopeDenied | ErrorKind::GroupScopeDenied);
        let is_first = match self.requests.get(&handle) {
            Some(request) => match request.asker {
                Asker::Outbox(number) => number > self.denials.renewed_through,
                Asker::Command(_) | Asker::Lane(_) => !request.sent_again,
                Asker::Lease(..) => false,
            },
            None => self.opening.contains_key(&handle) || self.opening_tails.contains_key(&handle),
        };
        if !(is_denial && is_first && self.config.renews_grant) {
            return false;
        }
        if self.denials.waiting.is_empty() {
            self.denials.asked_at_ms = now_ms.max(self.denials.asked_at_ms.saturating_add(SPACING_MS));
            self.renew_at(self.denials.asked_at_ms, now_ms);
        }
        self.denials.waiting.push((handle, error.clone()));
        true
    }

    /// Delivers the waiting refusals.
    pub(super) fn deliver_denials(&mut self, now_ms: u64) {
        for (handle, error) in self.take_denials() {
            self.settle_answer(handle, Err(error), now_ms);
        }
    }

    /// Makes the denied requests again in the next session. Subscriptions and tails reopen there by themselves.
    pub(super) fn retry_denials(&mut self, now_ms: u64) {
        for (handle, _) in self.take_denials() {
            let Some(request) = self.requests.remove(&handle) else { continue };
            match request.asker {
                Asker::Command(_) => self.renewal.refused.push(request),
                asker => self.settle_refused(asker, crate::Failure::no_session(), now_ms),
            }
        }
    }

    fn take_denials(&mut self) -> Vec<(RequestHandle, ProviderError)> {
        if !self.denials.waiting.is_empty() {
            self.denials.renewed_through = self.outbox.last_number();
        }
        core::mem::take(&mut self.denials.waiting)
    }
}

/// Whether a session under one grant is allowed the same as under the other.
pub(super) fn has_same_rights(one: &StreamGrant, other: &StreamGrant) -> bool {
    // This flag is no right, and an upgraded owner adds it.
    let flags = |grant: &StreamGrant| grant_flags::of(&grant.grant_nonce) & !grant_flags::NEEDS_SIGNATURES;
    one.verbs == other.verbs
        && one.lane_scope == other.lane_scope
        && one.group_scope == other.group_scope
        && one.max_message_bytes == other.max_message_bytes
        && flags(one) == flags(other)
}
