//! The routes of the file store. `spec/FILES.md` has the format.
//!
//! ```text
//! files                      REPLAY   nothing or a hash in, JSON out: the files after it
//! files/begin/LANE[/MEMBER]  APPEND   a manifest in, JSON out: the missing chunks
//! files/put/HASH/INDEX       APPEND   a chunk in
//! files/get/HASH[/INDEX]     REPLAY   the manifest or a chunk out
//! files/delete/HASH
//! files/deleted              REPLAY   hashes to add in, the hashes of deleted files out
//! ```

use axum::response::{IntoResponse, Response};
use axum::Json;
use remuda_broker::documents::parse_lane;
use remuda_broker::env::Env;
use remuda_broker::files::{self, Hashed};
use remuda_broker::quota::Member;
use remuda_wire::grant::Verb;
use remuda_wire::{Bytes32, Canonical};

use super::denied::Denied;
use super::proof::Caller;

/// A checked request.
pub(super) enum Request {
    List(Option<Bytes32>),
    Begin(Bytes32, Hashed, Option<Member>),
    Put(Bytes32, u32, Hashed),
    Get(Bytes32, Option<u32>),
    Delete(Bytes32),
    Deleted(Vec<Bytes32>),
}

impl Request {
    /// `path` has the segments after `files`.
    pub(super) async fn read(caller: &mut Caller, path: &[&str]) -> Result<Self, Denied> {
        match path.first() {
            Some(&"begin" | &"put") => caller.require(Verb::Append, None)?,
            Some(&"delete") => {}
            _ => caller.require(Verb::Replay, None)?,
        }
        let body = Hashed { bytes: caller.body(files::MAX_BODY_BYTES).await?, hash: caller.body_hash };
        Ok(match path {
            [] if body.bytes.is_empty() => Self::List(None),
            [] => Self::List(Some(parse_hex(&body.bytes)?)),
            ["begin", lane] => Self::Begin(parse_lane(lane)?, body, None),
            ["begin", lane, member] => Self::Begin(parse_lane(lane)?, body, Some(parse_hex(member)?)),
            ["put", hash, index] => Self::Put(parse_hex(hash)?, index.parse().map_err(Denied::malformed)?, body),
            ["get", hash] => Self::Get(parse_hex(hash)?, None),
            ["get", hash, index] => Self::Get(parse_hex(hash)?, Some(index.parse().map_err(Denied::malformed)?)),
            ["delete", hash] => Self::Delete(parse_hex(hash)?),
            ["deleted"] => {
                let hashes = body.bytes.chunks(32).map(|hash| hash.try_into().map(Bytes32));
                Self::Deleted(hashes.collect::<Result<_, _>>().map_err(|_| Denied::malformed("a hash has 32 bytes"))?)
            }
            _ => return Err(Denied::no_route()),
        })
    }

    /// It blocks on the store.
    pub(super) fn answer(self, env: &Env, Caller { admitted, .. }: &Caller) -> Result<Response, Denied> {
        Ok(match self {
            Self::List(after) => Json(files::list(env, &admitted.grant, after)?).into_response(),
            Self::Begin(lane, manifest, copied_for) => {
                let missing = files::begin(env, admitted, lane, manifest, copied_for)?;
                Json(serde_json::json!({ "missing": missing })).into_response()
            }
            Self::Put(id, index, chunk) => files::put_chunk(env, &admitted.grant, id, index, &chunk)?.into_response(),
            Self::Get(id, index) => files::get(env, &admitted.grant, id, index)?.into_response(),
            Self::Delete(id) => files::delete(env, admitted, id)?.into_response(),
            Self::Deleted(inherited) => {
                let hashes = files::deleted(env, admitted, &inherited)?;
                hashes.iter().flat_map(|hash| hash.0).collect::<Vec<u8>>().into_response()
            }
        })
    }
}

fn parse_hex<T: Canonical>(text: impl AsRef<[u8]>) -> Result<T, Denied> {
    let parsed = hex::decode(text).ok().and_then(|bytes| T::from_bytes(&bytes).ok());
    parsed.ok_or_else(|| Denied::malformed(format!("expected {} hexadecimal digits", 2 * T::MIN_BYTES)))
}
