//! HTTPS long-poll (§13.2): one client frame in, the batch of frames that answers it out.
//! A session that offers pipelining also takes a batch of requests (`spec/PIPELINING.md`).

use remuda_wire::frame::{ClientFrame, ClientMessage, ServerMessage};
use remuda_wire::request::{AuthenticatedRequest, Credit, RequestBody};
use remuda_wire::response::{Response, ResponseBody};
use remuda_wire::{bound, joined, pipelining, Bytes32, DecodeError};

use super::wait::Wait;
use super::{body, Exchange, Staged};
use crate::deliver::fill;
use crate::grant::check_standing;
use crate::outbox::Outbox;
use crate::pipeline::Pipeline;
use crate::refusal::{Code, Refusal};
use crate::session::{Proof, Session, SessionState, Transport};

// The answers to one body leave half of a response to the subscriptions.
const _: () = assert!(joined::MAX_FRAMES <= bound::MAX_SERVER_FRAMES_PER_BATCH / 2);
/// Once the answers have this size, the remaining requests of their batch are refused.
const MAX_ANSWER_BYTES: usize = 4 << 20;

/// Decodes the body of a long-poll request: one frame, or a batch of requests.
///
/// # Errors
/// A fault of the batch, or else the first fault of a frame.
pub fn decode_body(bytes: &[u8]) -> Result<Vec<ClientFrame>, DecodeError> {
    let decode = |frame| {
        let frame = ClientFrame::from_bytes(frame)?;
        let is_allowed = matches!(frame.0, ClientMessage::Request(_)) || !joined::is_joined(bytes);
        is_allowed.then_some(frame).ok_or(DecodeError::UnknownTag)
    };
    joined::split(bytes)?.into_iter().map(decode).collect()
}

impl Exchange {
    /// Answers the frames of [`decode_body`] with the bytes of a frame batch.
    ///
    /// # Errors
    /// When the store fails. Earlier requests of the batch may have taken effect.
    pub async fn answer(&self, frames: Vec<ClientFrame>) -> anyhow::Result<Vec<u8>> {
        let mut requests = Vec::new();
        for frame in frames {
            let message = match frame.0 {
                ClientMessage::OpenSession(open) => {
                    let (message, pending) = self.challenge(open)?;
                    if let Some(pending) = pending {
                        self.sessions.keep_challenge(pending, self.env.now_ms());
                    }
                    message
                }
                ClientMessage::CompleteSession(complete) => {
                    let pending = self.sessions.take_challenge(&complete.proof.session_id, self.env.now_ms());
                    self.complete(&complete, pending, Transport::LongPoll).0
                }
                ClientMessage::Request(request) => {
                    requests.push(request);
                    continue;
                }
            };
            return Ok(Outbox::batch(&message).into_bytes());
        }
        self.answer_requests(requests).await
    }

    async fn answer_requests(&self, requests: Vec<AuthenticatedRequest>) -> anyhow::Result<Vec<u8>> {
        let refused = |code, message: &'static str| {
            let refusals = requests.iter().map(|it| self.refuse(Refusal::new(code, message), it.request_id));
            Ok(refusals.fold(Outbox::response(), |outbox, refusal| outbox.answering(&refusal)).into_bytes())
        };
        let session = requests.first().and_then(|it| self.sessions.find(&it.proof.session_id, self.env.now_ms()));
        let Some(session) = session else { return refused(Code::InvalidProofOfPossession, "no such session") };
        if requests.len() > 1 && !pipelining::is_offered(&session.id) {
            return refused(Code::LongPollBusy, "this session takes one request at a time");
        }
        // The one in flight holds the lock: a second request changes nothing, not even a counter.
        let Ok(mut state) = session.state.try_lock() else {
            return refused(Code::LongPollBusy, "a request of this session is in flight");
        };
        // The appends that an unfinished exchange has staged may never have been committed.
        if std::mem::replace(&mut state.is_unfinished, true) {
            state.pipeline = Pipeline::default();
        }
        let response = self.perform_in_order(requests, &session, &mut state).await?;
        state.is_unfinished = false;
        Ok(response)
    }

    /// Consecutive appends and settlements share a commit. Only a credit that comes alone is held.
    async fn perform_in_order(
        &self,
        requests: Vec<AuthenticatedRequest>,
        session: &Session,
        state: &mut SessionState,
    ) -> anyhow::Result<Vec<u8>> {
        let is_alone = requests.len() == 1;
        let (mut outbox, mut staged) = (Outbox::response(), Vec::<(Bytes32, Staged)>::new());
        let mut are_admitted = true;
        let mut requests = requests.into_iter().peekable();
        while let Some(request) = requests.next() {
            let request_id = request.request_id;
            let continues =
                body::is_pipelined(&request.body) && requests.peek().is_some_and(|it| body::is_pipelined(&it.body));
            let admitted = check_room(&request.body, &outbox, state)
                .and_then(|()| self.admit(session, &request, Proof::Own, state));
            are_admitted &= admitted.is_ok();
            let performed = match (admitted, request.body) {
                (Err(refusal), _) => (Err(refusal), None),
                (Ok(()), RequestBody::Credit(body))
                    if is_alone && state.subscription(&body.credit.subscription_id).is_some() =>
                {
                    return self.poll(request_id, &body.credit, session, state).await;
                }
                (Ok(()), body) => self.perform(&request_id, body, session, state).await?,
            };
            staged.push((request_id, performed));
            if !continues {
                for (request_id, performed) in std::mem::take(&mut staged) {
                    outbox = outbox.answering(&self.finish(request_id, performed).await?);
                }
            }
        }
        if are_admitted {
            fill(state, &mut outbox, &self.broker)?;
        }
        Ok(outbox.into_bytes())
    }

    /// Credit, then whatever is ready; held while nothing is. Credit and cursors move only with the response: a request
    /// that is given up while it waits has granted nothing.
    async fn poll(
        &self,
        request_id: Bytes32,
        credit: &Credit,
        session: &Session,
        state: &mut SessionState,
    ) -> anyhow::Result<Vec<u8>> {
        let clock = &self.env.clock;
        let began_ms = clock.now_ms();
        let mut wait = Wait::new(self);
        loop {
            let closing = wait.mark();
            let left = clock.left(began_ms, self.options.poll);
            let over = closing || left.is_zero();
            let body = ResponseBody::Credit(credit.clone());
            let mut outbox = Outbox::batch(&ServerMessage::Response(Response { request_id, body }));
            let Some(subscription) = state.subscription(&credit.subscription_id) else {
                return Ok(outbox.into_bytes());
            };
            let before = subscription.credit();
            subscription.grant_credit(credit);
            let filled = fill(state, &mut outbox, &self.broker);
            // One request grants credit to one subscription. Holding it would starve the others that have none.
            let starves = credit.records > 0 && state.subscriptions.iter().any(|it| it.credit().records == 0);
            if filled.is_ok() && (outbox.has_frames() || over || starves) {
                return Ok(outbox.into_bytes());
            }
            if !outbox.has_frames() {
                if let Some(subscription) = state.subscription(&credit.subscription_id) {
                    subscription.restore_credit(before);
                }
            }
            filled?;
            wait.change(left).await;
            if session.has_ended(self.env.now_ms()) {
                let refusal = Refusal::new(Code::InvalidProofOfPossession, "the session has ended");
                return Ok(Outbox::batch(&refusal.frame(request_id)).into_bytes());
            }
            // The holder may have been removed while the poll was held.
            let (grant, records) = (&session.admitted.grant, self.env.chain.records());
            if let Some(Err(refusal)) = records.of(&grant.stream_id).map(|it| check_standing(grant, it, clock.now_ms()))
            {
                return Ok(Outbox::batch(&refusal.frame(request_id)).into_bytes());
            }
        }
    }
}

/// Bounds a request's output before the request is authenticated (§13.2).
fn check_room(body: &RequestBody, outbox: &Outbox, state: &SessionState) -> Result<(), Refusal> {
    if outbox.bytes() > MAX_ANSWER_BYTES {
        return Err(Refusal::new(Code::Backpressure, "the answers to this batch are too large"));
    }
    let is_undrained = || state.subscriptions.iter().any(|it| it.has_follow_ons(&state.group_cursors));
    if matches!(body, RequestBody::OpenSubscription(_)) && is_undrained() {
        return Err(Refusal::new(
            Code::ControlBacklogExceeded,
            "updates of an earlier subscription are still to be polled",
        ));
    }
    Ok(())
}
