//! Moves the entries of a replaced stream's outbox into the current one.

use remuda_position::outbox::rows::{Address, Listed};
use remuda_position::outbox::{OutboxState, HEAD};
use remuda_position::StoreError;
use remuda_wire::request::AppendRequest;
use remuda_wire::Bytes32;

use super::Former;
use crate::item::plaintext;
use crate::Client;

/// Continues the outbox `earlier` of a stream whose succession the owner has signed. Returns how many entries have moved.
///
/// An append stays behind if its lane has no known successor, or if this device lacks its key.
///
/// Release 0.6.0 copied appends, and did not always delete the originals. Those are deleted now.
/// `copied` has the old lane and the message id of each copy that it has sent.
pub async fn take_over(
    client: &Client,
    former: &Former,
    earlier: &Address,
    copied: &[(Bytes32, Bytes32)],
) -> Result<usize, StoreError> {
    let outbox = client.outbox()?;
    let present = list(client, &outbox).await?;
    let is_present = |lane_id: Bytes32, message_id: Bytes32| {
        present.iter().any(|(_, entry)| {
            let is_same = entry.request.client_message_id == message_id && entry.request.lane_id == lane_id;
            is_same && !matches!(entry.state, OutboxState::Failed(_))
        })
    };
    let mut kept = Vec::new();
    let mut repeated = Vec::new();
    for (_, entry) in list(client, earlier).await? {
        if matches!(entry.state, OutboxState::Durable(_)) {
            continue;
        }
        let AppendRequest { lane_id, client_message_id: message_id, .. } = entry.request;
        let opened = plaintext(&entry.request.header(), entry.request.payload.into_vec(), former.keyring.as_ref());
        match former.successor_lane(lane_id, &client.stream_id).filter(|_| opened.is_ok()) {
            None => kept.push(entry.number),
            Some(lane) if copied.contains(&(lane_id, message_id)) || is_present(lane, message_id) => {
                repeated.push(entry.number);
            }
            Some(_) => {}
        }
    }
    outbox.take_over(client.store.outboxes(true)?, earlier, &kept, &repeated).await
}

/// How many appends wait in the outbox of a replaced stream, where nothing will send them.
pub async fn count_left(client: &Client, earlier: &Address) -> Result<usize, StoreError> {
    let is_left = |(_, entry): &&Listed| match &entry.state {
        OutboxState::Durable(_) => false,
        // The author of an append that failed for a reason of its own has been told.
        OutboxState::Failed(failure) => failure.code.starts_with("provider/stream-"),
        _ => true,
    };
    Ok(list(client, earlier).await?.iter().filter(is_left).count())
}

async fn list(client: &Client, outbox: &Address) -> Result<Vec<Listed>, StoreError> {
    outbox.list(&client.store.outboxes(false)?, HEAD, usize::MAX).await
}
