//! Range reads: a subscription takes its frames from HTTP pages, and then joins the live stream.
//!
//! ```text
//! far behind, refused cursor, or a start that CIP-39 lacks ─▶ pages ─▶ head ─▶ OpenSubscription at the position
//! the first session is still opening, a standard subscription is new, or one that can skip resumes ─▶ pages ─▶ the same
//! live without a range ─▶ one probe for the head: caught up, far behind, or rolled back
//! ```
//! The frames of a page go through the same queue, verifier and commits as those of a session.

use alloc::boxed::Box;
use alloc::rc::Rc;

use remuda_position::{HeadStart, PositionKey, StreamPoint};
use remuda_session::{ErrorKind, Transport, TransportError};
use remuda_verify::authentic::Authority;
use remuda_verify::fast::FastState;
use remuda_verify::summary::VerifiedSummary;
use remuda_wire::bound::MAX_PROOF_LANES_PER_SUBSCRIPTION;
use remuda_wire::grant::Verb;
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, RangeQuery, RangeStart, ResumePoint};
use remuda_wire::request::{OpenSubscriptionRequest, SubscriptionSource};
use remuda_wire::scope::LaneScope;
use remuda_wire::verdict::{ProtocolViolation, Refusal};
use remuda_wire::{Bytes32, Canonical, List, Remedy, VersionOne};

use super::leap::keep_first_link;
use super::{Engine, Output};
use crate::catch_up::{Early, Leap, RangeStep, Reason, Target};
use crate::event::Connection;
use crate::range_read::{RangeAsker, RangeFault, RangeRequest};
use crate::subscription::{Subscription, SubscriptionSpec, SubscriptionState};
use crate::trail::Frame;
use crate::verifier::Verifier;
use crate::work::{Told, TooOld, Work};
use crate::{CommandId, Event, Failure, Start};

/// A subscription that lacks more records than this reads ranges.
const FAR_BEHIND: u64 = 2_048;
/// A browser cannot tell a missing route without CORS headers from a lost connection. This many failures decide it.
const FAILURES_OF_MISSING_ROUTE: u32 = 4;

const UNAUTHORIZED: RangeFault = RangeFault::Transport(TransportError::Http { status: 401 });

/// What the engine knows of its provider's range reads.
#[derive(Debug, Default)]
pub(super) struct RangeSupport {
    is_enabled: bool,
    reads_early: bool,
    has_served: bool,
    /// The session in which the route was missing.
    missing_in: Option<u64>,
}

impl Engine {
    /// Lets the engine emit [`Output::ReadRange`]. Without it, only the CIP-39 transports are used.
    pub const fn enable_range_reads(&mut self) {
        self.ranges.is_enabled = true;
    }

    /// Lets subscriptions read ranges while the first session opens. It suits a provider that is known to serve them.
    pub const fn enable_early_reads(&mut self) {
        self.ranges.reads_early = true;
    }

    /// Reads one page for the application, and answers with [`Event::Range`]. The page is not verified.
    pub fn read_range(&mut self, id: CommandId, query: RangeQuery, now_ms: u64) {
        if self.has_ranges(&query.scope) {
            self.expect_page(id, &query.scope);
            self.request_range(RangeAsker::Command(id), query, now_ms);
        } else {
            self.tell(Event::Range { id, outcome: Err(RangeFault::Unsupported.into()) });
        }
    }

    /// Takes the answer to an [`Output::ReadRange`].
    pub fn handle_range(&mut self, asker: RangeAsker, answer: Result<&[u8], RangeFault>, now_ms: u64) {
        self.handle_ranges(&[(asker, answer)], now_ms);
    }

    /// As [`Self::handle_range`], for answers that have arrived together. One transaction can then store them all.
    pub fn handle_ranges(&mut self, answers: &[(RangeAsker, Result<&[u8], RangeFault>)], now_ms: u64) {
        // An honest provider serves nothing under a grant that has run out.
        let is_granted = self.is_granted(now_ms);
        self.handle_channel(now_ms);
        for (asker, answer) in answers {
            self.take_range(*asker, if is_granted { *answer } else { Err(UNAUTHORIZED) }, now_ms);
        }
        self.handle_channel(now_ms);
        self.open_due(now_ms);
    }

    fn take_range(&mut self, asker: RangeAsker, answer: Result<&[u8], RangeFault>, now_ms: u64) {
        if answer == Err(UNAUTHORIZED) {
            // The request's time may be wrong, and a chain read brings the provider's time.
            self.read_chain();
            // On long-poll there may be no open request that a revocation would end.
            let is_polling = self.connection == Connection::Open { transport: Transport::LongPoll };
            if is_polling && self.config.renews_grant && !self.renewal.is_asked() {
                self.renew_at(now_ms, now_ms);
            }
        }
        let page =
            answer.map(|bytes| RangePage::from_bytes(bytes).map_err(|error| Failure::from(Refusal::from(error))));
        self.ranges.has_served |= matches!(page, Ok(Ok(_)));
        let id = match asker {
            RangeAsker::Reader(id) | RangeAsker::Probe(id) => id,
            RangeAsker::Recording => return,
            RangeAsker::Command(id) => {
                self.record_page(id, answer.ok().filter(|_| matches!(page, Ok(Ok(_)))));
                let outcome = page.unwrap_or_else(|fault| Err(self.range_failure(fault))).map(Rc::new);
                return self.tell(Event::Range { id, outcome });
            }
        };
        let Some(&key) = self.routes.get(&id) else {
            return self.settle_rollback(PositionKey(id), answer.unwrap_or_default(), now_ms);
        };
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return };
        // A recorded subscription keeps its id from one session to the next.
        if subscription.catch_up.is_reading != matches!(asker, RangeAsker::Reader(_)) {
            return;
        }
        match page {
            Ok(Ok(page)) if subscription.catch_up.is_reading => {
                subscription.catch_up.failures = 0;
                if let Err(failure) = self.queue_page(key, id, page, now_ms) {
                    self.work.push_back(Work::Ended(id, failure));
                }
            }
            Ok(Ok(page)) => self.probed(key, id, &page, now_ms),
            // Something else answers at this address.
            Ok(Err(_)) if !self.ranges.has_served => self.range_failed(key, id, RangeFault::Unsupported, now_ms),
            Ok(Err(failure)) => self.work.push_back(Work::Ended(id, failure)),
            Err(fault) => self.range_failed(key, id, fault, now_ms),
        }
    }

    pub(super) fn has_ranges(&self, scope: &LaneScope) -> bool {
        self.may_read_ranges(scope) && self.ranges.missing_in != Some(self.session_number())
    }

    /// The part of [`Self::has_ranges`] that the provider has no say in.
    pub(super) fn may_read_ranges(&self, scope: &LaneScope) -> bool {
        self.ranges.is_enabled
            && scope.lanes().is_none_or(|lanes| lanes.len() <= MAX_PROOF_LANES_PER_SUBSCRIPTION)
            && self.config.grant.verbs.contains(Verb::Replay)
    }

    /// The session that is open. An early read belongs to the first one.
    fn session_number(&self) -> u64 {
        self.sessions.max(1)
    }

    /// Whether a subscription reads ranges while the first session opens. Its first records then come four round trips sooner.
    pub(super) fn can_read_early(&self, key: &PositionKey, it: &Subscription) -> bool {
        self.ranges.reads_early
            && self.sessions == 0
            && self.connection == Connection::Connecting
            && !self.channel.is_closed()
            && it.catch_up.early == Early::Untried
            && it.spec.has_ranges()
            && !it.is_internal()
            && !it.is_transient
            && self.recorder.as_ref().is_none_or(|(recorded, _)| recorded != key)
            && self.has_ranges(&it.spec.scope())
            && self.config.grant.lane_scope.allows_all(&it.spec.scope())
    }

    pub(super) fn request_range(&mut self, asker: RangeAsker, query: RangeQuery, now_ms: u64) {
        let (grant, time_ms) = (self.config.grant.clone(), self.clock.provider_ms(now_ms));
        let (may_skip, wants_predecessors) = match asker {
            RangeAsker::Reader(id) => {
                let reader = self.routes.get(&id).and_then(|key| self.subscriptions.get(key));
                reader.map_or((false, false), |it| (it.catch_up.may_skip, it.catch_up.wants_predecessors))
            }
            RangeAsker::Command(_) => {
                (self.keys.authority.is_some(), matches!(query.start, RangeStart::Continue(_)) && query.until.is_some())
            }
            RangeAsker::Probe(id) => (false, self.subscriptions.contains_key(&PositionKey(id))),
            RangeAsker::Recording => (false, false),
        };
        let request = Box::new(RangeRequest { query, grant, time_ms, may_skip, wants_predecessors });
        self.outputs.push_back(Output::ReadRange { asker, request });
    }

    /// Where a subscription that opens now starts its range. `None` means that it opens in the session.
    pub(super) fn range_start(&mut self, key: PositionKey, now_ms: u64) -> Result<Option<RangeStart>, Failure> {
        let is_recorded = self.recorder_of(&key).is_some();
        let Some(subscription) = self.subscriptions.get(&key).filter(|it| it.spec.has_ranges()) else {
            return Ok(None);
        };
        let Subscription { boundary, catch_up, start, spec, .. } = subscription;
        let has_ranges = self.has_ranges(&spec.scope());
        // The session refuses a lane outside the grant, and that refusal renews the grant.
        let is_denied = !self.config.grant.lane_scope.allows_all(&spec.scope());
        if is_denied || catch_up.joined.is_some_and(|(session, _)| session == self.sessions) {
            return Ok(None);
        }
        if catch_up.reason == Reason::Leap && has_ranges {
            return self.leap(key).map_or_else(|| self.range_start(key, now_ms), |start| Ok(Some(start)));
        }
        let is_new = boundary.revision().is_none();
        let may_leap = subscription.leap_count().is_some();
        if is_new && *start != Start::default_of(spec) {
            return match start {
                _ if !has_ranges => Err(RangeFault::Unsupported.into()),
                Start::First => Ok(Some(RangeStart::First)),
                Start::Now => Ok(Some(RangeStart::Last(0))),
                Start::Last(count) => Ok(Some(RangeStart::Last(*count))),
            };
        }
        Ok(match catch_up.reason {
            _ if !has_ranges => None,
            Reason::Skipped => None,
            Reason::Speed | Reason::Position if !is_new || !spec.is_fast() => Some(resume(subscription)),
            _ if !self.in_session && (!is_new || !spec.is_fast()) => Some(resume(subscription)),
            // The session would push the history one message at a time, until a probe has found the backlog.
            _ if is_new && !spec.is_fast() && !subscription.is_internal() && !is_recorded => Some(resume(subscription)),
            _ if boundary.is_unanchored() => Some(resume(subscription)),
            _ if is_new && subscription.is_internal() => self.outbox.search_start(&spec.scope()),
            // A position at the head lets a reader resume even if it leaves before the next batch.
            _ if is_new && spec.is_fast() && !subscription.is_transient && !is_recorded => Some(RangeStart::Last(0)),
            _ if !is_new
                && (may_leap || self.wants_feed(&key) || self.resumes_with_skips(&key, subscription, now_ms)) =>
            {
                let start = resume(subscription);
                // With this reason, the session takes over if the request fails.
                if let Some(subscription) = self.subscriptions.get_mut(&key) {
                    subscription.catch_up.reason = Reason::Speed;
                }
                Some(start)
            }
            _ => None,
        })
    }

    /// Requests a page for a subscription whose verifier is open under `id`.
    pub(super) fn request_page(&mut self, key: PositionKey, id: Bytes32, start: RangeStart, now_ms: u64) {
        let dates_floors = self.subscriptions.get(&key).is_some_and(|it| self.dates_floors(it));
        let can_skip = self.subscriptions.get(&key).is_some_and(|it| self.can_skip(&key, it));
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return };
        let scope = subscription.spec.scope();
        let is_last = matches!(start, RangeStart::Last(_));
        // An unconfirmed append needs every transition.
        let needs_all = is_last && self.outbox.first_provisional(|lane| scope.contains(lane)).is_some();
        let from = match &start {
            RangeStart::Resume(position) => Some(position.point),
            RangeStart::Continue(point) => Some(*point),
            RangeStart::First | RangeStart::Last(_) => None,
        };
        let catch_up = &mut subscription.catch_up;
        catch_up.heard_head = self.heard_head;
        if self.sessions == 0 {
            catch_up.early = Early::Reading;
        }
        (catch_up.is_reading, catch_up.expects_genesis) =
            (true, start == RangeStart::First && subscription.spec.is_fast());
        catch_up.may_skip = can_skip && !needs_all && !catch_up.reads_whole;
        let has_lane_chains = !subscription.spec.is_fast() && scope.lanes().is_some_and(|lanes| lanes.len() > 1);
        catch_up.wants_tails = self.keys.floors.has_predecessors && is_last && has_lane_chains;
        catch_up.wants_predecessors = if is_last { catch_up.wants_tails } else { dates_floors };
        let max_bytes = catch_up.ask(from, now_ms);
        let query = RangeQuery { version: VersionOne, scope, start, until: None, max_bytes };
        self.request_range(RangeAsker::Reader(id), query, now_ms);
    }

    fn queue_page(&mut self, key: PositionKey, id: Bytes32, page: RangePage, now_ms: u64) -> Result<(), Failure> {
        if page.end == RangeEnd::Diverged {
            return Err(diverged(self.subscriptions.get(&key).is_some_and(|it| it.spec.is_fast())));
        }
        self.hear_of(page.head);
        if self.refuses_leap(key, &page, now_ms) {
            return Ok(());
        }
        let leaps = self.leaps_after(&key, &page);
        let provider_key = self.keys.stream().map_or(Bytes32::ZERO, |stream| stream.provider_signing_key.0);
        let predecessors = self.keys.floors.predecessors(&page, &self.config.stream_id, &provider_key);
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return Ok(()) };
        let (catch_up, is_fast) = (&mut subscription.catch_up, subscription.spec.is_fast());
        catch_up.arrived(now_ms);
        catch_up.is_ending = leaps || matches!(page.end, RangeEnd::Done | RangeEnd::Head(_));
        let is_last = catch_up.asked_from.is_none() && !catch_up.expects_genesis;
        let (may_skip, wants_predecessors) = (catch_up.may_skip, catch_up.wants_predecessors);
        let mut tails = None;
        if let (Some(Verifier::Standard(verifier)), true) = (&mut subscription.verifier, catch_up.wants_tails) {
            verifier.start_after(&predecessors);
            subscription.trail.note(&predecessors);
            tails = Some(verifier.state().clone());
        }
        // A fast stream always has a signed object to start after. Without one, the session could start anywhere.
        let has_checkpoint = page.entries.iter().any(|entry| matches!(entry, RangeEntry::Checkpoint(_)));
        if is_fast && is_last && page.end == RangeEnd::Done && !has_checkpoint {
            return Err(Refusal::from(ProtocolViolation::UnexpectedFrame).into());
        }
        if catch_up.expects_genesis {
            match page.entries.first() {
                Some(RangeEntry::Transition(first)) if first.previous_lineage.is_none() => {
                    subscription.boundary.begin_at_genesis();
                }
                _ => return Err(Refusal::from(ProtocolViolation::EpochWithoutTransition).into()),
            }
        }
        let step = |step| Work::Range(id, Box::new(step));
        if let RangeEnd::More(next) = page.end {
            if page.entries.is_empty() || Some(next) <= catch_up.asked_from {
                return Err(Refusal::from(ProtocolViolation::RecordOrder).into());
            }
            self.work.extend((!leaps).then(|| step(RangeStep::Next(next))));
        }
        let mut summary = None;
        let mut entries = page.entries.into_vec();
        if leaps {
            keep_first_link(&mut entries);
        }
        for entry in entries {
            self.work.push_back(match entry {
                RangeEntry::Record(mut record) => {
                    record.subscription_id = id;
                    Work::Delivery(Rc::new(record))
                }
                RangeEntry::Checkpoint(mut frame) if is_fast => {
                    frame.subscription_id = id;
                    Work::Checkpoint(Box::new(frame))
                }
                RangeEntry::Transition(transition) if is_fast => Work::Adopt(id, Rc::new(transition)),
                RangeEntry::Predecessor(_) if wants_predecessors => continue,
                RangeEntry::Summary(proof) if may_skip => {
                    // The first jump reports a failure, after the batches before it.
                    let verify = |key| VerifiedSummary::verify(&key, &self.config.stream_id, proof).ok();
                    summary = self.keys.authority.and_then(verify).map(Rc::new);
                    continue;
                }
                RangeEntry::Jump(to) if may_skip => step(RangeStep::Jump(summary.clone(), to)),
                _ => return Err(Refusal::from(ProtocolViolation::UnexpectedFrame).into()),
            });
        }
        match page.end {
            RangeEnd::More(_) if leaps => self.work.push_back(step(RangeStep::Leap)),
            RangeEnd::More(_) | RangeEnd::Diverged => {}
            RangeEnd::Done => self.work.push_back(step(RangeStep::Join(page.head))),
            RangeEnd::Head(latest) => {
                self.work.extend([RangeStep::Head(latest, tails), RangeStep::Join(page.head)].map(step))
            }
            RangeEnd::Floor(anchor) => {
                // The details of a refusal are the anchor without its tag.
                let details = anchor.to_bytes().split_off(1);
                let failure = Failure::new(ErrorKind::CursorTooOld.code(), Remedy::ReEnterAtBoundary, "");
                let predecessors = wants_predecessors.then_some(predecessors);
                self.work.push_back(Work::TooOld(id, Box::new(TooOld { predecessors, anchor, details, failure })));
            }
        }
        Ok(())
    }

    /// Performs a step once the frames before it are applied.
    pub(super) fn apply_range(
        &mut self,
        key: PositionKey,
        id: Bytes32,
        step: RangeStep,
        now_ms: u64,
    ) -> Result<(), Failure> {
        let (session, wants_feed) = (self.session_number(), self.wants_feed(&key));
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return Ok(()) };
        match step {
            RangeStep::Next(point) => self.request_page(key, id, RangeStart::Continue(point), now_ms),
            RangeStep::Jump(summary, to) => self.jump(key, id, summary.as_deref(), to, now_ms)?,
            RangeStep::Pass(span) => self.pass_span(key, span)?,
            RangeStep::Leap => self.prepare_leap(key, now_ms),
            RangeStep::Head(latest, tails) => {
                let authority =
                    Authority { context: &self.config.context, stream_id: &self.config.stream_id, keys: &self.keys };
                let latest = match authority.authenticate_held(latest) {
                    Ok(latest) => latest,
                    Err(error) => {
                        subscription.trail.push(Frame::Lone(latest));
                        return Err(self.prove(&key, Refusal::from(error).into()));
                    }
                };
                subscription.trail.note(&[*latest]);
                let start =
                    HeadStart::new(latest, subscription.spec.scope(), subscription.spec.is_fast()).with_tails(tails);
                if subscription.start == Start::First || subscription.boundary.revision().is_some() {
                    return Err(Refusal::from(ProtocolViolation::UnexpectedFrame).into());
                }
                self.admit(key, start, Told::Started)?;
            }
            RangeStep::Join(head) => {
                // Without a position, the session starts in the epoch of `head`. Signed transitions must lead there.
                let is_at_genesis = subscription.start == Start::First && subscription.boundary.revision().is_none();
                if matches!(&subscription.verifier, Some(Verifier::Fast(verifier))
                    if is_at_genesis && verifier.state().broker_epoch != Some(head.broker_epoch))
                {
                    return Err(Refusal::from(ProtocolViolation::EpochWithoutTransition).into());
                }
                if let Some(passed) = subscription.passed.take_if(|_| !wants_feed) {
                    self.work.push_front(Work::Range(id, Box::new(RangeStep::Join(head))));
                    self.write(key, passed.passage.into_admission(), passed.told);
                    return Ok(());
                }
                subscription.catch_up.joined_tail = match &subscription.verifier {
                    Some(Verifier::Fast(verifier)) => verifier.state().tail,
                    _ => None,
                };
                if subscription.planned().revision().is_none() && !subscription.spec.is_fast() {
                    // The lanes have no record, so every later opening must begin with their first ones.
                    subscription.start = Start::First;
                }
                (subscription.catch_up.joined, subscription.catch_up.reason) = (Some((session, head)), Reason::None);
                if !self.await_feed(key, head) {
                    self.switch_source(key, now_ms);
                }
            }
        }
        Ok(())
    }

    /// Switches a subscription to range reads. False if it has none, or if they did not help before.
    pub(super) fn catch_up(&mut self, key: PositionKey, reason: Reason, now_ms: u64) -> bool {
        let has_ranges = self.subscriptions.get(&key).is_some_and(|it| self.has_ranges(&it.spec.scope()));
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return false };
        let position = subscription.boundary.end();
        if !has_ranges || !subscription.catch_up.begin_round(self.sessions, position) {
            return false;
        }
        (subscription.catch_up.reason, subscription.catch_up.joined) = (reason, None);
        self.switch_source(key, now_ms);
        true
    }

    /// Ends the current range or session subscription, and opens the next at once.
    pub(super) fn switch_source(&mut self, key: PositionKey, now_ms: u64) {
        if let Some(recorder) = self.recorder_of(&key) {
            recorder.switch();
        }
        let left = self.detach(key);
        if let Some(subscription) = self.subscriptions.get_mut(&key) {
            // Records that waited come again, so no transition withdraws them.
            subscription.discarded = 0;
            subscription.state = SubscriptionState::Due { attempt: 0, at_ms: now_ms };
        }
        self.close_at_provider([left], now_ms);
        self.tell(Event::StatusChanged);
    }

    /// A subscription is live in the session. Unless a range has just told it the head, it asks.
    pub(super) fn went_live(&mut self, key: PositionKey, now_ms: u64) {
        self.ask_for_claims(&key, now_ms);
        let Some(it) = self.subscriptions.get_mut(&key) else { return };
        it.is_newcomer = false;
        it.catch_up.reads_whole = false;
        it.catch_up.leap = Leap::Refused;
        it.catch_up.reason = Reason::None;
        let wants_head = it.catch_up.target == Target::Pending && !it.is_internal() && !it.is_transient;
        if it.spec.has_ranges() && (wants_head || it.catch_up.lacks_cursor) {
            it.catch_up.probe_at_ms = Some(now_ms);
            self.probe_due(now_ms);
        }
    }

    /// Sends the probes whose time has come.
    pub(super) fn probe_due(&mut self, now_ms: u64) {
        let is_due = |it: &Subscription| it.catch_up.probe_at_ms.is_some_and(|at_ms| at_ms <= now_ms);
        while let Some((key, scope)) = self.subscriptions.pick(|it| is_due(it).then(|| it.spec.scope())) {
            let has_ranges = self.has_ranges(&scope);
            let Some(it) = self.subscriptions.get_mut(&key) else { return };
            it.catch_up.probe_at_ms = None;
            let start = it.boundary.point().map_or_else(|| resume(it), RangeStart::Continue);
            if let Some(id) = it.subscription_id.filter(|_| has_ranges) {
                let query = RangeQuery { version: VersionOne, scope, start, until: None, max_bytes: 0 };
                self.request_range(RangeAsker::Probe(id), query, now_ms);
            } else {
                it.catch_up.target = Target::Unknown;
                self.tell(Event::StatusChanged);
            }
        }
    }

    fn probed(&mut self, key: PositionKey, id: Bytes32, page: &RangePage, now_ms: u64) {
        let is_recorded = self.recorder_of(&key).is_some();
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return };
        subscription.catch_up.failures = 0;
        subscription.catch_up.target = Target::At(page.head);
        let has_position = subscription.boundary.revision().is_some() || !subscription.spec.is_fast();
        if is_recorded && !subscription.catch_up.lacks_cursor {
            // A recording stays in the session, where a second history arrives with its signatures.
            if page.end == RangeEnd::Diverged {
                subscription.catch_up.target = Target::Unknown;
            }
        } else if page.end == RangeEnd::Diverged {
            self.work.push_back(Work::Ended(id, diverged(subscription.spec.is_fast())));
        } else if subscription.catch_up.lacks_cursor && page.head.next_sequence > 0 {
            self.catch_up(key, Reason::Position, now_ms);
        } else if has_position && page.backlog > FAR_BEHIND {
            self.catch_up(key, Reason::Speed, now_ms);
        }
        self.tell(Event::StatusChanged);
    }

    /// The provider of an owner's stream has range reads, so its refusal can be tried again.
    fn range_failure(&self, fault: RangeFault) -> Failure {
        match fault {
            RangeFault::Unsupported if self.keys.owner.is_some() => RangeFault::Transport(TransportError::Other),
            _ => fault,
        }
        .into()
    }

    fn range_failed(&mut self, key: PositionKey, id: Bytes32, fault: RangeFault, now_ms: u64) {
        let (jitter, session) = (self.jitter(), self.session_number());
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return };
        let is_optional =
            subscription.boundary.revision().is_none() && subscription.start == Start::default_of(&subscription.spec);
        let catch_up = &mut subscription.catch_up;
        catch_up.failures = catch_up.failures.saturating_add(1);
        let seems_missing = fault == RangeFault::Transport(TransportError::Offline)
            && !self.ranges.has_served
            && catch_up.failures >= FAILURES_OF_MISSING_ROUTE;
        let is_missing = fault == RangeFault::Unsupported || seems_missing;
        let is_given_up = is_missing && self.keys.owner.is_none();
        if is_given_up {
            self.ranges.missing_in = Some(session);
        }
        // A proxy may block the route for good. Nothing that works without the route waits for it then.
        let may_be_blocked = is_given_up || is_missing && !self.ranges.has_served;
        if !catch_up.is_reading && may_be_blocked {
            catch_up.target = Target::Unknown;
            self.tell(Event::StatusChanged);
        } else if !catch_up.is_reading {
            catch_up.probe_at_ms = Some(now_ms.saturating_add(self.backoff.delay_ms(catch_up.failures, jitter)));
        } else if catch_up.early == Early::Reading {
            // The session knows what to do about a refused grant or a missing route.
            self.switch_source(key, now_ms);
        } else if is_given_up
            || catch_up.reason == Reason::Speed
            || if subscription.is_internal() { may_be_blocked } else { is_optional }
        {
            subscription.catch_up.reason = Reason::Skipped;
            self.switch_source(key, now_ms);
        } else {
            self.work.push_back(Work::Ended(id, self.range_failure(fault)));
        }
    }
}

/// Adjusts the verifier and the request of a subscription that opens where no cursor names: at the start of an epoch or
/// of a standard stream. `is_hosted` says that the provider is known to be Remuda's.
pub(super) fn prepare(
    subscription: &mut Subscription,
    request: &mut OpenSubscriptionRequest,
    range: Option<&RangeStart>,
    session: u64,
    is_hosted: bool,
) {
    let Subscription { boundary, catch_up, verifier, .. } = subscription;
    let joined = catch_up.joined.take().filter(|(joined_in, _)| *joined_in == session).map(|(_, head)| head);
    catch_up.target = joined.map_or(Target::Pending, Target::At);
    // Remuda's provider signs a floor instead of skipping expired records. CIP-39 does not require that of others.
    let is_from_start = range.map_or(is_hosted || joined.is_some(), |start| !matches!(start, RangeStart::Last(_)));
    if let Some(Verifier::Standard(verifier)) = verifier {
        if is_from_start && boundary.revision().is_none() {
            verifier.start_at_genesis();
        }
    }
    let (Some(Verifier::Fast(verifier)), SubscriptionSource::Fast(source)) = (verifier, &mut request.source) else {
        return;
    };
    let broker_epoch = match (range, joined) {
        (Some(RangeStart::Resume(ResumePoint { point, .. }) | RangeStart::Continue(point)), _)
            if source.after.is_none() =>
        {
            point.broker_epoch
        }
        // The session takes no cursor from before the previous epoch (§12.2.2).
        (None, Some(head))
            if source.after.is_none_or(|after| after.broker_epoch.saturating_add(1) < head.broker_epoch) =>
        {
            (source.after, catch_up.lacks_cursor) = (None, true);
            boundary.broker_epoch().unwrap_or(head.broker_epoch)
        }
        _ => return,
    };
    let tail = boundary.tail().or(catch_up.joined_tail.filter(|_| range.is_none()));
    verifier.restart(FastState {
        broker_epoch: Some(broker_epoch),
        next_sequence: Some(0),
        tail,
        ..FastState::default()
    });
}

/// The range after a subscription's cursor. As in a session, the transitions after its last checkpoint come again.
pub(super) fn resume(Subscription { boundary, .. }: &Subscription) -> RangeStart {
    let point = boundary.checkpoint().map(StreamPoint::from).or(boundary.end()).unwrap_or(StreamPoint::START);
    // Only a scope of more lanes than a range may have exceeds the list.
    List::new(boundary.receipt_tails())
        .map_or(RangeStart::Continue(point), |tails| RangeStart::Resume(ResumePoint { point, tails }))
}

/// A fast stream's session refuses such a position too, so the code is the same there.
fn diverged(is_fast: bool) -> Failure {
    let failure = Failure::rolled_back();
    if is_fast {
        Failure { code: ErrorKind::NotCheckpointBoundary.code().into(), ..failure }
    } else {
        failure
    }
}

impl SubscriptionSpec {
    /// Groups and their dead letters have no range reads.
    pub(super) const fn has_ranges(&self) -> bool {
        !matches!(self, Self::Group(_) | Self::DeadLetters(_))
    }
}
