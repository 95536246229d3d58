//! The calls of CIP-7's stream actor that need no chain. Every function fails with a [`Refusal`], or when the storage does.

use anyhow::Result;
use remuda_store::{Read, Transaction};
use remuda_verify::signature::PublicKey;
use remuda_watchtower::cbor::{map, Map, Value};
use remuda_watchtower::message::VERSION;
use remuda_watchtower::schedule::KeyEntry;
use remuda_watchtower::{StreamId, StreamMessage};
use remuda_wire::Bytes32;

use super::call::{limit, nullable, path_segment, require, Args, Call, Outcome, Refusal};
use super::log::Feed;
use crate::identity::CHAIN_ID;

const DEFAULT_RING_BUFFER_CAPACITY: u64 = 10_000;

/// The refusal of subscriptions, payments and key delivery.
pub(super) fn needs_chain() -> Refusal {
    Refusal::new("NEEDS_CHAIN")
}

fn publisher_key(args: &Args, name: &str) -> Outcome<Bytes32> {
    Some(Bytes32(args.fixed(name)?))
        .filter(|key| PublicKey::parse(key).is_some())
        .ok_or_else(|| Refusal::argument(name))
}

/// `init`: creates the feed that has this `name` in a URL, for the sender. The caller checks the access mode.
pub fn init(transaction: &Transaction<'_>, name: &str, call: &mut Call) -> Result<Feed> {
    let args = &call.args;
    let named = |id: &Value| StreamId::from_value(id.clone()).ok().filter(|id| path_segment(id) == name);
    let (id, key) = (args.get("stream_id", named)?, publisher_key(args, "initial_publisher_key")?);
    let access_mode = args.one_of("access_mode", &["OPEN", "SUBSCRIBER_PAID"])?;
    let capacity = args.optional("ring_buffer_capacity", Args::positive)?.unwrap_or(DEFAULT_RING_BUFFER_CAPACITY);
    let feed = Feed::create(transaction, id, call.sender, key, capacity)?;
    let event = map([
        ("stream_id", feed.id.to_value()),
        ("owner", call.sender.as_slice().into()),
        ("access_mode", access_mode.into()),
        ("initial_publisher_key", key.0.as_slice().into()),
        ("initial_signing_key_id", 1.into()),
    ]);
    call.emit("StreamInitialized", event);
    Ok(feed)
}

/// Runs `publish` or `rotate_publisher_key`. The feed retains at most `max_bytes`.
pub fn submit(
    transaction: &Transaction<'_>,
    feed: &mut Feed,
    method: &str,
    call: &mut Call,
    max_bytes: u64,
) -> Result<Map> {
    match method {
        "publish" => publish(transaction, feed, call, max_bytes),
        "rotate_publisher_key" => rotate_publisher_key(transaction, feed, call),
        _ => Err(needs_chain().into()),
    }
}

/// Refuses anyone but the feed's owner.
pub fn require_owner(feed: &Feed, call: &Call) -> Outcome<()> {
    require(call.sender == feed.owner(), "UNAUTHORIZED")
}

/// The arguments are the whole signed message, because the signature also covers its timestamp.
fn publish(transaction: &Transaction<'_>, feed: &mut Feed, call: &mut Call, max_bytes: u64) -> Result<Map> {
    require_owner(feed, call)?;
    let message = StreamMessage::from_value(call.args.0.clone().into()).map_err(|_| Refusal::argument("message"))?;
    feed.append(transaction, &message, max_bytes)?;
    let event = map([
        ("stream_id", feed.id.to_value()),
        ("version", VERSION.into()),
        ("sequence", message.sequence.into()),
        ("kind", message.kind.as_str().into()),
        ("content_type", message.content_type.as_str().into()),
        ("payload_format", message.payload_format().name().into()),
        ("payload_hash", message.payload_hash.0.as_slice().into()),
        ("key_epoch", nullable(message.key_epoch)),
        ("signing_key_id", message.signing_key_id.into()),
        ("timestamp_unix_ms", message.timestamp_unix_ms.into()),
    ]);
    call.emit("StreamMessagePublished", event);
    Ok(Map::default())
}

fn rotate_publisher_key(transaction: &Transaction<'_>, feed: &mut Feed, call: &mut Call) -> Result<Map> {
    require_owner(feed, call)?;
    let old = feed.active_key(transaction)?;
    let new = feed.add_key(transaction, publisher_key(&call.args, "new_key")?)?;
    let event = map([
        ("stream_id", feed.id.to_value()),
        ("old_key", old.pubkey.0.as_slice().into()),
        ("new_key", new.pubkey.0.as_slice().into()),
        ("old_signing_key_id", old.signing_key_id.into()),
        ("new_signing_key_id", new.signing_key_id.into()),
        ("effective_sequence", new.effective_sequence.into()),
    ]);
    call.emit("PublisherKeyRotated", event);
    Ok(effective_key(&new))
}

fn effective_key(entry: &KeyEntry) -> Map {
    map([
        ("signing_key_id", entry.signing_key_id.into()),
        ("publisher_key", entry.pubkey.0.as_slice().into()),
        ("effective_sequence", entry.effective_sequence.into()),
    ])
}

/// The answer of `get_since`.
pub fn page_answer(feed: &Feed, messages: Vec<Value>) -> Map {
    map([
        ("messages", Value::Array(messages)),
        ("head_sequence", feed.head_sequence().into()),
        ("floor_sequence", feed.floor_sequence().into()),
    ])
}

/// Answers `get_head`, `get_since`, `get_key_history` or `get_key_at_sequence`.
pub fn query(source: &dyn Read, feed: &Feed, method: &str, args: &Args) -> Result<Map> {
    match method {
        "get_head" => head(source, feed),
        "get_since" => {
            let page = feed.page(source, args.u64("cursor")?, args.u64("limit")?)?;
            Ok(page_answer(feed, page.iter().map(StreamMessage::to_value).collect()))
        }
        "get_key_history" => {
            let entries = feed.keys(source, args.u64("from_signing_key_id")?).take(limit(args.u64("limit")?)?);
            let entries = entries.map(|entry| Ok(entry?.to_value())).collect::<Result<_>>()?;
            Ok(map([("entries", Value::Array(entries))]))
        }
        "get_key_at_sequence" => {
            let (sequence, schedule) = (args.u64("sequence")?, feed.keys(source, 1).collect::<Result<Vec<_>>>()?);
            let entry = schedule.iter().rfind(|entry| entry.effective_sequence <= sequence);
            Ok(effective_key(entry.ok_or_else(|| Refusal::argument("sequence"))?))
        }
        _ => Err(needs_chain().into()),
    }
}

fn head(source: &dyn Read, feed: &Feed) -> Result<Map> {
    let key = feed.active_key(source)?;
    Ok(map([
        ("head_sequence", feed.head_sequence().into()),
        ("floor_sequence", feed.floor_sequence().into()),
        ("owner", feed.owner().as_slice().into()),
        ("publisher_key", key.pubkey.0.as_slice().into()),
        ("current_signing_key_id", key.signing_key_id.into()),
        ("subscription_policy", "PUBLIC".into()),
        ("paid_stream_config", Value::Null),
        ("chain_id", CHAIN_ID.into()),
        ("block_height", 0.into()),
    ]))
}
