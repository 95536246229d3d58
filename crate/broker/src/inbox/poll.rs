//! A client's request: it moves marks, asks about lanes, and waits for the next change.

use std::collections::BTreeSet;

use anyhow::Result;
use remuda_wire::companion::{companion_of, is_companion};
use remuda_wire::Bytes32;
use serde::{Deserialize, Serialize};

use super::records::Lane;
use super::{marks, numbers};
use crate::documents::{parse_lane, parse_place, text, Denied};
use crate::env::Env;
use crate::grant::AdmittedGrant;
use crate::lane_book::{self, owner_of};
use crate::lane_index::{LaneState, Place};
use crate::quota::Member;
use crate::unpublished::Unpublished;

/// The most lanes, and the most marks, of one request.
const MAX_LANES: usize = 1_024;

/// The JSON of a request.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Poll {
    lanes: Vec<String>,
    marks: Vec<(String, String)>,
    since: Option<String>,
    /// Without it, the answer names only companions.
    counts: bool,
    /// The member for whom the owner asks.
    member: Option<String>,
    /// How long the request may be held.
    pub wait_ms: u64,
}

impl Poll {
    /// Whether the caller waits for this very answer.
    pub(crate) const fn is_question(&self) -> bool {
        !self.lanes.is_empty() || !self.marks.is_empty() || self.since.is_none()
    }
}

/// The JSON of an answer.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Answer {
    cursor: String,
    /// Whether `since` is not of this stream's history. The client must then ask about its lanes again.
    is_reset: bool,
    rows: Vec<Row>,
    /// The asked companions that have a record, and the lanes that have got their first one after `since`.
    begun: Vec<String>,
    denied: Vec<String>,
}

impl Answer {
    /// Whether it has nothing but a cursor.
    pub const fn is_empty(&self) -> bool {
        !self.is_reset && self.rows.is_empty() && self.begun.is_empty() && self.denied.is_empty()
    }
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    lane: String,
    unread: u64,
    mark: String,
    end: String,
    companion_end: String,
}

/// How far a client knows the stream and its own marks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Cursor {
    place: Option<Place>,
    version: u64,
}

impl Cursor {
    fn parse(cursor: &str) -> Result<Self, Denied> {
        let parts = cursor.split_once('.').and_then(|(place, version)| Some((place, version.parse().ok()?)));
        let (place, version) = parts.ok_or_else(|| Denied::malformed("`since` is the `cursor` of an answer"))?;
        Ok(Self { place: parse_place(place.as_bytes())?, version })
    }
}

/// The parts of an open stream that a request needs.
#[derive(Clone, Copy)]
pub(crate) struct Stream<'a> {
    pub env: &'a Env,
    pub recent: &'a Unpublished,
    /// The last record from before the stream opened. `recent` knows only the later ones.
    pub opened_at: Option<Place>,
}

/// A request that has been checked.
pub(crate) struct Request<'a> {
    stream: Stream<'a>,
    caller: &'a AdmittedGrant,
    member: Member,
    counts: bool,
    since: Option<Cursor>,
    /// The lanes that the next answer must describe.
    asked: BTreeSet<Bytes32>,
}

impl<'a> Request<'a> {
    /// Checks a request, and moves its marks.
    pub fn start(stream: Stream<'a>, caller: &'a AdmittedGrant, poll: &Poll) -> Result<Self, Denied> {
        if poll.lanes.len().max(poll.marks.len()) > MAX_LANES {
            return Err(Denied::malformed(format!("a request has at most {MAX_LANES} lanes and as many marks")));
        }
        let member = match &poll.member {
            Some(member) if caller.is_owner() => marks::parse_member(member)?,
            Some(_) => return Err(Denied::Forbidden("only the owner asks for another member".into())),
            None => caller.member(),
        };
        let since = poll.since.as_deref().map(Cursor::parse).transpose()?;
        let asked = poll.lanes.iter().map(|lane| parse_lane(lane)).collect::<Result<_, _>>()?;
        let mut request = Self { stream, caller, member, counts: poll.counts, since, asked };
        request.move_marks(&poll.marks)?;
        Ok(request)
    }

    fn move_marks(&mut self, given: &[(String, String)]) -> Result<(), Denied> {
        let (env, mut moves) = (self.stream.env, Vec::new());
        for (lane, place) in given {
            let (lane, place) = (parse_lane(lane)?, parse_place(place.as_bytes())?);
            self.asked.extend(self.counts.then_some(lane));
            if self.caller.grant.lane_scope.contains(&lane) {
                // A mark beyond the lane's end would hide later messages.
                moves.extend(place.min(Lane::new(env, lane).end(&*env.store)?).map(|place| (lane, place)));
            }
        }
        if !moves.is_empty() {
            let member = self.member;
            env.store.write(|it| moves.iter().try_for_each(|(lane, place)| marks::set(it, *lane, member, *place)))?;
            env.signal.raise();
        }
        Ok(())
    }

    /// The news since the last call, or since the request's cursor.
    pub fn look(&mut self) -> Result<Answer> {
        let Stream { env, recent, opened_at } = self.stream;
        // The cursor is taken first, so that the next answer has whatever changes meanwhile.
        let (changed, last) = recent.lanes_after(self.since.and_then(|it| it.place));
        let version = if self.counts { marks::version(&*env.store, self.member)? } else { 0 };
        let now = Cursor { place: last.max(opened_at), version };
        let mut answer = Answer { cursor: format!("{}.{}", text(now.place), now.version), ..Answer::default() };
        let mut counted = BTreeSet::new();
        for lane in std::mem::take(&mut self.asked) {
            if !self.caller.grant.lane_scope.allows(&lane) {
                answer.denied.push(lane.to_string());
            } else if !is_companion(&lane) {
                counted.insert(lane);
            } else if Lane::new(env, lane).end(&*env.store)?.is_some() {
                answer.begun.push(lane.to_string());
            }
        }
        if let Some(since) = self.since.replace(now) {
            answer.is_reset = since.place > now.place || self.counts && since.version > now.version;
            let changed = if since.place < opened_at { self.all_after(since.place)? } else { changed };
            self.add_changed(changed, since.place, &mut counted, &mut answer.begun)?;
            if since.version < now.version {
                let moved = marks::moved_after(&*env.store, self.member, since.version)?;
                counted.extend(moved.into_iter().filter(|lane| self.caller.grant.lane_scope.contains(lane)));
            }
        }
        answer.rows = self.rows(&counted)?;
        Ok(answer)
    }

    /// The lanes with a record after `place`, by the store. It looks at every lane.
    fn all_after(&self, place: Option<Place>) -> Result<Vec<Bytes32>> {
        let (env, mut changed) = (self.stream.env, Vec::new());
        let listed = lane_book::LANES.all(&*env.store).map(|row| row.map(|(lane, _)| lane));
        for lane in listed.chain([Ok(Bytes32::ZERO)]) {
            let lane = lane?;
            for id in [lane, companion_of(&lane)] {
                if self.is_of_interest(&id) && Lane::new(env, id).end(&*env.store)? > place {
                    changed.push(id);
                }
            }
        }
        Ok(changed)
    }

    fn is_of_interest(&self, lane: &Bytes32) -> bool {
        (self.counts || is_companion(lane)) && self.caller.grant.lane_scope.allows(lane)
    }

    /// Only the lanes that some inbox has named are counted. The client asks about a new lane if it wants it.
    fn add_changed(
        &self,
        changed: Vec<Bytes32>,
        since: Option<Place>,
        counted: &mut BTreeSet<Bytes32>,
        begun: &mut Vec<String>,
    ) -> Result<()> {
        let (env, store) = (self.stream.env, &*self.stream.env.store);
        for id in changed.into_iter().filter(|lane| self.is_of_interest(lane)) {
            if Lane::new(env, id).start(store)? > since && !LaneState::read(store, id)?.is_document {
                begun.push(id.to_string());
            }
            let lane = owner_of(store, &id)?;
            if self.counts && numbers::has_lane(store, lane)? {
                counted.insert(lane);
            }
        }
        Ok(())
    }

    fn rows(&self, lanes: &BTreeSet<Bytes32>) -> Result<Vec<Row>> {
        let (env, store) = (self.stream.env, &*self.stream.env.store);
        let lanes: Vec<_> = lanes.iter().map(|lane| Lane::new(env, *lane)).collect();
        numbers::update(store, &lanes)?;
        let row = |lane: &Lane| {
            let mark = marks::get(store, lane.id, self.member)?;
            Ok(Row {
                lane: lane.id.to_string(),
                unread: numbers::count_after(store, lane.id, mark)?,
                mark: text(mark),
                end: text(lane.end(store)?),
                companion_end: text(lane.companion().end(store)?),
            })
        };
        lanes.iter().map(row).collect()
    }
}
