//! Connects a list to a tab of the crate, and parses its JSON with serde.

use std::cell::RefCell;
use std::future::{pending, Future};
use std::rc::Rc;

use futures_util::future::{select, LocalBoxFuture};
use futures_util::FutureExt;
use remuda_position::outbox::{OutboxState, HEAD};
use remuda_position::{PositionKey, StoredItem};
use remuda_verify::authors::point_after;
use remuda_web::network::Pause;
use remuda_wire::companion::companion_of;
use remuda_wire::range::{RangeQuery, RangeStart, StreamPoint};
use remuda_wire::{Bytes32, Remedy, VersionOne};
use serde::de::DeserializeOwned;
use serde_json::{json, Value};

use super::{change, Lineage, Skip};
use crate::authors::place_before;
use crate::connection::reader::Reader;
use crate::lists::own::OwnRow;
use crate::lists::{Data, Host, Lane, Offer, Parsed, Use};
use crate::reader::{Link, Progress, Source, State};
use crate::store_request::store_failure;
use crate::turns::Turns;
use crate::{closed, Client, Command, Connection, Failure, Outcome, ReadItem, Remuda, Start, SubscriptionSpec};

/// A position that passes no record of its lanes wakes no reader. One that waits for that looks this often.
const POSITION_POLL_MS: u64 = 1_000;

/// `None` for an item that is no message.
type Content<T> = Option<Rc<T>>;

impl<T> Data for Content<T> {
    fn erase(&mut self, _: u64) {
        *self = None;
    }
}

pub struct Connected<T> {
    remuda: Remuda,
    lane_id: Bytes32,
    /// Whether the application hears of the records that the list skips.
    reports_skips: bool,
    parse: fn(Lane, &[u8]) -> Parsed<Content<T>>,
}

impl<T: DeserializeOwned> Connected<T> {
    pub fn new(remuda: &Remuda, lane_id: Bytes32) -> Rc<Self> {
        Rc::new(Self { remuda: remuda.clone(), lane_id, reports_skips: true, parse })
    }

    pub fn quiet(remuda: &Remuda, lane_id: Bytes32) -> Rc<Self> {
        Rc::new(Self { remuda: remuda.clone(), lane_id, reports_skips: false, parse })
    }
}

impl<T> Connected<T> {
    fn report(&self, failures: impl Iterator<Item = Failure>) {
        failures.filter(|_| self.reports_skips).for_each(|failure| self.remuda.link().report(failure));
    }
}

impl<T> Host for Connected<T> {
    type Data = Content<T>;
    type Source = Subscription;

    /// A named lane has the one that release 0.7.0 derived from the same name beside it.
    fn lane_ids(&self, lane: Lane) -> Vec<Bytes32> {
        match lane {
            Lane::Messages => self.remuda.client().with_former_lanes(&[self.lane_id]),
            Lane::Changes => vec![companion_of(&self.lane_id)],
        }
    }

    fn subscribe(&self, lane: Lane, start: Start, purpose: Use) -> Result<Subscription, Failure> {
        let (remuda, spec) = (self.remuda.clone(), self.remuda.spec(&self.lane_ids(lane))?);
        let open = if purpose == Use::Stored { Remuda::stored_reader } else { Remuda::reader };
        let reader = open(&remuda, spec.clone(), start, 0);
        if purpose == Use::Latest {
            reader.allow_leap();
        }
        Ok(Subscription { lineage: remuda.lineage(), remuda, reader, spec, start })
    }

    async fn parse(&self, lane: Lane, offer: Offer<'_>) -> Result<Vec<Parsed<Self::Data>>, Failure> {
        let parse = |content: Option<&[u8]>| match content {
            Some(content) => (self.parse)(lane, content),
            None => Parsed { data: None, change: None, refusal: None },
        };
        Ok(match offer {
            Offer::Items(items) => {
                self.report(items.iter().filter_map(|(_, item)| report_of(item)));
                let is_message =
                    |item: &&ReadItem| item.subject().is_some() && !item.is_repeat && Skip::of(item).is_none();
                items.iter().map(|(_, item)| parse(Some(item).filter(is_message).and_then(ReadItem::content))).collect()
            }
            Offer::Own(rows) => {
                self.report(rows.iter().filter_map(|row| lost_key(row)));
                rows.iter().map(|row| parse(row.content.as_ref().map(|it| &it.bytes[..]))).collect()
            }
        })
    }

    async fn read_outbox(&self) -> Result<(), Failure> {
        self.remuda.outbox_reads().refresh(&self.remuda).await
    }

    async fn seek(&self, after: StreamPoint, count: usize) -> Result<StreamPoint, Failure> {
        let client = self.remuda.client();
        let Outcome::Archive(archive) = client.call(Command::Permit).await? else { return Err(closed()) };
        let request = json!({ "lane": self.lane_id.to_string(), "after": place_before(after), "count": count });
        let content = request.to_string().into_bytes();
        let answer = client.post_to_store(&*archive?, "seek", content, self.remuda.provider_ms()).await?;
        let answer: Value = serde_json::from_slice(&answer).unwrap_or_default();
        answer["place"].as_str().and_then(point_after).ok_or_else(|| store_failure("its answer has no place"))
    }
}

fn parse<T: DeserializeOwned>(lane: Lane, content: &[u8]) -> Parsed<Content<T>> {
    if lane == Lane::Changes {
        return change::parse(content);
    }
    match serde_json::from_slice(content) {
        Ok(data) => Parsed { data: Some(Rc::new(data)), change: None, refusal: None },
        Err(error) => Parsed { data: None, change: None, refusal: Some(error.to_string()) },
    }
}

/// Other skipped records may be no messages at all.
fn report_of(item: &ReadItem) -> Option<Failure> {
    let (code, meaning) = match Skip::of(item).filter(|_| !item.is_repeat)? {
        Skip::Gap => ("client/messages-missing", "Messages may have expired before this client read them."),
        Skip::Author => {
            ("client/author-rejected", "A message was skipped, because no member who could write its lane signed it.")
        }
        _ => return None,
    };
    Some(Failure::new(code, Remedy::Surface, meaning))
}

fn lost_key(row: &OwnRow) -> Option<Failure> {
    let meaning = "A message was not sent, because this device has lost its key. Ask the user to write it again.";
    let is_lost = row.content.is_none() && matches!(row.entry.state, OutboxState::Failed(_));
    is_lost.then(|| Failure::new("encryption/no-key", Remedy::Surface, meaning))
}

pub struct Subscription {
    remuda: Remuda,
    reader: Reader,
    spec: SubscriptionSpec,
    start: Start,
    lineage: Rc<Lineage>,
}

impl Source for Subscription {
    fn client(&self) -> &Client {
        self.remuda.client()
    }

    fn key(&self) -> PositionKey {
        self.reader.key
    }

    fn is_fast(&self) -> bool {
        self.spec.is_fast()
    }

    fn start(&self) -> Start {
        self.start
    }

    fn lineage(&self) -> &Lineage {
        &self.lineage
    }

    fn state(&self) -> State {
        let link = match self.remuda.status().connection {
            Connection::Open => Link::Open,
            Connection::Offline => Link::Offline,
            _ => Link::Connecting,
        };
        let progress = if self.reader.is_caught_up() { Progress::CaughtUp } else { Progress::Behind };
        // A connection ends with its database.
        State { link, progress, failure: self.reader.failure_past_gaps(), life: 1 }
    }

    fn changed(&self, follows_position: bool) -> impl Future<Output = ()> + Unpin + 'static {
        let poll =
            if follows_position { Pause::new(POSITION_POLL_MS).wait().boxed_local() } else { pending().boxed_local() };
        select(select(self.reader.changed(), self.remuda.connection_changed()), poll).map(drop)
    }

    async fn until_current(&self) {
        self.reader.renewed().await;
    }

    /// A record can overtake its key, which then comes with the next grant.
    async fn await_key(&self, generation: u64, is_patient: bool) -> Result<bool, Failure> {
        let newest = self.client().keyring().and_then(|keyring| keyring.generations().next_back());
        if is_patient || self.remuda.is_offline() || Some(generation) <= newest {
            return Ok(false);
        }
        self.client().renew_grant().await.map(|_| true)
    }

    async fn load_earlier(&self, hole: Option<u64>, count: u32) -> Result<bool, Failure> {
        self.reader.load_earlier(hole, count).await
    }

    async fn read_stretch(
        &self,
        start: StreamPoint,
        last: StreamPoint,
        count: u32,
    ) -> Result<Option<Vec<StoredItem>>, Failure> {
        self.client().read_stretch(self.key(), &self.spec, start, last, count).await.map_err(|finding| finding.failure)
    }

    async fn lane_end(&self) -> Result<StreamPoint, Failure> {
        let (scope, start) = (self.spec.scope(), RangeStart::Last(0));
        let query = RangeQuery { version: VersionOne, scope, start, until: None, max_bytes: 0 };
        Ok(self.client().read_range(query).await?.head)
    }

    fn report(&self, failure: Failure) {
        self.remuda.link().report(failure);
    }
}

/// One listing of the outbox serves all lists of a connection.
#[derive(Default)]
pub struct OutboxReads {
    /// Resolves once the outbox has changed since the last listing.
    outdated: RefCell<Option<LocalBoxFuture<'static, ()>>>,
    turns: Turns,
}

impl OutboxReads {
    async fn refresh(&self, remuda: &Remuda) -> Result<(), Failure> {
        let _turn = self.turns.take().await;
        let mut outdated = self.outdated.take();
        outdated.take_if(|changed| changed.now_or_never().is_some());
        if outdated.is_none() {
            outdated = Some(remuda.outbox_changed().boxed_local());
            let listing = remuda.client().list_own(HEAD).await?;
            remuda.client().update_own(HEAD, listing);
        }
        self.outdated.replace(outdated);
        Ok(())
    }
}
