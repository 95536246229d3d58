//! Finds the unsent appends that an earlier key of this device has signed.
//!
//! Another user's sign-out replaces the device's key, and the crate made one for each page load before 0.7.0.
//! An earlier key gets no new grant, so its right to write ends at the next revocation. Readers would refuse its appends.

use remuda_client::Keyring;
use remuda_position::outbox::hold::Hold;
use remuda_position::outbox::OutboxEntry;
use remuda_verify::authors::{Certificate, Envelope};
use remuda_wire::request::AppendRequest;

use crate::item::plaintext;

/// Whether an outbox would send an append under another key than that of `own`.
#[doc(hidden)]
pub fn needs_new_signatures(
    listed: &[(Option<Hold>, OutboxEntry)],
    keyring: Option<&Keyring>,
    own: &Certificate,
) -> bool {
    listed
        .iter()
        // The other held entries are signed when they are released.
        .filter(|(hold, entry)| matches!(hold, None | Some(Hold::Behind)) && !entry.state.is_ended())
        .any(|(_, entry)| outdated_content(&entry.request, keyring, own).is_some())
}

/// The content of a request, if another key than that of `own` has signed it.
pub(crate) fn outdated_content(
    request: &AppendRequest,
    keyring: Option<&Keyring>,
    own: &Certificate,
) -> Option<Vec<u8>> {
    // An append whose data key this device lacks must stay as it is.
    let opened = plaintext(&request.header(), request.payload.to_vec(), keyring).ok()?;
    let envelope = Envelope::parse(&opened)?;
    // Readers accept the appends that a readmitted key had queued under its earlier certificates.
    let id_of = |tenure| Certificate { tenure, ..own.clone() }.id(&request.stream_id);
    let is_own = (0..=own.tenure).rev().any(|tenure| id_of(tenure) == envelope.certificate_id);
    (!is_own).then(|| envelope.content.to_vec())
}
