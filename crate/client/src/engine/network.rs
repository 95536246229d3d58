//! What comes from outside: bodies, signatures, chain reads, time.

use alloc::boxed::Box;
use alloc::rc::Rc;

use remuda_position::StreamPoint;
use remuda_session::{
    ChannelOutput, CloseCause, ErrorKind, Output as SessionOutput, PostId, ProviderError, RequestHandle,
};
use remuda_session::{RoutedFrame, Slot, SocketId, TransportError};
use remuda_wire::chain::{BrokerState, DeliveryClass};
use remuda_wire::context::FinalizedView;
use remuda_wire::record::RecordId;
use remuda_wire::response::ResponseBody;
use remuda_wire::verdict::{Refusal, VerifyError};
use remuda_wire::{joined, retries, Bytes32, Canonical, Remedy, Signature};

use super::group::start_at_floor;
use super::{Engine, Output, Reread};
use crate::command::{Asker, PendingRequest};
use crate::event::{Connection, Event};
use crate::failure::{Failure, HIDDEN_REFUSAL};
use crate::group::GroupUpdate;
use crate::outcome::ChainReadError;
use crate::subscription::SubscriptionState;
use crate::watermarks::Watermarks;
use crate::work::{Waiting, Work};

/// How much may wait to be applied before no more is asked for, in bytes on the wire. What was asked for may still come: one body, or
/// the credit that is outstanding.
const MAX_WORK_BYTES: usize = 8 * 1024 * 1024;
/// How many frames may: a small one takes many times its bytes here.
const MAX_WORK: usize = 4_096;
/// The step of the backoff at which a wrong clock is checked again.
const CLOCK_BACKOFF_STEP: u32 = 5;
/// How often the chain is read while it names a key generation that the owner has not confirmed.
const UNCONFIRMED_GENERATION_MS: u64 = 3_000;

impl Engine {
    /// A whole response body.
    pub fn handle_body(&mut self, slot: Slot, post: PostId, bytes: &[u8], now_ms: u64) {
        if slot == Slot::Poll {
            self.work_bytes = self.work_bytes.saturating_add(bytes.len());
        }
        self.note_version(bytes);
        self.channel.handle_body(slot, post, bytes, now_ms);
        self.handle_channel(now_ms);
    }

    /// Part of a response body arrived.
    pub fn handle_progress(&mut self, slot: Slot, post: PostId, now_ms: u64) {
        self.channel.handle_progress(slot, post, now_ms);
    }

    /// Whether the current request of the poll session may be held open.
    pub const fn is_polling(&self) -> bool {
        self.channel.is_polling()
    }

    /// It stays true while a poll that was given up is replaced, although there is no session then.
    pub(super) const fn is_open(&self) -> bool {
        matches!(self.connection, Connection::Open { .. })
    }

    /// Another stream needs the connection of the held poll. An append in flight first gets time to be confirmed.
    pub fn yield_poll(&mut self, now_ms: u64) {
        let counts = self.outbox.counts();
        self.channel.give_up_poll(now_ms.saturating_add(if counts.sent + counts.provisional > 0 { 1_000 } else { 0 }));
    }

    /// An exchange failed.
    pub fn handle_transport_error(&mut self, slot: Slot, post: PostId, error: TransportError, now_ms: u64) {
        self.channel.handle_transport_error(slot, post, error, now_ms);
        let mut is_reported = false;
        while let Some(output) = self.channel.poll_output() {
            if let ChannelOutput::Session { slot: Slot::Command, output: SessionOutput::Unanswered { handle } } = output
            {
                // The requests of a batch share one cause.
                if !core::mem::replace(&mut is_reported, true) {
                    self.report_lost_command(handle, error, now_ms);
                }
            }
            self.handle_channel_output(output, now_ms);
        }
        self.handle_channel(now_ms);
    }

    /// The command session outlives a failed exchange, so no end of a session reports the cause.
    fn report_lost_command(&mut self, handle: RequestHandle, error: TransportError, now_ms: u64) {
        if error.remedy() != Remedy::Retry {
            return;
        }
        let mut failure = Failure::from(&error);
        if error == TransportError::Offline {
            failure.meaning = alloc::format!("{} {HIDDEN_REFUSAL}", failure.meaning);
        }
        self.fail(None, failure.clone());
        // After any other status, a proxy may have passed the request on. An append of the outbox stays queued.
        if let (TransportError::Http { status: 413 }, Some(asker @ Asker::Command(_))) =
            (error, self.requests.get(&handle).map(|request| request.asker))
        {
            self.requests.remove(&handle);
            self.settle_refused(asker, failure, now_ms);
        }
    }

    /// A WebSocket is open.
    pub fn handle_connected(&mut self, socket: SocketId, now_ms: u64) {
        self.channel.handle_connected(socket, now_ms);
        self.handle_channel(now_ms);
    }

    /// One binary message came over a WebSocket.
    pub fn handle_message(&mut self, socket: SocketId, bytes: &[u8], now_ms: u64) {
        self.work_bytes = self.work_bytes.saturating_add(bytes.len());
        self.heard_ms = Some(now_ms);
        if !joined::is_joined(bytes) {
            self.note_version(bytes);
        }
        self.channel.handle_message(socket, bytes, now_ms);
        self.handle_channel(now_ms);
    }

    /// A WebSocket ended, or could not be opened.
    pub fn handle_disconnected(&mut self, socket: SocketId, error: TransportError, now_ms: u64) {
        self.channel.handle_disconnected(socket, error, now_ms);
        self.handle_channel(now_ms);
    }

    /// The holder signed.
    pub fn handle_signature(&mut self, slot: Slot, digest: &Bytes32, signature: Signature, now_ms: u64) {
        if !self.judge_holder(digest, Some(&signature), now_ms) {
            self.channel.handle_signature(slot, digest, signature, now_ms);
            // Sending a signed request changes nothing else, and a pass over a full outbox costs more than the signature.
            if self.take_channel_outputs(now_ms) {
                self.handle_channel(now_ms);
            }
        }
    }

    /// The holder did not sign.
    pub fn handle_signing_failed(&mut self, slot: Slot, digest: &Bytes32, now_ms: u64) {
        if !self.judge_holder(digest, None, now_ms) {
            self.channel.handle_signing_failed(slot, digest, now_ms);
            self.handle_channel(now_ms);
        }
    }

    /// The answer of a chain read, of the latest view or of the one named.
    pub fn handle_chain_read(
        &mut self,
        view: Option<&FinalizedView>,
        answer: Result<&[u8], ChainReadError>,
        now_ms: u64,
    ) {
        let sealing = |engine: &Self| engine.stream().map(|it| (it.encryption_generation, it.rotation_key));
        let sealing_before = sealing(self);
        self.reading.retain(|asked| Some(asked) != view);
        self.note_version(answer.unwrap_or_default());
        match answer {
            Ok(bytes) => match self.check_pinned_key(bytes).and_then(|()| self.keys.handle_read(bytes, view)) {
                Ok(()) => {
                    if view.is_none() {
                        // The provider may take back a generation that the owner never activated.
                        let again_at_ms = now_ms.saturating_add(UNCONFIRMED_GENERATION_MS);
                        self.chain_reread =
                            if self.keys.is_ahead_of_owner() { Reread::At(again_at_ms) } else { Reread::No };
                        self.tell(Event::ChainRead);
                        self.tell_stale();
                    } else if sealing(self) != sealing_before {
                        // A later one may be active by now, and whoever seals must know.
                        self.read_chain();
                    }
                    if let (Some((_, recorder)), Ok(read)) = (&mut self.recorder, BrokerState::from_bytes(bytes)) {
                        recorder.chain_read(read);
                    }
                    self.chain_read(view, now_ms);
                }
                Err(failure) => {
                    view.into_iter().for_each(|view| self.hydrations_unread(view, &failure, now_ms));
                    let retry_at_ms = if self.is_claim() { self.chain_retry(now_ms) } else { None };
                    self.chain_failed(view, failure, retry_at_ms, now_ms);
                }
            },
            Err(error) => {
                if let (ChainReadError::Gone, Some(view)) = (error, view) {
                    self.keys.handle_gone(view);
                    if self.keys.knows(view) {
                        self.chain_read(Some(view), now_ms);
                        return;
                    }
                }
                let failure = match error {
                    ChainReadError::Gone | ChainReadError::NotFound => Refusal::from(VerifyError::KeyUnresolved).into(),
                    ChainReadError::Transport(error) => Failure::from(&error),
                    ChainReadError::Disagreement => Failure::chain_disagreement(),
                };
                let retry_at_ms = self.chain_retry(now_ms);
                view.into_iter().for_each(|view| self.hydrations_unread(view, &failure, now_ms));
                self.chain_failed(view, failure, retry_at_ms, now_ms);
            }
        }
    }

    /// Whether a read of the latest view is what starts the session.
    pub(super) fn awaits_start(&self) -> bool {
        self.connection == Connection::Connecting && self.channel.is_closed()
    }

    /// Whether the queue waits for this very read. Of a session that is gone it is of no more use, and what the queue waits
    /// for now must not be forgotten over it.
    fn awaits_read(&self, view: &FinalizedView) -> bool {
        matches!(&self.waiting, Waiting::Key { view: awaited, .. } if awaited == view)
    }

    fn chain_retry(&mut self, now_ms: u64) -> Option<u64> {
        let jitter = self.jitter();
        Some(now_ms.saturating_add(self.backoff.delay_ms(self.chain_attempts, jitter)))
    }

    /// A read is in the book: the first one starts the session, a pinned one lets its frame be judged.
    fn chain_read(&mut self, view: Option<&FinalizedView>, now_ms: u64) {
        self.chain_attempts = 0;
        if let Some(view) = view {
            if self.awaits_read(view) {
                self.waiting = Waiting::Nothing;
                self.handle_channel(now_ms);
            }
            self.advance_hydrations(now_ms);
            return;
        }
        self.start_channel(now_ms);
    }

    /// The first session is opened, once the stream is read and the signer holds the grant's key.
    pub(super) fn start_channel(&mut self, now_ms: u64) {
        // Closed meanwhile: it stays closed.
        if !self.awaits_start() {
            return;
        }
        if let Some(failure) = self.readings.failure() {
            self.chain_attempts = self.chain_attempts.max(CLOCK_BACKOFF_STEP);
            let retry_at_ms = self.chain_retry(now_ms);
            self.chain_failed(None, failure, retry_at_ms, now_ms);
            return;
        }
        let Some(stream) = self.keys.stream() else {
            self.chain_failed(None, Refusal::from(VerifyError::StreamMismatch).into(), None, now_ms);
            return;
        };
        if stream.encrypted != self.config.encrypted {
            let failure = Failure::encryption_mismatch(stream.encrypted);
            self.chain_failed(None, failure, None, now_ms);
            return;
        }
        let Some(transports) = self.transports() else {
            let retry_at_ms = if self.is_claim() { self.chain_retry(now_ms) } else { None };
            self.chain_failed(None, Failure::no_endpoint(), retry_at_ms, now_ms);
            return;
        };
        if !self.is_holder_proven() {
            return;
        }
        if !self.is_granted(now_ms) {
            return self.await_grant(now_ms);
        }
        let seed = self.fresh_id().0;
        if let Err(misuse) = self.channel.handle_start(now_ms, seed, transports) {
            self.fail(None, misuse.into());
        }
        self.resend_refused(now_ms);
        for request in core::mem::take(&mut self.before_start) {
            self.send_request(request, now_ms);
        }
        self.handle_channel(now_ms);
        self.open_due(now_ms);
    }

    /// Refuses the commands that waited for a session that is not about to open.
    pub(super) fn refuse_waiting(&mut self, failure: &Failure, now_ms: u64) {
        for request in core::mem::take(&mut self.before_start) {
            self.settle_refused(request.asker, failure.clone(), now_ms);
        }
    }

    /// A read failed: again at `retry_at_ms`, or for good.
    fn chain_failed(&mut self, view: Option<&FinalizedView>, failure: Failure, retry_at_ms: Option<u64>, now_ms: u64) {
        let is_awaited = view.map_or_else(|| self.awaits_start(), |view| self.awaits_read(view));
        if !is_awaited {
            if view.is_none() && self.chain_reread != Reread::No {
                let at_ms = retry_at_ms.or_else(|| self.chain_retry(now_ms)).unwrap_or(now_ms);
                self.chain_reread = Reread::At(at_ms);
            }
            if failure.is_registry_mismatch() {
                self.chain_attempts = self.chain_attempts.saturating_add(1);
                self.fail(None, failure);
            }
            return;
        }
        self.chain_attempts = self.chain_attempts.saturating_add(1);
        self.refuse_waiting(&failure, now_ms);
        self.fail(None, failure);
        match (view, retry_at_ms) {
            (Some(view), Some(retry_at_ms)) => {
                self.waiting = Waiting::Key { view: view.clone(), retry_at_ms: Some(retry_at_ms) };
            }
            (None, Some(retry_at_ms)) => {
                self.chain_retry_at_ms = Some(retry_at_ms);
                self.set_connection(Connection::Waiting { retry_at_ms });
            }
            (_, None) => self.halt(now_ms),
        }
    }

    /// Time has passed. Give what has arrived first.
    pub fn handle_time(&mut self, now_ms: u64) {
        self.read_outbox_again(now_ms);
        if self.chain_retry_at_ms.is_some_and(|at_ms| at_ms <= now_ms) {
            self.chain_retry_at_ms = None;
            self.set_connection(Connection::Connecting);
            self.outputs.push_back(Output::ReadChain { view: None });
        }
        if matches!(self.chain_reread, Reread::At(at_ms) if at_ms <= now_ms) {
            self.read_chain();
        }
        if let Waiting::Key { view, retry_at_ms } = &mut self.waiting {
            if retry_at_ms.is_some_and(|at_ms| at_ms <= now_ms) {
                *retry_at_ms = None;
                self.outputs.push_back(Output::ReadChain { view: Some(view.clone()) });
            }
        }
        self.report_stalls(now_ms);
        self.probe_due(now_ms);
        self.renew_when_due(now_ms);
        self.resend_decisions(now_ms);
        self.channel.handle_time(now_ms);
        self.handle_channel(now_ms);
        self.open_due(now_ms);
    }

    /// Returns whether the channel did more than sign and send.
    fn take_channel_outputs(&mut self, now_ms: u64) -> bool {
        let mut is_news = false;
        while let Some(output) = self.channel.poll_output() {
            is_news |= !matches!(
                output,
                ChannelOutput::Session { output: SessionOutput::Send { .. } | SessionOutput::Sign { .. }, .. }
            );
            self.handle_channel_output(output, now_ms);
        }
        is_news
    }

    fn handle_channel_output(&mut self, output: ChannelOutput, now_ms: u64) {
        match output {
            ChannelOutput::Session { slot, output } => self.handle_session_output(slot, output, now_ms),
            ChannelOutput::PollRefused { error, .. } => self.fail(None, Failure::from(&error)),
        }
    }

    /// Takes everything that the channel asks for or tells.
    pub(super) fn handle_channel(&mut self, now_ms: u64) {
        self.take_channel_outputs(now_ms);
        if self.is_open() && !self.is_granted(now_ms) {
            self.take_channel_outputs(now_ms);
        }
        if !self.unsent.is_empty() {
            self.settle_unsent(&Failure::from(&TransportError::Offline), now_ms);
        }
        self.apply_work(now_ms);
        self.pace(now_ms);
        if self.send_outbox(now_ms) {
            self.handle_channel(now_ms);
        }
    }

    /// Requests that were never sent had no effect: they are kept for another grant, or refused with why.
    fn settle_unsent(&mut self, why: &Failure, now_ms: u64) {
        for request in core::mem::take(&mut self.unsent) {
            if let Asker::Lease(key, id) = request.asker {
                self.send_decision_later(key, id, false, now_ms);
                continue;
            }
            if let Err(request) = self.keep_for_grant(request) {
                self.settle_refused(request.asker, why.clone(), now_ms);
            }
        }
    }

    /// No more is asked for while too much waits to be applied: credit counts what has arrived, and a disk may be slower than a peer.
    fn pace(&mut self, now_ms: u64) {
        if self.work_bytes > MAX_WORK_BYTES || self.work.len() > MAX_WORK {
            self.channel.pause();
        } else if self.channel.resume(now_ms) {
            self.handle_channel(now_ms);
        }
    }

    fn handle_session_output(&mut self, slot: Slot, output: SessionOutput, now_ms: u64) {
        match output {
            SessionOutput::Post { post, body } => self.outputs.push_back(Output::Post { slot, post, body }),
            SessionOutput::Abort { post } => self.outputs.push_back(Output::Abort { slot, post }),
            SessionOutput::Connect { socket } => self.outputs.push_back(Output::Connect { socket }),
            SessionOutput::Send { socket, message } => self.outputs.push_back(Output::Send { socket, message }),
            SessionOutput::Disconnect { socket } => self.outputs.push_back(Output::Disconnect { socket }),
            SessionOutput::Sign { digest } => self.outputs.push_back(Output::Sign { slot, digest }),
            // Closed before its opening was told: nothing can be asked of it, and a start waits for a connection that is not open.
            SessionOutput::Opened { .. } if self.channel.is_closed() => {}
            // Subscriptions live in the other session. A provider that restarted may be met by either first.
            SessionOutput::Opened { clock, .. } if slot == Slot::Command => {
                self.set_clock(self.clock.with_offset_of(clock), now_ms);
                self.command_session_opened();
            }
            SessionOutput::Opened { clock, session_id } => {
                self.set_clock(self.clock.with_offset_of(clock), now_ms);
                self.in_session = true;
                self.outbox.sharing = self.sharing(slot, &session_id);
                let retention_ms = self.stream().map_or(0, |stream| stream.config.retention_ms);
                let is_fast = self.stream().is_some_and(|stream| stream.delivery_class == DeliveryClass::Fast);
                self.outbox.fast_retention_ms = is_fast.then_some(retention_ms);
                self.outbox.remembered_ms =
                    retries::is_offered(&session_id).then(|| retention_ms.min(retries::REMEMBERED_MS));
                self.sessions = self.sessions.saturating_add(1);
                self.outbox.session_opened();
                self.set_connection(Connection::Open { transport: slot.transport() });
                self.grant_accepted(now_ms);
                self.open_due(now_ms);
                self.send_all_decisions(now_ms);
            }
            SessionOutput::Answer { handle, result } => self.handle_answer(handle, result, now_ms),
            SessionOutput::Frame(_) if !self.is_granted(now_ms) => {}
            SessionOutput::Frame(frame) => self.handle_frame(frame, now_ms),
            SessionOutput::SubscriptionEnded { error, .. } if self.refused_grant(&error, now_ms) => {}
            SessionOutput::SubscriptionEnded { subscription_id, error }
                if self.tail_ended(&subscription_id, &error, now_ms) => {}
            SessionOutput::SubscriptionEnded { subscription_id, error } => {
                // After what came before it: the last batches of a subscription are as good as any.
                if let (ErrorKind::CursorTooOld, Some(key)) = (error.kind(), self.routes.get(&subscription_id)) {
                    self.work.push_back(self.refused_cursor(*key, subscription_id, &error));
                    return;
                }
                let mut failure = Failure::from(&error);
                if error.kind().invalidates_session() {
                    // The session is gone, not the right to subscribe: the next one takes it.
                    failure.remedy = Remedy::ReEnterAtBoundary;
                }
                self.work.push_back(Work::Ended(subscription_id, failure));
            }
            SessionOutput::PollTimeout { handle } | SessionOutput::Unanswered { handle } => {
                self.opening.remove(&handle);
                if let Some(request) = self.requests.remove(&handle) {
                    self.settle_unknown(request.asker, now_ms);
                }
            }
            SessionOutput::Unsent { handle } => {
                self.opening.remove(&handle);
                self.unsent.extend(self.requests.remove(&handle));
            }
            SessionOutput::Closed { cause, retry_at_ms } => self.handle_closed(slot, &cause, retry_at_ms, now_ms),
        }
    }

    fn handle_answer(&mut self, handle: RequestHandle, result: Result<ResponseBody, ProviderError>, now_ms: u64) {
        if !result.as_ref().is_err_and(|error| self.defer_denial(handle, error, now_ms)) {
            self.settle_answer(handle, result, now_ms);
        }
    }

    pub(super) fn settle_answer(
        &mut self,
        handle: RequestHandle,
        result: Result<ResponseBody, ProviderError>,
        now_ms: u64,
    ) {
        if self.answer_tail(handle, result.as_ref().err(), now_ms) {
            return;
        }
        if let Some(mut request) = self.requests.remove(&handle) {
            if result.as_ref().is_err_and(|error| start_at_floor(&mut request.request, error)) {
                return self.send_request(request, now_ms);
            }
            match (result, request.asker) {
                (Ok(body), _) => {
                    self.record_answer(&body);
                    self.work.push_back(Work::Answer(Box::new((request, body))));
                }
                (Err(error), asker) if self.create_missing_lane(&request, &error, now_ms) => match asker {
                    Asker::Outbox(number) => self.outbox.not_taken(number),
                    _ => self.send_request(PendingRequest { has_awaited_lane: true, ..request }, now_ms),
                },
                (Err(error), Asker::Lane(lane)) => self.lane_refused(&lane, &error, now_ms),
                (Err(error), Asker::Outbox(number)) => self.append_refused(number, &error, now_ms),
                // The session is gone, not the right to ask: it had no effect, and the next session takes it.
                (Err(error), _) if error.kind() == ErrorKind::InvalidProofOfPossession && !request.sent_again => {
                    self.send_request(PendingRequest { sent_again: true, ..request }, now_ms);
                }
                // Nor the right to ask for ever: it had no effect, and another grant may allow it.
                (Err(error), _) if !request.sent_again && self.refused_grant(&error, now_ms) => {
                    self.unsent.push(request);
                }
                // The peer has seen this very counter: a copy of ours was faster, and its answer is lost.
                (Err(error), asker) if error.kind() == ErrorKind::RequestReplay => self.settle_unknown(asker, now_ms),
                (Err(error), asker) => self.settle_refused(asker, self.refusal_of(&request, &error), now_ms),
            }
        } else if let Some((key, subscription_id)) = self.opening.remove(&handle) {
            // One that has left meanwhile, or is being opened anew under another id, is not concerned.
            if self.routes.get(&subscription_id) != Some(&key) {
                return;
            }
            match result {
                // The session ends by it, and what was to be opened in it is opened in the next.
                Err(error) if error.kind().invalidates_session() => {}
                Ok(_) => {
                    if let Some(subscription) = self.subscriptions.get_mut(&key) {
                        subscription.state = SubscriptionState::Live;
                        subscription.live_since_ms = now_ms;
                        self.went_live(key, now_ms);
                        self.feed_went_live(key, now_ms);
                        self.tell(Event::StatusChanged);
                    }
                }
                Err(error) if self.refused_grant(&error, now_ms) => {}
                Err(error) if error.kind() == ErrorKind::CursorTooOld => {
                    self.work.push_back(self.refused_cursor(key, subscription_id, &error));
                }
                Err(error) if error.kind() == ErrorKind::NotCheckpointBoundary => {
                    self.work.push_back(Work::Ended(subscription_id, Failure::from(&error)));
                }
                Err(error) => self.subscription_failed(key, Failure::from(&error), now_ms),
            }
        }
    }

    fn handle_frame(&mut self, frame: RoutedFrame, now_ms: u64) {
        match frame {
            RoutedFrame::Delivery(delivery) => {
                let delivery = delivery.into_inner();
                if let RecordId::Fast(id) = &delivery.record_id {
                    self.watermarks = Watermarks::emitted(self.watermarks, id);
                }
                let unpainted = self.paint(delivery, now_ms).and_then(|delivery| self.relay(delivery));
                self.work.extend(unpainted.map(|delivery| Work::Delivery(Rc::new(delivery))));
            }
            RoutedFrame::Checkpoint(frame) => self.work.push_back(Work::Checkpoint(Box::new(frame.into_inner()))),
            RoutedFrame::Transition(transition) => {
                self.tails_meet_transition();
                let transition = Rc::new(transition.into_inner());
                // A range has its own transitions.
                let is_reading = |key| self.subscriptions.get(key).is_some_and(|it| it.catch_up.is_reading);
                for (subscription_id, _) in self.routes.iter().filter(|(_, key)| !is_reading(key)) {
                    self.work.push_back(Work::Transition(*subscription_id, Rc::clone(&transition)));
                }
            }
            RoutedFrame::GroupState(update) => self.queue_group_update(GroupUpdate::Group(update.into_inner())),
            RoutedFrame::DeliveryState(update) => self.queue_group_update(GroupUpdate::Record(update.into_inner())),
        }
    }

    /// A session ended: what waits of it is dropped, every subscription starts again at its boundary.
    fn handle_closed(&mut self, slot: Slot, cause: &CloseCause, retry_at_ms: Option<u64>, now_ms: u64) {
        self.closed_for_grant(cause, now_ms);
        self.withdraw_appends();
        if slot == Slot::Command {
            self.settle_unsent(&failure_of_close(slot, cause), now_ms);
            // An idle session learns of a provider's restart only at its next request, which a new session repeats.
            let is_routine = match cause {
                CloseCause::Provider(error) => {
                    error.kind() == ErrorKind::InvalidProofOfPossession && retry_at_ms.is_some()
                }
                _ => matches!(cause, CloseCause::Requested | CloseCause::Expired),
            };
            if !self.renewal.is_needed() && !is_routine {
                self.fail(None, failure_of_close(slot, cause));
            }
            return;
        }
        (self.in_session, self.heard_ms) = (false, Some(now_ms));
        // What was answered is answered, and what begins anew does, whatever became of the session.
        self.work.retain(|work| work.subscription_id().is_none());
        self.work_bytes = 0;
        // A commit that is under way goes on, and is told when it is done.
        if matches!(self.waiting, Waiting::Key { .. }) {
            self.waiting = Waiting::Nothing;
        }
        self.reading.clear();
        self.routes.clear();
        self.opening.clear();
        self.detach_tails(now_ms);
        self.pass_quiet_spans(now_ms);
        self.note_rejoining(cause);
        self.feeds.clear();
        self.heard_head = StreamPoint::START;
        self.subscriptions.retain(|_, it| !it.is_feed);
        let mut may_skip = false;
        for subscription in self.subscriptions.values_mut() {
            may_skip |= subscription.state == SubscriptionState::Live && subscription.follows_from_head();
            // The head of an early read is too old for a later attempt to connect.
            subscription.catch_up.joined = None;
            let was_fed = !subscription.source.is_own();
            // What a feed has verified is stored before its members resume. A rollback of it would go unnoticed.
            let keeps_passed = subscription.source.feed().is_some() || subscription.due_at().is_some();
            let passed = subscription.passed.take_if(|_| keeps_passed);
            let had_begun = subscription.detach().is_some() || was_fed;
            subscription.passed = passed;
            if had_begun && subscription.state != SubscriptionState::Failed {
                subscription.state = SubscriptionState::Due { attempt: subscription.attempts, at_ms: now_ms };
            }
        }
        if matches!(self.waiting, Waiting::Nothing) && !self.fenced {
            self.commit_passed(now_ms);
        }
        // The connection's state may stay the same, and only the follower can find what the next session skips.
        if may_skip {
            self.tell(Event::StatusChanged);
        }
        if self.renewal.is_needed() {
            return;
        }
        if !matches!(
            cause,
            CloseCause::Requested | CloseCause::Expired | CloseCause::PollGivenUp | CloseCause::TransportChanged
        ) {
            self.fail(None, failure_of_close(slot, cause));
        }
        match retry_at_ms {
            // The connection has not failed. A caller that subscribes again after each loss would cause the next one.
            Some(_) if matches!(cause, CloseCause::PollGivenUp) => {}
            Some(retry_at_ms) => self.set_connection(Connection::Waiting { retry_at_ms }),
            None => {
                // Nothing more is asked of this peer, by commands either.
                self.channel.close(now_ms);
                self.set_connection(Connection::Closed);
            }
        }
    }
}

/// A browser or proxy sends a request again by itself when its connection is cut. The provider then sees one counter twice.
fn failure_of_close(slot: Slot, cause: &CloseCause) -> Failure {
    match cause {
        CloseCause::Provider(error) if error.kind() == ErrorKind::RequestReplay && slot != Slot::Socket => {
            let meaning = "A request was cut off, and the browser or a proxy sent it again. \
                If this persists, check the proxy's timeouts and retries.";
            Failure::new(TransportError::Aborted.code(), Remedy::Retry, meaning)
        }
        _ => Failure::from(cause),
    }
}
