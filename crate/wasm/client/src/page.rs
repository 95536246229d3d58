//! A page of items on its way to JavaScript. `pkg/src/cbqs/page.ts` unpacks it.
//!
//! Building an object from wasm and cloning it to another thread costs more than verifying its record. Records that
//! resemble the one before them therefore cross as bytes, with only the fields that differ.

use js_sys::{Array, Uint8Array};
use remuda_client::{Keyring, OpenedPayload};
use remuda_position::{ItemAssurance, StoredItem, StoredItemBody};
use remuda_wire::record::RecordHeader;
use remuda_wire::{Bytes32, Writer};

use crate::to_js;

struct Record<'a> {
    broker_epoch: Option<u64>,
    sequence: u64,
    /// Its checkpoint or its receipt.
    evidence: &'a Bytes32,
    header: &'a RecordHeader,
    payload: &'a [u8],
}

impl<'a> Record<'a> {
    fn of(item: &'a StoredItem) -> Option<Self> {
        let (broker_epoch, sequence, evidence, header, payload) = match &item.body {
            StoredItemBody::Record(it) => {
                (Some(it.record_id.broker_epoch), it.record_id.sequence, &it.checkpoint, &it.header, &it.payload)
            }
            StoredItemBody::StandardRecord(it) => (None, it.record_id.sequence, &it.receipt, &it.header, &it.payload),
            _ => return None,
        };
        let has_content = payload.order().is_none() && item.assurance != ItemAssurance::Order;
        has_content.then_some(Self { broker_epoch, sequence, evidence, header, payload })
    }

    /// Writes nothing and returns false if the payload cannot be decrypted.
    fn pack(&self, number: u64, opened: Option<OpenedPayload>, run: &mut Writer) -> bool {
        let Self { header, .. } = self;
        let payload = match &opened {
            None | Some(OpenedPayload::Clear) => self.payload,
            Some(OpenedPayload::Opened(plaintext)) => plaintext,
            Some(OpenedPayload::Sealed | OpenedPayload::Unreadable(_)) => return false,
        };
        run.raw(
            [number, self.sequence, header.created_at_ms, header.expires_at_ms].map(u64::to_be_bytes).as_flattened(),
        );
        run.raw([self.evidence.0, header.lane_id.0, header.client_message_id.0].as_flattened());
        run.length(payload.len());
        run.raw(payload);
        true
    }
}

/// Items as objects, and after a record the run of similar records as one `Uint8Array`.
pub fn pack(items: &[(u64, StoredItem)], keyring: Option<&Keyring>) -> Array {
    let (page, mut run, mut previous) = (Array::new(), Writer::new(), None);
    let end_run = |run: Writer| {
        if !run.as_slice().is_empty() {
            page.push(&Uint8Array::from(run.as_slice()));
        }
    };
    let sealed: Vec<_> =
        items.iter().filter_map(|(_, item)| Record::of(item)).map(|it| (it.header, it.payload)).collect();
    let mut payloads = keyring.map(|keyring| keyring.open_all(&sealed));
    for (number, item) in items {
        let record = Record::of(item);
        let opened = record.as_ref().and_then(|_| payloads.as_mut()?.next());
        let shared = record
            .as_ref()
            .map(|it| (item.assurance, it.broker_epoch, it.header.kind, it.header.encryption_generation));
        if !record.is_some_and(|record| shared == previous && record.pack(*number, opened, &mut run)) {
            end_run(std::mem::take(&mut run));
            page.push(&to_js::item(*number, item, keyring));
        }
        previous = shared;
    }
    end_run(run);
    page
}
