//! A page of items on its way to JavaScript. `pkg/src/cbqs/item-page.ts` unpacks it.
//!
//! Building an object from wasm and cloning it to another thread costs more than verifying its record. Records that
//! resemble an earlier one of the page therefore cross as bytes, with only the fields that differ.

use js_sys::{Array, Uint8Array};
use remuda::messages::Skip;
use remuda::{Authorship, Client, ReadItem};
use remuda_client::Keyring;
use remuda_position::{ItemAssurance, StoredItemBody};
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordKind;
use remuda_wire::Writer;
use wasm_bindgen::JsValue;

use crate::authors::{has_own_date, verdict_members};
use crate::object::number;
use crate::to_js;

/// A record takes its other fields from one of this many objects before it.
const MAX_MODELS: usize = 64;

/// The fields that similar records share.
#[derive(PartialEq)]
struct Shared<'a> {
    assurance: ItemAssurance,
    broker_epoch: u64,
    kind: RecordKind,
    generation: u64,
    authorship: Option<&'a Authorship>,
    is_repeat: bool,
    has_own_date: bool,
}

impl<'a> Shared<'a> {
    /// `None` unless it is a readable record.
    fn of(item: &'a ReadItem) -> Option<Self> {
        let (id, _, header, _) = item.stored.record()?;
        let plaintext = item.plaintext()?;
        let verdict = item.verdict.as_ref();
        matches!(item.stored.body, StoredItemBody::Record(_) | StoredItemBody::StandardRecord(_)).then(|| Self {
            assurance: item.stored.assurance,
            broker_epoch: StreamPoint::before(id).broker_epoch,
            kind: header.kind,
            generation: header.encryption_generation,
            authorship: verdict.and_then(|it| it.authorship.as_ref()),
            is_repeat: item.is_repeat,
            has_own_date: verdict.is_some_and(|it| has_own_date(it, plaintext)),
        })
    }
}

/// Items as objects, and each run of records that resemble earlier ones as one `Uint8Array`.
pub fn pack(items: Vec<ReadItem>, client: &Client) -> Array {
    pack_numbered(&items.into_iter().map(|item| (item.number.cast_signed(), item)).collect::<Vec<_>>(), client)
}

/// As [`pack`], for items with other numbers than their own.
pub fn pack_numbered(items: &[(i64, ReadItem)], client: &Client) -> Array {
    let (keyring, has_authors) = (client.keyring(), client.authors().is_some());
    let (page, mut run) = (Array::new(), Writer::new());
    let end_run = |run: Writer| {
        if !run.as_slice().is_empty() {
            page.push(&Uint8Array::from(run.as_slice()));
        }
    };
    let mut models: Vec<(Shared<'_>, usize)> = Vec::new();
    for (index, (number, item)) in items.iter().enumerate() {
        let shared = Shared::of(item);
        let model = models.iter().rev().take(MAX_MODELS).find(|(model, _)| Some(model) == shared.as_ref());
        if model.and_then(|(_, model)| write(*number, item, *model, &mut run)).is_none() {
            end_run(std::mem::take(&mut run));
            page.push(&object(*number, item, keyring.as_deref(), has_authors));
            models.extend(shared.map(|shared| (shared, index)));
        }
    }
    end_run(run);
    page
}

fn write(number: i64, item: &ReadItem, model: usize, run: &mut Writer) -> Option<()> {
    let ((id, evidence, header, _), content) = (item.stored.record()?, item.content()?);
    let created_at_ms = item.verdict.as_ref().and_then(|it| it.signed_at_ms).unwrap_or(header.created_at_ms);
    run.raw(
        [number.cast_unsigned(), id.sequence(), created_at_ms, header.expires_at_ms]
            .map(u64::to_be_bytes)
            .as_flattened(),
    );
    run.raw([evidence.0, header.lane_id.0, header.client_message_id.0].as_flattened());
    run.length(content.len());
    run.length(model);
    run.raw(&item.fingerprint.to_be_bytes());
    run.raw(content);
    Some(())
}

fn object(item_number: i64, item: &ReadItem, keyring: Option<&Keyring>, has_authors: bool) -> JsValue {
    let mut object = to_js::item(item.number, &item.stored, keyring).with_value("item", &item_number.into());
    if item.stored.is_hole() {
        object = object.with("assurance", "none").with("hole", &item.number);
    }
    let Some((header, _)) = item.record() else { return object.build() };
    object = object.with_value("fingerprint", &number(item.fingerprint));
    if item.is_repeat {
        object = object.with("isRepeat", &true);
    }
    if let (Some(verdict), Some(plaintext)) = (&item.verdict, item.plaintext()) {
        object = verdict_members(object, verdict, plaintext);
    } else if has_authors {
        // The provider's own records have no signature, and a sealed one cannot be checked.
        let authorship = if header.kind == RecordKind::Application { "unchecked" } else { "unsigned" };
        object = object.with_value("author", &JsValue::NULL).with("authorship", authorship);
    }
    if Skip::of(item) == Some(Skip::Author) {
        object = object.with("isRefused", &true);
    }
    object.build()
}
