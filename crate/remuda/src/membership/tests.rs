//! Plays events against the machine. Each step goes through its encoding, as in the package.

use remuda_wire::Canonical;

use super::Output::*;
use super::*;
use crate::access::rules::Admission;

const SUSPEND_ALL: Output = Suspend { is_for_all_tabs: true };
const SUSPEND_OWN: Output = Suspend { is_for_all_tabs: false };
const FAILING: Output = Failing { may_hand_over: true };
const NEXT_CHECK: Output = Wait(Timer::Rights, 50_000);
const ASK_FOR_GRANT: Output = Ask(Purpose::Renewal);

struct Page {
    state: Vec<u8>,
    now: Situation,
}

impl Page {
    /// A connected leader whose cookie the endpoint has confirmed.
    fn new() -> Self {
        let now = Situation {
            connection: Connection::Open,
            is_reachable: true,
            leads: true,
            has_endpoint: true,
            has_token: false,
            can_check: true,
            can_hold: true,
            can_relay: true,
            clocks: None,
        };
        let mut page = Self { state: Machine::default().to_bytes(), now };
        assert_eq!(page.take(Input::Changed), [NEXT_CHECK]);
        page
    }

    fn renewing() -> Self {
        let mut page = Self::new();
        assert_eq!(page.take(Input::RenewalWanted), [ASK_FOR_GRANT]);
        page
    }

    fn take(&mut self, input: Input) -> Vec<Output> {
        let mut machine = Machine::from_bytes(&self.state).unwrap();
        let outputs = machine.step(input, &self.now);
        self.state = machine.to_bytes();
        outputs
    }

    fn permits(&self, purpose: Purpose) -> bool {
        Machine::from_bytes(&self.state).unwrap().permits(purpose)
    }

    fn fail(&mut self, purpose: Purpose, fault: Fault) -> Vec<Output> {
        self.take(Input::Failed(purpose, fault, 0))
    }

    fn answer(&mut self, purpose: Purpose) -> Vec<Output> {
        self.take(Input::Answered(purpose, Admission::SameRights))
    }

    fn connect(&mut self, connection: Connection) -> Vec<Output> {
        self.now.connection = connection;
        self.now.is_reachable = connection == Connection::Open;
        self.take(Input::Changed)
    }
}

#[test]
fn concurrent_wishes_share_one_renewal() {
    let mut page = Page::renewing();
    assert_eq!(page.take(Input::RenewalWanted), []);
    assert!(!page.permits(Purpose::Probe));
    assert_eq!(page.answer(Purpose::Renewal), [Adopt, Finish]);
    assert_eq!(page.take(Input::Finished), [Confirm, Finish]);
    assert_eq!(page.take(Input::Finished), [Renewed]);
    assert_eq!(page.take(Input::RenewalWanted), [ASK_FOR_GRANT]);
}

#[test]
fn a_renewal_reports_each_failure_and_keeps_the_endpoints_pause() {
    let mut page = Page::renewing();
    assert_eq!(page.fail(Purpose::Renewal, Fault::NoReply), [Report, FAILING, BackOff { failures: 0, pause_ms: 0 }]);
    assert_eq!(page.take(Input::RenewalWanted), []);
    assert_eq!(page.take(Input::Elapsed(Timer::Retry)), [ASK_FOR_GRANT]);
    assert_eq!(
        page.take(Input::Failed(Purpose::Renewal, Fault::Passing, 9_000)),
        [Report, Failing { may_hand_over: false }, BackOff { failures: 1, pause_ms: 9_000 }]
    );
    page.take(Input::Elapsed(Timer::Retry));
    assert_eq!(page.answer(Purpose::Renewal), [Adopt, Finish]);
    assert_eq!(page.take(Input::Finished), [Recovered, Confirm, Finish]);
}

#[test]
fn no_answer_for_another_user_stream_or_key_is_adopted() {
    for purpose in [Purpose::Renewal, Purpose::User, Purpose::Act, Purpose::Stream, Purpose::Probe] {
        let outputs = |admission| Page::renewing().take(Input::Answered(purpose, admission));
        assert_eq!(outputs(Admission::OtherUser), [Refuse(Refusal::OtherUser)]);
        assert_eq!(outputs(Admission::RolledBack), [Refuse(Refusal::RolledBack)]);
        assert_eq!(outputs(Admission::OtherStream), [Confirm, Refuse(Refusal::OtherStream)]);
    }
}

#[test]
fn a_final_refusal_halts_once_and_ends_every_wait() {
    for (fault, halt) in [(Fault::Final, Halt), (Fault::UserChanged, HaltForOtherUser)] {
        let mut page = Page::renewing();
        assert_eq!(page.fail(Purpose::Act, fault), [halt, Abandon]);
        assert_eq!(page.answer(Purpose::Renewal), [Refuse(Refusal::Closed)]);
        assert_eq!(page.fail(Purpose::Renewal, fault), [Abandon]);
        assert_eq!(page.take(Input::RenewalWanted), [Abandon]);
        assert_eq!(page.take(Input::Elapsed(Timer::Rights)), []);
    }
}

#[test]
fn a_closed_client_stores_nothing_but_still_learns_the_cause() {
    let mut page = Page::renewing();
    page.fail(Purpose::Renewal, Fault::Passing);
    assert_eq!(page.connect(Connection::Closed), [Abandon]);
    assert_eq!(page.answer(Purpose::User), [Refuse(Refusal::Closed)]);
    assert_eq!(page.fail(Purpose::Act, Fault::SignedOut), []);
    assert_eq!(page.fail(Purpose::Cause, Fault::Final), [Halt]);
    assert_eq!(page.take(Input::Elapsed(Timer::Rights)), []);
    assert_eq!(page.connect(Connection::Open), [NEXT_CHECK]);
}

#[test]
fn a_401_for_a_cookie_pauses_all_tabs_and_holds_changes_until_a_renewal() {
    let mut page = Page::new();
    assert_eq!(
        page.fail(Purpose::Rights, Fault::SignedOut),
        [SUSPEND_ALL, ASK_FOR_GRANT, Hold, NEXT_CHECK, ReplaceGrant]
    );
    assert_eq!(page.fail(Purpose::Renewal, Fault::SignedOut)[..3], [SUSPEND_ALL, NoteRefusal, Report]);
    assert_eq!(page.answer(Purpose::User), [Adopt]);
    page.take(Input::Elapsed(Timer::Retry));
    page.answer(Purpose::Renewal);
    page.take(Input::Finished);
    assert!(!page.permits(Purpose::Act));
    assert_eq!(page.take(Input::Finished), [Renewed]);
    assert!(page.permits(Purpose::Act));
}

#[test]
fn a_401_holds_nothing_in_a_page_that_knows_its_user() {
    let mut page = Page::new();
    page.now.can_hold = false;
    assert_eq!(page.fail(Purpose::Act, Fault::SignedOut), [SUSPEND_ALL]);
    page.now.has_token = true;
    assert_eq!(page.fail(Purpose::Probe, Fault::SignedOut), [SUSPEND_OWN, Report]);
    assert!(page.permits(Purpose::Act));
}

#[test]
fn an_answer_from_before_a_401_confirms_nothing() {
    for is_adopted in [false, true] {
        let mut page = Page::renewing();
        page.answer(Purpose::Renewal);
        if is_adopted {
            page.take(Input::Finished);
        }
        assert_eq!(page.fail(Purpose::LookUp, Fault::SignedOut), [SUSPEND_ALL, Hold]);
        assert_eq!(page.take(Input::Finished), [ASK_FOR_GRANT]);
        assert!(!page.permits(Purpose::Act));
    }
}

#[test]
fn an_outage_for_another_user_ends_only_an_unconfirmed_page() {
    let mut page = Page::new();
    assert_eq!(page.fail(Purpose::User, Fault::OtherUserUnserved), []);
    page.take(Input::StartedUnconfirmed);
    assert_eq!(page.fail(Purpose::User, Fault::OtherUserUnserved), [HaltForOtherUser, Abandon]);
}

#[test]
fn only_a_confirmed_leader_that_is_not_asking_checks_its_rights() {
    let check = |change: fn(&mut Page)| {
        let mut page = Page::new();
        change(&mut page);
        page.take(Input::Elapsed(Timer::Rights))
    };
    assert_eq!(check(|_| ()), [Ask(Purpose::Rights)]);
    assert_eq!(check(|page| drop(page.connect(Connection::Waiting))), [Ask(Purpose::Rights)]);
    assert_eq!(check(|page| page.now.leads = false), [NEXT_CHECK]);
    assert_eq!(check(|page| page.now.can_check = false), [NEXT_CHECK]);
    assert_eq!(check(|page| drop(page.take(Input::RenewalWanted))), [NEXT_CHECK]);
    assert_eq!(check(|page| drop(page.take(Input::StartedUnconfirmed))), [NEXT_CHECK]);
}

#[test]
fn a_check_replaces_the_grant_only_after_a_change_or_a_refusal() {
    let mut page = Page::new();
    let mut check = |is_current, has_new_orders| page.take(Input::Checked { is_current, has_new_orders });
    assert_eq!(check(true, false), [NEXT_CHECK]);
    assert_eq!(check(true, true), [NEXT_CHECK, Ask(Purpose::User)]);
    assert_eq!(check(false, true), [NEXT_CHECK, ReplaceGrant]);
    assert_eq!(page.fail(Purpose::Rights, Fault::Final), [NEXT_CHECK, ReplaceGrant]);
    assert_eq!(page.take(Input::Failed(Purpose::Rights, Fault::Passing, 90_000)), [Wait(Timer::Rights, 90_000)]);
}

#[test]
fn a_silent_provider_leads_to_questions_until_it_is_heard() {
    let (mut page, again) = (Page::new(), Wait(Timer::Stream, 40_000));
    assert_eq!(page.connect(Connection::Connecting), [Wait(Timer::Stream, 20_000)]);
    assert_eq!(page.connect(Connection::Waiting), []);
    assert_eq!(page.take(Input::Elapsed(Timer::Stream)), [again, Ask(Purpose::Stream)]);
    assert_eq!(page.fail(Purpose::Stream, Fault::NoReply), [HaltIfDeleted]);
    assert_eq!(page.take(Input::Elapsed(Timer::Rights)), [NEXT_CHECK]);
    page.take(Input::RenewalWanted);
    assert_eq!(page.take(Input::Elapsed(Timer::Stream)), [again, AskNodes]);
    assert_eq!(page.take(Input::StreamDoubted), [Ask(Purpose::Stream)]);
    page.now.has_endpoint = false;
    assert_eq!(page.take(Input::Elapsed(Timer::Stream)), [again, HaltIfDeleted]);
    page.connect(Connection::Open);
    assert_eq!(page.take(Input::Elapsed(Timer::Stream)), []);
}

#[test]
fn a_follower_whose_token_fails_asks_its_leader() {
    let mut page = Page::renewing();
    (page.now.has_token, page.now.leads) = (true, false);
    assert_eq!(page.fail(Purpose::LookUp, Fault::NoReply), [LookUpByLeader]);
    assert_eq!(page.fail(Purpose::LookUp, Fault::Passing), []);
    assert_eq!(page.take(Input::Failed(Purpose::LookUp, Fault::SignedOut, 1_000)), [SUSPEND_OWN]);
    assert_eq!(page.fail(Purpose::Renewal, Fault::SignedOut), [SUSPEND_OWN, Report, RenewByLeader]);
    assert_eq!(page.take(Input::Relayed(false)), [FAILING, BackOff { failures: 0, pause_ms: 0 }]);
    page.take(Input::Elapsed(Timer::Retry));
    page.fail(Purpose::Renewal, Fault::NoReply);
    assert_eq!(page.take(Input::Relayed(true)), [Recovered, Renewed]);
    page.take(Input::StartedUnconfirmed);
    assert_eq!(page.fail(Purpose::LookUp, Fault::NoReply), []);
}

#[test]
fn a_look_up_leaves_the_end_of_the_client_to_a_renewal() {
    let look_up = |admission| Page::new().take(Input::Answered(Purpose::LookUp, admission));
    assert_eq!(look_up(Admission::RolledBack), []);
    assert_eq!(look_up(Admission::OtherUser), [ASK_FOR_GRANT]);
    assert_eq!(look_up(Admission::OtherStream), [ASK_FOR_GRANT, Refuse(Refusal::OtherStream)]);
    assert_eq!(Page::new().fail(Purpose::LookUp, Fault::Final), [ASK_FOR_GRANT]);
}

#[test]
fn a_step_of_the_providers_clock_is_put_to_the_owner_once() {
    let mut page = Page::new();
    let mut set = |provider_offset_ms| {
        page.now.clocks = Some(Clocks { provider_offset_ms, owner_offset_ms: Some(0) });
        let outputs = page.take(Input::Changed);
        page.answer(Purpose::Renewal);
        page.take(Input::Finished);
        page.take(Input::Finished);
        outputs == [ASK_FOR_GRANT]
    };
    assert_eq!([0, -30_000, -31_000, -40_000, 0].map(&mut set), [false, false, true, false, false]);
}

#[test]
fn a_failure_is_classified_by_its_code() {
    let of = |code| Fault::of(code, false, true, false);
    assert_eq!(of("client/access-denied"), Fault::SignedOut);
    assert_eq!(Fault::of("client/access-denied", true, true, false), Fault::Final);
    assert_eq!(of("client/access-unreachable"), Fault::Passing);
    assert_eq!(Fault::of("client/access-unreachable", false, false, false), Fault::NoReply);
    assert_eq!(Fault::of("client/access-unreachable", false, true, true), Fault::OtherUserUnserved);
    assert_eq!(of("client/user-changed"), Fault::UserChanged);
    assert_eq!(
        ["client/stream-changed", "client/stream-deleted", "client/changes-disputed"].map(of),
        [Fault::Final; 3]
    );
    assert_eq!(of("client/stream-rolled-back"), Fault::Passing);
}
