//! The choice of the messages with which a list opens.

use std::future::IntoFuture;
use std::marker::PhantomData;

use futures_util::future::LocalBoxFuture;
use remuda_wire::range::MAX_LAST_RECORDS;
use serde::de::DeserializeOwned;

use super::{position, Lineage, Messages};
use crate::lists::{Around, Opening, Options};
use crate::reader::{Through, NEAR_END};
use crate::{Failure, Remuda, Start};

/// The number of messages on each side of the position of `around`.
const AROUND: usize = 25;
/// The number of latest messages that run beside a list around a position.
const LATEST: u32 = 50;

impl Remuda {
    /// Opens a lane as a list of JSON messages. Await the result to start at the oldest retained message.
    ///
    /// The list has the same entries as `messages(lane).list()` of the npm package.
    pub fn messages<T>(&self, lane: &str) -> MessagesRequest<T> {
        MessagesRequest { remuda: self.clone(), lane: lane.to_owned(), choice: Choice::default(), data: PhantomData }
    }
}

/// The result of [`Remuda::messages`]. Awaiting it gives the [`Messages`].
///
/// The list then has the stored messages. A device without any first waits for the provider's, unless it is offline.
/// It fails with `misuse/argument`, a `store/…`, or the failure that ends the subscription.
#[must_use = "await it to open the list"]
pub struct MessagesRequest<T> {
    remuda: Remuda,
    lane: String,
    choice: Choice,
    data: PhantomData<T>,
}

#[derive(Default)]
struct Choice {
    last: Option<u32>,
    after: Option<String>,
    through: Option<String>,
    around: Option<String>,
}

impl<T> MessagesRequest<T> {
    /// Starts with the latest `count` messages, from 1 to 10,000. A later visit starts with the latest stored ones.
    ///
    /// A device that has missed many then downloads only the latest. [`Messages::load_earlier`] fetches the others.
    pub fn last(mut self, count: u32) -> Self {
        self.choice.last = Some(count);
        self
    }

    /// Starts after the message at a position, also after a recovery. It has them all once [`Messages::is_caught_up`].
    ///
    /// The device downloads the lane from there on, or only through the position of [`Self::through`].
    /// If that message has expired, [`Messages::skipped`] has a gap.
    pub fn after(mut self, position: &str) -> Self {
        self.choice.after = Some(position.to_owned());
        self
    }

    /// Ends with the message at a position. The list still follows edits, reactions and erasures.
    pub fn through(mut self, position: &str) -> Self {
        self.choice.through = Some(position.to_owned());
        self
    }

    /// Starts with the message at a position, and 25 on each side. [`Messages::load_later`] continues it.
    ///
    /// It fails as [`Messages::get`] does.
    pub fn around(mut self, position: &str) -> Self {
        self.choice.around = Some(position.to_owned());
        self
    }
}

impl Choice {
    fn plan(self, lineage: &Lineage) -> Result<Options, Failure> {
        let record = |text: Option<String>| text.map(|text| record_of(lineage, &text)).transpose();
        let (after, through, around) = (record(self.after)?, record(self.through)?, record(self.around)?);
        if self.last.is_some_and(|count| !(1..=MAX_LAST_RECORDS).contains(&count)) {
            return Err(Failure::argument("Pass from 1 to 10,000 to `last`."));
        }
        match (around, self.last, after, through) {
            (Some(position), None, None, None) => Ok(options_around(position, AROUND)),
            (Some(_), ..) => Err(Failure::argument("Leave out `last`, `after` and `through` when you call `around`.")),
            (None, Some(_), Some(_), _) => Err(Failure::argument("Leave out `last` when you call `after`.")),
            (None, last, after, through) => {
                let last = last.or(after.as_ref().map(|_| NEAR_END));
                let mut opening = Opening::new(last.map_or(Start::First, Start::Last));
                opening.plan.after = after;
                opening.plan.through = through.map_or(Through::Never, Through::Position);
                Ok(Options { opening, around: None, user: None })
            }
        }
    }
}

/// A list of the message at a position, and of `count` on each side.
pub fn options_around(position: String, count: usize) -> Options {
    let around = Some(Around { position, before: count, after: count });
    Options { opening: Opening::new(Start::Last(LATEST)), around, user: None }
}

/// The position of a message's own record, in today's form.
pub fn record_of(lineage: &Lineage, text: &str) -> Result<String, Failure> {
    Ok(lineage.current_form(position::of_record(position::check(text)?)))
}

impl<T: DeserializeOwned + 'static> IntoFuture for MessagesRequest<T> {
    type Output = Result<Messages<T>, Failure>;
    type IntoFuture = LocalBoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let Self { remuda, lane, choice, .. } = self;
            let plan = choice.plan(&remuda.lineage())?;
            Messages::open(&remuda, remuda.lane(&lane), plan).await
        })
    }
}

#[cfg(test)]
mod tests {
    use remuda_wire::Bytes32;

    use super::*;

    #[test]
    fn a_malformed_position_and_two_starts_are_refused() {
        let position = || Some("1".repeat(52));
        let refused = [
            Choice { after: Some("latest".into()), ..Choice::default() },
            Choice { through: Some("é".repeat(26)), ..Choice::default() },
            Choice { last: Some(0), ..Choice::default() },
            Choice { last: Some(1), after: position(), ..Choice::default() },
            Choice { around: position(), through: position(), ..Choice::default() },
        ];
        for choice in refused {
            assert_eq!(choice.plan(&Lineage::first(Bytes32::ZERO)).err().unwrap().code, "misuse/argument");
        }
    }
}
