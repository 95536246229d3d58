//! The first reader: verifies and decrypts the opening answer of one document, before the client has loaded.
//!
//! It accepts an answer whole or not at all, and gives no reason. The client checks the same answer later, and reports.
//! Every page waits for this module, so it links no fast path, and its release build omits the standard library.

#![cfg_attr(all(target_arch = "wasm32", not(debug_assertions)), no_std)]
extern crate alloc;

mod input;

use alloc::vec::Vec;

use remuda_verify::archive::ArchivedLane;
use remuda_verify::authentic::OneKey;
use remuda_verify::authors::{AuthorVerifier, Authorship, Binding, Carrier, Envelope, Subject, OWNER_ID};
use remuda_verify::signature::PublicKey;
use remuda_wire::archive::{HistoryPage, SnapshotFile};
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::key::SigningPublicKey;
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordKind;
use remuda_wire::{Bytes32, Canonical, Writer};
use wasm_bindgen::prelude::wasm_bindgen;

use input::{Access, GivenCertificate};

#[cfg(all(target_arch = "wasm32", not(debug_assertions)))]
mod host {
    //! An allocator and a panic handler, in place of the standard library's.

    #[global_allocator]
    static ALLOCATOR: rlsf::SmallGlobalTlsf = rlsf::SmallGlobalTlsf::new();

    #[panic_handler]
    fn trap(_: &core::panic::PanicInfo<'_>) -> ! {
        core::arch::wasm32::unreachable()
    }
}

/// The reader blocks the page while it works. The client's worker is faster at more signatures than this.
const MAX_SIGNATURES: usize = 256;

/// The decrypted payload of a snapshot or a record.
struct Part {
    carrier: Carrier,
    message_id: Bytes32,
    receipt: CheckpointReceipt,
    payload: Vec<u8>,
}

/// An answer that the provider's signatures and proofs cover. Its authors are not checked yet.
#[wasm_bindgen]
pub struct Opened {
    access: Access,
    lane_id: Bytes32,
    authors: Option<AuthorVerifier>,
    /// The snapshot comes first.
    parts: Vec<Part>,
}

#[wasm_bindgen]
impl Opened {
    /// Verifies and decrypts a snapshot file and a page of history. Either may be empty. `access` encodes an `Access`.
    pub fn verify(access: &[u8], snapshot: &[u8], page: &[u8]) -> Option<Opened> {
        let access = Access::from_bytes(access).ok()?;
        let lane_id = access.readable_lane()?;
        let (context, stream_id) = (&access.grant.context, &access.grant.stream_id);
        // An erased record is left to the client.
        let lane = ArchivedLane { context, stream_id, lane_id: &lane_id, encrypted: access.encrypted, authority: None };
        let keys = OneKey(PublicKey::parse_without_table(&access.provider_key));
        let (mut parts, mut covered) = (Vec::new(), StreamPoint::START);
        if !snapshot.is_empty() {
            let file = SnapshotFile::from_bytes(snapshot).ok()?;
            lane.verify_snapshot(&file, lane.publisher(&file, &SigningPublicKey(access.admin_key?)), &keys).ok()?;
            let payload = if access.encrypted {
                lane.sealed_content(&file).ok().and_then(|(header, sealed)| access.decrypt(&header, sealed))?
            } else {
                file.content.to_vec()
            };
            covered = end_of(&file.receipt);
            parts.push(Part { carrier: Carrier::Snapshot, message_id: Bytes32::ZERO, receipt: file.receipt, payload });
        }
        if !page.is_empty() {
            let mut signatures = 0;
            // A batch without a record of the lane only proves completeness, which this reader does not claim.
            for batch in HistoryPage::from_bytes(page).ok()?.batches.iter().filter(|it| !it.records.is_empty()) {
                let receipt = batch.checkpoint.receipt;
                signatures += 1 + access.authority.map_or(0, |_| batch.records.len());
                if signatures > MAX_SIGNATURES || StreamPoint::before_batch(&receipt) < covered {
                    return None;
                }
                lane.verify_batches(core::slice::from_ref(batch), &keys, |_| ()).ok()?;
                covered = end_of(&receipt);
                for record in batch.records.iter().filter(|it| it.header.kind == RecordKind::Application) {
                    let (header, bytes) = (&record.header, &record.payload);
                    let payload = if access.encrypted { access.decrypt(header, bytes)? } else { bytes.to_vec() };
                    let message_id = header.client_message_id;
                    parts.push(Part { carrier: Carrier::DocumentRecord, message_id, receipt, payload });
                }
            }
        }
        let authors = access.authority.map(|authority| AuthorVerifier::new(*stream_id, authority));
        Some(Self { access, lane_id, authors, parts })
    }

    /// The id of the document's lane.
    pub fn lane(&self) -> Vec<u8> {
        self.lane_id.0.to_vec()
    }

    /// Exchanges the snapshot's payload, so that the page can decompress it. Without a snapshot it returns `payload`.
    pub fn swap(&mut self, payload: Vec<u8>) -> Vec<u8> {
        match self.parts.first_mut() {
            Some(part) if part.carrier == Carrier::Snapshot => core::mem::replace(&mut part.payload, payload),
            _ => payload,
        }
    }

    /// The ids of the certificates that the payloads name, 16 bytes each, with repeats.
    pub fn signers(&self) -> Vec<u8> {
        let mut ids = Vec::new();
        for envelope in self.parts.iter().filter_map(|part| Envelope::parse(&part.payload)) {
            if envelope.certificate_id != OWNER_ID {
                ids.extend_from_slice(&envelope.certificate_id);
            }
        }
        ids
    }

    /// Takes an encoded `GivenCertificate`. Returns its id if the stream's authority has signed it.
    pub fn admit(&mut self, certificate: &[u8]) -> Option<Vec<u8>> {
        let (certificate, rights) = GivenCertificate::from_bytes(certificate).ok()?.split()?;
        let (authors, id) = (self.authors.as_mut()?, certificate.id(&self.access.grant.stream_id));
        authors.admit(alloc::vec![certificate]).ok()?;
        if let Some(rights) = rights {
            authors.restrict(&id, rights);
        }
        Some(id.to_vec())
    }

    /// The content of each payload, as the entries of a snapshot are packed. `None` unless every author could write it.
    pub fn entries(&mut self) -> Option<Vec<u8>> {
        let mut entries = Writer::new();
        for Part { carrier, message_id, receipt, payload } in &self.parts {
            let content = match Envelope::parse(payload) {
                None if self.access.is_strict => return None,
                None => payload,
                Some(envelope) => {
                    let binding = Binding { lane_id: self.lane_id, message_id: *message_id };
                    let subject = Subject { binding, carrier: *carrier, end: end_of(receipt), payload };
                    match self.authors.as_mut()?.judge_without_table(&subject, &receipt.to_bytes()) {
                        Authorship::User(_) | Authorship::Owner | Authorship::Relayed => envelope.content,
                        _ => return None,
                    }
                }
            };
            entries.length(content.len());
            receipt.committed_at_ms.encode(&mut entries);
            entries.raw(content);
        }
        Some(entries.into_bytes())
    }
}

fn end_of(receipt: &CheckpointReceipt) -> StreamPoint {
    StreamPoint { broker_epoch: receipt.broker_epoch, next_sequence: receipt.last_sequence }.next()
}
