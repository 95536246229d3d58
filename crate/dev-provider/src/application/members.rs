//! Members by the key that their grants are held with. Whoever was removed joins again only after somebody admits them.

use axum::http::StatusCode;
use remuda_wire::key::HpkePublicKey;
use remuda_wire::Bytes32;
use serde::{Deserialize, Serialize};

use super::{Decided, Denied};
use remuda_broker::table::{Raw, Table};
use remuda_provider::http::bytes32;
use remuda_store::Transaction;

use crate::demo::{self, GrantRequest};
use crate::site::Site;

/// holder key -> [`Member`], as JSON
const MEMBERS: Table<Bytes32, Raw> = Table::new("app-members");
const MAX_MEMBERS: u64 = 4_096;
const MAX_NAME_BYTES: usize = 200;

const REMOVED: Denied = Denied(StatusCode::FORBIDDEN, "removed: another member has to admit you again");
pub(super) const NO_MEMBER: Denied = Denied(StatusCode::NOT_FOUND, "no such member");
const FULL: Denied = Denied(StatusCode::INSUFFICIENT_STORAGE, "there are as many members as there may be");
const WRONG: Denied = Denied(
    StatusCode::BAD_REQUEST,
    "a name has 1 to 200 bytes, a key 64 hexadecimal digits, and a member of an encrypted stream an hpkeKey",
);

/// What others call a member, and what keys are sealed to.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Profile {
    name: String,
    hpke_key: Option<String>,
}

/// `POST /app/join`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Join {
    holder_key: String,
    name: String,
    hpke_key: Option<String>,
}

/// One row, and how everybody sees it.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Member {
    holder_key: String,
    name: String,
    hpke_key: Option<String>,
    added_at_ms: u64,
    removed_at_ms: Option<u64>,
}

#[derive(Debug, Serialize)]
pub(super) struct Members {
    members: Vec<Member>,
}

/// A member with what they present to the provider.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Joined {
    member: Member,
    pub(super) grant: String,
    /// Of the key stream of an encrypted stream.
    pub(super) key_grant: Option<String>,
}

/// Makes somebody a member, or renews their grants. These are signed within the transaction: a removal comes before it,
/// and is seen, or after it, and voids them.
pub(super) fn join(site: &Site, request: Join) -> Decided<Joined> {
    let Join { holder_key, name, hpke_key } = request;
    let Some(holder) = checked(site, &holder_key, &name, hpke_key.as_deref()) else { return Ok(Err(WRONG)) };
    site.exchange.env.store.write(|transaction| {
        let known = row(transaction, &holder)?;
        if known.as_ref().is_some_and(|member| member.removed_at_ms.is_some()) {
            return Ok(Err(REMOVED));
        }
        let member = match put(transaction, (&holder, known), Profile { name, hpke_key }, site.exchange.env.now_ms())? {
            Ok(member) => member,
            Err(denied) => return Ok(Err(denied)),
        };
        with_grants(site, member).map(Ok)
    })
}

pub(super) fn with_grants(site: &Site, member: Member) -> anyhow::Result<Joined> {
    let signed = |stream, verbs: &[&str]| {
        let request = GrantRequest {
            holder_key: member.holder_key.clone(),
            stream,
            verbs: Some(verbs.iter().map(|verb| (*verb).to_owned()).collect()),
            hpke_key: member.hpke_key.clone(),
            lane_creates_per_min: Some(256),
            ..GrantRequest::default()
        };
        Ok::<_, anyhow::Error>(demo::grant(&request, site)?.grant)
    };
    let grant = signed(None, &["APPEND", "CONSUME", "REPLAY", "LANE_ADMIN"])?;
    let key_stream = site.exchange.env.chain.records().key_stream.as_ref().map(|stream| stream.stream_id.to_string());
    let key_grant = key_stream.map(|stream| signed(Some(stream), &["APPEND", "REPLAY"])).transpose()?;
    Ok(Joined { member, grant, key_grant })
}

/// The member with this key, unless removed.
pub(super) fn current(transaction: &Transaction<'_>, holder: &str) -> anyhow::Result<Option<Member>> {
    let Ok(holder) = bytes32(holder) else { return Ok(None) };
    Ok(row(transaction, &holder)?.filter(|member| member.removed_at_ms.is_none()))
}

/// The HPKE keys of the members who were not removed.
pub(super) fn recipients(site: &Site) -> anyhow::Result<Vec<HpkePublicKey>> {
    let members = list(site)?.members.into_iter().filter(|member| member.removed_at_ms.is_none());
    members.filter_map(|member| member.hpke_key).map(|key| bytes32(&key).map(HpkePublicKey)).collect()
}

/// Adds, renames or readmits a member, whoever asks.
pub(super) fn admit(site: &Site, holder: &str, profile: Profile) -> Decided<Member> {
    let Some(holder) = checked(site, holder, &profile.name, profile.hpke_key.as_deref()) else { return Ok(Err(WRONG)) };
    site.exchange.env.store.write(|transaction| {
        let known = row(transaction, &holder)?.filter(|member| member.removed_at_ms.is_none());
        put(transaction, (&holder, known), profile, site.exchange.env.now_ms())
    })
}

/// Keeps a removed member's name: what they wrote is still there.
pub(super) fn remove(site: &Site, holder: &Bytes32) -> Decided<()> {
    site.exchange.env.store.write(|transaction| {
        let Some(mut member) = row(transaction, holder)? else { return Ok(Err(NO_MEMBER)) };
        member.removed_at_ms.get_or_insert(site.exchange.env.now_ms());
        MEMBERS.put(transaction, *holder, &Raw(serde_json::to_vec(&member)?));
        Ok(Ok(()))
    })
}

/// Everybody, by key.
pub(super) fn list(site: &Site) -> anyhow::Result<Members> {
    let members = MEMBERS.all(&*site.exchange.env.store).map(|row| Ok(serde_json::from_slice(&row?.1 .0)?));
    Ok(Members { members: members.collect::<anyhow::Result<_>>()? })
}

/// The holder's key, when everything that was given is well formed.
fn checked(site: &Site, holder: &str, name: &str, hpke_key: Option<&str>) -> Option<Bytes32> {
    let is_encrypted = site.exchange.key_stream.is_some();
    let is_sealable = hpke_key.map_or(!is_encrypted, |key| bytes32(key).is_ok());
    let is_named = (1..=MAX_NAME_BYTES).contains(&name.len());
    bytes32(holder).ok().filter(|_| is_sealable && is_named)
}

fn row(transaction: &Transaction<'_>, holder: &Bytes32) -> anyhow::Result<Option<Member>> {
    Ok(MEMBERS.get(transaction, *holder)?.map(|row| serde_json::from_slice(&row.0)).transpose()?)
}

fn put(
    transaction: &Transaction<'_>,
    (holder, known): (&Bytes32, Option<Member>),
    profile: Profile,
    now_ms: u64,
) -> Decided<Member> {
    if known.is_none() && MEMBERS.count(transaction)? >= MAX_MEMBERS {
        return Ok(Err(FULL));
    }
    let member = Member {
        holder_key: holder.to_string(),
        name: profile.name,
        hpke_key: profile.hpke_key,
        added_at_ms: known.map_or(now_ms, |member| member.added_at_ms),
        removed_at_ms: None,
    };
    MEMBERS.put(transaction, *holder, &Raw(serde_json::to_vec(&member)?));
    Ok(Ok(member))
}
