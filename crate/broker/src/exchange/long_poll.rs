//! HTTPS long-poll (§13.2): one client frame in, the batch of frames that answers it out.

use remuda_wire::frame::{ClientFrame, ClientMessage, ServerMessage};
use remuda_wire::request::{AuthenticatedRequest, Credit, RequestBody};
use remuda_wire::response::{Response, ResponseBody};
use remuda_wire::Bytes32;

use super::wait::Wait;
use super::Exchange;
use crate::deliver::fill;
use crate::grant::check_standing;
use crate::outbox::Outbox;
use crate::refusal::{Code, Refusal};
use crate::session::{Session, SessionState, Transport};

impl Exchange {
    /// Answers one frame with the bytes of a frame batch.
    ///
    /// # Errors
    /// When the store fails; no state has moved then.
    pub async fn answer(&self, frame: ClientFrame) -> anyhow::Result<Vec<u8>> {
        let message = match frame.0 {
            ClientMessage::OpenSession(open) => {
                let (message, pending) = self.challenge(open, Transport::LongPoll)?;
                if let Some(pending) = pending {
                    self.sessions.keep_challenge(pending, self.env.now_ms());
                }
                message
            }
            ClientMessage::CompleteSession(complete) => {
                let pending = self.sessions.take_challenge(&complete.proof.session_id, self.env.now_ms());
                self.complete(&complete, pending, Transport::LongPoll).0
            }
            ClientMessage::Request(request) => return self.answer_request(request).await,
        };
        Ok(Outbox::batch(&message).into_bytes())
    }

    async fn answer_request(&self, request: AuthenticatedRequest) -> anyhow::Result<Vec<u8>> {
        let request_id = request.request_id;
        let refused = |refusal: Refusal| Ok(Outbox::batch(&self.refuse(refusal, request_id)).into_bytes());
        let Some(session) = self.sessions.find(&request.proof.session_id, self.env.now_ms()) else {
            return refused(Refusal::new(Code::InvalidProofOfPossession, "no such session"));
        };
        // The one in flight holds the lock: a second request changes nothing, not even a counter.
        let Ok(mut state) = session.state.try_lock() else {
            return refused(Refusal::new(Code::LongPollBusy, "a request of this session is in flight"));
        };
        // Before it is authenticated: what waits to be drained is no more than one request's (§13.2).
        let undrained = |state: &SessionState| {
            state.subscriptions.iter().any(|subscription| subscription.has_follow_ons(&state.group_cursors))
        };
        if matches!(request.body, RequestBody::OpenSubscription(_)) && undrained(&state) {
            let message = "updates of an earlier subscription are still to be polled";
            return refused(Refusal::new(Code::ControlBacklogExceeded, message));
        }
        if let Err(refusal) = self.admit(&session, &request, &mut state) {
            return refused(refusal);
        }
        match request.body {
            RequestBody::Credit(body) if state.subscription(&body.credit.subscription_id).is_some() => {
                self.poll(request_id, &body.credit, &session, &mut state).await
            }
            body => {
                let staged = self.perform(&request_id, body, &session, &mut state).await?;
                let message = self.finish(request_id, staged).await?;
                let mut outbox = Outbox::batch(&message);
                fill(&mut state, &mut outbox, &self.broker)?;
                Ok(outbox.into_bytes())
            }
        }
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
