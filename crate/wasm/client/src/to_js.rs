//! Items, boundaries, statuses and events as plain objects.

use js_sys::{Array, Uint8Array};
use remuda_client::member_keys::MemberKeyEvent;
use remuda_client::{
    CommandOutcome, Connection, Engine, Event, Failure, Keyring, OpenedPayload, OutboxCounts, Recording, TailKey,
    Watermarks,
};
use remuda_position::outbox::{OutboxEntry, OutboxState};
use remuda_position::{
    Anchor, Boundary, ItemAssurance, PositionKey, StoredGap, StoredItem, StoredItemBody, StoredRecord, StoredSnapshot,
    StoredStandardRecord, StoredTransition,
};
use remuda_session::{ProviderClock, Transport};
use remuda_verify::response::AnsweredResult;
use remuda_web::clock::{date_ms, now_ms};
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::lane::{LaneEvent, LaneRecord, LaneStatus};
use remuda_wire::preimage::lane_event_message_id;
use remuda_wire::range::StreamPoint;
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::record::{RecordHeader, RecordId, RecordKind};
use remuda_wire::snapshot::{SnapshotManifest, SnapshotScope};
use remuda_wire::transition::TransitionKind;
use remuda_wire::Bytes32;
use wasm_bindgen::JsValue;

use crate::group::{config_members, dead_letter_members, state_members};
use crate::object::{number, time_ms, Builder};
use crate::thrown::{failure_object, thrown, with_evidence};

const fn assurance_name(assurance: ItemAssurance) -> &'static str {
    match assurance {
        ItemAssurance::LaneSet => "lane-set",
        ItemAssurance::FullBatch => "full-batch",
        ItemAssurance::Transition => "transition",
        ItemAssurance::Receipt => "receipt",
        ItemAssurance::RetentionAnchor => "retention-anchor",
        ItemAssurance::Snapshot => "snapshot",
        ItemAssurance::None => "none",
        ItemAssurance::GroupReceipt => "group-receipt",
        ItemAssurance::Claimed => "claimed",
        ItemAssurance::Order => "order",
    }
}

const fn kind_name(kind: TransitionKind) -> &'static str {
    match kind {
        TransitionKind::Clean => "clean",
        TransitionKind::Void => "void",
    }
}

/// One committed item with its local number. With a keyring its stream is encrypted, and payloads are opened.
pub fn item(number: u64, item: &StoredItem, keyring: Option<&Keyring>) -> Builder {
    let object = Builder::new().with("item", &number).with("assurance", assurance_name(item.assurance));
    let object = match crate::erasure::item_members(object, item) {
        Ok(erased) => return erased,
        Err(object) => object,
    };
    match &item.body {
        StoredItemBody::Record(record) => record_members(object, record, keyring),
        StoredItemBody::Transition(transition) => transition_members(object, transition),
        StoredItemBody::StandardRecord(record) => {
            standard_record_members(object.with("kind", "standard-record"), record, keyring)
        }
        StoredItemBody::KeyBatchHeader(header) => {
            standard_record_members(object.with("kind", "standard-record"), &header.record, keyring)
        }
        StoredItemBody::Gap(gap) => gap_members(object, gap),
        StoredItemBody::Snapshot(snapshot) => snapshot_members(object, snapshot),
        StoredItemBody::DeadLetter(letter) => dead_letter_members(object, letter, keyring),
    }
}

fn record_members(object: Builder, record: &StoredRecord, keyring: Option<&Keyring>) -> Builder {
    let object = object
        .with("kind", "record")
        .with("brokerEpoch", &record.record_id.broker_epoch)
        .with("sequence", &record.record_id.sequence)
        .with("checkpoint", &record.checkpoint);
    payload_members(header_members(object, &record.header), &record.header, &record.payload, keyring)
}

/// A record of a tail, as it came. With a keyring its stream is encrypted, and the payload is opened.
pub fn painted(key: TailKey, record: &RecordDelivery, keyring: Option<&Keyring>) -> JsValue {
    let broker_epoch = match &record.record_id {
        RecordId::Fast(id) => Some(id.broker_epoch),
        RecordId::Standard(_) => None,
    };
    let object = Builder::new()
        .with("kind", "painted-record")
        .with("brokerEpoch", &broker_epoch)
        .with("sequence", &record.record_id.sequence())
        .with("assurance", "none");
    let object = payload_members(header_members(object, &record.header), &record.header, &record.payload, keyring);
    Builder::new().with("type", "painted").with("key", &key.0).with_value("record", &object.build()).build()
}

/// A recording: an audit file.
pub fn recording(recording: &Recording) -> JsValue {
    Builder::new()
        .with("file", &recording.file[..])
        .with_value("items", &number(recording.items))
        .with("isComplete", &recording.is_complete)
        .build()
}

pub(crate) fn standard_record_members(
    object: Builder,
    record: &StoredStandardRecord,
    keyring: Option<&Keyring>,
) -> Builder {
    let object = object.with("sequence", &record.record_id.sequence).with("receipt", &record.receipt);
    payload_members(header_members(object, &record.header), &record.header, &record.payload, keyring)
}

/// `payload` is null for as long as it cannot be read; `sealed` then says why.
pub(crate) fn payload_members(
    object: Builder,
    header: &RecordHeader,
    payload: &[u8],
    keyring: Option<&Keyring>,
) -> Builder {
    let (plaintext, sealed) = match keyring.map(|keyring| keyring.open(header, payload)) {
        None | Some(OpenedPayload::Clear) => (Uint8Array::from(payload).into(), None),
        Some(OpenedPayload::Opened(plaintext)) => (Uint8Array::from(plaintext.as_slice()).into(), None),
        Some(OpenedPayload::Sealed) => (JsValue::NULL, Some("encryption/no-key")),
        Some(OpenedPayload::Unreadable(error)) => (JsValue::NULL, Some(error.code())),
    };
    object.with_value("payload", &plaintext).with_value("sealed", &sealed.map_or(JsValue::NULL, JsValue::from_str))
}

pub(crate) fn header_members(object: Builder, header: &RecordHeader) -> Builder {
    let kind = match header.kind {
        RecordKind::Application => "application",
        RecordKind::LaneCreated => "lane-created",
        RecordKind::LaneClosed => "lane-closed",
        RecordKind::KeyBatchHeader => "key-batch-header",
        RecordKind::KeyEnvelope => "key-envelope",
    };
    object
        .with("record", kind)
        .with("lane", &header.lane_id)
        .with("messageId", &header.client_message_id)
        .with("createdAtMs", &header.created_at_ms)
        .with("expiresAtMs", &header.expires_at_ms)
        .with("encryptionGeneration", &header.encryption_generation)
}

fn gap_members(object: Builder, gap: &StoredGap) -> Builder {
    let after = gap.after.as_ref().map_or(JsValue::NULL, place);
    object.with("kind", "gap").with_value("after", &after).with_value("before", &place(&gap.before))
}

/// A place in a stream of either class.
fn place(id: &RecordId) -> JsValue {
    let epoch = match id {
        RecordId::Fast(id) => Some(id.broker_epoch),
        RecordId::Standard(_) => None,
    };
    Builder::new().with("brokerEpoch", &epoch).with("sequence", &id.sequence()).build()
}

/// CIP-39 accepts the receipt of any lane event in a response. Only that of this lane's creation shows where the stream ends.
fn is_creation_of(lane: &LaneRecord, receipt: &AppendReceipt) -> bool {
    let &LaneRecord { stream_id, lane_id, created_at_ms: occurred_at_ms, metadata_hash, .. } = lane;
    let event = LaneEvent { stream_id, lane_id, status: LaneStatus::Active, metadata_hash, occurred_at_ms };
    lane_event_message_id(&event) == receipt.client_message_id
}

/// The epoch and the sequence as 32 hexadecimal digits. A standard stream has only epoch zero.
fn place_key(id: &RecordId) -> String {
    let point = StreamPoint::before(*id);
    format!("{:016x}{:016x}", point.broker_epoch, point.next_sequence)
}

fn snapshot_members(object: Builder, snapshot: &StoredSnapshot) -> Builder {
    let manifest = |manifest: &SnapshotManifest| {
        let lane = match manifest.scope {
            SnapshotScope::Stream => None,
            SnapshotScope::Lane(lane_id) => Some(lane_id),
        };
        Builder::new()
            .with("lane", &lane)
            .with("reference", &manifest.cbfs_reference[..])
            .with("hash", &manifest.snapshot_hash)
            .with("encryptionGeneration", &manifest.encryption_generation)
            .build()
    };
    object.with("kind", "snapshot").with_value("snapshots", &snapshot.manifests.iter().map(manifest).collect::<Array>())
}

fn transition_members(object: Builder, stored: &StoredTransition) -> Builder {
    let transition = &stored.transition;
    object
        .with("kind", "transition")
        .with("transition", kind_name(transition.kind))
        .with("fromEpoch", &transition.previous_lineage.map(|lineage| lineage.broker_epoch))
        .with("toEpoch", &transition.replacement_broker_epoch)
        .with("digest", &stored.digest)
        .with("lastDurableCheckpoint", &transition.last_durable_checkpoint)
        .with("lastDurableSequence", &transition.last_durable_sequence)
        .with("lastProvisionalSequence", &transition.last_provisional_sequence)
}

/// A durable boundary; null before there is one.
pub fn boundary(boundary: &Boundary) -> JsValue {
    let (Some(revision), Some(anchor)) = (boundary.revision(), boundary.anchor()) else { return JsValue::NULL };
    let anchor = match anchor {
        Anchor::Provider => "provider",
        Anchor::Genesis => "genesis",
        Anchor::Retention => "retention",
        Anchor::Snapshot => "snapshot",
    };
    let standard = boundary.receipt_chain_end().map(|end| end.last_sequence);
    // An epoch that was adopted has no sequence yet: that of the checkpoint before it is of another epoch.
    let of_epoch = boundary.checkpoint().filter(|end| Some(end.broker_epoch) == boundary.broker_epoch());
    Builder::new()
        .with("brokerEpoch", &boundary.broker_epoch())
        .with("sequence", &of_epoch.map(|end| end.last_sequence).or(standard))
        .with("checkpoint", &boundary.checkpoint().map(|end| end.digest).or(boundary.group_receipt()))
        .with("lastItem", &boundary.last_item())
        .with("revision", &revision)
        .with("anchor", anchor)
        .build()
}

fn outbox_counts(counts: OutboxCounts) -> JsValue {
    Builder::new()
        .with_value("queued", &number(counts.queued))
        .with_value("sent", &number(counts.sent))
        .with_value("provisional", &number(counts.provisional))
        .with_value("void", &number(counts.void))
        .with_value("failed", &number(counts.failed))
        .build()
}

fn watermarks(marks: Watermarks) -> JsValue {
    Builder::new()
        .with("brokerEpoch", &marks.broker_epoch)
        .with("provisional", &marks.provisional)
        .with("durable", &marks.durable)
        .build()
}

/// What to add to `Date.now()`.
#[expect(clippy::as_conversions, reason = "a difference of two dates is exact in a float")]
fn clock_offset(clock: ProviderClock) -> JsValue {
    (clock.device_offset_ms() as f64).into()
}

/// The whole status of an engine.
pub fn status(engine: &Engine, subscriptions: &Array, storage: &str) -> JsValue {
    let (connection, retry_at_ms, transport) = match engine.connection() {
        Connection::Idle => ("idle", None, None),
        Connection::Connecting => ("connecting", None, None),
        Connection::Open { transport: Transport::WebSocket } => ("open", None, Some("web-socket")),
        Connection::Open { transport: Transport::LongPoll } => ("open", None, Some("long-poll")),
        Connection::Waiting { retry_at_ms } => ("waiting", Some(date_ms(*retry_at_ms)), None),
        Connection::Closed => ("closed", None, None),
    };
    Builder::new()
        .with("connection", connection)
        .with_value("retryAtMs", &retry_at_ms.map_or(JsValue::NULL, time_ms))
        .with_value("transport", &transport.map_or(JsValue::NULL, JsValue::from_str))
        .with("halted", &engine.halted_by().map(|failure| failure_object(failure, date_ms(now_ms()))))
        .with("storage", storage)
        .with_value("subscriptions", subscriptions)
        .with_value("outbox", &outbox_counts(engine.outbox()))
        .with_value("clockOffsetMs", &clock_offset(engine.clock()))
        .with_value("watermarks", &engine.watermarks().map_or(JsValue::NULL, watermarks))
        .build()
}

/// An engine's event as JavaScript gets it; `None` for those that are told another way.
pub fn event(event: &Event) -> Option<JsValue> {
    let object = match event {
        Event::StatusChanged
        | Event::ChainRead
        | Event::Settled { .. }
        | Event::Hydrated { .. }
        | Event::Drafted { .. }
        | Event::Painted { .. }
        | Event::Followed { .. }
        | Event::Failure { .. }
        | Event::Floor { .. }
        | Event::Archive { .. }
        | Event::Range { .. }
        | Event::Receipt(_)
        | Event::Recorded(_)
        | Event::Void(_)
        | Event::Stale(_)
        | Event::Repeat(_)
        | Event::DeadLetters { .. }
        | Event::Group { .. } => return None,
        Event::Gap { key, last_item } => {
            Builder::new().with("type", "gap").with("key", &key.0).with("lastItem", last_item)
        }
        Event::TailFailed { key, failure } => Builder::new()
            .with("type", "tail-failed")
            .with("key", &key.0)
            .with_value("failure", &failure_object(failure, date_ms(now_ms()))),
        Event::Batch { key, batch, last_item } => Builder::new()
            .with("type", "batch")
            .with("key", &key.0)
            .with("checkpoint", &batch.checkpoint)
            .with("brokerEpoch", &batch.broker_epoch)
            .with("firstSequence", &batch.first_sequence)
            .with("lastSequence", &batch.last_sequence)
            .with_value("records", &number(batch.records))
            .with("laneMapRoot", &batch.lane_map_root)
            .with("signingKey", &batch.signing_key)
            .with("servedAtHeight", &batch.served_at_height)
            .with("committedAtMs", &batch.committed_at_ms)
            .with("assurance", assurance_name(batch.assurance.into()))
            .with("lastItem", last_item),
        Event::Signed { provider_key, objects } => {
            // Views of one buffer cross to the page much faster than a buffer each.
            let (mut writer, mut ends) = (remuda_wire::Writer::new(), vec![0]);
            for object in objects {
                remuda_wire::Canonical::encode(object, &mut writer);
                ends.push(u32::try_from(writer.as_slice().len()).unwrap_or(u32::MAX));
            }
            let all = Uint8Array::from(writer.as_slice());
            let objects: Array =
                ends.iter().zip(ends.iter().skip(1)).map(|(from, to)| all.subarray(*from, *to)).collect();
            Builder::new().with("type", "signed").with("providerKey", provider_key).with_value("objects", &objects)
        }
        Event::Segment { key, segment, last_item } => Builder::new()
            .with("type", "receipts")
            .with("key", &key.0)
            .with("lastSequence", &segment.last_sequence)
            .with("receipt", &segment.receipt)
            .with_value("records", &number(segment.records))
            .with("assurance", assurance_name(ItemAssurance::Receipt))
            .with("lastItem", last_item),
        Event::Transition { key, transition, discarded, last_item } => Builder::new()
            .with("type", "transition")
            .with("key", &key.0)
            .with("transition", kind_name(transition.kind))
            .with("fromEpoch", &transition.from_epoch)
            .with("toEpoch", &transition.to_epoch)
            .with_value("discarded", &number(*discarded))
            .with_value("returned", &number(transition.returned))
            .with("lastItem", last_item),
        Event::Append(update) => append_members(
            Builder::new().with("type", "append"),
            update.number,
            update.client_message_id,
            &update.state,
        ),
        Event::Unconfirmed(update) => append_members(
            Builder::new().with("type", "append"),
            update.number,
            update.client_message_id,
            &update.state,
        )
        .with_value("failure", &failure_object(&Failure::unverified_append(), date_ms(now_ms()))),
    };
    Some(object.build())
}

/// A failure, of a subscription or of everything.
pub fn failure(key: Option<PositionKey>, failure: &Failure, evidence: Option<&[u8]>) -> JsValue {
    Builder::new()
        .with("type", "failure")
        .with("key", &key.map(|key| key.0))
        .with_value("failure", &with_evidence(failure_object(failure, date_ms(now_ms())), evidence))
        .build()
}

/// What became of the key of a generation.
pub fn member_key(event: &MemberKeyEvent) -> JsValue {
    let (state, generation, last_readable, failure) = match event {
        MemberKeyEvent::Opened { generation } => ("opened", Some(*generation), None, None),
        MemberKeyEvent::Removed { generation, last_readable } => ("removed", Some(*generation), *last_readable, None),
        MemberKeyEvent::NotOpened { generation, failure } => ("not-opened", Some(*generation), None, Some(failure)),
        MemberKeyEvent::Failed(failure) => ("failed", None, None, Some(failure)),
    };
    let failure = failure.map_or(JsValue::NULL, |it| failure_object(it, date_ms(now_ms())));
    Builder::new()
        .with("type", "key")
        .with("state", state)
        .with("generation", &generation)
        .with("lastReadable", &last_readable)
        .with_value("failure", &failure)
        .build()
}

/// An entry of the outbox. With a keyring its stream is encrypted, and the payload is opened.
pub fn outbox_entry(entry: &OutboxEntry, keyring: Option<&Keyring>) -> Builder {
    let header = entry.request.header();
    let members = append_members(Builder::new(), entry.number, header.client_message_id, &entry.state)
        .with("lane", &header.lane_id)
        .with("createdAtMs", &header.created_at_ms)
        .with("expiresAtMs", &header.expires_at_ms);
    if matches!(entry.state, OutboxState::Durable(_)) {
        // It is in the stream, and no longer here.
        return members.with_value("payload", &JsValue::NULL).with_value("sealed", &JsValue::NULL);
    }
    payload_members(members, &header, &entry.request.payload, keyring)
}

/// Which entry, where it stands, and as what.
pub fn append_members(object: Builder, number: u64, message_id: Bytes32, state: &OutboxState) -> Builder {
    let (name, record, failure) = match state {
        OutboxState::Queued => ("queued", None, None),
        OutboxState::Sent => ("sent", None, None),
        OutboxState::Provisional(id) => ("provisional", Some((RecordId::Fast(*id), None)), None),
        OutboxState::Void(id) => ("void", Some((RecordId::Fast(*id), None)), None),
        OutboxState::Durable(durable) => ("durable", Some((durable.record_id, Some(durable.evidence))), None),
        OutboxState::Failed(failure) => ("failed", None, Some(failure)),
    };
    let record = record.map_or(JsValue::NULL, |(id, evidence)| {
        let epoch = match id {
            RecordId::Fast(id) => Some(id.broker_epoch),
            RecordId::Standard(_) => None,
        };
        let object = Builder::new().with("brokerEpoch", &epoch).with("sequence", &id.sequence());
        match evidence {
            None => object.with("durable", &false).build(),
            Some(evidence) => object.with("durable", &true).with("evidence", &evidence).build(),
        }
    });
    let failure = failure.map_or(JsValue::NULL, |failure| {
        let texts = [("code", &*failure.code), ("remedy", &*failure.remedy)];
        let more = [("rule", &*failure.rule), ("meaning", &*failure.meaning)];
        texts.into_iter().chain(more).fold(Builder::new(), |object, (name, text)| object.with(name, text)).build()
    });
    object
        .with("entry", &number)
        .with("messageId", &message_id)
        .with("state", name)
        .with_value("record", &record)
        .with_value("failure", &failure)
}

/// How a command ended: its result, or the failure to throw.
pub fn command_outcome(outcome: &CommandOutcome) -> Result<JsValue, JsValue> {
    match outcome {
        CommandOutcome::Accepted(answered) => Ok(answer(answered)),
        CommandOutcome::Refused(failure) => Err(thrown(failure)),
        CommandOutcome::Unknown => Err(thrown(&Failure::outcome_unknown())),
    }
}

fn answer(answered: &AnsweredResult) -> JsValue {
    match answered {
        AnsweredResult::Provisional { record_id, .. } => place(&RecordId::Fast(*record_id)),
        AnsweredResult::Appended(receipt) => place(&receipt.record_id),
        AnsweredResult::Lane { lane, receipt } => lane_members(lane)
            .with("receipt", &receipt.digest())
            .with("place", place_key(&receipt.record_id).as_str())
            .with("isCreation", &is_creation_of(lane, receipt))
            .build(),
        AnsweredResult::Lanes(page) => Builder::new()
            .with_value("lanes", &page.lanes.iter().map(|lane| lane_members(lane).build()).collect::<Array>())
            .with("nextAfter", &page.next_after_lane_id)
            .build(),
        AnsweredResult::Group { config, receipt } => {
            let config = config.as_ref().map(|config| config_members(Builder::new(), config).build());
            Builder::new().with("receipt", &receipt.digest()).with("config", &config).build()
        }
        AnsweredResult::Delivery { state, receipt } => {
            state_members(Builder::new().with("receipt", &receipt.digest()), state).build()
        }
        // What else can be asked for is not asked for by this artefact.
        _ => JsValue::NULL,
    }
}

fn lane_members(lane: &LaneRecord) -> Builder {
    let status = match lane.status {
        LaneStatus::Active => "active",
        LaneStatus::Closed => "closed",
    };
    Builder::new().with("lane", &lane.lane_id).with("metadataHash", &lane.metadata_hash).with("status", status)
}
