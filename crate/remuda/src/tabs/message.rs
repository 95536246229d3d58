//! The messages between tabs, and their bytes. They carry no payload and no key, and nothing stores them.

use remuda_position::outbox::DurableAppend;
use remuda_position::PositionKey;
use remuda_wire::audit::HeldObject;
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes32, Canonical, Reader, Remedy, Text, Writer};

use crate::connection::news::{Network, News, Position};
use crate::{Connection, Failure, Start, Status, SubscriptionSpec};

/// Part of the channel's name. Raise it when a message gets other bytes, so that two releases do not mishear each other.
/// A tab ignores a message of an unknown kind.
pub const VERSION: u8 = 1;

/// A random id. A tab takes a new one after it was suspended.
pub type TabId = Bytes32;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    Request(TabId, Request),
    /// From the leader with this fence.
    Report(u64, Report),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Asks for a sign of life.
    Ping,
    Subscribe(Wish),
    Unsubscribe(PositionKey),
    /// The nonce of a lane to create on demand.
    Lane(Bytes32),
    Enqueued,
    Dismiss(u64),
    Online,
    LoadEarlier(Bytes32, Earlier),
    /// The next [`Self::Subscribe`] with this key is of a reader that wants only the latest records.
    MayLeap(PositionKey),
    /// As [`Self::LoadEarlier`], for the hole with this number.
    FillHole(Bytes32, Earlier, u64),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    News(Generations, Vec<News>),
    /// The answer to the [`Request::LoadEarlier`] or [`Request::FillHole`] with this id.
    Loaded(Bytes32, Result<bool, Failure>),
    Pong(Pong),
}

/// The answer to a ping.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pong {
    /// Whether the leader waits for a grant or for its signer.
    pub awaits_access: bool,
    /// Whether a call waits for the leader's engine, and would fail with it.
    pub has_calls: bool,
}

/// A subscription to lanes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wish {
    pub spec: SubscriptionSpec,
    pub start: Start,
}

/// About `count` records before the stored ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Earlier {
    pub wish: Wish,
    pub count: u32,
}

/// How recent a tab's access is. Removing a member raises both.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Generations {
    pub authorization: u64,
    pub data_key: u64,
}

impl Generations {
    pub fn lacks(self, other: Self) -> bool {
        self.authorization < other.authorization || self.data_key < other.data_key
    }
}

impl Message {
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut writer = Writer::new();
        self.put(&mut writer);
        writer.into_bytes()
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let mut reader = Reader::new(bytes);
        Self::take(&mut reader).filter(|_| reader.finish().is_ok())
    }
}

/// As [`Canonical`], also for the types of other crates.
trait Field: Sized {
    fn put(&self, writer: &mut Writer);
    fn take(reader: &mut Reader<'_>) -> Option<Self>;
}

macro_rules! canonical {
    ($($name:ty),+) => {$(
        impl Field for $name {
            fn put(&self, writer: &mut Writer) {
                self.encode(writer);
            }

            fn take(reader: &mut Reader<'_>) -> Option<Self> {
                Self::decode(reader).ok()
            }
        }
    )+};
}

/// The fields in their order.
macro_rules! fields {
    ($name:ty: $($field:tt),+) => {
        impl Field for $name {
            fn put(&self, writer: &mut Writer) {
                $(self.$field.put(writer);)+
            }

            fn take(reader: &mut Reader<'_>) -> Option<Self> {
                Some(Self { $($field: Field::take(reader)?),+ })
            }
        }
    };
}

/// A tag, then the variant's fields.
macro_rules! variants {
    ($name:ty: $($tag:literal $variant:ident $(($($field:ident),+))?),+) => {
        impl Field for $name {
            fn put(&self, writer: &mut Writer) {
                match self {
                    $(Self::$variant $(($($field),+))? => {
                        u8::put(&$tag, writer);
                        $($($field.put(writer);)+)?
                    })+
                }
            }

            fn take(reader: &mut Reader<'_>) -> Option<Self> {
                match u8::take(reader)? {
                    $($tag => {
                        $($(let $field = Field::take(reader)?;)+)?
                        Some(Self::$variant $(($($field),+))?)
                    })+
                    _ => None,
                }
            }
        }
    };
}

canonical!(bool, u8, u32, u64, Bytes32, DurableAppend, HeldObject, LaneScope);
fields!(Earlier: wish, count);
fields!(Failure: code, remedy, rule, meaning);
fields!(Generations: authorization, data_key);
fields!(Network: status, is_reachable, clock_offset_ms);
fields!(Pong: awaits_access, has_calls);
fields!(Position: last_item, is_caught_up);
fields!(PositionKey: 0);
fields!(Status: connection, unsent);
fields!(Wish: spec, start);
variants!(Connection: 0 Connecting, 1 Open, 2 Offline, 3 Closed);
variants!(Message: 0 Request(tab, request), 1 Report(fence, report));
variants!(News: 0 Network(network), 1 Position(key, position), 2 Failure(failure), 3 SubscriptionFailed(key, failure),
    4 Settled(id, outcome), 5 Outbox, 6 Receipt(receipt));
variants!(Remedy: 0 Halt, 1 Retry, 2 ReEnterAtBoundary, 3 SplitScope, 4 FixRequest, 5 Surface);
variants!(Report: 0 News(generations, news), 1 Loaded(id, outcome), 2 Pong(pong));
variants!(Request: 0 Ping, 1 Subscribe(wish), 2 Unsubscribe(key), 3 Lane(nonce), 4 Enqueued, 5 Dismiss(number),
    6 Online, 7 LoadEarlier(id, earlier), 8 MayLeap(key), 9 FillHole(id, earlier, hole));
variants!(Result<bool, Failure>: 0 Ok(value), 1 Err(failure));
variants!(Result<DurableAppend, Failure>: 0 Ok(value), 1 Err(failure));
variants!(Start: 0 First, 1 Now, 2 Last(count));

impl Field for i64 {
    fn put(&self, writer: &mut Writer) {
        self.cast_unsigned().put(writer);
    }

    fn take(reader: &mut Reader<'_>) -> Option<Self> {
        u64::take(reader).map(u64::cast_signed)
    }
}

impl Field for String {
    /// A longer text is left out, as it is in a stored failure.
    fn put(&self, writer: &mut Writer) {
        Text::<65_536>::new(self.clone()).unwrap_or_default().encode(writer);
    }

    fn take(reader: &mut Reader<'_>) -> Option<Self> {
        Text::<65_536>::decode(reader).ok().map(|text| Self::from(&*text))
    }
}

impl<T: Field> Field for Box<T> {
    fn put(&self, writer: &mut Writer) {
        T::put(self, writer);
    }

    fn take(reader: &mut Reader<'_>) -> Option<Self> {
        T::take(reader).map(Self::new)
    }
}

/// The last field of a message.
impl Field for Vec<News> {
    fn put(&self, writer: &mut Writer) {
        self.iter().for_each(|news| news.put(writer));
    }

    fn take(reader: &mut Reader<'_>) -> Option<Self> {
        std::iter::from_fn(|| (reader.remaining() > 0).then(|| News::take(reader))).collect()
    }
}

/// Only a subscription to lanes crosses tabs.
impl Field for SubscriptionSpec {
    fn put(&self, writer: &mut Writer) {
        self.is_fast().put(writer);
        self.scope().put(writer);
    }

    fn take(reader: &mut Reader<'_>) -> Option<Self> {
        match (bool::take(reader)?, LaneScope::take(reader)?) {
            (false, scope) => Some(Self::StandardReplay(scope)),
            (true, LaneScope::Any) => Some(Self::FullStream),
            (true, scope) => Self::scoped(scope).ok(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_arrives_whole_or_not_at_all() {
        let (id, lane) = (Bytes32([1; 32]), LaneScope::Exact(Bytes32([2; 32])));
        let specs = [
            SubscriptionSpec::FullStream,
            SubscriptionSpec::scoped(lane.clone()).unwrap(),
            SubscriptionSpec::StandardReplay(lane),
        ];
        let requests = specs.map(|spec| Earlier { wish: Wish { spec, start: Start::Last(50) }, count: 20 });
        let mut messages = Vec::from(requests.map(|earlier| Message::Request(id, Request::LoadEarlier(id, earlier))));
        let news = vec![
            News::Outbox,
            News::Network(Network { clock_offset_ms: -5, ..Network::default() }),
            News::Settled(id, Err(Failure::stalled())),
        ];
        messages.push(Message::Report(3, Report::News(Generations { authorization: 1, data_key: 2 }, news)));
        for message in messages {
            let bytes = message.to_bytes();
            assert_eq!(Message::from_bytes(&bytes), Some(message));
            assert_eq!(Message::from_bytes(&bytes[..bytes.len() - 1]), None);
        }
    }
}
