//! Appends: from the outbox of the database to the provider, and what came of them back.

use alloc::vec::Vec;

use remuda_position::outbox::cursor::Cursor;
use remuda_position::outbox::writes::NewEntry;
use remuda_position::outbox::{DurableAppend, OutboxEntry, OutboxState, OutboxWrite};
use remuda_position::{CheckpointEnd, DeliveredRecord, PositionKey, StoreError, StreamPoint};
use remuda_session::{ErrorKind, ProviderError, Slot};
use remuda_verify::authors::date_in;
use remuda_verify::fast::VerifiedBatch;
use remuda_verify::response::AnsweredResult;
use remuda_wire::audit::HeldObject;
use remuda_wire::bound::MAX_CLOCK_SKEW_MS;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::record::FastRecordId;
use remuda_wire::request::{AppendRequest, RequestBody};
use remuda_wire::retries::{Among, Once, Original};
use remuda_wire::verdict::Refusal;
use remuda_wire::{pipelining, Bytes32, Canonical, ProviderEpoch};

use super::{Engine, Output, Reread, Subscriptions};
use crate::append_check::{check_append, CLOCK_WINDOW};
use crate::command::{Asker, PendingRequest};
use crate::event::Event;
use crate::failure::Failure;
use crate::key_book::KeyBook;
use crate::outbox::{Clearance, Reading, Reconciliation, RepeatVerdict, Rules, Sharing, StalePolicy, Writer};
use crate::start::Start;
use crate::subscription::{Subscription, SubscriptionSpec, SubscriptionState};
use crate::watermarks::Watermarks;
use crate::work::Waiting;

/// A WebSocket that was silent for longer may be dead in one direction.
const SILENT_MS: u64 = 1_000;

impl Engine {
    /// The database has more to append: it is read, and sent as soon as it can be.
    pub fn handle_enqueued(&mut self) {
        self.read_outbox();
    }

    /// Which of these new appends would be sent at once. Store those as sent, and then call [`Self::handle_cleared`].
    pub fn clearance(&self, appends: &[NewEntry], now_ms: u64) -> Option<Clearance> {
        let stream = self.keys.stream().filter(|_| self.can_send_appends())?;
        let lane_id = appends.first()?.request.lane_id;
        let is_fast = stream.delivery_class == DeliveryClass::Fast;
        if is_fast && self.config.confirms_appends && self.could_miss(&lane_id) {
            return None;
        }
        let mut clearance =
            self.outbox.clear(appends, verifies(&self.subscriptions, &lane_id), self.config.fence, now_ms)?;
        // A later owner sends a stored entry unchecked, so it must not have a key that is over.
        let (generation, provider_ms) = (self.keys.encryption_generation(), self.clock.provider_ms(now_ms));
        let is_valid = |NewEntry { request, .. }: &NewEntry| {
            let has_expired = (1..=provider_ms).contains(&request.expires_at_ms);
            let is_premature = request.encryption_generation > generation;
            !has_expired && !is_premature && check_append(request, stream, generation, provider_ms).is_ok()
        };
        clearance.count = appends.iter().take(clearance.count).take_while(|it| is_valid(it)).count();
        (clearance.count > 0).then_some(clearance)
    }

    /// These entries were stored as sent, under a [`Self::clearance`]. Call [`Self::handle_enqueued`] next.
    pub fn handle_cleared(&mut self, numbers: &[u64]) {
        self.outbox.note_cleared(numbers);
    }

    /// Tells by [`Event::Stale`] what waits for another seal: more can be sealed than before.
    pub fn tell_stale(&mut self) {
        let stale = self.outbox.stale();
        // A pending read may change the active generation.
        if !stale.is_empty() && self.chain_reread == Reread::No {
            self.tell(Event::Stale(stale));
        }
    }

    /// An append has another seal, or will have none.
    pub fn handle_resealed(&mut self, number: u64, sealed: Result<AppendRequest, Failure>, now_ms: u64) {
        self.outbox.resealed(number, sealed);
        self.handle_channel(now_ms);
    }

    /// The original of an [`Event::Repeat`] was read.
    pub fn handle_repeat(&mut self, number: u64, verdict: RepeatVerdict, now_ms: u64) {
        self.outbox.repeat_judged(number, &verdict);
        if let RepeatVerdict::Postponed(failure) = verdict {
            self.pause_outbox(now_ms);
            self.fail(None, failure);
        }
        self.handle_channel(now_ms);
    }

    /// The mark that asks the provider to look for an original.
    pub(super) fn once(&self, request: &PendingRequest) -> Option<Once> {
        match (request.asker, &request.request) {
            (Asker::Outbox(number), _) => self.outbox.once(number),
            // Nobody reads a command's original, so the refusal is its outcome. A generated id has a date, and is new.
            (Asker::Command(_), RequestBody::Append(append)) if request.position.is_none() => {
                date_in(&append.client_message_id).is_none().then_some(Once { among: Among::Own, is_resent: true })
            }
            _ => None,
        }
    }

    /// Sends a void append again, as the same bytes.
    pub fn resend(&mut self, number: u64, now_ms: u64) {
        if self.outbox.resend(number) {
            self.handle_channel(now_ms);
        }
    }

    /// Forgets a failed append that the application has seen, or a void one that is not to be sent again.
    pub fn dismiss(&mut self, number: u64, now_ms: u64) {
        self.outbox.dismiss(number);
        self.handle_channel(now_ms);
    }

    pub(super) fn read_outbox(&mut self) {
        match self.outbox.reading {
            Reading::Asked { .. } => self.outbox.reading = Reading::Asked { again: true },
            Reading::Needed { .. } | Reading::Done => {
                self.outbox.reading = Reading::Asked { again: false };
                self.ask_for_outbox();
            }
        }
    }

    pub(super) fn read_outbox_again(&mut self, now_ms: u64) {
        if matches!(self.outbox.reading, Reading::Needed { at_ms } if at_ms <= now_ms) {
            self.read_outbox();
        }
    }

    fn ask_for_outbox(&mut self) {
        self.outputs.push_back(Output::ReadOutbox { key: self.outbox.key(), after: self.outbox.last_number() });
    }

    /// The argument of [`remuda_position::Store::outbox_page`].
    pub fn outbox_cursor(&self) -> Cursor {
        self.outbox.cursor.clone()
    }

    /// A page of the outbox was read. It is empty at the outbox's end.
    pub fn handle_outbox_page(&mut self, cursor: Cursor, entries: Vec<OutboxEntry>, now_ms: u64) {
        if !matches!(self.outbox.reading, Reading::Asked { .. }) {
            return;
        }
        self.outbox.cursor = cursor;
        let was_known = self.outbox.is_known();
        for update in core::mem::take(&mut self.outbox.untold) {
            self.tell(Event::Append(update));
        }
        if self.outbox.take(entries) {
            self.ask_for_outbox();
        } else {
            self.tell(Event::StatusChanged);
        }
        if !was_known && self.outbox.is_known() {
            // What another life of this client was given and did not decide.
            self.tell_void();
        }
        self.open_due(now_ms);
        self.handle_channel(now_ms);
    }

    /// The outbox could not be read: later again.
    pub fn handle_outbox_failed(&mut self, error: &StoreError, now_ms: u64) {
        let jitter = self.jitter();
        let delay_ms = self.backoff.delay_ms(self.outbox.read_attempts, jitter);
        self.outbox.read_attempts = self.outbox.read_attempts.saturating_add(1);
        self.outbox.reading = Reading::Needed { at_ms: now_ms.saturating_add(delay_ms) };
        self.fail(None, Failure::from(error));
    }

    /// The changes that were asked for are durable.
    pub fn handle_settled(&mut self, now_ms: u64) {
        self.outbox_written(Writer::Settle);
        self.handle_channel(now_ms);
    }

    /// The changes that were asked for were not kept, as far as is known: they are written again.
    pub fn handle_settle_failed(&mut self, error: &StoreError, now_ms: u64) {
        let (backoff, jitter) = (self.backoff, self.jitter());
        self.outbox.not_written(Writer::Settle, |attempt| backoff.delay_ms(attempt, jitter), now_ms);
        if *error == StoreError::Fenced {
            self.fence_off(None, now_ms);
        } else {
            self.fail(None, Failure::from(error));
        }
        self.handle_channel(now_ms);
    }

    pub(super) fn outbox_written(&mut self, writer: Writer) {
        let updates = self.outbox.written(writer);
        // Deleting a dismissed entry has no update, but changes the counts.
        let is_news = !updates.is_empty() || writer == Writer::Settle;
        let is_void = updates.iter().any(|update| matches!(update.state, OutboxState::Void(_)));
        for update in updates {
            self.tell(Event::Append(update));
        }
        if is_void {
            self.tell_void();
        }
        if is_news {
            self.tell(Event::StatusChanged);
        }
    }

    fn tell_void(&mut self) {
        let void = self.outbox.void();
        if !void.is_empty() {
            self.tell(Event::Void(void));
        }
    }

    // --- sending

    /// Which appends share a window in a new session.
    pub(super) fn sharing(&self, slot: Slot, session_id: &Bytes32) -> Sharing {
        let is_offered = pipelining::is_offered(session_id);
        match self.keys.stream().map(|stream| stream.delivery_class) {
            _ if !is_offered && slot != Slot::Socket => Sharing::None,
            _ if !is_offered => Sharing::Unordered,
            Some(DeliveryClass::Standard) => Sharing::All,
            _ => Sharing::Verified,
        }
    }

    fn is_long_poll(&self) -> bool {
        self.channel.command_slot() == Slot::Command
    }

    /// Long-poll has opened its session for commands. Every command that is not settled has waited for it.
    pub(super) fn command_session_opened(&mut self) {
        self.outbox.session_opened();
        // The provider may have restarted, which the poll does not show at once. A void append must then go first.
        if self.outbox.has_left_behind() {
            self.withdraw_appends();
        }
        for (handle, request) in &self.requests {
            if let (Slot::Command, Asker::Outbox(number)) = (handle.slot(), request.asker) {
                self.outbox.carried_over(number);
            }
        }
    }

    fn can_send_appends(&self) -> bool {
        self.in_session && self.is_open() && self.outbox.is_ready() && !self.fenced
    }

    /// Whether everything that has come was judged, and is kept, and nothing is stuck on its way.
    fn is_idle(&self) -> bool {
        self.work.is_empty() && matches!(self.waiting, Waiting::Nothing) && self.heard_ms.is_some()
    }

    /// Silence shows that an append was lost only if the WebSocket still delivers. Returns whether a heartbeat was sent to find out.
    fn probe_silence(&mut self, now_ms: u64) -> bool {
        let is_silent = self.heard_ms.is_some_and(|at_ms| now_ms.saturating_sub(at_ms) > SILENT_MS);
        if !is_silent || self.is_long_poll() || !self.can_send_appends() {
            return false;
        }
        let is_idle = self.is_idle();
        let reconcile = |lane_id: &_| reconciliation(&self.subscriptions, &self.keys, is_idle, lane_id);
        let probes = self.outbox.has_overdue(&reconcile, now_ms);
        if probes {
            self.heard_ms = None;
            self.channel.handle_online(now_ms);
        }
        probes
    }

    pub(super) fn outbox_wake_at(&self) -> Option<u64> {
        if self.fenced {
            return None;
        }
        let is_idle = self.is_idle();
        let reconcile = |lane_id: &_| reconciliation(&self.subscriptions, &self.keys, is_idle, lane_id);
        self.outbox.wake_at(self.can_send_appends(), &reconcile)
    }

    /// Writes and sends what is due. True when something was sent.
    pub(super) fn send_outbox(&mut self, now_ms: u64) -> bool {
        if self.fenced {
            return false;
        }
        self.confirm_appends(now_ms);
        if self.probe_silence(now_ms) {
            return true;
        }
        let generation = self.keys.encryption_generation();
        let (can_send, is_idle, provider_ms) =
            (self.can_send_appends(), self.is_idle(), self.clock.provider_ms(now_ms));
        let Self { outbox, subscriptions, keys, config, .. } = self;
        let check = |append: &_| match keys.stream().map(|stream| check_append(append, stream, generation, provider_ms))
        {
            // Before a session the provider's clock may be unknown.
            Some(Err(failure)) if can_send || failure.code != CLOCK_WINDOW => Err(failure),
            _ => Ok(()),
        };
        let rules = Rules {
            generation: keys.stream().filter(|stream| stream.encrypted).map(|_| generation),
            knows_stream: keys.stream().is_some(),
            can_send,
            second: provider_ms / 1_000,
        };
        let held = outbox.check_queued(rules, check, config.stale_appends, provider_ms);
        outbox.limit_unverified(|lane_id| verifies(subscriptions, lane_id));
        if held.premature {
            self.read_chain();
        } else if held.stale {
            self.tell_stale();
        }
        for repeat in self.outbox.take_repeats() {
            self.tell(Event::Repeat(repeat));
        }
        let Self { outbox, subscriptions, keys, .. } = self;
        let mut due = Vec::new();
        if can_send {
            due = outbox.due(&|lane_id| reconciliation(subscriptions, keys, is_idle, lane_id), now_ms);
        }
        if let Some(changes) = self.outbox.next_write(now_ms) {
            self.outputs.push_back(Output::Settle(OutboxWrite { fence: self.config.fence, changes }));
        }
        let sends = !due.is_empty();
        for (number, request) in due {
            let (asker, request) = (Asker::Outbox(number), RequestBody::Append(request));
            self.send_request(PendingRequest::new(asker, request), now_ms);
        }
        sends
    }

    /// A session ended: what of the outbox was not sent in it is taken back, since what goes before it is decided anew.
    pub(super) fn withdraw_appends(&mut self) {
        let Self { requests, channel, outbox, .. } = self;
        requests.retain(|handle, request| match request.asker {
            Asker::Outbox(number) if channel.withdraw(*handle) => {
                outbox.not_taken(number);
                false
            }
            _ => true,
        });
    }

    // --- answers

    pub(super) fn pause_outbox(&mut self, now_ms: u64) {
        let (backoff, jitter) = (self.backoff, self.jitter());
        self.outbox.pause(|attempt| backoff.delay_ms(attempt, jitter), now_ms);
    }

    /// It was not sent.
    pub(super) fn append_not_taken(&mut self, number: u64, now_ms: u64) {
        self.outbox.not_taken(number);
        self.pause_outbox(now_ms);
    }

    /// It was sent, and its answer never came.
    pub(super) fn append_unanswered(&mut self, number: u64, now_ms: u64) {
        self.outbox.unanswered(number, now_ms);
        self.pause_outbox(now_ms);
    }

    /// The provider refused it: later again, in another session, or never, by what it says.
    pub(super) fn append_refused(&mut self, number: u64, error: &ProviderError, now_ms: u64) {
        let kind = error.kind();
        if kind == ErrorKind::RequestReplay {
            // A copy of ours was faster, and its answer is lost.
            self.append_unanswered(number, now_ms);
        } else if kind == ErrorKind::Backpressure && self.outbox.follows(number) {
            // Most likely its predecessor was refused. If the refusal is its own, it gets it again as the first of its window.
            self.outbox.not_taken(number);
        } else if kind.invalidates_session() && self.is_long_poll() {
            self.outbox.session_unknown(number);
            self.pause_outbox(now_ms);
        } else if kind.invalidates_session() {
            self.append_not_taken(number, now_ms);
        } else if kind.may_pass() || kind == ErrorKind::StreamSuspended {
            // A session outlasts a suspension, and is not told of its end.
            self.append_not_taken(number, now_ms);
            self.fail(None, Failure::from(error));
        } else if is_of_session(kind) {
            self.outbox.not_taken(number);
            let renews = self.refused_grant(error, now_ms);
            if self.outbox.hold() && !renews {
                self.fail(None, Failure::from(error));
            }
        } else {
            let original = Original::from_bytes(&error.details).ok().filter(|_| kind == ErrorKind::IdempotencyConflict);
            if original.is_some_and(|original| self.outbox.refused_as_repeat(number, original)) {
                return;
            }
            if kind == ErrorKind::EncryptionGenerationStale {
                // What is sealed from now on is to be under the generation that is active now.
                // What is held for it is told once that is read.
                self.read_chain();
                if self.config.stale_appends == StalePolicy::Reseal && self.outbox.refused_stale(number, true) {
                    return;
                }
            }
            if kind == ErrorKind::IdempotencyExpired && self.readings.has_any() && self.keep_misdated(number, now_ms) {
                // A clock may have been set. The read brings the provider's time.
                return self.read_chain();
            }
            self.outbox.refused(number, &Failure::from(error));
        }
    }

    /// The provider has refused an append's date. Returns false if another attempt could store it twice.
    fn keep_misdated(&mut self, number: u64, now_ms: u64) -> bool {
        let Some((date_ms, stream)) = self.outbox.date_if_uncertain(number).zip(self.keys.stream()) else {
            return self.outbox.refused_stale(number, false);
        };
        let provider_ms = self.clock.provider_ms(now_ms);
        // A provider forgets only old appends. It would have recognised one from its future, so that one is new.
        if date_ms > provider_ms.saturating_add(MAX_CLOCK_SKEW_MS) {
            return self.outbox.refused_stale(number, true);
        }
        // The date looks right, so our idea of the provider's time is wrong. The same bytes are always safe to repeat.
        let is_recent = provider_ms.saturating_sub(date_ms) < stream.config.idempotency_horizon_ms;
        if is_recent {
            self.append_not_taken(number, now_ms);
        }
        is_recent
    }

    /// The provider answered, truly or not.
    pub(super) fn append_answered(&mut self, number: u64, judged: Result<AnsweredResult, Refusal>, now_ms: u64) {
        match judged {
            Ok(AnsweredResult::Provisional { record_id, watermark }) => {
                self.outbox.note_watermark(number, record_id, &watermark);
                self.watermarks = Watermarks::emitted(self.watermarks, &record_id);
                self.outbox.accepted(number, OutboxState::Provisional(record_id), now_ms);
            }
            Ok(AnsweredResult::Appended(receipt)) => {
                let durable = DurableAppend { record_id: receipt.record_id, evidence: receipt.digest() };
                self.tell(Event::Receipt(HeldObject::AppendReceipt(*receipt)));
                self.outbox.accepted(number, OutboxState::Durable(durable), now_ms);
            }
            // The verifier lets nothing else answer an append.
            Ok(_) => self.append_unanswered(number, now_ms),
            Err(refusal) => {
                self.outbox.answered_falsely(number, refusal, now_ms);
                self.pause_outbox(now_ms);
            }
        }
    }

    // --- evidence

    /// Our own records in a verified batch are durable, whatever was answered to them.
    pub(super) fn recognise_appends(&mut self, key: PositionKey, batch: &VerifiedBatch<DeliveredRecord>, now_ms: u64) {
        let receipt = batch.receipt();
        let evidence = receipt.digest();
        let mut shown = Vec::new();
        let mut sent = self.outbox.sent_by_message();
        for record in batch.records().iter().map(DeliveredRecord::delivery) {
            let message_id = record.header.client_message_id;
            let first = sent.partition_point(|(_, request)| request.client_message_id < message_id);
            let is_ours = (sent.iter().skip(first))
                .take_while(|(_, request)| request.client_message_id == message_id)
                .position(|(_, request)| request.header() == record.header && record.payload.is(&request.payload));
            if let Some(place) = is_ours {
                let (number, _) = sent.remove(first + place);
                shown.push((number, DurableAppend { record_id: record.record_id, evidence }));
            }
        }
        if !shown.is_empty() {
            self.tell(Event::Receipt(HeldObject::CheckpointReceipt(**receipt)));
        }
        for (number, durable) in shown {
            self.outbox.place(number, OutboxState::Durable(durable));
        }
        let (broker_epoch, sequence) = (receipt.broker_epoch, receipt.first_sequence);
        self.outbox.checkpoint_verified(CheckpointEnd {
            broker_epoch,
            last_sequence: receipt.last_sequence,
            digest: evidence,
        });
        let first = FastRecordId { provider_epoch: ProviderEpoch, broker_epoch, sequence };
        if let Some(subscription) = self.subscriptions.get(&key) {
            // An append from before this batch may still reach another subscription that started earlier.
            let is_awaited = |lane_id: &Bytes32, id: FastRecordId| {
                let at = StreamPoint { broker_epoch: id.broker_epoch, next_sequence: id.sequence };
                let mut others = self
                    .subscriptions
                    .iter()
                    .filter(|(other, it)| **other != key && it.state != SubscriptionState::Failed);
                (id.broker_epoch, id.sequence) < (broker_epoch, sequence)
                    && others.any(|(_, it)| follows(it, lane_id) && it.verified_point() <= Some(at))
            };
            let is_fed = |lane_id: &Bytes32| {
                self.subscriptions.values().any(|it| it.source.feed() == Some(key) && follows(it, lane_id))
            };
            let is_followed =
                |lane_id: &Bytes32| follows(subscription, lane_id) || subscription.is_feed && is_fed(lane_id);
            let is_verified = |lane_id: &Bytes32, id| is_followed(lane_id) && !is_awaited(lane_id, id);
            self.outbox.passed(first, receipt.last_sequence, is_verified, now_ms);
        }
    }

    /// A lineage has ended for this subscription: what it acknowledged of ours beyond what is durable is void (§12.1). Gives
    /// how many.
    pub(super) fn return_void_appends(&mut self, key: PositionKey, broker_epoch: u64) -> usize {
        let Some(subscription) = self.subscriptions.get(&key) else { return 0 };
        // Only Remuda's provider states its time. CIP-39 does not promise that a session ends with its epoch, but that provider does.
        if self.readings.has_any() {
            self.outbox.sessions_ended(broker_epoch, |lane_id| follows(subscription, lane_id));
        }
        self.outbox.fail_unseen(broker_epoch, subscription.unbroken_since_ms, |lane_id| follows(subscription, lane_id));
        self.outbox.lineage_ended(broker_epoch, self.config.void_appends, |lane_id| follows(subscription, lane_id))
    }
}

/// Whether some subscription verifies this lane of a fast stream: its appends are shown durable, or void.
pub(super) fn verifies(subscriptions: &Subscriptions, lane_id: &Bytes32) -> bool {
    subscriptions.values().any(|it| it.state != SubscriptionState::Failed && follows(it, lane_id))
}

/// What appends of unknown outcome wait for. A standard stream needs none: there a retry is answered by the first receipt
/// (§11.1). A fast one takes every append for a new one, so what can be seen is looked for first.
fn reconciliation(
    subscriptions: &Subscriptions,
    keys: &KeyBook,
    is_idle: bool,
    lane_id: &Bytes32,
) -> Option<Reconciliation> {
    let stream = keys.stream()?;
    if stream.delivery_class != DeliveryClass::Fast || !verifies(subscriptions, lane_id) {
        return None;
    }
    // A member gets its frames only while its feed does.
    let source_of = |it| feed_of(subscriptions, it).unwrap_or(it);
    let is_live = |it| [it, source_of(it)].iter().all(|it| it.state == SubscriptionState::Live);
    let live = subscriptions.values().filter(|it| follows(it, lane_id) && is_live(*it));
    // What has come and is not judged yet may be it.
    let live_since_ms = live.map(|it| it.live_since_ms.max(source_of(it).live_since_ms)).min().filter(|_| is_idle);
    let following = subscriptions.values().filter(|it| it.state != SubscriptionState::Failed && follows(it, lane_id));
    let verified_to = following.clone().filter_map(verifies_from).min();
    let unbroken_since_ms = following.clone().map(|it| it.unbroken_since_ms).min().unwrap_or(u64::MAX);
    let whole_since = following.clone().map(|it| it.unbroken_since_ms.max(it.begun_at_ms));
    let whole_since_ms = whole_since.min().unwrap_or(u64::MAX);
    let seen_until_ms = following.map(|it| it.seen.until_ms().max(source_of(it).seen.until_ms())).max().unwrap_or(0);
    let batch_ms = u64::from(stream.config.fast_batch_max_ms);
    Some(Reconciliation { batch_ms, live_since_ms, seen_until_ms, verified_to, unbroken_since_ms, whole_since_ms })
}

fn feed_of<'a>(subscriptions: &'a Subscriptions, member: &Subscription) -> Option<&'a Subscription> {
    subscriptions.get(&member.source.feed()?)
}

/// The point from which a subscription has yet to verify every record, if that is known.
fn verifies_from(subscription: &Subscription) -> Option<StreamPoint> {
    let Subscription { boundary, start, state, .. } = subscription;
    if boundary.checkpoint().is_some() || subscription.source.feed().is_some() {
        return subscription.verified_point();
    }
    let awaits_first = *start == Start::First && *state != SubscriptionState::Live;
    awaits_first.then_some(StreamPoint { broker_epoch: 0, next_sequence: 0 })
}

/// Whether a subscription verifies every record of a lane of a fast stream. A feed's members answer for it.
pub(super) fn follows(subscription: &Subscription, lane_id: &Bytes32) -> bool {
    match &subscription.spec {
        _ if subscription.is_feed => false,
        SubscriptionSpec::FullStream => true,
        SubscriptionSpec::ScopedProofs(scope) => scope.lanes().contains(lane_id),
        SubscriptionSpec::StandardReplay(_) | SubscriptionSpec::Group(_) | SubscriptionSpec::DeadLetters(_) => false,
    }
}

/// Errors of the credential or of the stream, not of the record: it had no effect, and may have one in another session.
const fn is_of_session(kind: ErrorKind) -> bool {
    matches!(
        kind,
        ErrorKind::StreamNotActive
            | ErrorKind::ProviderEpochStale
            | ErrorKind::AuthorizationGenerationStale
            | ErrorKind::InvalidGrant
            | ErrorKind::GrantExpired
    )
}
