//! The state of a membership, and its transitions.

use remuda_wire::{object, tags};

use super::{Clocks, Connection, Fault, Input, Output, Purpose, Refusal, Situation, Timer};
use crate::access::rules::Admission;

/// With a check and a renewal after it, a change of rights takes about a minute.
const RIGHTS_MS: u64 = 50_000;
/// The first question about a silent provider comes after this long, and the later ones at twice that interval.
const SILENCE_MS: u64 = 20_000;
/// A larger change of the provider's offset may mean that the device's clock was set.
const CLOCK_STEP_MS: u64 = 30_000;

tags! {
    /// Whether the client knows who is signed in.
    pub enum Standing: u8 {
        Confirmed = 0,
        /// The page has started from a stored answer, or its sign-in has ended. It holds its changes.
        Unconfirmed = 1,
        /// A reply has ended the client.
        Ended = 2,
    }
}

tags! {
    /// All who want a new grant share one renewal.
    pub enum Renewal: u8 {
        Idle = 0,
        Asking = 1,
        AskingLeader = 2,
        BackingOff = 3,
        Adopting = 4,
        /// The driver judges the held changes by the adopted answer.
        Confirming = 5,
        /// As the last two, but a hold has begun since the answer, which therefore cannot confirm it.
        Outdated = 6,
    }
}

tags! {
    /// A provider that has lost or deleted a stream never refuses a grant, so a client that cannot hear it must ask.
    pub enum Silence: u8 {
        None = 0,
        Short = 1,
        /// It has lasted long enough for the first question.
        Long = 2,
    }
}

object! {
    /// One client's membership. It has a canonical encoding, because the package's worker can restart at any time.
    /// The page therefore keeps the state, and passes it in with each input.
    pub struct Machine {
        standing: Standing,
        renewal: Renewal,
        /// The failed attempts of the current renewal.
        failures: u32,
        silence: Silence,
        /// Whether a check of the rights, or its timer, is running.
        watches_rights: bool,
        /// The bits of the provider's signed offset after its last step.
        clock_offset: Option<u64>,
    }
}

impl Default for Machine {
    fn default() -> Self {
        Self {
            standing: Standing::Confirmed,
            renewal: Renewal::Idle,
            failures: 0,
            silence: Silence::None,
            watches_rights: false,
            clock_offset: None,
        }
    }
}

impl Machine {
    /// Whether a driver may start such a request of its own now.
    pub fn permits(&self, purpose: Purpose) -> bool {
        match purpose {
            Purpose::Act => self.standing == Standing::Confirmed,
            // A tab that is still renewing has no working access to offer.
            Purpose::Probe => self.renewal == Renewal::Idle,
            _ => true,
        }
    }

    /// Takes one input, and returns the work that follows from it.
    pub fn step(&mut self, input: Input, now: &Situation) -> Vec<Output> {
        let mut step = Step { machine: self, now, outputs: Vec::new() };
        step.take(input);
        step.outputs
    }
}

struct Step<'a> {
    machine: &'a mut Machine,
    now: &'a Situation,
    outputs: Vec<Output>,
}

impl Step<'_> {
    fn take(&mut self, input: Input) {
        match input {
            Input::StartedUnconfirmed => self.doubt_user(),
            Input::Changed => self.follow_connection(),
            Input::RenewalWanted if self.has_ended() => self.emit(Output::Abandon),
            Input::RenewalWanted => self.renew(),
            Input::Elapsed(Timer::Rights) => self.check_rights(),
            Input::Elapsed(Timer::Stream) => self.check_stream(),
            Input::Elapsed(Timer::Retry) if self.machine.renewal == Renewal::BackingOff => self.ask_for_grant(),
            Input::Elapsed(Timer::Retry) => {}
            Input::Answered(purpose, admission) => self.take_answer(purpose, admission),
            Input::Checked { is_current, has_new_orders } => self.take_check(is_current, has_new_orders),
            Input::Failed(purpose, fault, pause_ms) => self.take_failure(purpose, fault, pause_ms),
            Input::Finished => self.continue_renewal(),
            Input::Relayed(true) => {
                self.emit(Output::Recovered);
                self.end_renewal(Output::Renewed);
            }
            Input::Relayed(false) => self.back_off(0),
            Input::StreamDoubted => self.emit(Output::Ask(Purpose::Stream)),
        }
    }

    #[inline(never)]
    fn emit(&mut self, output: Output) {
        self.outputs.push(output);
    }

    fn has_ended(&self) -> bool {
        self.machine.standing == Standing::Ended || self.now.connection == Connection::Closed
    }

    fn is_confirmed(&self) -> bool {
        self.machine.standing == Standing::Confirmed
    }

    fn is_renewing(&self) -> bool {
        self.machine.renewal != Renewal::Idle
    }

    fn follow_connection(&mut self) {
        if self.has_ended() {
            self.machine.silence = Silence::None;
            if self.machine.renewal == Renewal::BackingOff {
                self.end_renewal(Output::Abandon);
            }
            return;
        }
        if self.now.is_reachable {
            self.machine.silence = Silence::None;
        } else if self.machine.silence == Silence::None {
            self.machine.silence = Silence::Short;
            self.emit(Output::Wait(Timer::Stream, SILENCE_MS));
        }
        if !self.now.has_endpoint {
            return;
        }
        if !self.machine.watches_rights {
            self.await_check(0);
        }
        if let Some(clocks) = self.now.clocks.filter(|_| self.now.connection == Connection::Open) {
            self.compare_clocks(clocks);
        }
    }

    /// When the provider's time jumps, only the owner can say whether this device's clock was set.
    fn compare_clocks(&mut self, Clocks { provider_offset_ms, owner_offset_ms }: Clocks) {
        let differs = |offset_ms: i64| offset_ms.abs_diff(provider_offset_ms) > CLOCK_STEP_MS;
        if !self.machine.clock_offset.map(u64::cast_signed).is_none_or(differs) {
            return;
        }
        self.machine.clock_offset = Some(provider_offset_ms.cast_unsigned());
        if owner_offset_ms.is_some_and(differs) {
            self.renew();
        }
    }

    fn await_check(&mut self, pause_ms: u64) {
        self.machine.watches_rights = true;
        self.emit(Output::Wait(Timer::Rights, RIGHTS_MS.max(pause_ms)));
    }

    /// Only the leading tab checks. The others get its new grant.
    fn check_rights(&mut self) {
        let is_cut_off = self.now.connection == Connection::Waiting && self.machine.silence == Silence::Long;
        let asks_anyway = is_cut_off || self.is_renewing() || !self.is_confirmed();
        if self.has_ended() {
            self.machine.watches_rights = false;
        } else if self.now.leads && self.now.can_check && !asks_anyway {
            self.emit(Output::Ask(Purpose::Rights));
        } else {
            self.await_check(0);
        }
    }

    fn take_check(&mut self, is_current: bool, has_new_orders: bool) {
        self.await_check(0);
        if !is_current {
            self.emit(Output::ReplaceGrant);
        } else if has_new_orders {
            // A whole answer has the new number, and is stored for the other tabs.
            self.emit(Output::Ask(Purpose::User));
        }
    }

    fn check_stream(&mut self) {
        if self.machine.silence == Silence::None {
            return;
        }
        self.machine.silence = Silence::Long;
        self.emit(Output::Wait(Timer::Stream, 2 * SILENCE_MS));
        if !self.now.has_endpoint {
            self.emit(Output::HaltIfDeleted);
        } else if self.is_renewing() || self.now.connection == Connection::Open {
            // The endpoint is being asked already, or the client is only idle.
            self.emit(Output::AskNodes);
        } else {
            self.emit(Output::Ask(Purpose::Stream));
        }
    }

    fn renew(&mut self) {
        if !self.is_renewing() {
            self.machine.failures = 0;
            self.ask_for_grant();
        }
    }

    fn ask_for_grant(&mut self) {
        if self.has_ended() {
            return self.end_renewal(Output::Abandon);
        }
        self.machine.renewal = Renewal::Asking;
        self.emit(Output::Ask(Purpose::Renewal));
    }

    fn back_off(&mut self, pause_ms: u64) {
        let failures = self.machine.failures;
        self.machine.failures = failures.saturating_add(1);
        self.machine.renewal = Renewal::BackingOff;
        // No other tab may ask during a `Retry-After` either.
        self.emit(Output::Failing { may_hand_over: pause_ms == 0 });
        self.emit(Output::BackOff { failures, pause_ms });
    }

    fn continue_renewal(&mut self) {
        match self.machine.renewal {
            _ if self.has_ended() => self.end_renewal(Output::Abandon),
            Renewal::Outdated => self.ask_for_grant(),
            Renewal::Adopting => {
                self.machine.renewal = Renewal::Confirming;
                if self.machine.failures > 0 {
                    self.emit(Output::Recovered);
                }
                self.emit(Output::Confirm);
                self.emit(Output::Finish);
            }
            _ => {
                self.machine.standing = Standing::Confirmed;
                self.end_renewal(Output::Renewed);
            }
        }
    }

    fn end_renewal(&mut self, outcome: Output) {
        self.machine.renewal = Renewal::Idle;
        self.emit(outcome);
    }

    fn take_answer(&mut self, purpose: Purpose, admission: Admission) {
        if purpose == Purpose::LookUp {
            return self.take_authors(admission);
        }
        match admission {
            _ if self.has_ended() && purpose != Purpose::Cause => self.emit(Output::Refuse(Refusal::Closed)),
            Admission::OtherUser => self.emit(Output::Refuse(Refusal::OtherUser)),
            Admission::RolledBack => self.emit(Output::Refuse(Refusal::RolledBack)),
            Admission::OtherStream => {
                // The next client carries the confirmed changes to the new stream.
                self.emit(Output::Confirm);
                self.emit(Output::Refuse(Refusal::OtherStream));
            }
            _ if purpose == Purpose::User => self.emit(Output::Adopt),
            _ if purpose == Purpose::Renewal => {
                self.machine.renewal = Renewal::Adopting;
                self.emit(Output::Adopt);
                self.emit(Output::Finish);
            }
            _ => {}
        }
    }

    /// Every user gets the same certificates of a stream. A renewal ends a client whose user or stream is gone.
    fn take_authors(&mut self, admission: Admission) {
        if matches!(admission, Admission::OtherUser | Admission::OtherStream) {
            self.renew();
        }
        if admission == Admission::OtherStream {
            self.emit(Output::Refuse(Refusal::OtherStream));
        }
    }

    fn take_failure(&mut self, purpose: Purpose, fault: Fault, pause_ms: u64) {
        let halt = match fault {
            Fault::Final => Some(Output::Halt),
            Fault::UserChanged => Some(Output::HaltForOtherUser),
            // The page may be showing the stored user's data to that other user.
            Fault::OtherUserUnserved if self.machine.standing == Standing::Unconfirmed => {
                Some(Output::HaltForOtherUser)
            }
            _ => None,
        };
        if self.has_ended() {
            return self.take_late_failure(purpose, halt);
        }
        if fault == Fault::SignedOut {
            self.pause();
        }
        let may_be_token = fault == Fault::NoReply || (fault == Fault::SignedOut && pause_ms == 0);
        let is_follower = self.now.can_relay && self.now.has_token && !self.now.leads;
        let asks_leader = may_be_token && is_follower && self.is_confirmed();
        match (purpose, halt) {
            (Purpose::Rights, _) => {
                self.await_check(pause_ms);
                // The grant stays valid, so an outage matters only at its renewal.
                // A refusal counts as a change. The renewal then halts the client, or waits for the next sign-in.
                if halt.is_some() || fault == Fault::SignedOut {
                    self.emit(Output::ReplaceGrant);
                }
            }
            // This tab needs no grant yet, so only a 401 is reported. A renewal reports its own.
            (Purpose::Probe, _) if fault == Fault::SignedOut && !self.is_renewing() => self.emit(Output::Report),
            (Purpose::Probe, _) => {}
            (Purpose::LookUp, Some(_)) => self.renew(),
            (Purpose::LookUp, None) if asks_leader => self.emit(Output::LookUpByLeader),
            (_, Some(halt)) => {
                self.machine.standing = Standing::Ended;
                self.emit(halt);
                self.end_renewal(Output::Abandon);
            }
            (Purpose::Renewal, None) if asks_leader => {
                self.machine.renewal = Renewal::AskingLeader;
                self.emit(Output::Report);
                self.emit(Output::RenewByLeader);
            }
            (Purpose::Renewal, None) => {
                self.emit(Output::Report);
                self.back_off(pause_ms);
            }
            // The endpoint usually fails together with the provider, so that is not reported.
            (Purpose::Stream, None) if !self.now.is_reachable => self.emit(Output::HaltIfDeleted),
            (_, None) => {}
        }
    }

    /// The failure of a request that has outlasted the client.
    fn take_late_failure(&mut self, purpose: Purpose, halt: Option<Output>) {
        match (purpose, halt) {
            (Purpose::Cause, Some(halt)) => self.emit(halt),
            (Purpose::Renewal, _) => self.end_renewal(Output::Abandon),
            (Purpose::Rights, _) => self.machine.watches_rights = false,
            _ => {}
        }
    }

    /// After a 401 the client reads and sends nothing until its user has signed in again.
    /// Anybody may write in a page whose cookie has expired, so its changes wait for a renewal.
    fn pause(&mut self) {
        self.emit(Output::Suspend { is_for_all_tabs: !self.now.has_token });
        if self.now.has_token {
            return;
        }
        if !self.is_confirmed() {
            self.emit(Output::NoteRefusal);
        } else if self.now.can_hold {
            self.doubt_user();
            self.renew();
            self.emit(Output::Hold);
        }
    }

    fn doubt_user(&mut self) {
        if self.is_confirmed() {
            self.machine.standing = Standing::Unconfirmed;
        }
        if matches!(self.machine.renewal, Renewal::Adopting | Renewal::Confirming) {
            self.machine.renewal = Renewal::Outdated;
        }
    }
}
