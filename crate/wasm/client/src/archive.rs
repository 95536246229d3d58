//! The exports behind Yjs documents: a subscription that stores nothing, and the formats of the snapshot store.
//! They run in the tab that holds the connection, and throw `client/no-session` before its first chain read.

use js_sys::{Array, Uint8Array};
use remuda_client::{Archive, Failure, Finding, FollowedBatch, Keyring, SnapshotDraft};
use remuda_position::{
    CheckpointEnd, DeliveredRecord, ItemAssurance, PositionKey, StoredItem, StoredItemBody, StoredTransition,
};
use remuda_verify::coverage::{Floor, Step};
use remuda_web::clock::random_bytes;
use remuda_web::driver::Command;
use remuda_wire::archive::{HistoryPage, SnapshotFile};
use remuda_wire::audit::{AuditItem, HeldObject};
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::context::FinalizedView;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::erasure::{Order, Target};
use remuda_wire::grant::Verb;
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordKind;
use remuda_wire::transition::BrokerEpochTransition;
use remuda_wire::{Bytes24, Bytes32, Canonical, Signed};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::client::Client;
use crate::coverage::position_after;
use crate::object::{Builder, ToJs};
use crate::options::{asked_for, digest, object, optional, text, unsigned, AskedFor};
use crate::thrown::{bad_argument, thrown, thrown_finding};
use crate::{snapshots, to_js};

#[wasm_bindgen(wasm_bindgen_futures = crate::promise)]
impl Client {
    /// Subscribes without storing. `spec` also has a random `id`, which is its key, and the checkpoint `after`.
    /// With `from: "start"` it replays through range reads.
    ///
    /// # Errors
    /// As [`Client::subscribe`].
    pub fn follow(&self, spec: &JsValue) -> Result<(), JsValue> {
        let AskedFor::Subscription(lanes) = asked_for(spec)? else { return Err(bad_argument("a tail has no proofs")) };
        let end = |after: JsValue| -> Result<_, JsValue> {
            Ok(CheckpointEnd {
                broker_epoch: unsigned(&after, "brokerEpoch")?,
                last_sequence: unsigned(&after, "sequence")?,
                digest: digest(&text(&after, "checkpoint")?, "checkpoint")?,
            })
        };
        let key = PositionKey(digest(&text(spec, "id")?, "id")?);
        let command = if optional(spec, "from").is_some() { Command::Replay } else { Command::Follow };
        let after = optional(spec, "after");
        let receipt = after.as_ref().and_then(|after| optional(after, "receipt"));
        self.send(command(key, lanes, after.map(end).transpose()?));
        if let Some(receipt) = receipt {
            let receipt = HeldObject::CheckpointReceipt(object(&Uint8Array::from(receipt).to_vec())?);
            self.send(Command::Receipts(key, vec![receipt]));
        }
        Ok(())
    }

    /// Adds the signed claim of an index answer to the recording, if there is one.
    #[wasm_bindgen(js_name = recordClaim)]
    pub fn record_claim(&self, claim: &str) {
        if let Some(claim) = remuda_web::driver::decode_claim(claim) {
            self.send(Command::RecordClaim(claim));
        }
    }

    /// Sends a presence message on the open WebSocket. `listener` gets the bytes of every later reply.
    pub fn presence(&self, message: String, listener: js_sys::Function) {
        self.send(Command::Presence(message.into_bytes(), listener));
    }

    /// Reads the stream's chain record again.
    #[wasm_bindgen(js_name = readChain)]
    pub fn read_chain(&self) {
        self.send(Command::ReadChain);
    }

    /// The current grant and encryption generation: `{ grant, canAppend, lanes, generation }`.
    ///
    /// # Errors
    /// Throws `client/no-session`, also while the grant has run out.
    pub async fn permissions(&self) -> Result<JsValue, JsValue> {
        let Archive { grant, generation, .. } = self.permit().await?;
        let lanes =
            grant.lane_scope.lanes().map(|lanes| JsValue::from(lanes.iter().map(ToJs::to_js).collect::<Array>()));
        Ok(Builder::new()
            .with("grant", &grant.to_bytes()[..])
            .with("holderKey", &grant.holder_signing_key.0)
            .with("canAppend", &grant.verbs.contains(Verb::Append))
            .with("lanes", &lanes)
            .with("generation", &generation)
            .build())
    }

    /// The start of an audit file of this stream. Its count and its items follow.
    ///
    /// # Errors
    /// Throws `client/no-session`.
    #[wasm_bindgen(js_name = auditHead)]
    pub async fn audit_head(&self) -> Result<JsValue, JsValue> {
        Ok(self.archive(None).await?.audit_head()[..].to_js())
    }

    /// Whether an Ed25519 signature passes strict verification. It works in every tab.
    #[wasm_bindgen(js_name = verifySignature)]
    pub fn verify_signature(&self, key: &Uint8Array, message: &Uint8Array, signature: &Uint8Array) -> bool {
        let (Ok(key), Ok(signature)) = (object(&key.to_vec()), object(&signature.to_vec())) else { return false };
        remuda_verify::signature::verify_signature(&key, &message.to_vec(), &signature).is_ok()
    }

    /// Authenticates a checkpoint receipt.
    ///
    /// # Errors
    /// Throws a `decode/…` or `verify/…`.
    #[wasm_bindgen(js_name = verifyCheckpoint)]
    pub async fn verify_checkpoint(&self, bytes: Uint8Array) -> Result<JsValue, JsValue> {
        let receipt: CheckpointReceipt = object(&bytes.to_vec())?;
        self.authenticate(receipt.into()).await?;
        Ok(checkpoint(&receipt))
    }

    /// Authenticates a change of broker epoch.
    ///
    /// # Errors
    /// Throws a `decode/…` or `verify/…`.
    #[wasm_bindgen(js_name = verifyTransition)]
    pub async fn verify_transition(&self, bytes: Uint8Array) -> Result<JsValue, JsValue> {
        let transition: BrokerEpochTransition = object(&bytes.to_vec())?;
        let digest = self.authenticate(transition.into()).await?;
        let body = StoredItemBody::Transition(StoredTransition { digest, transition });
        Ok(to_js::item(0, &StoredItem { assurance: ItemAssurance::Transition, body }, None).build())
    }

    /// Verifies and decrypts the page of a lane's history after a place: `{ expired, batches }`.
    ///
    /// # Errors
    /// Throws a `decode/…`, `protocol/…` or `verify/…`.
    #[wasm_bindgen(js_name = verifyHistory)]
    pub async fn verify_history(&self, lane: String, bytes: Uint8Array, after: String) -> Result<JsValue, JsValue> {
        let page: HistoryPage = object(&bytes.to_vec())?;
        let (archive, lane) = (self.permit().await?, digest(&lane, "lane")?);
        let links = archive
            .verify_batches(lane, &page.batches)
            .map_err(|refusal| refused(archive.prove_batches(refusal, lane, &page.batches)))?;
        let (batches, mut passed) = (Array::new(), position_after(&after)?);
        for (it, link) in page.batches.iter().zip(&links) {
            let previous = link.previous_at(core::mem::replace(&mut passed, link.end().position));
            let batch = self.with_keyring(|keys| batch(&it.checkpoint.receipt, previous, &mut it.records.iter(), keys));
            batches.push(&batch.build());
        }
        let expired = page.expired.map(|id| place(id.broker_epoch, id.sequence));
        Ok(Builder::new().with("expired", &expired.unwrap_or_default()).with_value("batches", &batches).build())
    }

    /// Composes a snapshot: `{ file, digest }`. The signature of `digest` belongs in the file's last 64 bytes.
    ///
    /// # Errors
    /// Throws a `decode/…` or `encryption/…`.
    #[wasm_bindgen(js_name = sealSnapshot)]
    pub async fn seal_snapshot(
        &self,
        lane: String,
        receipt: Uint8Array,
        content: Uint8Array,
    ) -> Result<JsValue, JsValue> {
        let (archive, lane, receipt) = (self.archive(None).await?, digest(&lane, "lane")?, object(&receipt.to_vec())?);
        let nonce = Bytes24(random_bytes().map_err(|_| bad_argument("encryption needs `crypto.getRandomValues`"))?);
        let file =
            self.with_keyring(|keys| archive.seal(lane, receipt, content.to_vec(), keys, nonce)).map_err(refused)?;
        Ok(Builder::new().with("file", &file.to_bytes()[..]).with("digest", &file.manifest.digest().0[..]).build())
    }

    /// Verifies and decrypts a snapshot: `{ end, generation, content }`.
    ///
    /// # Errors
    /// Throws a `decode/…`, `admission/…` or `verify/…`, or `encryption/no-key`.
    #[wasm_bindgen(js_name = openSnapshot)]
    pub async fn open_snapshot(&self, lane: String, bytes: Uint8Array) -> Result<JsValue, JsValue> {
        let (lane, file): (_, SnapshotFile) = (digest(&lane, "lane")?, object(&bytes.to_vec())?);
        let mut archive = self.permit().await?;
        if !archive.authorizes(&lane, &file) {
            // The admin key may have been rotated since.
            archive = self.archive(Some(file.receipt.served_at)).await?;
        }
        let opened = Builder::new()
            .with("end", &checkpoint(&file.receipt))
            .with("generation", &file.manifest.encryption_generation);
        let content = self.with_keyring(|keys| archive.open(lane, file, keys)).map_err(refused)?;
        Ok(opened.with("content", &content[..]).build())
    }

    /// As [`Client::draft_snapshots`], for a given checkpoint receipt.
    ///
    /// # Errors
    /// Throws `misuse/argument` or a `decode/…`.
    #[wasm_bindgen(js_name = draftSnapshotsAt)]
    pub fn draft_snapshots_at(&self, receipt: &Uint8Array, parts: &Array) -> Result<JsValue, JsValue> {
        let receipt = object(&receipt.to_vec())?;
        let parts = snapshots::list(parts, "parts", snapshots::part)?;
        let manifests = parts.iter().map(|part| Archive::manifest(&receipt, &part.as_part())).collect();
        snapshots::drafted(&Ok(SnapshotDraft { receipt: HeldObject::CheckpointReceipt(receipt), manifests }))
    }
}

impl Client {
    pub(crate) async fn archive(&self, view: Option<FinalizedView>) -> Result<Archive, JsValue> {
        object(&Uint8Array::from(self.settled(|id| Command::Archive(id, view)).await?).to_vec())
    }

    /// By default, a group keeps its dead letters for the stream's retention. CIP-39 allows no more.
    pub(crate) async fn dead_letter_ttl_ms(&self, config: &JsValue) -> Result<u64, JsValue> {
        match optional(config, "deadLetterTtlMs") {
            Some(_) => unsigned(config, "deadLetterTtlMs"),
            None => Ok(self.archive(None).await?.retention_ms),
        }
    }

    /// As [`Client::archive`], but it fails while the grant has run out. The members' rights are then out of date.
    async fn permit(&self) -> Result<Archive, JsValue> {
        object(&Uint8Array::from(self.settled(Command::Permit).await?).to_vec())
    }

    /// Returns the digest of an object that the provider has signed.
    async fn authenticate(&self, object: HeldObject) -> Result<Bytes32, JsValue> {
        let archive = self.archive(None).await?;
        let verified = archive.authenticate(object);
        Ok(verified.map_err(|refusal| refused(archive.prove(refusal, &AuditItem::Held(object))))?.digest())
    }

    fn with_keyring<T>(&self, read: impl FnOnce(Option<&Keyring>) -> T) -> T {
        read(self.0.keyring().as_deref())
    }
}

/// The answer to `Command::Archive`, as the value of a promise.
pub fn settled(outcome: &Result<Box<Archive>, Failure>) -> Result<JsValue, JsValue> {
    Ok(outcome.as_ref().map_err(thrown)?.to_bytes()[..].to_js())
}

/// The `followed` event.
pub fn followed(key: PositionKey, followed: &FollowedBatch, keyring: Option<&Keyring>) -> JsValue {
    let mut records = followed.records.iter().map(DeliveredRecord::delivery);
    let erased = followed.records.iter().filter(|record| erases_lane(record));
    batch(&followed.receipt, followed.link.previous(), &mut records, keyring)
        .with("type", "followed")
        .with_value("erasedLanes", &erased.map(|it| it.delivery().header.lane_id.to_js()).collect::<Array>())
        .with("key", &key.0)
        .with("after", &followed.after.map(|id| place(id.broker_epoch, id.sequence)))
        .with("step", &Step::Batch(followed.link).export()[..])
        .with("proof", &followed.proof.as_deref().map(ToJs::to_js))
        .build()
}

/// Whether a verified record shows that the owner has erased its whole lane.
fn erases_lane(record: &DeliveredRecord) -> bool {
    let RecordDelivery { header, payload, .. } = record.delivery();
    let carried = Order::in_record(header, payload).filter(|_| record.is_order());
    payload.order().or(carried.as_ref()).is_some_and(|order| matches!(order.target, Target::Through(_)))
}

/// The `floor` event.
pub fn floor(key: PositionKey, floor: Floor) -> JsValue {
    Builder::new()
        .with("type", "floor")
        .with("key", &key.0)
        .with("through", &place_before(floor.position()))
        .with("step", &Step::Floor(floor).export()[..])
        .build()
}

/// The last place before a position.
pub fn place_before(StreamPoint { broker_epoch, next_sequence }: StreamPoint) -> String {
    place(broker_epoch.saturating_sub(u64::from(next_sequence == 0)), next_sequence.wrapping_sub(1))
}

fn batch(
    receipt: &CheckpointReceipt,
    previous: Option<Bytes32>,
    records: &mut dyn Iterator<Item = &RecordDelivery>,
    keyring: Option<&Keyring>,
) -> Builder {
    let is_hidden = |it: &RecordDelivery| it.payload.order().is_some_and(Order::only_hides);
    let has_content =
        |it: &RecordDelivery| it.header.kind == RecordKind::Application && it.payload.is_content(&it.header);
    let records = records.filter(|it| has_content(it) || is_hidden(it)).map(|record| {
        let header = &record.header;
        let object = Builder::new()
            .with("lane", &header.lane_id)
            .with("sequence", &record.record_id.sequence())
            .with("messageId", &header.client_message_id)
            .with("generation", &header.encryption_generation);
        // A document that lacks this edit must not count as complete.
        if is_hidden(record) {
            return object.with_value("payload", &JsValue::NULL).with("sealed", "client/history-missing").build();
        }
        to_js::payload_members(object, header, &record.payload, keyring).build()
    });
    Builder::new()
        .with("end", &checkpoint(receipt))
        .with("previous", &previous.map(|it| if it == Bytes32::ZERO { "".to_js() } else { it.to_js() }))
        .with("firstSequence", &receipt.first_sequence)
        .with("committedAtMs", &receipt.committed_at_ms)
        .with_value("records", &records.collect::<Array>())
}

fn checkpoint(receipt: &CheckpointReceipt) -> JsValue {
    Builder::new()
        .with("place", &place(receipt.broker_epoch, receipt.last_sequence))
        .with("brokerEpoch", &receipt.broker_epoch)
        .with("sequence", &receipt.last_sequence)
        .with("checkpoint", &receipt.digest())
        .with("receipt", &receipt.to_bytes()[..])
        .build()
}

fn place(broker_epoch: u64, sequence: u64) -> String {
    hex::encode([broker_epoch.to_be_bytes(), sequence.to_be_bytes()].concat())
}

fn refused(finding: impl Into<Finding>) -> JsValue {
    thrown_finding(&finding.into())
}
