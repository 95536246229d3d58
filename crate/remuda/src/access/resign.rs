//! Gives unsent appends the signature of this device's current key.

use remuda_client::Append;
use remuda_position::outbox::{OutboxKey, HEAD};
use remuda_position::Store;
use remuda_web::store::AnyStore;
use remuda_web::IdbStore;
use remuda_wire::grant::StreamGrant;
use remuda_wire::request::AppendRequest;
use remuda_wire::Bytes;

use super::answer::Answer;
use crate::authors::Authors;
use crate::earlier_key::{needs_new_signatures, outdated_content};
use crate::{too_large, Client, Failure};

/// Holds the user's open entries if one has an earlier key's signature. Call it before the client starts to send.
pub async fn hold_outdated(database: &str, answer: &Answer, authors: &Authors) -> Result<(), Failure> {
    let StreamGrant { context, stream_id, .. } = answer.grant;
    let store = AnyStore::durable(IdbStore::open_stream(database, answer.user(), &context, stream_id, false).await?);
    let outbox = store.outbox(OutboxKey::derive(&context, &stream_id), stream_id)?;
    let keyring = answer.keyring()?;
    let listed = outbox.list(&store.outboxes(false)?, HEAD, usize::MAX).await?;
    if needs_new_signatures(&listed, keyring.as_ref(), &authors.own()?) {
        // Another tab must not write its entries back.
        store.take_fence().await?;
        outbox.hold_open(store.outboxes(true)?).await?;
    }
    Ok(())
}

/// The same request, or a new one for the same message if an earlier key has signed it.
pub fn resigned(client: &Client, authors: Option<&Authors>, old: &AppendRequest) -> Result<AppendRequest, Failure> {
    let Some(authors) = authors else { return Ok(old.clone()) };
    let own = authors.own()?;
    let Some(content) = outdated_content(old, client.keyring().as_deref(), &own) else { return Ok(old.clone()) };
    let AppendRequest { lane_id, client_message_id, client_created_at_ms, expires_at_ms, .. } = *old;
    let payload = Bytes::new(authors.sign(lane_id, client_message_id, &content)?).map_err(|_| too_large())?;
    client.seal_for_outbox(Append { lane_id, client_message_id, client_created_at_ms, expires_at_ms, payload }, true)
}
