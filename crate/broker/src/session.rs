//! Sessions (§7.1): a challenge answered by the grant's holder, then requests with rising counters, one at a time.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use remuda_wire::context::SigningContext;
use remuda_wire::session::{RequestProof, SessionProof};
use remuda_wire::{Bytes32, Signed};

use crate::grant::{check_context, AdmittedGrant, MAX_CLOCK_SKEW_MS};
use crate::pipeline::Pipeline;
use crate::quota::{exceeded, largest_share, Member};
use crate::refusal::{Code, Refusal};
use crate::signal::Signal;
use crate::subscription::{GroupCursors, Subscription};
use crate::table::size;

/// How long a challenge can be answered.
pub const CHALLENGE_MS: u64 = 30_000;
/// Open sessions of one stream.
const MAX_SESSIONS: u64 = 4_096;
/// Unanswered long-poll challenges of one stream.
const MAX_CHALLENGES: usize = 4_096;

/// A challenge that nobody answered yet.
#[derive(Clone, Debug)]
pub struct Pending {
    pub(crate) session_id: Bytes32,
    admitted: AdmittedGrant,
    challenge: Bytes32,
    pub(crate) expires_at_ms: u64,
}

impl Pending {
    pub(crate) const fn new(admitted: AdmittedGrant, (session_id, challenge): (Bytes32, Bytes32), now_ms: u64) -> Self {
        Self { session_id, admitted, challenge, expires_at_ms: now_ms.saturating_add(CHALLENGE_MS) }
    }

    /// A challenge also ends if the clock is set back far.
    pub(crate) fn is_live(&self, now_ms: u64) -> bool {
        (now_ms..=now_ms.saturating_add(CHALLENGE_MS + MAX_CLOCK_SKEW_MS)).contains(&self.expires_at_ms)
    }
}

/// What carries a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// One connection, with which it ends.
    WebSocket,
    /// Any number of HTTPS requests, one at a time.
    LongPoll,
}

/// Which signature shows that the holder has sent a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proof {
    /// Its own, which is not checked yet.
    Own,
    /// One that it shares with other appends, and that is checked.
    Shared,
}

/// An open session.
#[derive(Debug)]
pub struct Session {
    /// Its id.
    pub id: Bytes32,
    /// The grant that it was opened with.
    pub admitted: AdmittedGrant,
    /// When it ends.
    pub expires_at_ms: u64,
    /// The time at which it opened, and the steady clock's reading then.
    opened: (u64, u64),
    /// Set when it had to make room for the session of another member.
    is_displaced: AtomicBool,
    /// What carries it: requests over another transport are none of its own.
    pub transport: Transport,
    /// Held by the one request in flight.
    pub state: tokio::sync::Mutex<SessionState>,
}

/// What requests change.
#[derive(Debug, Default)]
pub struct SessionState {
    /// The last counter that was used.
    pub counter: u64,
    /// Open subscriptions, in the order of their opening.
    pub subscriptions: Vec<Subscription>,
    /// Which updates of the groups that they follow come next.
    pub group_cursors: GroupCursors,
    /// Whose turn is next.
    pub turn: usize,
    /// The pipelined appends that were accepted lately.
    pub pipeline: Pipeline,
    /// Set while a long-poll exchange is performed. It stays set if that exchange fails or is cancelled.
    pub is_unfinished: bool,
}

impl SessionState {
    /// The open subscription of this id.
    pub fn subscription(&mut self, id: &Bytes32) -> Option<&mut Subscription> {
        self.subscriptions.iter_mut().find(|it| it.id() == id)
    }
}

impl Session {
    /// The time as if the system's clock had not been set since the session opened.
    pub const fn now_ms(&self, steady_ms: u64) -> u64 {
        self.opened.0.saturating_add(steady_ms.saturating_sub(self.opened.1))
    }

    /// Whether it has expired, or made room for another.
    pub(crate) fn has_ended(&self, now_ms: u64) -> bool {
        self.expires_at_ms < now_ms || self.is_displaced.load(Ordering::Relaxed)
    }

    /// Checks a proof of this session and spends its counter.
    ///
    /// # Errors
    /// 3938, 3910 for a wrong signature, 3911 for a counter that does not rise.
    pub fn admit(
        &self,
        (proof, signed_by): (&RequestProof, Proof),
        context: &SigningContext,
        state: &mut SessionState,
    ) -> Result<(), Refusal> {
        check_context(&proof.context, context)?;
        let is_signed =
            signed_by == Proof::Shared || self.admitted.holder.verify_digest(proof, &proof.digest()).is_ok();
        if proof.session_id != self.id || !is_signed {
            return Err(Refusal::new(Code::InvalidProofOfPossession, "the holder did not sign this request"));
        }
        if proof.counter <= state.counter {
            return Err(Refusal::new(Code::RequestReplay, "the request counter does not rise"));
        }
        state.counter = proof.counter;
        Ok(())
    }
}

/// Every session, and the challenges of long polls.
#[derive(Debug)]
pub struct Sessions {
    tables: Mutex<Tables>,
    /// Wakes the connection of a session that is displaced.
    signal: Signal,
}

#[derive(Debug, Default)]
struct Tables {
    /// Oldest first.
    pending: VecDeque<Pending>,
    open: HashMap<Bytes32, Arc<Session>>,
}

impl Tables {
    /// Makes room for a session of `member`. Beyond a share, it takes the oldest session of a member who has more.
    fn make_room(
        &mut self,
        member: Member,
        is_valid: impl Fn(&AdmittedGrant) -> bool,
        signal: &Signal,
    ) -> Result<(), Refusal> {
        if size(self.open.len()) < largest_share(MAX_SESSIONS) {
            return Ok(());
        }
        // A long-poll session would otherwise outlast its revoked grant.
        self.open.retain(|_, session| is_valid(&session.admitted));
        let members = || self.open.values().map(|session| session.admitted.member());
        let held = members().filter(|other| *other == member).count();
        // A member alone may take every session, because a second member displaces one.
        let is_alone = held == self.open.len() && size(held) < MAX_SESSIONS;
        if is_alone || exceeded(MAX_SESSIONS, size(self.open.len()), member, size(held), 1).is_none() {
            return Ok(());
        }
        let Some((largest, _)) = most_frequent(members()).filter(|(_, count)| *count > held + 1) else {
            return Err(Refusal::new(Code::Backpressure, "this member's share of the stream's sessions is used up"));
        };
        let theirs = self.open.values().filter(|session| session.admitted.member() == largest);
        if let Some(oldest) = theirs.min_by_key(|session| (session.opened.1, session.id)).cloned() {
            oldest.is_displaced.store(true, Ordering::Relaxed);
            self.open.remove(&oldest.id);
            signal.raise();
        }
        Ok(())
    }

    fn take_challenge(&mut self, is_wanted: impl Fn(&Pending) -> bool) -> Option<Pending> {
        let index = self.pending.iter().position(is_wanted)?;
        self.pending.remove(index)
    }
}

fn most_frequent(members: impl Iterator<Item = Member>) -> Option<(Member, usize)> {
    let mut counts = BTreeMap::new();
    members.for_each(|member| *counts.entry(member).or_insert(0) += 1);
    counts.into_iter().max_by_key(|(_, count)| *count)
}

impl Sessions {
    pub(crate) fn new(signal: Signal) -> Self {
        Self { tables: Mutex::default(), signal }
    }

    fn tables(&self, now_ms: u64) -> MutexGuard<'_, Tables> {
        let mut tables = self.tables.lock().unwrap_or_else(PoisonError::into_inner);
        tables.pending.retain(|pending| pending.is_live(now_ms));
        tables.open.retain(|_, session| now_ms <= session.expires_at_ms);
        tables
    }

    /// Remembers the challenge of a long poll.
    ///
    /// Anybody who has seen a grant can ask for its challenge. A full table therefore refuses nobody, and forgets the
    /// oldest challenge of the member who has most.
    pub fn keep_challenge(&self, pending: Pending, now_ms: u64) {
        let mut tables = self.tables(now_ms);
        if tables.pending.len() >= MAX_CHALLENGES {
            let largest = most_frequent(tables.pending.iter().map(|it| it.admitted.member())).map(|(member, _)| member);
            tables.take_challenge(|it| Some(it.admitted.member()) == largest);
        }
        tables.pending.push_back(pending);
    }

    /// Removes a long-poll challenge, so that it can be answered only once.
    pub fn take_challenge(&self, session_id: &Bytes32, now_ms: u64) -> Option<Pending> {
        self.tables(now_ms).take_challenge(|it| it.session_id == *session_id)
    }

    /// Opens the session whose challenge this answers.
    ///
    /// # Errors
    /// 3938; 3910 for an unknown, expired or wrongly answered challenge; 3914 beyond the member's share.
    pub fn complete(
        &self,
        proof: &SessionProof,
        pending: Option<Pending>,
        context: &SigningContext,
        transport: Transport,
        (now_ms, steady_ms, life_ms): (u64, u64, u64),
        is_valid: impl Fn(&AdmittedGrant) -> bool,
    ) -> Result<Arc<Session>, Refusal> {
        check_context(&proof.context, context)?;
        let refused =
            || Refusal::new(Code::InvalidProofOfPossession, "no such challenge, or not the holder's answer to it");
        let pending = pending.filter(|it| it.is_live(now_ms)).ok_or_else(refused)?;
        let answers = proof.challenge == pending.challenge
            && proof.grant_id == pending.admitted.id
            && proof.stream_id == pending.admitted.grant.stream_id
            && pending.admitted.holder.verify_digest(proof, &proof.digest()).is_ok();
        if !answers {
            return Err(refused());
        }
        let mut tables = self.tables(now_ms);
        tables.make_room(pending.admitted.member(), is_valid, &self.signal)?;
        let expires_at_ms =
            now_ms.saturating_add(life_ms).min(pending.admitted.grant.expires_at_ms.saturating_add(MAX_CLOCK_SKEW_MS));
        let session = Arc::new(Session {
            id: proof.session_id,
            admitted: pending.admitted,
            expires_at_ms,
            opened: (now_ms, steady_ms),
            is_displaced: AtomicBool::new(false),
            transport,
            state: Default::default(),
        });
        tables.open.insert(session.id, Arc::clone(&session));
        Ok(session)
    }

    /// The open long-poll session of this id.
    pub fn find(&self, session_id: &Bytes32, now_ms: u64) -> Option<Arc<Session>> {
        let tables = self.tables(now_ms);
        tables.open.get(session_id).filter(|session| session.transport == Transport::LongPoll).cloned()
    }

    /// The number of open sessions whose grant is valid.
    pub fn count(&self, now_ms: u64, is_valid: impl Fn(&AdmittedGrant) -> bool) -> usize {
        self.tables(now_ms).open.values().filter(|session| is_valid(&session.admitted)).count()
    }

    /// Whether any open session is on a WebSocket.
    pub fn has_sockets(&self, now_ms: u64) -> bool {
        self.tables(now_ms).open.values().any(|session| session.transport == Transport::WebSocket)
    }

    /// Ends a session.
    pub fn end(&self, session_id: &Bytes32, now_ms: u64) {
        self.tables(now_ms).open.remove(session_id);
    }
}
