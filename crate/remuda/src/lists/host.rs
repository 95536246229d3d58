//! The surroundings of a list.

use std::rc::Rc;

use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;

use super::change::Change;
use super::own::OwnRow;
use crate::reader::{Numbered, Source};
use crate::{Failure, Start};

/// The two lanes of a conversation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lane {
    Messages,
    /// The companion, which has the edits and reactions.
    Changes,
}

/// The purpose of a [`Source`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Use {
    /// It reads only the stored items, and does not subscribe.
    Stored,
    /// It needs every record.
    All,
    /// A returning device may leave a hole in place of many missed records.
    Latest,
}

/// Content for the application to parse.
#[derive(Clone, Copy)]
pub enum Offer<'a> {
    /// Oldest first.
    Items(&'a [Numbered]),
    Own(&'a [Rc<OwnRow>]),
}

/// The application's view of one item, or of one entry of the outbox.
pub trait Data {
    /// Drops its content, because the owner has erased the record at this time.
    fn erase(&mut self, at_ms: u64);
}

pub struct Parsed<T> {
    /// In a companion, it has the data of an edit.
    pub data: T,
    /// Present for an edit or a reaction.
    pub change: Option<Box<Change>>,
    /// The parser's message, if the content is not JSON of the list's type.
    pub refusal: Option<String>,
}

#[allow(async_fn_in_trait, reason = "a browser's futures are never `Send`")]
pub trait Host {
    type Data: Data;
    type Source: Source;

    /// The ids that count as this lane.
    fn lane_ids(&self, lane: Lane) -> Vec<Bytes32>;

    /// The subscription stays open until the result is dropped. It continues over expired records.
    fn subscribe(&self, lane: Lane, start: Start, purpose: Use) -> Result<Self::Source, Failure>;

    /// Gives one result for each element.
    async fn parse(&self, lane: Lane, offer: Offer<'_>) -> Result<Vec<Parsed<Self::Data>>, Failure>;

    /// Resolves once [`super::own::OwnMessages`] has the present outbox.
    async fn read_outbox(&self) -> Result<(), Failure>;

    /// The point after the lane's next `count` records, by the provider's word.
    async fn seek(&self, after: StreamPoint, count: usize) -> Result<StreamPoint, Failure>;

    /// Whether the lane's reader continues one of a replaced stream.
    fn is_carried(&self) -> bool {
        false
    }

    /// In a successor stream: the number after which the lane's reader continues. `None` while that is not known.
    /// A reader of the latest records passes the start that it has found.
    async fn carry(&self, start: Option<i64>) -> Result<Option<i64>, Failure> {
        Ok(start)
    }
}
