//! Gives unsent appends the signature of this device's current key.
//!
//! Another user's sign-out replaces that key, and releases before 0.7.0 made one for each page load.
//! An earlier key gets no new grant, so its right to write ends at the next revocation. Readers would refuse its appends.

use remuda_client::{Append, Keyring};
use remuda_position::outbox::{OutboxKey, HEAD};
use remuda_position::Store;
use remuda_verify::authors::Envelope;
use remuda_web::store::AnyStore;
use remuda_web::IdbStore;
use remuda_wire::grant::StreamGrant;
use remuda_wire::request::AppendRequest;
use remuda_wire::Bytes;
use serde_json::Value;

use super::{decode, keyring_of, user_of};
use crate::authors::Authors;
use crate::item::plaintext;
use crate::{too_large, Client, Failure};

/// Holds the user's open entries if one has an earlier key's signature. Call it before the client starts to send.
pub async fn hold_outdated(database: &str, answer: &Value, authors: &Authors) -> Result<(), Failure> {
    // The revision counts the stream's revocations.
    if answer["authors"]["revision"] == 0 {
        return Ok(());
    }
    let StreamGrant { context, stream_id, .. } = decode(answer, "grant")?;
    let store = AnyStore::durable(IdbStore::open_stream(database, user_of(answer), &context, stream_id, false).await?);
    let outbox = store.outbox(OutboxKey::derive(&context, &stream_id), stream_id)?;
    let keyring = keyring_of(answer)?;
    let entries = outbox.entries(&store.outboxes(false)?, HEAD, u64::MAX, usize::MAX).await?;
    for entry in entries.iter().filter(|entry| !entry.state.is_ended()) {
        if outdated_content(&entry.request, keyring.as_ref(), authors)?.is_some() {
            // Another tab must not write its entries back.
            store.take_fence().await?;
            return Ok(outbox.hold_open(store.outboxes(true)?).await?);
        }
    }
    Ok(())
}

/// The same request, or a new one for the same message if an earlier key has signed it.
pub fn resigned(client: &Client, authors: Option<&Authors>, old: &AppendRequest) -> Result<AppendRequest, Failure> {
    let Some(authors) = authors else { return Ok(old.clone()) };
    let Some(content) = outdated_content(old, client.keyring().as_deref(), authors)? else { return Ok(old.clone()) };
    let AppendRequest { lane_id, client_message_id, client_created_at_ms, expires_at_ms, .. } = *old;
    let payload = Bytes::new(authors.sign(lane_id, client_message_id, &content)?).map_err(|_| too_large())?;
    client.seal_for_outbox(Append { lane_id, client_message_id, client_created_at_ms, expires_at_ms, payload }, true)
}

fn outdated_content(
    request: &AppendRequest,
    keyring: Option<&Keyring>,
    authors: &Authors,
) -> Result<Option<Vec<u8>>, Failure> {
    let own = authors.own_id()?;
    // An append whose data key this device lacks must stay as it is.
    let Ok(opened) = plaintext(&request.header(), request.payload.to_vec(), keyring) else { return Ok(None) };
    let envelope = Envelope::parse(&opened).filter(|envelope| envelope.certificate_id != own);
    Ok(envelope.map(|envelope| envelope.content.to_vec()))
}
