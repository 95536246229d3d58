//! One persistent connection (§13): its sessions, their requests in order, and what is pushed without being asked for.
//!
//! It does no I/O: whoever has the socket hands frames in and sends those that come out, in order.

use std::sync::Arc;
use std::time::Duration;

use super::shared_proof::SharedProofs;
use super::wait::Wait;
use super::{body, Exchange, Staged};
use crate::deliver::fill;
use crate::grant::{check_standing, AdmittedGrant};
use crate::outbox::Outbox;
use crate::refusal::{Code, Refusal};
use crate::session::{Pending, Proof, Session, SessionState, Transport, CHALLENGE_MS};
use remuda_wire::frame::{ClientFrame, ClientMessage, ServerMessage};
use remuda_wire::request::AuthenticatedRequest;
use remuda_wire::response::ResponseBody;
use remuda_wire::session::OpenSession;
use remuda_wire::Bytes32;

/// RFC 6455 §7.4.1.
const PROTOCOL_ERROR: u16 = 1002;
/// Sessions and unanswered challenges of one connection.
const MAX_SESSIONS: usize = 16;

/// The close code and reason that end a connection.
pub type Ended = (u16, &'static str);

/// A connection. Its sessions end with it.
#[derive(Debug)]
pub struct Connection<'a> {
    exchange: &'a Exchange,
    sessions: Vec<Arc<Session>>,
    /// Unanswered challenges. They are in no shared table, so no other connection can displace them.
    challenges: Vec<Pending>,
    /// Whose turn is next.
    turn: usize,
    /// A connection without a session ends then.
    idle_until_ms: u64,
    shared_proofs: SharedProofs,
    wait: Wait,
}

impl<'a> Connection<'a> {
    /// A connection that nothing was said on.
    pub fn new(exchange: &'a Exchange) -> Self {
        let idle_until_ms = exchange.env.now_ms().saturating_add(CHALLENGE_MS);
        Self {
            exchange,
            sessions: Vec::new(),
            challenges: Vec::new(),
            turn: 0,
            idle_until_ms,
            shared_proofs: SharedProofs::default(),
            wait: Wait::new(exchange),
        }
    }

    /// The grant of the newest session of the main stream that is still valid.
    pub fn caller(&self) -> Option<&AdmittedGrant> {
        let (stream_id, now) = (self.exchange.env.stream_id(), self.exchange.env.now_ms());
        let is_valid = |it: &&Arc<Session>| it.admitted.grant.stream_id == stream_id && self.standing(it, now).is_ok();
        self.sessions.iter().rfind(is_valid).map(|session| &session.admitted)
    }

    /// Takes binary messages that arrived together. The inner error is for one that is no canonical client frame.
    ///
    /// # Errors
    /// When the store fails: the connection is of no more use.
    pub async fn take(&mut self, messages: &[impl AsRef<[u8]>]) -> anyhow::Result<Result<Vec<Vec<u8>>, Ended>> {
        match messages.iter().map(|message| ClientFrame::from_bytes(message.as_ref())).collect() {
            Ok(frames) => self.receive(frames).await.map(Ok),
            Err(error) => Ok(Err((PROTOCOL_ERROR, error.code()))),
        }
    }

    /// Takes frames, and returns the frames to send, in order. Consecutive appends and settlements share a commit.
    ///
    /// # Errors
    /// When the store fails: the connection is of no more use.
    pub async fn receive(&mut self, frames: Vec<ClientFrame>) -> anyhow::Result<Vec<Vec<u8>>> {
        let (mut sent, mut staged) = (Vec::new(), Vec::new());
        let mut frames = self.shared_proofs.take(frames, &self.sessions).into_iter().peekable();
        let is_pipelined = |frame: &(ClientMessage, Proof)| matches!(&frame.0, ClientMessage::Request(it) if body::is_pipelined(&it.body));
        while let Some(frame) = frames.next() {
            let continues = is_pipelined(&frame) && frames.peek().is_some_and(is_pipelined);
            match frame.0 {
                ClientMessage::Request(request) => staged.push(self.request(request, frame.1).await?),
                ClientMessage::OpenSession(open) => sent.extend(single(&self.challenge(open)?)),
                ClientMessage::CompleteSession(complete) => {
                    let index = self.challenges.iter().position(|it| it.session_id == complete.proof.session_id);
                    let pending = index.map(|index| self.challenges.swap_remove(index));
                    let (message, session) = self.exchange.complete(&complete, pending, Transport::WebSocket);
                    self.sessions.extend(session);
                    sent.extend(single(&message));
                }
            }
            if !continues {
                sent.extend(self.answer(std::mem::take(&mut staged)).await?);
            }
        }
        Ok(sent)
    }

    fn challenge(&mut self, open: OpenSession) -> anyhow::Result<ServerMessage> {
        let now_ms = self.exchange.env.now_ms();
        self.challenges.retain(|pending| pending.is_live(now_ms));
        if self.sessions.len() + self.challenges.len() >= MAX_SESSIONS {
            let refusal = Refusal::new(Code::Backpressure, "too many sessions on this connection");
            return Ok(self.exchange.refuse(refusal, open.request_id));
        }
        let (message, pending) = self.exchange.challenge(open)?;
        self.challenges.extend(pending);
        Ok(message)
    }

    /// Performs a request. The session is returned if it admitted the request.
    async fn request(
        &self,
        request: AuthenticatedRequest,
        proof: Proof,
    ) -> anyhow::Result<(Bytes32, Staged, Option<Arc<Session>>)> {
        let request_id = request.request_id;
        let refused = |refusal: Refusal| Ok((request_id, (Err(refusal), None), None));
        let Some(session) = self.sessions.iter().find(|session| session.id == request.proof.session_id) else {
            return refused(Refusal::new(Code::InvalidProofOfPossession, "no such session on this connection"));
        };
        let mut state = session.state.lock().await;
        if let Err(refusal) = self.exchange.admit(session, &request, proof, &mut state) {
            return refused(refusal);
        }
        let staged = self.exchange.perform(&request_id, request.body, session, &mut state).await?;
        Ok((request_id, staged, Some(Arc::clone(session))))
    }

    /// The answers to performed requests, and then what the last one's session is owed.
    ///
    /// If fast appends have closed their batch, its frames come first. The writer then never stores them as provisional.
    async fn answer(&self, staged: Vec<(Bytes32, Staged, Option<Arc<Session>>)>) -> anyhow::Result<Vec<Vec<u8>>> {
        let are_fast_appends = staged.iter().all(|(_, staged, _)| is_fast_append(staged));
        let are_durable = are_fast_appends && self.exchange.broker.commit_if_due().await;
        let answers = staged.len();
        let (mut outbox, mut last) = (Outbox::round(), None);
        for (request_id, staged, session) in staged {
            outbox = outbox.answering(&self.exchange.finish(request_id, staged).await?);
            last = session;
        }
        if let Some(session) = last {
            fill(&mut *session.state.lock().await, &mut outbox, &self.exchange.broker)?;
        }
        let mut frames = outbox.into_frames();
        if are_durable {
            frames.rotate_left(answers);
        }
        Ok(frames)
    }

    /// Waits until a subscription is owed something that its credit covers, and takes one round of it. No frames: the
    /// connection is over. Giving up the wait loses nothing.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn ready(&mut self) -> anyhow::Result<Vec<Vec<u8>>> {
        loop {
            let closing = self.wait.mark();
            if closing {
                return Ok(Vec::new());
            }
            let now = self.exchange.env.now_ms();
            let frames = self.take_round(now)?;
            let idle = self.sessions.is_empty() && now >= self.idle_until_ms;
            if !frames.is_empty() || idle {
                return Ok(frames);
            }
            let until = self.sessions.iter().map(|session| session.expires_at_ms.saturating_add(1)).min();
            let longest = Duration::from_millis(until.unwrap_or(self.idle_until_ms).saturating_sub(now));
            self.wait.change(longest).await;
        }
    }

    /// What the sessions are owed, in turns; those that ended are said to have ended, subscription by subscription.
    fn take_round(&mut self, now: u64) -> anyhow::Result<Vec<Vec<u8>>> {
        let mut outbox = Outbox::round();
        for index in 0..self.sessions.len() {
            let Some(session) = self.sessions.get((self.turn + index) % self.sessions.len()).cloned() else { break };
            // Nobody else has it: this connection is where it lives, and serves one thing at a time.
            let Ok(mut state) = session.state.try_lock() else { continue };
            match self.standing(&session, now) {
                Ok(()) => fill(&mut state, &mut outbox, &self.exchange.broker)?,
                Err(refusal) => end(&refusal, &mut state, &mut outbox),
            }
        }
        self.turn = self.turn.wrapping_add(1);
        let ended = |session: &Arc<Session>| self.standing(session, now).is_err();
        let (over, open): (Vec<_>, Vec<_>) = self.sessions.iter().cloned().partition(ended);
        over.iter().for_each(|session| self.exchange.sessions.end(&session.id, now));
        if !over.is_empty() && open.is_empty() {
            self.idle_until_ms = now;
        }
        self.sessions = open;
        Ok(outbox.into_frames())
    }

    fn standing(&self, session: &Session, now: u64) -> Result<(), Refusal> {
        if session.has_ended(now) {
            return Err(Refusal::new(Code::InvalidProofOfPossession, "the session has ended"));
        }
        let (grant, records) = (&session.admitted.grant, self.exchange.env.chain.records());
        let gone = || Refusal::new(Code::StreamNotFound, "no such stream here");
        check_standing(grant, records.of(&grant.stream_id).ok_or_else(gone)?, now)
    }
}

fn is_fast_append((answer, _): &Staged) -> bool {
    matches!(answer, Ok(ResponseBody::Append(result)) if result.durable_watermark.is_some())
}

fn single(message: &ServerMessage) -> Vec<Vec<u8>> {
    Outbox::round().answering(message).into_frames()
}

/// Each subscription is told why it ends: an error without a name would be of no use to its client.
fn end(refusal: &Refusal, state: &mut SessionState, outbox: &mut Outbox) {
    for subscription in state.subscriptions.drain(..) {
        outbox.push(&refusal.clone().ending(*subscription.id()).unasked());
    }
}

impl Drop for Connection<'_> {
    fn drop(&mut self) {
        let now = self.exchange.env.now_ms();
        self.sessions.iter().for_each(|session| self.exchange.sessions.end(&session.id, now));
    }
}
