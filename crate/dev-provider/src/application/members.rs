//! Members by the key that their grants are held with. Whoever was removed joins again only after somebody admits them.

use axum::http::StatusCode;
use redb::{ReadableDatabase, ReadableTable, TableDefinition, WriteTransaction};
use remuda_wire::key::HpkePublicKey;
use remuda_wire::Bytes32;
use serde::{Deserialize, Serialize};

use super::{Decided, Denied};
use crate::broker::Broker;
use crate::demo::{self, bytes32, GrantRequest};
use crate::site::Site;
use crate::store::Store;

/// holder key -> [`Member`], as JSON
pub(super) const MEMBERS: TableDefinition<'_, &[u8; 32], &[u8]> = TableDefinition::new("app-members");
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
    let broker = &site.exchange.broker;
    broker.store().write(|transaction| {
        let known = row(transaction, &holder)?;
        if known.as_ref().is_some_and(|member| member.removed_at_ms.is_some()) {
            return Ok(Err(REMOVED));
        }
        let member = match put(transaction, (&holder, known), Profile { name, hpke_key }, broker.chain.now_ms())? {
            Ok(member) => member,
            Err(denied) => return Ok(Err(denied)),
        };
        with_grants(broker, member).map(Ok)
    })
}

pub(super) fn with_grants(broker: &Broker, member: Member) -> anyhow::Result<Joined> {
    let signed = |stream, verbs: &[&str]| {
        let request = GrantRequest {
            holder_key: member.holder_key.clone(),
            stream,
            verbs: Some(verbs.iter().map(|verb| (*verb).to_owned()).collect()),
            hpke_key: member.hpke_key.clone(),
            lane_creates_per_min: Some(256),
            ..GrantRequest::default()
        };
        Ok::<_, anyhow::Error>(demo::grant(&request, &broker.chain, &broker.keys)?.grant)
    };
    let grant = signed(None, &["APPEND", "CONSUME", "REPLAY", "LANE_ADMIN"])?;
    let key_stream = broker.chain.records().key_stream.as_ref().map(|stream| stream.stream_id.to_string());
    let key_grant = key_stream.map(|stream| signed(Some(stream), &["APPEND", "REPLAY"])).transpose()?;
    Ok(Joined { member, grant, key_grant })
}

/// The member with this key, unless removed.
pub(super) fn current(transaction: &WriteTransaction, holder: &str) -> anyhow::Result<Option<Member>> {
    let Ok(holder) = bytes32(holder) else { return Ok(None) };
    Ok(row(transaction, &holder)?.filter(|member| member.removed_at_ms.is_none()))
}

/// The HPKE keys of the members who were not removed.
pub(super) fn recipients(store: &Store) -> anyhow::Result<Vec<HpkePublicKey>> {
    let members = list(store)?.members.into_iter().filter(|member| member.removed_at_ms.is_none());
    members.filter_map(|member| member.hpke_key).map(|key| bytes32(&key).map(HpkePublicKey)).collect()
}

/// Adds, renames or readmits a member, whoever asks.
pub(super) fn admit(site: &Site, holder: &str, profile: Profile) -> Decided<Member> {
    let Some(holder) = checked(site, holder, &profile.name, profile.hpke_key.as_deref()) else { return Ok(Err(WRONG)) };
    let broker = &site.exchange.broker;
    broker.store().write(|transaction| {
        let known = row(transaction, &holder)?.filter(|member| member.removed_at_ms.is_none());
        put(transaction, (&holder, known), profile, broker.chain.now_ms())
    })
}

/// Keeps a removed member's name: what they wrote is still there.
pub(super) fn remove(broker: &Broker, holder: &Bytes32) -> Decided<()> {
    broker.store().write(|transaction| {
        let Some(mut member) = row(transaction, holder)? else { return Ok(Err(NO_MEMBER)) };
        member.removed_at_ms.get_or_insert(broker.chain.now_ms());
        transaction.open_table(MEMBERS)?.insert(&holder.0, serde_json::to_vec(&member)?.as_slice())?;
        Ok(Ok(()))
    })
}

/// Everybody, by key.
pub(super) fn list(store: &Store) -> anyhow::Result<Members> {
    let table = store.database().begin_read()?.open_table(MEMBERS)?;
    let members = table.iter()?.map(|row| Ok(serde_json::from_slice(row?.1.value())?));
    Ok(Members { members: members.collect::<anyhow::Result<_>>()? })
}

/// The holder's key, when everything that was given is well formed.
fn checked(site: &Site, holder: &str, name: &str, hpke_key: Option<&str>) -> Option<Bytes32> {
    let is_encrypted = site.exchange.key_stream.is_some();
    let is_sealable = hpke_key.map_or(!is_encrypted, |key| bytes32(key).is_ok());
    let is_named = (1..=MAX_NAME_BYTES).contains(&name.len());
    bytes32(holder).ok().filter(|_| is_sealable && is_named)
}

fn row(transaction: &WriteTransaction, holder: &Bytes32) -> anyhow::Result<Option<Member>> {
    let table = transaction.open_table(MEMBERS)?;
    let row = table.get(&holder.0)?;
    Ok(row.map(|row| serde_json::from_slice(row.value())).transpose()?)
}

fn put(
    transaction: &WriteTransaction,
    (holder, known): (&Bytes32, Option<Member>),
    profile: Profile,
    now_ms: u64,
) -> Decided<Member> {
    use redb::ReadableTableMetadata;
    let mut table = transaction.open_table(MEMBERS)?;
    if known.is_none() && table.len()? >= MAX_MEMBERS {
        return Ok(Err(FULL));
    }
    let member = Member {
        holder_key: holder.to_string(),
        name: profile.name,
        hpke_key: profile.hpke_key,
        added_at_ms: known.map_or(now_ms, |member| member.added_at_ms),
        removed_at_ms: None,
    };
    table.insert(&holder.0, serde_json::to_vec(&member)?.as_slice())?;
    Ok(Ok(member))
}
