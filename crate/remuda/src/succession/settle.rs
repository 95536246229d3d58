//! Opens held entries, signs and seals them for the current stream, and releases those that need not wait.

use remuda_client::{Append, Keyring};
use remuda_position::outbox::hold::{Action, Decided, Decision, HeldEntry, Hold};
use remuda_position::outbox::{AppendFailure, OutboxState};
use remuda_verify::authors::{Binding, CertificateId, Envelope, UnsignedRecord};
use remuda_wire::request::AppendRequest;
use remuda_wire::{Bytes, Bytes32, Remedy, Signature};

use super::{Former, Found};
use crate::item::plaintext;
use crate::{too_large, Client, Failure};

const LOST_KEY: &str = "This device no longer has the key of the stored append.";
const NO_LANE: &str = "The lane of this append has no known successor. Append it again to a lane of the new stream.";
const OUTCOME_UNKNOWN: &str =
    "The replaced stream may have stored the record. Check whether it arrived, then append it again.";

/// The key with which this device signs as an author.
#[allow(async_fn_in_trait, reason = "a page has one thread")]
pub trait Signer {
    /// The key's certificate in the current stream.
    fn certificate_id(&self) -> CertificateId;
    /// Signs with Ed25519.
    async fn sign(&self, message: &[u8]) -> Result<Signature, Failure>;
}

/// The means to rewrite held entries.
pub struct Settlement<'a, S> {
    /// An entry of any other stream stays as it is.
    pub formers: &'a [Former],
    /// `None` on a stream without authors.
    pub signer: Option<S>,
    /// The endpoint has just given this client its keys, so a missing one will not come.
    pub has_all_keys: bool,
}

/// The caller's knowledge about one held entry.
#[derive(Clone, Copy, Debug, Default)]
pub struct Verdict {
    /// The fate of an entry of an unconfirmed page, or of one that the user has dismissed.
    pub action: Option<Action>,
    /// The result of [`super::find_copies`].
    pub found: Option<Found>,
}

/// Decides about the held entries for which `verdict_on` gives a verdict, in one transaction.
/// Then wake the tab that sends.
///
/// An entry that can never be sent fails with its reason, and blocks no other.
/// This function fails if the signer does, or if the current stream has no data key yet.
pub async fn settle<S: Signer>(
    client: &Client,
    settlement: &Settlement<'_, S>,
    verdict_on: &dyn Fn(&HeldEntry) -> Option<Verdict>,
) -> Result<Decided, Failure> {
    let mut decisions = Vec::new();
    for held in held_entries(client).await? {
        if let Some(verdict) = verdict_on(&held) {
            decisions.push(settlement.decide(client, &held, verdict).await?);
        }
    }
    Ok(client.outbox()?.decide(client.store.outboxes(true)?, decisions).await?)
}

pub(super) async fn held_entries(client: &Client) -> Result<Vec<HeldEntry>, Failure> {
    Ok(client.outbox()?.list_held(&client.store.outboxes(false)?).await?)
}

/// A message without its seal and its signature.
struct Content {
    bytes: Vec<u8>,
    /// The next signature covers the same date.
    date_ms: u64,
}

impl Content {
    fn open(request: &AppendRequest, keyring: Option<&Keyring>, has_authors: bool) -> Result<Self, Failure> {
        let opened = plaintext(&request.header(), request.payload.to_vec(), keyring)?;
        let Some(envelope) = Envelope::parse(&opened).filter(|_| has_authors) else {
            return Ok(Self { bytes: opened, date_ms: request.client_created_at_ms });
        };
        let date_ms = envelope.signed_at_ms(&request.client_message_id).unwrap_or(request.client_created_at_ms);
        Ok(Self { bytes: envelope.content.to_vec(), date_ms })
    }
}

impl<S: Signer> Settlement<'_, S> {
    async fn decide(&self, client: &Client, held: &HeldEntry, verdict: Verdict) -> Result<Decision, Failure> {
        let old = &held.entry.request;
        let action = verdict.action.unwrap_or_else(|| default_action(held, verdict.found));
        let mut decision = Decision::new(held.entry.number, old.client_message_id, action);
        let is_current = old.stream_id == client.stream_id;
        let former = self.formers.iter().find(|it| !is_current && it.stream_id == old.stream_id);
        let (content, lane_id) = match former {
            _ if action == Action::Discard => return Ok(decision),
            // Until such an entry has a lane of this stream, it blocks all lanes.
            Some(former) => {
                let content = Content::open(old, former.keyring.as_ref(), former.has_authors);
                (content, former.successor_lane(old.lane_id, &client.stream_id))
            }
            None if is_current && action == Action::Release => {
                (Content::open(old, client.keyring().as_deref(), self.signer.is_some()), Some(old.lane_id))
            }
            None => return Ok(decision),
        };
        let mut failure = lane_id.is_none().then(|| failed("client/stream-changed", NO_LANE));
        match content {
            Ok(content) => {
                let binding = Binding { lane_id: lane_id.unwrap_or(old.lane_id), message_id: old.client_message_id };
                let payload = self.signed(&client.stream_id, binding, content, action).await?;
                match sealed(client, old, binding.lane_id, payload) {
                    Ok(request) => decision.request = Some(request),
                    // A successor may add a signature or encryption, so that the record no longer fits.
                    Err(it) if it.remedy == Remedy::FixRequest => failure = Some(failed(&it.code, &it.meaning)),
                    Err(other) => return Err(other),
                }
            }
            Err(it) if is_current && it.is_no_key() && self.awaits_key(client, old) => return Ok(decision),
            Err(unreadable) => failure = Some(failed(&unreadable.code, LOST_KEY)),
        }
        decision.outcome = match verdict.found {
            Some(Found::Copy(copy)) => Some(OutboxState::Durable(copy)),
            Some(Found::Unknown) => Some(failed("outbox/outcome-unknown", OUTCOME_UNKNOWN)),
            Some(Found::Absent) | None => failure,
        };
        if decision.outcome.is_some() && held.hold == Hold::Uncertain {
            decision.action = Action::Release;
        }
        Ok(decision)
    }

    fn awaits_key(&self, client: &Client, request: &AppendRequest) -> bool {
        !self.has_all_keys && !client.keyring().is_some_and(|keyring| keyring.has_lost(request.encryption_generation))
    }

    /// An entry that stays held gets a blank signature. It then has its final size, and proves nothing.
    async fn signed(
        &self,
        stream_id: &Bytes32,
        binding: Binding,
        content: Content,
        action: Action,
    ) -> Result<Vec<u8>, Failure> {
        let Some(signer) = &self.signer else { return Ok(content.bytes) };
        let record = UnsignedRecord::new(binding, signer.certificate_id(), &content.bytes, Some(content.date_ms));
        let signature = match action {
            Action::Release => signer.sign(&record.message(stream_id)).await?,
            _ => Signature::ZERO,
        };
        Ok(record.with_signature(&signature))
    }
}

/// An entry that an earlier stream may have stored waits for its search.
fn default_action(HeldEntry { hold, entry }: &HeldEntry, found: Option<Found>) -> Action {
    match hold {
        Hold::Moved => Action::Release,
        Hold::Uncertain if found.is_some() || entry.state.is_ended() => Action::Release,
        _ => Action::Keep,
    }
}

fn sealed(client: &Client, old: &AppendRequest, lane_id: Bytes32, payload: Vec<u8>) -> Result<AppendRequest, Failure> {
    let AppendRequest { client_message_id, client_created_at_ms, expires_at_ms, .. } = *old;
    let payload = Bytes::new(payload).map_err(|_| too_large())?;
    client.seal_for_outbox(Append { lane_id, client_message_id, client_created_at_ms, expires_at_ms, payload }, true)
}

fn failed(code: &str, meaning: &str) -> OutboxState {
    OutboxState::Failed(AppendFailure::new(code, Remedy::FixRequest, "", meaning))
}
