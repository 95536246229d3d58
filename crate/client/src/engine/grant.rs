//! A grant that ends, or that the stream's admin withdrew, is replaced by a new one of the application (§7, §17).
//!
//! ```text
//!  before it ends ─────────▶ asked ──a new grant──▶ the next handshake presents it
//!  refused (3904, 3906, 3907) ──▶ nothing is sent, asked ──a new grant──▶ chain read, handshake, once more what was refused
//!                                                  ▲  └─none, or the same again─┐
//!                                                  └────────── backoff ◀────────┘ MAX_ATTEMPTS within an hour, then closed
//! ```
//! Whoever needs it, the application is asked once at a time. That a grant was refused is no failure while this goes on.
//! A grant that has expired only by the provider's clock is retried without a limit, because that clock may be corrected.

use alloc::vec::Vec;

use remuda_session::{CloseCause, ErrorKind, HandshakeConfig, ProviderClock, ProviderError};
use remuda_wire::grant::StreamGrant;
use remuda_wire::{bound, Remedy, Signed};

use super::rights::has_same_rights;
use super::{Engine, Output};
use crate::command::{Asker, CommandId, PendingRequest};
use crate::event::{Connection, Event};
use crate::failure::Failure;

/// A grant is replaced this long before its end, or halfway through a shorter life: clocks differ by so much at most (§18),
/// and ours is corrected by what the provider's shows.
const RENEW_BEFORE_MS: u64 = bound::MAX_CLOCK_SKEW_MS;
/// Grants that are asked for within [`ATTEMPTS_SPAN_MS`] because of refusals.
const MAX_ATTEMPTS: u32 = 6;
/// After this long without one, a refusal is the first again.
const ATTEMPTS_SPAN_MS: u64 = 3_600_000;
/// An application that has no grant yet, while the one in force is still good, is asked again after this long.
const ASK_AGAIN_MS: u64 = 30_000;

/// What is known of the next grant.
#[derive(Debug, Default)]
pub(super) struct GrantRenewal {
    /// The application was asked and has not answered.
    asked: bool,
    /// The provider refused the grant, or it has run out: nothing is sent until there is another.
    needed: bool,
    /// When it is asked without need, or again.
    due_at_ms: Option<u64>,
    attempts: u32,
    last_attempt_ms: u64,
    /// Commands that the grant was refused for. They had no effect.
    pub(super) refused: Vec<PendingRequest>,
    /// The provider called the grant expired, but the device's clock says that it is valid.
    is_clock_suspect: bool,
    /// The attempts for such refusals. They have no limit.
    clock_attempts: u32,
    /// When the grant runs out by this device's own time. The provider's clock has no part in it.
    runs_out_at_ms: Option<u64>,
    /// That time has come, or the user is signed out. Nothing is written or read.
    pub(super) has_run_out: bool,
    /// How far the device's clock is ahead of the dates in the owner's grants.
    device_ahead_ms: u64,
}

impl GrantRenewal {
    pub(super) const fn is_needed(&self) -> bool {
        self.needed
    }

    pub(super) const fn is_asked(&self) -> bool {
        self.asked
    }

    /// A planned renewal keeps its time.
    pub(super) fn end_backoff(&mut self, now_ms: u64) {
        if self.needed && self.wake_at().is_some() {
            self.due_at_ms = Some(now_ms);
        }
    }

    pub(super) fn wake_at(&self) -> Option<u64> {
        self.due_at_ms.filter(|_| !self.asked)
    }
}

impl Engine {
    /// Plans the replacement of the grant in force; none of one that ended by our clock, which may be wrong.
    pub(super) fn plan_renewal(&mut self, now_ms: u64) {
        if self.renewal.has_run_out {
            return;
        }
        let (expires_at_ms, life_ms) = (self.config.grant.expires_at_ms, self.grant_life_ms());
        let due_at_ms = self.clock.our_ms(expires_at_ms.saturating_sub(RENEW_BEFORE_MS.min(life_ms / 2)));
        self.renewal.due_at_ms = Some(due_at_ms).filter(|due_at_ms| self.config.renews_grant && *due_at_ms > now_ms);
    }

    const fn grant_life_ms(&self) -> u64 {
        self.config.grant.expires_at_ms.saturating_sub(self.config.grant.not_before_ms)
    }

    /// A stored grant ends at its date. A device whose clock is fast would take every such grant for expired,
    /// so the application passes the difference that it has measured against the owner's clock.
    pub const fn set_device_ahead(&mut self, ahead_ms: u64) {
        self.renewal.device_ahead_ms = ahead_ms;
    }

    /// How far the provider's clock is ahead of the owner's. An honest provider that is further ahead than a grant's life
    /// serves nothing, so no more than that is believed.
    pub(super) fn provider_ahead_ms(&self) -> u64 {
        self.renewal.device_ahead_ms.saturating_add_signed(self.clock.device_offset_ms()).min(self.grant_life_ms())
    }

    /// False once the owner's grant has run out. It then ends the session, as an honest provider does, and asks for another.
    /// A provider that blocks renewals could otherwise make this client use an old key and old rights for ever.
    ///
    /// A grant that the client has fetched lasts for its life. Any other may be old, so it also ends at its date by the owner's clock.
    pub(super) fn is_granted(&mut self, now_ms: u64) -> bool {
        if self.config.renews_grant && self.keys.owner.is_some() {
            let owner_ms = self.clock.device_ms(now_ms).saturating_sub(self.renewal.device_ahead_ms);
            let left_ms = self.config.grant.expires_at_ms.saturating_sub(owner_ms);
            let latest_ms = now_ms.saturating_add(left_ms.min(self.grant_life_ms()));
            if *self.renewal.runs_out_at_ms.get_or_insert(latest_ms) <= now_ms {
                self.run_out(now_ms);
            }
        }
        if self.renewal.has_run_out && self.is_open() {
            self.await_grant(now_ms);
        }
        !self.renewal.has_run_out
    }

    fn run_out(&mut self, now_ms: u64) {
        if !core::mem::replace(&mut self.renewal.has_run_out, true) {
            self.renew_at(now_ms, now_ms);
        }
    }

    /// Stops using the grant, and asks for another. The provider would still accept it, but its user is signed out.
    pub fn suspend_grant(&mut self, now_ms: u64) {
        if self.config.renews_grant {
            self.run_out(now_ms);
            self.handle_channel(now_ms);
        }
    }

    /// Ends the session. The next one starts with [`Engine::resume_start`].
    pub(super) fn await_grant(&mut self, now_ms: u64) {
        self.renewal.needed = true;
        self.channel.close(now_ms);
        self.set_connection(Connection::Connecting);
    }

    /// As [`Engine::archive`], for a request beside the session or its answer. It fails while the grant has run out.
    pub fn permit(&mut self, id: CommandId, now_ms: u64) {
        if self.is_granted(now_ms) {
            self.archive(id, None);
        } else {
            self.tell(Event::Archive { id, outcome: Err(grant_ran_out()) });
            self.handle_channel(now_ms);
        }
    }

    /// What tells the provider's clock: sessions and the grant end by it.
    pub(super) fn set_clock(&mut self, clock: ProviderClock, now_ms: u64) {
        if clock != self.clock {
            self.clock = clock;
            self.channel.set_clock(clock);
            self.tell(Event::StatusChanged);
            if !self.renewal.asked && !self.renewal.needed && self.denials.wake_at().is_none() {
                self.plan_renewal(now_ms);
            }
        }
    }

    /// Takes a refusal that another grant would not meet. False for any other, and where the application has no other.
    pub(super) fn refused_grant(&mut self, error: &ProviderError, now_ms: u64) -> bool {
        // A key that signs grants no longer makes them invalid rather than stale (§7).
        let is_ours = matches!(
            error.kind(),
            ErrorKind::AuthorizationGenerationStale | ErrorKind::GrantExpired | ErrorKind::InvalidGrant
        );
        // The device's clock may be ahead too. An owner's grant is then still valid by the time that has passed.
        let is_valid = self.clock.device_ms(now_ms) < self.config.grant.expires_at_ms
            || (self.keys.owner.is_some() && self.renewal.runs_out_at_ms > Some(now_ms));
        let is_clock_suspect = error.kind() == ErrorKind::GrantExpired && self.readings.has_any() && is_valid;
        if !is_ours || !(self.config.renews_grant || is_clock_suspect) {
            return false;
        }
        if !self.renewal.needed {
            self.renewal.is_clock_suspect = is_clock_suspect;
            self.await_grant(now_ms);
            self.ask_after_delay(now_ms);
        }
        true
    }

    /// The close of a session, when it closed for the grant.
    pub(super) fn closed_for_grant(&mut self, cause: &CloseCause, now_ms: u64) {
        if let CloseCause::Provider(error) = cause {
            self.refused_grant(error, now_ms);
        }
    }

    /// Has a command sent again once there is a new grant. Gives it back when none is awaited; appends wait in the outbox.
    #[allow(clippy::result_large_err, reason = "what is given back is what was given")]
    pub(super) fn keep_for_grant(&mut self, request: PendingRequest) -> Result<(), PendingRequest> {
        if self.renewal.needed && matches!(request.asker, Asker::Command(_)) {
            self.renewal.refused.push(request);
            Ok(())
        } else {
            Err(request)
        }
    }

    /// Asks the application when it is time.
    pub(super) fn renew_when_due(&mut self, now_ms: u64) {
        if self.denials.wake_at().is_some_and(|at_ms| at_ms <= now_ms) {
            self.deliver_denials(now_ms);
        }
        if self.renewal.wake_at().is_some_and(|at_ms| at_ms <= now_ms) {
            self.renewal.due_at_ms = None;
            if self.config.renews_grant {
                self.renewal.asked = true;
                self.outputs.push_back(Output::RenewGrant);
            } else {
                self.resume_start();
            }
        }
    }

    /// Asks the application at `at_ms` at the latest.
    pub(super) fn renew_at(&mut self, at_ms: u64, now_ms: u64) {
        self.renewal.due_at_ms = Some(self.renewal.due_at_ms.map_or(at_ms, |due_at_ms| due_at_ms.min(at_ms)));
        if at_ms <= now_ms {
            self.renew_when_due(now_ms);
        }
    }

    /// Replaces the session, if there is one. Requests that were not sent wait for the next.
    pub(super) fn reopen(&mut self, now_ms: u64) {
        if self.channel.is_closed() {
            return;
        }
        self.await_grant(now_ms);
        self.handle_channel(now_ms);
        self.resume_start();
    }

    /// Ends the wait for a grant. The chain is read first, because it may show why the last grant was refused.
    fn resume_start(&mut self) {
        if core::mem::take(&mut self.renewal.needed) {
            self.outputs.push_back(Output::ReadChain { view: None });
        }
    }

    /// The first time at once, then with backoff, and not for ever.
    fn ask_after_delay(&mut self, now_ms: u64) {
        let renewal = &mut self.renewal;
        if now_ms.saturating_sub(renewal.last_attempt_ms) >= ATTEMPTS_SPAN_MS {
            (renewal.attempts, renewal.clock_attempts) = (0, 0);
        }
        renewal.last_attempt_ms = now_ms;
        let count = if renewal.is_clock_suspect { &mut renewal.clock_attempts } else { &mut renewal.attempts };
        let attempts = core::mem::replace(count, count.saturating_add(1));
        if renewal.is_clock_suspect && attempts > 0 {
            self.fail(None, expired_by_providers_clock());
        } else if attempts >= MAX_ATTEMPTS {
            self.fail(None, Failure::grant_not_renewed());
            self.halt(now_ms);
            return;
        }
        let jitter = self.jitter();
        let delay_ms = if attempts == 0 { 0 } else { self.backoff.delay_ms(attempts, jitter) };
        self.renewal.due_at_ms = Some(now_ms.saturating_add(delay_ms));
        // Without an application to ask, the next start must wait until this session's end was handled.
        if self.config.renews_grant {
            self.renew_when_due(now_ms);
        }
    }

    /// There is no other grant yet.
    fn not_renewed(&mut self, now_ms: u64) {
        if self.renewal.needed && self.renewal.is_clock_suspect {
            self.resume_start();
        } else if self.renewal.needed {
            self.ask_after_delay(now_ms);
        } else {
            let again_at_ms = now_ms.saturating_add(ASK_AGAIN_MS);
            let expires_at_ms = self.clock.our_ms(self.config.grant.expires_at_ms);
            self.renewal.due_at_ms =
                Some(again_at_ms).filter(|at_ms| *at_ms < expires_at_ms || self.renewal.has_run_out);
        }
    }

    /// The application's answer: a grant, or `None` when it has none for now. Only what was asked for is taken.
    pub fn handle_grant(&mut self, grant: Option<StreamGrant>, now_ms: u64) {
        if !core::mem::take(&mut self.renewal.asked) {
            return;
        }
        if !grant.is_some_and(|grant| self.adopt_grant(grant, true, now_ms)) {
            self.not_renewed(now_ms);
        }
        self.settle_doubts(now_ms);
        self.deliver_denials(now_ms);
        self.handle_channel(now_ms);
    }

    /// Takes a grant that the application fetched without being asked.
    pub fn offer_grant(&mut self, grant: StreamGrant, now_ms: u64) {
        self.adopt_grant(grant, false, now_ms);
        self.handle_channel(now_ms);
    }

    /// Returns false for the current grant, and for one that cannot be used.
    fn adopt_grant(&mut self, grant: StreamGrant, is_fetched: bool, now_ms: u64) -> bool {
        if grant.digest() == self.config.grant.digest() {
            return false;
        }
        let handshake = HandshakeConfig::new(self.config.context.clone(), self.config.stream_id, grant.clone());
        match handshake {
            Err(misuse) => self.fail(None, misuse.into()),
            Ok(_) if !self.is_for_holder(&grant) => self.fail(None, Failure::holder_mismatch()),
            Ok(handshake) => {
                self.channel.set_handshake(handshake);
                // Removing a member voids every grant. That explains the refusal, so it does not count.
                if grant.authorization_generation > self.config.grant.authorization_generation {
                    self.renewal.attempts = 0;
                }
                let changes_rights = !has_same_rights(&grant, &self.config.grant);
                self.config.grant = grant;
                self.renewal.runs_out_at_ms = is_fetched.then(|| now_ms.saturating_add(self.grant_life_ms()));
                let had_run_out = core::mem::take(&mut self.renewal.has_run_out);
                if changes_rights {
                    self.retry_denials(now_ms);
                    self.reopen(now_ms);
                }
                self.plan_renewal(now_ms);
                if had_run_out && !self.renewal.needed && !self.channel.is_closed() {
                    self.resend_refused(now_ms);
                }
                self.resume_start();
                return true;
            }
        }
        false
    }

    /// Any chain read starts a session, also during the wait for a grant. If the provider accepts it, nothing need wait.
    pub(super) fn grant_accepted(&mut self, now_ms: u64) {
        if !self.channel.is_closed() {
            self.renewal.needed = false;
            self.resend_refused(now_ms);
        }
    }

    /// The conversation goes on: what the grant was refused for is asked once more.
    pub(super) fn resend_refused(&mut self, now_ms: u64) {
        for request in core::mem::take(&mut self.renewal.refused) {
            self.send_request(PendingRequest { sent_again: true, has_awaited_lane: false, ..request }, now_ms);
        }
    }

    /// There will be no other grant.
    pub(super) fn abandon_renewal(&mut self, now_ms: u64) {
        self.deliver_denials(now_ms);
        let renewal = core::mem::take(&mut self.renewal);
        for request in renewal.refused {
            self.settle_refused(request.asker, Failure::grant_not_renewed(), now_ms);
        }
    }
}

pub(super) fn grant_ran_out() -> Failure {
    let meaning = "The grant has expired, or its user is signed out. Nothing was sent or read. \
                   Try again once the access endpoint has renewed the grant.";
    Failure { meaning: meaning.into(), ..Failure::no_session() }
}

fn expired_by_providers_clock() -> Failure {
    let meaning =
        "The grant has expired by the provider's clock, but not by this device's. Correct the clock that is wrong.";
    Failure::new(ErrorKind::GrantExpired.code(), Remedy::Retry, meaning)
}
