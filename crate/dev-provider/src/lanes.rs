//! The demo lanes: named, and there from the start.

use remuda_provider::http::bytes32;
use remuda_registry::name_digest;
use remuda_wire::preimage::{keccak256, lane_id};
use remuda_wire::Bytes32;

const NAMES: [&str; 16] = [
    "amber", "birch", "cedar", "delta", "ember", "fjord", "grove", "heron", "indigo", "juniper", "kelp", "larch",
    "meadow", "north", "ochre", "pine",
];

/// One lane of the demo stream.
#[derive(Clone, Debug)]
pub struct DemoLane {
    /// §8: derived from the stream and a nonce.
    pub id: Bytes32,
    /// What a page calls it.
    pub name: String,
}

/// The lane that a page means by `text`. As in a page, 48 or more hex digits are an id.
pub(crate) fn lane_of(stream_id: &Bytes32, text: &str) -> anyhow::Result<Bytes32> {
    let digits = text.strip_prefix("0x").unwrap_or(text);
    if text.is_empty() || (digits.len() >= 48 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())) {
        return bytes32(digits).map_err(|_| anyhow::anyhow!("a lane is a name, or an id of 64 hex digits"));
    }
    Ok(lane_id(stream_id, &name_digest(text)))
}

/// The first `count` demo lanes of a stream; the same for ever.
pub fn demo_lanes(stream_id: &Bytes32, count: u32) -> Vec<DemoLane> {
    (0..count)
        .map(|index| {
            let nonce = keccak256(&[b"remuda-dev-lane:".as_slice(), &index.to_be_bytes()].concat());
            let name = usize::try_from(index).ok().and_then(|index| NAMES.get(index));
            let name = name.map_or_else(|| format!("lane-{}", index + 1), |name| (*name).to_owned());
            DemoLane { id: lane_id(stream_id, &nonce), name }
        })
        .collect()
}
