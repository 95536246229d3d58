//! Decides whether the record that the provider names is the original of a repeated append (`spec/RETRIES.md`).

use std::rc::Rc;

use remuda_client::{EarlierReader, OpenedPayload, Repeat, RepeatVerdict, SubscriptionSpec};
use remuda_position::outbox::DurableAppend;
use remuda_position::StoredItem;
use remuda_verify::authors::{Binding, Carrier, Envelope, Subject};
use remuda_web::driver::Command;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::range::StreamPoint;
use remuda_wire::record::{RecordHeader, RecordKind};
use remuda_wire::scope::LaneScope;
use remuda_wire::{Refusal, Remedy};
use wasm_bindgen_futures::spawn_local;

use crate::item::plaintext;
use crate::{Client, Failure};

impl Client {
    /// Reads the original in the background, and gives the verdict to the engine.
    pub(crate) fn check_repeat(self: &Rc<Self>, repeat: Repeat, class: Option<DeliveryClass>) {
        let client = Rc::clone(self);
        spawn_local(async move {
            let verdict = match client.judge_repeat(&repeat, class).await {
                Ok(verdict) => verdict,
                Err(failure) if may_pass(&failure) => RepeatVerdict::Postponed(failure),
                // Another member may have written a copied record, and must not suppress this one.
                Err(_) if repeat.original.is_copy => RepeatVerdict::Foreign,
                Err(failure) => RepeatVerdict::Failed(unverified(&failure)),
            };
            client.commands.send(Command::Repeated(repeat.number, Box::new(verdict)));
        });
    }

    async fn judge_repeat(&self, repeat: &Repeat, class: Option<DeliveryClass>) -> Result<RepeatVerdict, Failure> {
        let Repeat { request, original, .. } = repeat;
        let item = self.read_original(repeat, class).await?;
        let Some((record_id, &evidence, header, payload)) = item.as_ref().and_then(StoredItem::record) else {
            return Ok(RepeatVerdict::Foreign);
        };
        let has_id = (header.lane_id, header.client_message_id) == (request.lane_id, request.client_message_id);
        if !has_id || header.kind != RecordKind::Application || StreamPoint::before(record_id) != original.at {
            return Ok(RepeatVerdict::Foreign);
        }
        let has_same_bytes = *header == request.header() && payload.is(&request.payload);
        let stored = RepeatVerdict::Stored { durable: DurableAppend { record_id, evidence }, has_same_bytes };
        // Readers hide every later record with the id of an erased one, so a second record would only undo the erasure.
        if payload.order().is_some() {
            return Ok(stored);
        }
        let first = self.open_original(header, payload).await?;
        let own = plaintext(&request.header(), request.payload.to_vec(), self.keyring().as_deref())?;
        let (is_same, is_own) = if let Some(authors) = self.authors() {
            let binding = Binding { lane_id: header.lane_id, message_id: header.client_message_id };
            // This carrier leaves the readers' memory of signatures alone.
            let record =
                Subject { binding, carrier: Carrier::DocumentRecord, end: original.at.next(), payload: &first };
            if !authors.has_same_author(record, &own).await? {
                return Ok(RepeatVerdict::Foreign);
            }
            (content(&first) == content(&own), true)
        } else {
            (first == own, !original.is_copy)
        };
        Ok(match (is_same, is_own) {
            (true, _) => stored,
            (false, true) => RepeatVerdict::Failed(conflict()),
            (false, false) => RepeatVerdict::Foreign,
        })
    }

    /// The lane's last verified record up to the claimed place.
    async fn read_original(
        &self,
        repeat: &Repeat,
        class: Option<DeliveryClass>,
    ) -> Result<Option<StoredItem>, Failure> {
        let scope = LaneScope::Exact(repeat.request.lane_id);
        let spec = match class.ok_or_else(Failure::no_session)? {
            DeliveryClass::Fast => SubscriptionSpec::scoped(scope).map_err(Refusal::from)?,
            DeliveryClass::Standard => SubscriptionSpec::StandardReplay(scope),
        };
        let mut reader = EarlierReader::through(&*self.archive().await?, &spec, repeat.original.at, 1);
        let (_, mut records) = self.read_pages(&mut reader).await.map_err(|finding| finding.failure)?;
        Ok(records.pop())
    }

    async fn open_original(&self, header: &RecordHeader, payload: &[u8]) -> Result<Vec<u8>, Failure> {
        let awaits_key = || {
            let generation = header.encryption_generation;
            self.keyring()
                .is_some_and(|it| !it.has_lost(generation) && it.open(header, payload) == OpenedPayload::Sealed)
        };
        // Another client of this member may have had a newer key.
        if awaits_key() {
            self.renew_grant().await?;
        }
        let remedy = if awaits_key() { Remedy::Retry } else { Remedy::Surface };
        plaintext(header, payload.to_vec(), self.keyring().as_deref()).map_err(|failure| Failure { remedy, ..failure })
    }
}

/// A payload without its signature and its signed date.
fn content(payload: &[u8]) -> &[u8] {
    Envelope::parse(payload).map_or(payload, |envelope| envelope.content)
}

/// A read that ends with its client or its tab's lead says nothing about the append.
fn may_pass(failure: &Failure) -> bool {
    failure.remedy == Remedy::Retry || ["client/closed", "command/outcome-unknown"].contains(&failure.code.as_str())
}

fn conflict() -> Failure {
    Failure::new(
        "provider/idempotency-conflict",
        Remedy::FixRequest,
        "The lane has your earlier message with this `messageId` and other content. That one stays. Use a new id to store this one too.",
    )
}

fn unverified(cause: &Failure) -> Failure {
    let meaning = format!(
        "The provider says that the lane has your earlier message with this `messageId`, but this client cannot verify it. Cause: {}: {}",
        cause.code, cause.meaning
    );
    Failure { meaning, ..Failure::unverified_append() }
}
