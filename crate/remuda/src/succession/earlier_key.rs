//! Finds the unsent appends that an earlier key of this device has signed.
//!
//! Another user's sign-out replaces the device's key, and the crate made one for each page load before 0.7.0.
//! An earlier key gets no new grant, so its right to write ends at the next revocation. Readers would refuse its appends.

use remuda_client::Keyring;
use remuda_position::outbox::hold::Hold;
use remuda_position::outbox::rows::Listed;
use remuda_position::outbox::HEAD;
use remuda_position::StoreError;
use remuda_verify::authors::{Certificate, Envelope};
use remuda_wire::request::AppendRequest;

use crate::item::plaintext;
use crate::Client;

/// Holds the open entries if another key than that of `own` has signed one. Returns whether it did.
///
/// Call it in the leading tab, after taking the fence and before anything is sent.
pub async fn hold_outdated(client: &Client, own: &Certificate) -> Result<bool, StoreError> {
    let outbox = client.outbox()?;
    let listed = outbox.list(&client.store.outboxes(false)?, HEAD, usize::MAX).await?;
    // The other held entries are signed when they are released.
    let is_open = |(hold, entry): &&Listed| matches!(hold, None | Some(Hold::Behind)) && !entry.state.is_ended();
    let mut open = listed.iter().filter(is_open);
    let has_outdated = open.any(|(_, entry)| is_outdated(&entry.request, client.keyring().as_deref(), own));
    if has_outdated {
        outbox.hold_open(client.store.outboxes(true)?).await?;
    }
    Ok(has_outdated)
}

fn is_outdated(request: &AppendRequest, keyring: Option<&Keyring>, own: &Certificate) -> bool {
    // An append whose data key this device lacks must stay as it is.
    let Ok(opened) = plaintext(&request.header(), request.payload.to_vec(), keyring) else { return false };
    let Some(envelope) = Envelope::parse(&opened) else { return false };
    // Readers accept the appends that a readmitted key had queued under its earlier certificates.
    let id_of = |tenure| Certificate { tenure, ..own.clone() }.id(&request.stream_id);
    !(0..=own.tenure).rev().any(|tenure| id_of(tenure) == envelope.certificate_id)
}
