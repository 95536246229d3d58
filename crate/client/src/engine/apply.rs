//! Frames become evidence, evidence becomes durable. Nothing is half applied: a refusal drops what waits and leaves F.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use remuda_position::{Admission, Committed, Evidence, PositionKey, StoreError, StreamPoint};
use remuda_session::ErrorKind;
use remuda_verify::authentic::KeySource;
use remuda_verify::response::ResponseVerifier;
use remuda_verify::signature::PublicKey;
use remuda_wire::audit::HeldObject;
use remuda_wire::chain::Purpose;
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::grant::Verb;
use remuda_wire::response::ResponseBody;
use remuda_wire::verdict::Refusal;
use remuda_wire::{Bytes32, Remedy};

use super::{Engine, EngineConfig, Output};
use crate::answer_check::check_answer;
use crate::catch_up::Reason;
use crate::command::{Asker, CommandOutcome, PendingRequest};
use crate::event::{BatchSummary, Connection, Event, FollowedBatch, Hydrated, SegmentSummary, TransitionSummary};
use crate::failure::Failure;
use crate::group::GroupNews;
use crate::outbox::Writer;
use crate::subscription::{Load, Place, Subscription, SubscriptionSpec, SubscriptionState};
use crate::trail::{Frame, Trail};
use crate::verifier::Verifier;
use crate::watermarks::Watermarks;
use crate::work::{Begun, Told, Waiting, Work};
use crate::Start;

/// Records of a standard stream in one commit. Verification pauses during each commit, so a catch-up needs few.
pub(super) const MAX_SEGMENT_RECORDS: usize = 4_096;
/// Re-entries without progress before a failure is for good.
pub(super) const MAX_RE_ENTRIES: u32 = 4;

/// A position, its admission, and the events to emit after the commit.
pub(super) type Move = (PositionKey, Admission, Vec<(Told, u64)>);

impl Engine {
    /// Applies frames in order until one must wait.
    pub(super) fn apply_work(&mut self, now_ms: u64) {
        while let (Waiting::Nothing, Some(work)) = (&self.waiting, self.work.front()) {
            let route = match work.subscription_id() {
                None => None,
                Some(id) => match self.routes.get(&id) {
                    Some(key) => Some((id, *key)),
                    // Of a subscription that has left meanwhile.
                    None => {
                        self.work.pop_front();
                        continue;
                    }
                },
            };
            let subscription = route.and_then(|(_, key)| self.subscriptions.get_mut(&key));
            let overdue = work.lineage().zip(subscription).and_then(|(lineage, it)| it.take_overdue(lineage));
            if let Some(((subscription_id, _), held)) = route.zip(overdue) {
                self.work.push_front(Work::Adopt(subscription_id, held));
                continue;
            }
            let unread = work.served_at().find(|view| !self.keys.knows(view)).cloned();
            if let Some(view) = unread {
                self.read_ahead();
                self.waiting = Waiting::Key { view, retry_at_ms: None };
                return;
            }
            // What it shows of our own appends is written with it, after what is being written of them.
            if self.outbox.is_settling() && work.is_evidence() {
                return;
            }
            self.verify_ahead();
            match (self.work.pop_front(), route) {
                (Some(Work::Answer(answered)), _) => self.judge_answer(answered.0, answered.1, now_ms),
                (Some(Work::Begin(key, beginning)), _) => self.begin(key, *beginning, now_ms),
                (Some(work), Some((id, key))) => {
                    self.record_work(&key, &work);
                    self.ask_for_claims(&key, now_ms);
                    let is_frame =
                        work.is_evidence() || matches!(work, Work::Delivery(_) | Work::Group(..) | Work::TooOld(..));
                    let Err(failure) = self.apply(key, work, now_ms) else { continue };
                    let failure = if is_frame && failure.is_verdict() { self.prove(&key, failure) } else { failure };
                    // The good batches before a bad one are stored first.
                    if self
                        .members_of(key)
                        .iter()
                        .filter_map(|it| self.subscriptions.get(it))
                        .any(Subscription::has_rows)
                    {
                        self.work.push_front(Work::Ended(id, failure));
                        break;
                    }
                    match self.subscriptions.get_mut(&key).and_then(|it| it.passed.take_if(|it| it.passage.has_rows()))
                    {
                        Some(passed) => {
                            self.work.push_front(Work::Ended(id, failure));
                            self.write(key, passed.passage.into_admission(), passed.told);
                        }
                        None => self.subscription_failed(key, failure, now_ms),
                    }
                }
                (Some(_) | None, _) => return,
            }
        }
        if matches!(self.waiting, Waiting::Nothing) && !self.fenced {
            self.commit_passed(now_ms);
            self.tend_feeds(now_ms);
        }
        if self.work.is_empty() {
            self.work_bytes = 0;
        }
    }

    fn apply(&mut self, key: PositionKey, work: Work, now_ms: u64) -> Result<(), Failure> {
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return Ok(()) };
        let Some(verifier) = &mut subscription.verifier else { return Ok(()) };
        match (work, verifier) {
            // Its members have the positions, so each of them must meet the floor.
            (Work::Refused(_, too_old) | Work::TooOld(_, too_old), Verifier::Standard(_)) if subscription.is_feed => {
                Err(too_old.failure)
            }
            (work, Verifier::Group(_)) => self.apply_group(key, work, now_ms),
            (work, Verifier::DeadLetters(_)) => self.apply_dead_letters(key, work),
            (Work::Delivery(delivery), verifier) => {
                subscription.trail.push(Frame::Delivery(Rc::clone(&delivery)));
                let starts_late = subscription.start == Start::First
                    && subscription.boundary.revision().is_none()
                    && self.keys.stream().is_some_and(|stream| stream.purpose == Purpose::Main)
                    && matches!((&*verifier, &delivery.append_receipt),
                        (Verifier::Standard(standard), Some(receipt)) if standard.skips_genesis(receipt));
                verifier.handle_delivery(&delivery, &self.keys)?;
                if starts_late {
                    // CIP-39 lets a provider skip expired records without a floor. A gap item then comes first.
                    subscription.boundary.expect_from(Some(StreamPoint::START));
                }
                subscription.trail.accept();
                if matches!(verifier, Verifier::Fast(_)) && verifier.waiting() > 0 {
                    subscription.unproven_since_ms.get_or_insert(now_ms);
                }
                if let Some(watermark) = &delivery.durable_watermark {
                    subscription.watermark = watermark.last_durable_sequence;
                    subscription.seen.told(watermark, now_ms);
                }
                self.close_segment(key)?;
                if let Some(receipt) = &delivery.append_receipt {
                    self.happened(receipt.committed_at_ms, now_ms);
                }
                Ok(())
            }
            // Frames of fast streams: the session lets none through to a replay, but a transition names no subscription.
            (Work::Checkpoint(_) | Work::Transition(..) | Work::Adopt(..), Verifier::Standard(_))
            | (Work::Group(..), _) => Ok(()),
            (Work::Range(id, step), _) => self.apply_range(key, id, *step, now_ms),
            (Work::Refused(id, too_old), _) => {
                if !self.catch_up(key, Reason::Position, now_ms) {
                    self.work.push_front(Work::TooOld(id, too_old));
                }
                Ok(())
            }
            (Work::Checkpoint(frame), Verifier::Fast(_))
                if core::mem::take(&mut subscription.catch_up.lacks_cursor) && frame.receipt.first_sequence > 0 =>
            {
                if !self.catch_up(key, Reason::Position, now_ms) {
                    self.work.push_front(Work::Checkpoint(frame));
                }
                Ok(())
            }
            (Work::Checkpoint(frame), Verifier::Fast(verifier)) => {
                let before = *verifier.state();
                subscription.trail.push(Frame::Checkpoint((*frame).clone()));
                let batch = verifier.handle_checkpoint(*frame, &self.keys)?;
                let is_replay = subscription.is_transient && subscription.start == Start::First;
                let proof = is_replay.then(|| subscription.trail.proof());
                subscription.trail.accept();
                // A session without a cursor starts anywhere. Only range reads can fill the hole, and they were refused.
                let has_unproven = verifier.waiting() > 0;
                let boundary = subscription.planned();
                let skips = boundary.is_unanchored() && boundary.tail() != Some(batch.receipt().previous_checkpoint);
                let may_read = self.keys.owner.is_some() && self.config.grant.verbs.contains(Verb::Replay);
                if skips && may_read && !subscription.confirms_appends() {
                    return Err(Failure::unexplained_gap());
                }
                (subscription.unproven_since_ms, subscription.is_stalled) = (has_unproven.then_some(now_ms), false);
                let receipt = batch.receipt();
                let followed = subscription.is_transient.then(|| FollowedBatch {
                    after: subscription.boundary.passed(),
                    link: super::follow::link(&batch, before, &subscription.boundary),
                    receipt: **receipt,
                    records: batch.records().to_vec(),
                    proof,
                });
                subscription.seen.verified(receipt.broker_epoch, receipt.last_sequence);
                if self.readings.has_any() {
                    subscription.seen.dated(receipt.committed_at_ms, self.clock.provider_ms(now_ms), now_ms);
                }
                self.happened(receipt.committed_at_ms, now_ms);
                let summary = BatchSummary {
                    checkpoint: receipt.digest(),
                    broker_epoch: receipt.broker_epoch,
                    first_sequence: receipt.first_sequence,
                    last_sequence: receipt.last_sequence,
                    records: batch.records().len(),
                    lane_map_root: batch.lane_map_root(),
                    signing_key: self.keys.key_at(&receipt.served_at).map(PublicKey::bytes),
                    served_at_height: receipt.served_at.height,
                    committed_at_ms: receipt.committed_at_ms,
                    assurance: batch.assurance(),
                };
                let receipt = Box::new((**receipt).clone());
                if !self.passing.repeats(&summary) {
                    self.emit_signed([*receipt]);
                }
                self.recognise_appends(key, &batch, now_ms);
                self.share_batch(key, &batch, &summary, now_ms);
                self.admit_batch(key, batch, summary, receipt, now_ms)?;
                if let Some(batch) = followed {
                    self.tell(Event::Followed { key, batch: Rc::new(batch) });
                }
                self.adopt_reached(key);
                Ok(())
            }
            (Work::Transition(subscription_id, transition), Verifier::Fast(_)) => {
                match subscription.place(&transition) {
                    Place::Now => self.work.push_front(Work::Adopt(subscription_id, transition)),
                    Place::Later => subscription.hold(transition).map_err(Refusal::from)?,
                    Place::Past => {}
                }
                Ok(())
            }
            (Work::Ended(_, failure), _) => self.meet_end(key, failure, now_ms),
            (Work::TooOld(subscription_id, too_old), _) => {
                let failure = self.judge_floor(key, subscription_id, *too_old);
                self.meet_floor(key, failure, now_ms)
            }
            // Of no subscription: taken before this.
            (Work::Answer(..) | Work::Begin(..), _) => Ok(()),
            (Work::Adopt(_, transition), Verifier::Fast(verifier)) => {
                let starts_at_head = verifier.state().broker_epoch.is_none() && !subscription.catch_up.is_reading;
                subscription.trail.push(Frame::Transition(*transition));
                let adopted = verifier.handle_transition(Rc::unwrap_or_clone(transition), &self.keys)?;
                subscription.trail.note(&[(**adopted.transition()).into()]);
                if starts_at_head {
                    // The frame may have been sent for another subscription, and the head may lie far after it.
                    verifier.forget();
                    subscription.trail = Trail::default();
                }
                (subscription.unproven_since_ms, subscription.is_stalled) = (None, false);
                let transition = adopted.transition();
                self.emit_signed([**transition]);
                let (kind, to_epoch) = (transition.kind, transition.replacement_broker_epoch);
                let from_epoch = transition.previous_lineage.map(|lineage| lineage.broker_epoch);
                let returned = from_epoch.map_or(0, |epoch| self.return_void_appends(key, epoch));
                let summary = TransitionSummary { kind, from_epoch, to_epoch, returned };
                self.share_transition(key, &adopted, now_ms);
                self.admit(key, adopted, Told::Transition(summary))?;
                self.adopt_reached(key);
                Ok(())
            }
        }
    }

    /// A result that does not answer its request says nothing of it: it was sent, and its fate is unknown.
    fn judge_answer(&mut self, request: PendingRequest, result: ResponseBody, now_ms: u64) {
        let verifier = ResponseVerifier { context: &self.config.context, keys: &self.keys };
        let class = self.keys.stream().map(|stream| stream.delivery_class);
        let judged = verifier.verify_result(&request.request, result).and_then(|answered| {
            let granted = (!self.config.renews_grant).then_some(&self.config.grant.lane_scope);
            class.map_or(Ok(()), |class| check_answer(&answered, class, granted))?;
            Ok(answered)
        });
        if let Err(refusal) = &judged {
            self.fail(None, (*refusal).into());
        }
        match request.asker {
            Asker::Command(id) => {
                let outcome = judged.map_or(CommandOutcome::Unknown, CommandOutcome::Accepted);
                self.tell(Event::Settled { id, outcome });
            }
            Asker::Outbox(number) => self.append_answered(number, judged, now_ms),
            // The chain says what was done, whatever an answer says.
            Asker::Lease(..) => {}
            Asker::Lane(lane) if judged.is_ok() => self.outbox.new_lanes.created(&lane),
            Asker::Lane(lane) => self.lane_not_created(&lane, now_ms),
        }
    }

    /// What was held until now is next.
    fn adopt_reached(&mut self, key: PositionKey) {
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return };
        if let Some((subscription_id, reached)) = subscription.subscription_id.zip(subscription.take_reached()) {
            self.work.push_front(Work::Adopt(subscription_id, reached));
        }
    }

    /// Records of a standard stream are committed together as far as they have come: what comes while a commit is under way
    /// makes the next one.
    fn close_segment(&mut self, key: PositionKey) -> Result<(), Refusal> {
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return Ok(()) };
        let Some(Verifier::Standard(verifier)) = &mut subscription.verifier else { return Ok(()) };
        let more_has_come = self.work.front().is_some_and(|next| match next {
            Work::Delivery(next) => Some(next.subscription_id) == subscription.subscription_id,
            _ => false,
        });
        if more_has_come && verifier.waiting() < MAX_SEGMENT_RECORDS {
            return Ok(());
        }
        let Some(segment) = verifier.take_segment() else { return Ok(()) };
        self.emit_signed(segment.records().iter().filter_map(|(_, record)| record.delivery().append_receipt));
        let summary = SegmentSummary {
            last_sequence: segment.end().last_sequence.unwrap_or_default(),
            receipt: segment.records().last().map_or(Bytes32::ZERO, |(receipt, _)| *receipt),
            records: segment.records().len(),
        };
        let last = segment.records().last().and_then(|(_, record)| record.delivery().append_receipt.clone());
        self.admit(key, segment, Told::Segment(summary, last.map(Box::new))).map(|_| ())
    }

    /// Asks for the commit of what `evidence` allows; false when it leads nowhere from what is durable.
    pub(super) fn admit(&mut self, key: PositionKey, evidence: impl Evidence, told: Told) -> Result<bool, Refusal> {
        let Some(admission) = self.plan(key, evidence)? else { return Ok(false) };
        self.commit(key, admission, told);
        Ok(true)
    }

    /// The same of a batch. One that has nothing for the subscription waits for [`Self::commit_passed`].
    fn admit_batch(
        &mut self,
        key: PositionKey,
        batch: impl Evidence,
        summary: BatchSummary,
        receipt: Box<CheckpointReceipt>,
        now_ms: u64,
    ) -> Result<(), Refusal> {
        let Some(admission) = self.plan(key, batch)? else { return Ok(()) };
        let (told, last_item) = (Told::Batch(summary, receipt), admission.planned().last_item());
        let Some(subscription) = self.subscriptions.get_mut(&key).filter(|it| !it.is_internal() && !it.is_transient)
        else {
            self.commit(key, admission, told);
            return Ok(());
        };
        let passed = subscription.join_passed(admission, Some((told, last_item)), now_ms);
        if passed.passage.has_rows() && !self.joins_next_batch(key, &passed.passage) && !self.shares_commit(key) {
            self.write(key, passed.passage.into_admission(), passed.told);
        } else if let Some(subscription) = self.subscriptions.get_mut(&key) {
            subscription.passed = Some(passed);
        }
        Ok(())
    }

    /// What `evidence` allows from where the subscription is, written or not.
    pub(super) fn plan(&self, key: PositionKey, evidence: impl Evidence) -> Result<Option<Admission>, Refusal> {
        let Some(subscription) = self.subscriptions.get(&key) else { return Ok(None) };
        let EngineConfig { fence, budget, .. } = &self.config;
        subscription.planned().plan(evidence, *fence, budget)
    }

    fn commit(&mut self, key: PositionKey, admission: Admission, told: Told) {
        if let Some(internal) = self.subscriptions.get_mut(&key).filter(|it| it.is_internal()) {
            (internal.boundary, internal.failure, internal.attempts, internal.refusals) =
                (admission.planned().clone(), None, 0, 0);
            match told {
                Told::Batch(batch, _) => {
                    self.watermarks = Watermarks::verified(self.watermarks, batch.broker_epoch, batch.last_sequence);
                }
                Told::Begun(_) => self.begun(key, 0),
                _ => {}
            }
            return;
        }
        if let Some(transient) = self.subscriptions.get_mut(&key).filter(|it| it.is_transient) {
            (transient.boundary, transient.failure, transient.attempts, transient.refusals) =
                (admission.planned().clone(), None, 0, 0);
            self.tell_committed(key, told, 0, 0);
            self.receipts.remove(&key);
            self.tell(Event::StatusChanged);
            return;
        }
        let waits = self.shares_commit(key) && !matches!(told, Told::Begun(_));
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return };
        let last_item = admission.planned().last_item();
        let passed = subscription.join_passed(admission, Some((told, last_item)), 0);
        if waits {
            subscription.passed = Some(passed);
        } else {
            self.write(key, passed.passage.into_admission(), passed.told);
        }
    }

    pub(super) fn write(&mut self, key: PositionKey, admission: Admission, told: Vec<(Told, u64)>) {
        self.write_all(alloc::vec![(key, admission, told)]);
    }

    /// Asks for one transaction that moves these positions.
    pub(super) fn write_all(&mut self, moves: Vec<Move>) {
        let mut changes = self.outbox.take_changes(Writer::Commit);
        let (mut admissions, mut positions) = (Vec::new(), Vec::new());
        for (key, admission, told) in moves {
            let admission = match changes.take() {
                Some(changes) => admission.with_outbox(changes),
                None => admission,
            };
            let receipts = self.subscriptions.get(&key).map(|it| it.trail.receipts(&it.spec.scope()));
            admissions.push(admission.with_receipts(receipts.unwrap_or_default()));
            positions.push((key, told));
        }
        self.outputs.push_back(Output::Commit(admissions));
        self.waiting = Waiting::Commit(positions);
    }

    /// The commit that was asked for is durable: each position has moved, with its rows.
    pub fn handle_committed(&mut self, committed: Vec<Committed>, now_ms: u64) {
        let Waiting::Commit(positions) = core::mem::replace(&mut self.waiting, Waiting::Nothing) else { return };
        self.outbox_written(Writer::Commit);
        let mut has_moved = false;
        for ((key, told), committed) in positions.into_iter().zip(committed) {
            let Some(subscription) = self.subscriptions.get_mut(&key) else { continue };
            subscription.boundary = committed.into_boundary();
            subscription.moved_at_ms = now_ms;
            subscription.failure = None;
            (subscription.attempts, subscription.refusals) = (0, 0);
            for (told, last_item) in told {
                self.tell_committed(key, told, last_item, now_ms);
            }
            has_moved = true;
        }
        if has_moved {
            self.tell(Event::StatusChanged);
        }
        self.open_due(now_ms);
        self.handle_channel(now_ms);
    }

    fn tell_committed(&mut self, key: PositionKey, told: Told, last_item: u64, now_ms: u64) {
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return };
        let event = match told {
            Told::Group(count) => {
                let news = subscription.consumer.committed(count);
                let leased = news.iter().filter(|news| matches!(news, GroupNews::Leased(_))).count();
                subscription.verified_records += u64::try_from(leased).unwrap_or(u64::MAX);
                subscription.verified_batches += 1;
                Event::Group { key, news }
            }
            Told::Batch(batch, receipt) => {
                self.watermarks = Watermarks::verified(self.watermarks, batch.broker_epoch, batch.last_sequence);
                self.receipts.entry(key).or_default().push(last_item, HeldObject::CheckpointReceipt(*receipt));
                subscription.verified_records += u64::try_from(batch.records).unwrap_or(u64::MAX);
                subscription.verified_batches += 1;
                // What waited when a session ended has come again: nothing of it was withdrawn.
                subscription.discarded = 0;
                Event::Batch { key, batch, last_item }
            }
            Told::Segment(segment, receipt) => {
                let receipt = receipt.map(|receipt| HeldObject::AppendReceipt(*receipt));
                let receipts = self.receipts.entry(key).or_default();
                receipt.into_iter().for_each(|receipt| receipts.push(last_item, receipt));
                subscription.verified_records += u64::try_from(segment.records).unwrap_or(u64::MAX);
                subscription.verified_batches += 1;
                Event::Segment { key, segment, last_item }
            }
            Told::DeadLetters(count) => {
                subscription.verified_records += u64::try_from(count).unwrap_or(u64::MAX);
                subscription.verified_batches += 1;
                Event::DeadLetters { key, last_item }
            }
            Told::Transition(transition) => {
                let discarded = core::mem::take(&mut subscription.discarded);
                Event::Transition { key, transition, discarded, last_item }
            }
            Told::Started if last_item == 0 => return,
            Told::Started => Event::Gap { key, last_item },
            Told::Begun(begun) => {
                if let (Begun::Gap(Some(floor)), true) = (&begun, subscription.is_transient) {
                    // A proof by the outline replays only for this floor.
                    subscription.catch_up.start_small();
                    self.tell(Event::Floor { key, floor: *floor });
                }
                self.begun(key, now_ms);
                match begun {
                    Begun::Gap(_) => Event::Gap { key, last_item },
                    Begun::Snapshots { id, contents, checks } => {
                        Event::Hydrated { id, outcome: Ok(Hydrated { key, contents, checks, last_item }) }
                    }
                }
            }
        };
        self.tell(event);
    }

    /// The commit that was asked for failed: nothing of it was kept, so its subscriptions start again at what is durable.
    pub fn handle_store_error(&mut self, error: &StoreError, now_ms: u64) {
        let Waiting::Commit(positions) = core::mem::replace(&mut self.waiting, Waiting::Nothing) else { return };
        self.outbox.not_written(Writer::Commit, |_| 0, now_ms);
        // Failing one applies the frames that wait. The verifiers of the others are ahead of their positions too.
        let others: Vec<_> = positions.iter().skip(1).map(|(key, _)| self.detach(*key)).collect();
        for (key, told) in positions {
            for (told, _) in told {
                if let Told::Begun(Begun::Snapshots { id, .. }) = told {
                    self.hydration_failed(id, Failure::from(error));
                }
            }
            match error {
                StoreError::Conflict => self.reload(key, now_ms),
                StoreError::Fenced => {
                    self.fence_off(Some(key), now_ms);
                    break;
                }
                _ => self.subscription_failed(key, Failure::from(error), now_ms),
            }
        }
        self.close_at_provider(others, now_ms);
        self.open_due(now_ms);
        self.handle_channel(now_ms);
    }

    /// Another owner writes now: nothing can be kept any more.
    pub(super) fn fence_off(&mut self, key: Option<PositionKey>, now_ms: u64) {
        self.fenced = true;
        self.fail(key, Failure::from(&StoreError::Fenced));
        self.halt(now_ms);
    }

    /// The position moved without us: it is read again, and a failure only when it keeps moving.
    fn reload(&mut self, key: PositionKey, now_ms: u64) {
        self.leave(key, now_ms);
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return };
        subscription.load = Load::Needed;
        if subscription.attempts < MAX_RE_ENTRIES {
            subscription.attempts += 1;
            subscription.state = SubscriptionState::Due { attempt: subscription.attempts, at_ms: now_ms };
        } else {
            self.subscription_failed(key, Failure::from(&StoreError::Conflict), now_ms);
        }
    }

    /// Closes for good: nothing more is sent, and nothing that still comes counts.
    pub(super) fn halt(&mut self, now_ms: u64) {
        self.chain_retry_at_ms = None;
        self.refuse_waiting(&self.last_failure.clone().unwrap_or_else(Failure::no_session), now_ms);
        self.abandon_renewal(now_ms);
        self.abandon_hydrations();
        self.channel.close(now_ms);
        self.handle_channel(now_ms);
        self.set_connection(Connection::Closed);
    }

    /// Takes a subscription out of the session by the remedy of what failed: for another try at its boundary, or for good.
    pub(super) fn subscription_failed(&mut self, key: PositionKey, failure: Failure, now_ms: u64) {
        if self.subscriptions.get(&key).is_some_and(|it| it.is_feed) {
            return self.feed_failed(key, &failure, now_ms);
        }
        self.leave(key, now_ms);
        let jitter = self.jitter();
        // The others leave the session as they join a feed.
        let awaits_room = failure.code == ErrorKind::SubscriptionLimitExceeded.code() && self.wants_feed(&key);
        if let Some(subscription) = self.subscriptions.get_mut(&key) {
            let passes =
                awaits_room || failure.may_pass() || failure.is_range_read() || subscription.waits_for_leases(&failure);
            let again = passes || may_help(&failure) && subscription.attempts < MAX_RE_ENTRIES;
            subscription.state = if again {
                let attempt = subscription.attempts.saturating_add(subscription.refusals);
                let delay_ms = self.backoff.delay_ms(attempt, jitter);
                let count = if passes { &mut subscription.refusals } else { &mut subscription.attempts };
                *count = count.saturating_add(1);
                SubscriptionState::Due { attempt: attempt.saturating_add(1), at_ms: now_ms.saturating_add(delay_ms) }
            } else {
                SubscriptionState::Failed
            };
            subscription.failure = Some((failure.clone(), now_ms));
            if !again {
                self.abandon_decisions(key, &failure);
                self.dead_letters_failed(key, &failure, now_ms);
            }
        }
        self.fail(Some(key), failure);
        // A group has no snapshots to choose instead, and its unsettled records are leased again (§15).
        if self.subscriptions.get(&key).is_some_and(|it| matches!(it.spec, SubscriptionSpec::Group(_))) {
            self.accept_gap(key, now_ms);
        }
        self.resume_internal(key, now_ms);
        self.tell(Event::StatusChanged);
    }
}

/// Whether asking again at the same boundary may bring another answer. Behind the retention floor it cannot: the way back
/// in is a snapshot, and that is the application's to choose (§12.2.2).
pub(super) fn may_help(failure: &Failure) -> bool {
    matches!(failure.remedy, Remedy::Retry | Remedy::ReEnterAtBoundary)
        && failure.code != ErrorKind::CursorTooOld.code()
}
