//! A bounded relay of the peers' states in each lane. It stores nothing. `spec/PRESENCE.md` has the format.
//!
//! A peer stays while one of its polls is held, and for a grace period after that. Clients restore their state after a restart.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::select_all;
use remuda_wire::grant::Verb;
use remuda_wire::Bytes32;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::documents::{parse_lane, require_lane, Denied};
use crate::env::Env;
use crate::grant::{check_standing, AdmittedGrant};
use crate::quota::Member;
use crate::signer::random32;

/// The limit of a request.
pub const MAX_BODY_BYTES: usize = 16 << 10;
const MAX_STATE_BYTES: usize = 3_072;
const MAX_LANES_PER_POLL: usize = 64;
const MAX_WAIT_MS: u64 = 20_000;
/// The limits on peers: in a lane and in the stream, of everybody and of one member.
const LANE_PEERS: Limit = Limit { all: 256, member: 32 };
const STREAM_PEERS: Limit = Limit { all: 4_096, member: 256 };
/// The limit on the lanes of all held polls.
const WATCHES: Limit = Limit { all: 16_384, member: 1_024 };
/// How long a peer stays after an answer, and after its client has dropped a poll.
const GRACE_MS: u64 = 10_000;
const DROPPED_GRACE_MS: u64 = 3_000;
/// How often a held poll looks for expired peers, and checks its grant.
const TICK_MS: u64 = 1_000;

struct Limit {
    all: usize,
    member: usize,
}

impl Limit {
    fn admit(&self, all: usize, member: usize, what: &str) -> Result<(), Denied> {
        if all > self.all {
            return Err(Denied::Full(format!("the limit is {} {what}", self.all)));
        }
        if member > self.member {
            return Err(Denied::Full(format!("the limit for one member is {} {what}", self.member)));
        }
        Ok(())
    }

    fn admit_peer<'a>(&self, peers: impl Iterator<Item = &'a Peer>, member: Member, what: &str) -> Result<(), Denied> {
        let (all, own) = peers.fold((1, 1), |(all, own), peer| (all + 1, own + usize::from(peer.member == member)));
        self.admit(all, own, what)
    }
}

/// The tab that speaks for a peer on a persistent connection. The peer is removed when either ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Speaker {
    /// Unique in this process.
    pub connection: u64,
    /// The client's name for the tab.
    pub tab: [u8; 36],
}

/// A request to set or remove a peer's state.
#[derive(Debug, Deserialize)]
pub struct Update {
    lane: String,
    session: String,
    /// Rises with each update of a session, so that a delayed request changes nothing.
    clock: u64,
    generation: u64,
    state: Option<String>,
}

/// A request for the changes in some lanes.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Poll {
    lanes: Vec<Cursor>,
    wait_ms: u64,
}

#[derive(Debug, Deserialize)]
struct Cursor {
    lane: String,
    session: String,
    version: Option<u64>,
}

/// The answer to a [`Poll`].
#[derive(Debug, Serialize)]
pub struct Answer {
    encrypted: bool,
    generation: u64,
    /// One for each lane of the poll, in its order.
    lanes: Vec<Changes>,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Changes {
    #[serde(skip_serializing_if = "Option::is_none")]
    denied: Option<String>,
    version: u64,
    /// Whether the relay has the caller's own state.
    is_listed: bool,
    changed: Vec<Changed>,
    /// All other peers, if the caller may know one that is gone.
    #[serde(skip_serializing_if = "Option::is_none")]
    present: Option<Vec<String>>,
}

#[derive(Debug, Serialize)]
struct Changed {
    id: String,
    generation: u64,
    state: String,
}

#[derive(Debug)]
struct Peer {
    member: Member,
    clock: u64,
    generation: u64,
    state: String,
    version: u64,
    expires_ms: u64,
    speaker: Option<Speaker>,
}

/// The peers of one lane.
#[derive(Debug)]
struct Room {
    peers: BTreeMap<String, Peer>,
    /// The number of held polls of each peer, listed or not.
    polls: HashMap<String, usize>,
    version: watch::Sender<u64>,
    /// The version of the last removal, or the first version.
    removed: u64,
}

impl Room {
    /// Versions start at a random number, so a cursor from before a restart matches nothing. They stay exact in JSON.
    fn new() -> anyhow::Result<Self> {
        let first = random32()?.0[..6].iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
        Ok(Self { peers: BTreeMap::new(), polls: HashMap::new(), version: watch::Sender::new(first), removed: first })
    }

    fn advance(&self) -> u64 {
        self.version.send_modify(|version| *version += 1);
        *self.version.borrow()
    }

    fn retain(&mut self, stays: impl Fn(&Peer, bool) -> bool) {
        let before = self.peers.len();
        self.peers.retain(|id, peer| stays(peer, self.polls.contains_key(id)));
        if self.peers.len() < before {
            self.removed = self.advance();
        }
    }

    fn changes(&self, own: &str, since: Option<u64>) -> Changes {
        let version = *self.version.borrow();
        let since = since.filter(|since| *since <= version);
        let others = || self.peers.iter().filter(|(id, _)| *id != own);
        let changed = others().filter(|(_, peer)| Some(peer.version) > since);
        Changes {
            denied: None,
            version,
            is_listed: self.peers.contains_key(own),
            changed: changed
                .map(|(id, peer)| Changed { id: id.clone(), generation: peer.generation, state: peer.state.clone() })
                .collect(),
            present: (Some(self.removed) > since).then(|| others().map(|(id, _)| id.clone()).collect()),
        }
    }
}

#[derive(Debug, Default)]
struct Rooms {
    by_lane: HashMap<Bytes32, Room>,
    /// The lanes of each member's held polls.
    watches: HashMap<Member, usize>,
    swept_ms: u64,
}

impl Rooms {
    fn open(&mut self, lane: Bytes32) -> anyhow::Result<&mut Room> {
        use std::collections::hash_map::Entry;
        Ok(match self.by_lane.entry(lane) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(Room::new()?),
        })
    }

    /// Removes expired peers and unused rooms, at most once in a tick.
    fn sweep(&mut self, now_ms: u64) {
        if now_ms.abs_diff(self.swept_ms) < TICK_MS {
            return;
        }
        self.swept_ms = now_ms;
        self.by_lane.retain(|_, room| {
            room.retain(|peer, is_polling| is_polling || peer.expires_ms > now_ms);
            !room.peers.is_empty() || !room.polls.is_empty()
        });
    }
}

/// The presence of one stream.
#[derive(Debug, Default)]
pub struct Relay(Mutex<Rooms>);

impl Relay {
    fn rooms(&self, env: &Env) -> MutexGuard<'_, Rooms> {
        let mut rooms = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        rooms.sweep(env.clock.steady_ms());
        rooms
    }

    /// Removes the peers whose speaker has left.
    pub fn dismiss(&self, env: &Env, has_left: impl Fn(&Speaker) -> bool) {
        for room in self.rooms(env).by_lane.values_mut() {
            room.retain(|peer, _| !peer.speaker.as_ref().is_some_and(&has_left));
        }
    }

    /// Removes the peers of these members.
    pub(crate) fn dismiss_members(&self, env: &Env, members: &BTreeSet<Member>) {
        for room in self.rooms(env).by_lane.values_mut() {
            room.retain(|peer, _| !members.contains(&peer.member));
        }
    }

    /// Sets or removes the caller's state.
    ///
    /// # Errors
    /// When the update is invalid or outside the grant, or a limit on peers is reached.
    pub fn set(
        &self,
        env: &Env,
        caller: &AdmittedGrant,
        update: Update,
        speaker: Option<Speaker>,
    ) -> Result<(), Denied> {
        if !caller.grant.verbs.contains(Verb::Append) {
            require_consume(caller)?;
        }
        let Update { lane, session, clock, generation, state } = update;
        let (lane, id, member) = (parse_lane(&lane)?, peer_id(caller, &session)?, caller.member());
        require_lane(&caller.grant, &lane)?;
        let mut rooms = self.rooms(env);
        let room = rooms.by_lane.get(&lane);
        let known = room.and_then(|room| room.peers.get(&id)).map(|peer| peer.clock);
        if known >= Some(clock) {
            return Ok(());
        }
        let Some(state) = state else {
            if let Some(room) = rooms.by_lane.get_mut(&lane).filter(|_| known.is_some()) {
                room.peers.remove(&id);
                room.removed = room.advance();
            }
            return Ok(());
        };
        let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte);
        if state.len() > MAX_STATE_BYTES || !state.bytes().all(is_base64) {
            return Err(Denied::malformed(format!("a state is at most {MAX_STATE_BYTES} characters of base64")));
        }
        if generation != env.chain.records().stream.encryption_generation {
            return Err(Denied::StaleGeneration);
        }
        if known.is_none() {
            LANE_PEERS.admit_peer(room.into_iter().flat_map(|room| room.peers.values()), member, "peers in a lane")?;
            let all = rooms.by_lane.values().flat_map(|room| room.peers.values());
            STREAM_PEERS.admit_peer(all, member, "peers in a stream")?;
        }
        let room = rooms.open(lane)?;
        let (version, expires_ms) = (room.advance(), env.clock.steady_ms() + GRACE_MS);
        room.peers.insert(id, Peer { member, clock, generation, state, version, expires_ms, speaker });
        Ok(())
    }

    /// Answers when another peer of the lanes has changed, or after the poll's wait.
    ///
    /// # Errors
    /// When the poll is invalid, too many are held, or the grant ends meanwhile.
    pub async fn poll(
        &self,
        env: &Env,
        caller: &AdmittedGrant,
        poll: &Poll,
        speaker: Option<Speaker>,
    ) -> Result<Answer, Denied> {
        require_consume(caller)?;
        if !(1..=MAX_LANES_PER_POLL).contains(&poll.lanes.len()) {
            return Err(Denied::malformed(format!("a poll has from 1 to {MAX_LANES_PER_POLL} lanes")));
        }
        let (mut held, mut versions) = Held::new(self, env, caller, poll, speaker)?;
        let (start_ms, first_generation) = (env.clock.steady_ms(), env.stream().encryption_generation);
        loop {
            versions.iter_mut().for_each(watch::Receiver::mark_unchanged);
            let (lanes, stream) = (held.changes(poll), env.stream());
            let left_ms = poll.wait_ms.min(MAX_WAIT_MS).saturating_sub(env.clock.steady_ms().abs_diff(start_ms));
            let has_news = lanes.iter().any(|it| it.denied.is_some() || it.present.is_some() || !it.changed.is_empty());
            let standing = check_standing(&caller.grant, &stream, env.now_ms());
            if has_news || left_ms == 0 || standing.is_err() || stream.encryption_generation != first_generation {
                held.grace_ms = GRACE_MS;
                standing.map_err(|refusal| Denied::GrantEnded(refusal.message))?;
                return Ok(Answer { encrypted: stream.encrypted, generation: stream.encryption_generation, lanes });
            }
            tokio::select! {
                _ = select_all(versions.iter_mut().map(|version| Box::pin(version.changed()))) => {}
                () = env.clock.sleep(Duration::from_millis(left_ms.min(TICK_MS))) => {}
            }
        }
    }
}

fn require_consume(caller: &AdmittedGrant) -> Result<(), Denied> {
    let is_allowed = caller.grant.verbs.contains(Verb::Consume);
    is_allowed.then_some(()).ok_or_else(|| Denied::Forbidden("the grant lacks CONSUME".into()))
}

fn peer_id(caller: &AdmittedGrant, session: &str) -> Result<String, Denied> {
    if session.len() != 16 || !session.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(Denied::malformed("a session is 16 hexadecimal digits"));
    }
    Ok(format!("{}:{session}", caller.grant.holder_signing_key.0))
}

/// A held poll. Its peers' grace period starts when it is dropped.
struct Held<'a> {
    relay: &'a Relay,
    env: &'a Env,
    member: Member,
    /// The lane and the peer of each cursor, or `None` for a lane outside the grant.
    peers: Vec<Option<(Bytes32, String)>>,
    grace_ms: u64,
}

impl<'a> Held<'a> {
    fn new(
        relay: &'a Relay,
        env: &'a Env,
        caller: &AdmittedGrant,
        poll: &Poll,
        speaker: Option<Speaker>,
    ) -> Result<(Self, Vec<watch::Receiver<u64>>), Denied> {
        let (member, mut peers, mut versions) = (caller.member(), Vec::new(), Vec::new());
        for Cursor { lane, session, .. } in &poll.lanes {
            let (lane, id) = (parse_lane(lane)?, peer_id(caller, session)?);
            peers.push(caller.grant.lane_scope.contains(&lane).then_some((lane, id)));
        }
        let mut rooms = relay.rooms(env);
        let (all, own) = (rooms.watches.values().sum::<usize>(), rooms.watches.get(&member).copied().unwrap_or(0));
        WATCHES.admit(all + peers.len(), own + peers.len(), "watched lanes")?;
        for (lane, _) in peers.iter().flatten() {
            versions.push(rooms.open(*lane)?.version.subscribe());
        }
        // Nothing fails from here on, so `drop` undoes exactly these counts.
        rooms.watches.insert(member, own + peers.len());
        for (lane, id) in peers.iter().flatten() {
            if let Some(room) = rooms.by_lane.get_mut(lane) {
                *room.polls.entry(id.clone()).or_default() += 1;
                room.peers.entry(id.clone()).and_modify(|peer| peer.speaker = speaker);
            }
        }
        Ok((Self { relay, env, member, peers, grace_ms: DROPPED_GRACE_MS }, versions))
    }

    fn changes(&self, poll: &Poll) -> Vec<Changes> {
        let rooms = self.relay.rooms(self.env);
        let of = |(peer, cursor): (&Option<(Bytes32, String)>, &Cursor)| {
            let found = peer.as_ref().and_then(|(lane, id)| Some(rooms.by_lane.get(lane)?.changes(id, cursor.version)));
            found.unwrap_or_else(|| Changes {
                denied: Some(format!("the grant does not cover lane {}", cursor.lane)),
                ..Changes::default()
            })
        };
        self.peers.iter().zip(&poll.lanes).map(of).collect()
    }
}

impl Drop for Held<'_> {
    fn drop(&mut self) {
        let mut rooms = self.relay.rooms(self.env);
        release(&mut rooms.watches, &self.member, self.peers.len());
        for (lane, id) in self.peers.iter().flatten() {
            let Some(room) = rooms.by_lane.get_mut(lane) else { continue };
            release(&mut room.polls, id, 1);
            if let Some(peer) = room.peers.get_mut(id) {
                peer.expires_ms = self.env.clock.steady_ms() + self.grace_ms;
            }
        }
    }
}

fn release<K: Eq + std::hash::Hash>(counts: &mut HashMap<K, usize>, key: &K, by: usize) {
    match counts.get_mut(key) {
        Some(count) if *count > by => *count -= by,
        _ => drop(counts.remove(key)),
    }
}
