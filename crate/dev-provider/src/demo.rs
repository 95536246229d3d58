//! What a demo page needs to begin: where the stream is, and a grant for its own key. No production broker does this.

use std::sync::atomic::Ordering;

use remuda_wire::chain::{DeliveryClass, StreamStatus};
use remuda_wire::grant::{StreamGrant, Verb, Verbs};
use remuda_wire::key::{HpkePublicKey, SigningPublicKey};
use remuda_wire::scope::{GroupScope, LaneScope, LaneSet};
use remuda_wire::{Bytes32, Canonical, Signature};
use serde::{Deserialize, Serialize};

use crate::lanes::lane_of;
use crate::owner::Owner;
use crate::site::Site;
use remuda_broker::chain::Chain;
use remuda_broker::grant::MAX_GRANT_TTL_MS;
use remuda_broker::signer::{random32, sign};
use remuda_provider::http::bytes32;

/// `GET /demo/info`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Info {
    chain_id: u64,
    chain_instance_id: String,
    context: String,
    stream_id: String,
    /// `fast` or `standard`.
    class: &'static str,
    key_stream_id: Option<String>,
    /// What signs key batches: here the demo is its owner's rotation workload.
    rotation_seed: Option<String>,
    admin_key: String,
    provider_key: String,
    authority: String,
    endpoint: String,
    web_socket: String,
    lanes: Vec<InfoLane>,
    lies: Vec<String>,
    #[serde(flatten)]
    record: Record,
}

/// The facts by which the test kit tells whether its controls had an effect.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    #[serde(rename = "lieRecord")]
    lies: serde_json::Value,
    #[serde(rename = "faultRecord")]
    faults: serde_json::Value,
    /// The streams of applications.
    streams: Vec<HostedStream>,
    /// Whether a client has used the demo stream's access endpoint.
    is_visited: bool,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct HostedStream {
    stream_id: String,
    owner: String,
    has_ended: bool,
}

impl Record {
    /// The same fields as in [`Info`].
    pub fn to_json(&self) -> String {
        serde_json::json!(self).to_string()
    }
}

/// The record since the provider's start.
pub fn record(site: &Site) -> Record {
    let streams = site.hosted.streams().into_iter().map(|served| {
        let stream = &served.node.chain.records().stream;
        HostedStream {
            stream_id: stream.stream_id.to_string(),
            owner: hex::encode(stream.owner.0),
            has_ended: matches!(stream.status, StreamStatus::Closed | StreamStatus::DataExpired),
        }
    });
    Record {
        lies: site.liar.record(),
        faults: site.faults.record(),
        streams: streams.collect(),
        is_visited: site.is_visited.load(Ordering::Relaxed),
    }
}

#[derive(Debug, Serialize)]
struct InfoLane {
    id: String,
    name: String,
}

/// The facts of this chain and stream, for whoever reaches the site at `address`.
pub fn info(site: &Site, address: &str) -> Info {
    let chain = &site.exchange.env.chain;
    let (context, records) = (chain.context(), chain.records());
    let (stream, keys) = (&records.stream, &site.keys);
    Info {
        chain_id: context.chain_id,
        chain_instance_id: context.chain_instance_id.to_string(),
        context: hex::encode(context.to_bytes()),
        stream_id: stream.stream_id.to_string(),
        class: match stream.delivery_class {
            DeliveryClass::Fast => "fast",
            DeliveryClass::Standard => "standard",
        },
        key_stream_id: stream.linked_stream_id.map(|id| id.to_string()),
        rotation_seed: keys
            .rotation_number(stream)
            .filter(|_| matches!(Owner::stored(site), Ok(None)))
            .map(|number| hex::encode(keys.rotation(number).to_bytes())),
        admin_key: stream.admin_key.0.to_string(),
        provider_key: stream.provider_signing_key.0.to_string(),
        authority: hex::encode(keys.authority().verifying_key()),
        endpoint: format!("http://{address}/cbqs"),
        web_socket: format!("ws://{address}/cbqs"),
        lanes: site.lanes.iter().map(|lane| InfoLane { id: lane.id.to_string(), name: lane.name.clone() }).collect(),
        lies: site.liar.lies().iter().map(|lie| lie.name()).collect(),
        record: record(site),
    }
}

/// `POST /demo/grant`.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct GrantRequest {
    pub(crate) holder_key: String,
    pub(crate) verbs: Option<Vec<String>>,
    pub(crate) lanes: Option<Vec<String>>,
    pub(crate) ttl_ms: Option<u64>,
    /// When the grant ends, instead of `ttlMs` from now: also in the past.
    pub(crate) expires_at_ms: Option<u64>,
    /// The main stream unless named.
    pub(crate) stream: Option<String>,
    /// Any group unless named.
    pub(crate) group: Option<String>,
    pub(crate) hpke_key: Option<String>,
    pub(crate) max_in_flight: Option<u32>,
    pub(crate) max_append_bytes_per_sec: Option<u64>,
    pub(crate) lane_creates_per_min: Option<u32>,
}

/// Its answer.
#[derive(Debug, Serialize)]
pub struct GrantAnswer {
    /// The canonical `StreamGrantV1`, in hexadecimal digits.
    pub grant: String,
}

/// Signs the grant that was asked for.
///
/// # Errors
/// A sentence about what is wrong with the request.
pub fn grant(request: &GrantRequest, site: &Site) -> anyhow::Result<GrantAnswer> {
    let (chain, keys) = (&site.exchange.env.chain, &site.keys);
    let (records, now) = (chain.records(), site.exchange.env.now_ms());
    let stream = match &request.stream {
        None => &records.stream,
        Some(stream) => records.of(&bytes32(stream)?).ok_or_else(|| anyhow::anyhow!("no such stream"))?,
    };
    let lifetime = request.ttl_ms.unwrap_or(3_600_000).min(MAX_GRANT_TTL_MS);
    let expires_at_ms = request.expires_at_ms.unwrap_or_else(|| now.saturating_add(lifetime));
    let mut grant = StreamGrant {
        context: chain.context().clone(),
        stream_id: stream.stream_id,
        authorization_generation: stream.authorization_generation,
        grant_nonce: random32()?,
        holder_signing_key: SigningPublicKey(bytes32(&request.holder_key)?),
        holder_hpke_key: request.hpke_key.as_deref().map(bytes32).transpose()?.map(HpkePublicKey),
        verbs: verbs(request.verbs.as_deref())?,
        lane_scope: lane_scope(&stream.stream_id, request.lanes.as_deref())?,
        group_scope: request.group.as_deref().map(bytes32).transpose()?.map_or(GroupScope::Any, GroupScope::Exact),
        not_before_ms: now.min(expires_at_ms),
        expires_at_ms,
        max_message_bytes: stream.config.max_message_bytes,
        max_append_bytes_per_sec: request.max_append_bytes_per_sec.unwrap_or(stream.config.max_append_bytes_per_sec),
        max_in_flight: request.max_in_flight.unwrap_or(64),
        max_lane_creates_per_min: request.lane_creates_per_min.unwrap_or(64),
        signature: Signature::ZERO,
    };
    grant.signature = sign(&keys.admin(records.admin_number), &grant);
    Ok(GrantAnswer { grant: hex::encode(grant.to_bytes()) })
}

fn verbs(names: Option<&[String]>) -> anyhow::Result<Verbs> {
    let Some(names) = names else { return Ok(Verbs::of(&[Verb::Append, Verb::Consume, Verb::Replay])) };
    let named = |name: &String| Verb::ALL.into_iter().find(|verb| verb.name().eq_ignore_ascii_case(name));
    let verbs: Option<Vec<Verb>> = names.iter().map(named).collect();
    Ok(Verbs::of(&verbs.ok_or_else(|| anyhow::anyhow!("no such verb"))?))
}

fn lane_scope(stream_id: &Bytes32, lanes: Option<&[String]>) -> anyhow::Result<LaneScope> {
    let Some(lanes) = lanes else { return Ok(LaneScope::Any) };
    let lanes = lanes.iter().map(|lane| lane_of(stream_id, lane)).collect::<anyhow::Result<Vec<_>>>()?;
    if let [lane] = lanes[..] {
        return Ok(LaneScope::Exact(lane));
    }
    Ok(LaneScope::Set(LaneSet::new(lanes)?.ok_or_else(|| anyhow::anyhow!("lanes is null for all, never empty"))?))
}
