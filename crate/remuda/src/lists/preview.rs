//! The last message of a lane, with its edits and reactions. It is read from the items that the lane's lists share.

use std::rc::Rc;

use remuda_wire::range::StreamPoint;

use super::conversation::EARLIER_CHANGES;
use super::follow::Follower;
use super::list::List;
use super::{Conversation, Host, Opening, Options, Use};
use crate::reader::{Origin, Reader, Source};
use crate::{Failure, Start};

/// The points after the last records of a lane and of its companion, by the provider's word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ends {
    pub lane: StreamPoint,
    pub companion: StreamPoint,
}

impl<H: Host> Conversation<H> {
    /// A list for [`Self::read_last`].
    pub fn glance(host: &Rc<H>, origin: Origin) -> Result<Self, Failure> {
        let options = Options { opening: Opening::new(Start::Last(1)), around: None, user: None };
        Self::with(host, options, purpose_of(origin))
    }

    /// Reads the last message. From the provider, it waits while offline.
    /// Returns false if the device lacks records, keys or certificates that this needs.
    pub async fn read_last(&self, ends: Ends, origin: Origin) -> Result<bool, Failure> {
        let mut is_complete = self.messages.read_back(origin, ends.lane, 1, &|list| list.read.is_empty()).await?;
        let place = self.messages.list.borrow().oldest_place();
        // A change follows its message.
        if place.is_some_and(|place| ends.companion > place) {
            let lacks = |list: &List<H::Data>| list.first_place.is_none() || list.first_place > place;
            let companion = self.companion(purpose_of(origin))?;
            is_complete &= companion.read_back(origin, ends.companion, EARLIER_CHANGES, &lacks).await?;
        }
        self.is_first_cover.set(false);
        Ok(is_complete)
    }
}

const fn purpose_of(origin: Origin) -> Use {
    match origin {
        Origin::Store => Use::Stored,
        Origin::Provider => Use::Latest,
    }
}

impl<H: Host> Follower<H> {
    /// Lists the latest messages in pages of `count` while `lacks` says so.
    /// Returns whether the device has all that this needs, through the point `end`.
    async fn read_back(
        &self,
        origin: Origin,
        end: StreamPoint,
        count: usize,
        lacks: &dyn Fn(&List<H::Data>) -> bool,
    ) -> Result<bool, Failure> {
        let source = self.source();
        let extent = loop {
            let changed = source.changed(true);
            let reader = Reader::new(&*source, &self.opening.plan);
            let extent = reader.extent().await?;
            if origin == Origin::Store || extent.end >= end {
                break extent;
            }
            reader.state.failure.map_or(Ok(()), Err)?;
            changed.await;
        };
        self.front.set(Some(extent.last_item + 1));
        let is_short = || lacks(&self.list.borrow()) && self.has_earlier.get();
        while is_short() && self.add_earlier(count, origin).await? > 0 {}
        Ok(extent.end >= end && !is_short() && !self.has_unchecked.get() && !self.awaits_key.get())
    }
}
