//! `Append` (§10): answered provisionally on a fast stream, with the durable watermark; durably on a standard one.

use std::collections::HashMap;
use std::sync::PoisonError;

use remuda_wire::chain::{DeliveryClass, Purpose};
use remuda_wire::grant::Verb;
use remuda_wire::pipelining::Position;
use remuda_wire::preimage::{request_body_hash, signing_key_id};
use remuda_wire::record::RecordId;
use remuda_wire::request::{AppendRequest, RequestBody};
use remuda_wire::response::{AppendResult, ResponseBody};
use remuda_wire::retries::Once;

use super::{Exchange, Staged};
use crate::lane_book;
use crate::lane_index::LaneState;
use crate::log::check_generation;
use crate::quota::{exceeded, writers, Budget, Exceeded, Member};
use crate::record::StoredRecord;
use crate::refusal::{Code, Refusal};
use crate::retries::Sender;
use crate::session::{Session, SessionState};

/// The payload bytes that were appended in one second.
#[derive(Debug, Default)]
pub(super) struct AppendWindow {
    second: u64,
    total: u64,
    by_member: HashMap<Member, u64>,
}

impl Exchange {
    /// A staged append counts as accepted: a store makes its transactions durable in order, and a failed commit ends the pipeline.
    pub(super) async fn append_pipelined(
        &self,
        body: AppendRequest,
        (position, once): (Position, Option<Once>),
        session: &Session,
        state: &mut SessionState,
    ) -> anyhow::Result<Staged> {
        if let Err(refusal) = state.pipeline.check(position) {
            return Ok((Err(refusal), None));
        }
        let staged = self.append(body, once, session).await?;
        if staged.0.is_ok() {
            state.pipeline.accepted(position);
        }
        Ok(staged)
    }

    pub(super) async fn append(
        &self,
        body: AppendRequest,
        once: Option<Once>,
        session: &Session,
    ) -> anyhow::Result<Staged> {
        let (sender, bytes) = (Sender::of(&session.admitted, once), u64::try_from(body.payload.len())?);
        let admitted = match self.check_append(&body, session) {
            Ok(class) => self.spend_rate(session, bytes)?.map(|()| class),
            refused => refused,
        };
        match admitted {
            Ok(DeliveryClass::Fast) => {
                self.append_fast(body, sender, |record| self.admit_fast(record, sender.member)).await
            }
            Ok(DeliveryClass::Standard) => {
                let holder = signing_key_id(&session.admitted.grant.holder_signing_key);
                let session_ms = session.now_ms(self.env.clock.steady_ms());
                self.stage(session, |transaction| {
                    Ok(self.log.append(transaction, body, (&holder, sender), session_ms)?.map(ResponseBody::Append))
                })
            }
            Err(refusal) if matches!(refusal.code, Code::VerbDenied | Code::LaneScopeDenied) => {
                self.deny_unless_stored(body, session, refusal).await
            }
            Err(refusal) => Ok((Err(refusal), None)),
        }
    }

    /// A member can lose its right between an append and the retry. A refusal would then say that the record is not stored.
    async fn deny_unless_stored(
        &self,
        body: AppendRequest,
        session: &Session,
        denial: Refusal,
    ) -> anyhow::Result<Staged> {
        let records = self.env.chain.records();
        if body.stream_id != records.stream.stream_id {
            return Ok((Err(denial), None));
        }
        let sender = Sender::of(&session.admitted, None);
        if records.stream.delivery_class == DeliveryClass::Fast {
            return self.append_fast(body, sender, |_| Ok(Err(denial))).await;
        }
        let (holder, header) = (signing_key_id(&session.admitted.grant.holder_signing_key), body.header());
        let body_hash = request_body_hash(&RequestBody::Append(body));
        self.stage(session, |transaction| {
            let earlier = self.log.recognise(transaction, (&holder, sender), &header, &body_hash)?;
            Ok(earlier.into_result().map(ResponseBody::Append).ok_or(denial))
        })
    }

    async fn append_fast(
        &self,
        body: AppendRequest,
        sender: Sender,
        admit: impl FnOnce(&StoredRecord) -> anyhow::Result<Result<(), Refusal>>,
    ) -> anyhow::Result<Staged> {
        let appended = self.broker.append_once(body.into(), sender, self.options.pipelining, admit).await?;
        let appended = appended.map(|(id, watermark)| AppendResult {
            record_id: RecordId::Fast(id),
            append_receipt: None,
            durable_watermark: Some(watermark),
        });
        Ok((appended.map(ResponseBody::Append), None))
    }

    /// The checks of a new record. A retry skips them, so that neither a rotation nor a full stream hides its outcome.
    fn admit_fast(&self, record: &StoredRecord, member: Member) -> anyhow::Result<Result<(), Refusal>> {
        let (store, limit, header) = (&*self.env.store, self.env.limit(), &record.header);
        let pending = self.broker.provisional_bytes();
        // The last message may be larger than the room that is left.
        let room = Budget::Records.size(limit).saturating_sub(Budget::Records.used(store)?).saturating_sub(pending);
        // Without room, only the freed shares of removed members can admit it, and it counts in full.
        let length = u64::try_from(record.payload.len())?;
        let bytes = if room == 0 { length } else { length.min(room) }.max(1);
        let active = self.env.chain.records().stream.encryption_generation;
        let mut admitted = check_generation(header.encryption_generation, active)
            .and(lane_book::check_open(store, &header.lane_id)?)
            .and(Budget::Records.admit_after(store, limit, member, pending, bytes)?);
        if let Err(refusal) = Budget::Archive.admit(store, limit, member, 0)? {
            if LaneState::read(store, header.lane_id)?.is_document {
                admitted = admitted.and(Err(refusal));
            }
        }
        Ok(admitted)
    }

    /// Takes a record from inside the process, without a grant or a quota.
    ///
    /// # Errors
    /// When the provider is closing, or its store fails.
    pub async fn write(&self, record: StoredRecord) -> anyhow::Result<()> {
        anyhow::ensure!(!*self.closing.borrow(), "the provider is closing");
        match self.env.chain.records().stream.delivery_class {
            DeliveryClass::Fast => {
                let appended = self.broker.append(record, Member::NOBODY).await;
                appended.map(drop).map_err(|refusal| anyhow::anyhow!(refusal.message))
            }
            DeliveryClass::Standard => {
                let append = |transaction: &remuda_store::Transaction<'_>| {
                    self.log.append_in(transaction, record, Member::NOBODY)
                };
                self.env.clock.write_here(|| self.env.write(append)).map(drop)
            }
        }
    }

    fn check_append(&self, body: &AppendRequest, session: &Session) -> Result<DeliveryClass, Refusal> {
        let (grant, records) = (&session.admitted.grant, self.env.chain.records());
        let stream = &records.stream;
        if records.of(&body.stream_id).is_some_and(|stream| stream.purpose == Purpose::Key) {
            return Err(Refusal::new(Code::VerbDenied, "a key stream takes key batches alone"));
        }
        if !grant.verbs.contains(Verb::Append) {
            return Err(Refusal::new(Code::VerbDenied, "the grant lacks APPEND"));
        }
        if !grant.lane_scope.allows(&body.lane_id) {
            return Err(Refusal::new(Code::LaneScopeDenied, "the lane is outside the grant"));
        }
        if body.visible_after_ms != 0 || !(stream.encrypted || body.nonce.is_zero()) {
            return Err(Refusal::new(
                Code::UnsupportedVersion,
                "visible_after_ms and an unencrypted stream's nonce are zero",
            ));
        }
        let limit = stream.config.max_message_bytes.min(grant.max_message_bytes);
        let length = body.payload.len();
        if u32::try_from(length).map_or(true, |length| length > limit) {
            return Err(Refusal::new(
                Code::MessageTooLarge,
                format!("it has {length} bytes, and the limit is {limit}"),
            ));
        }
        Ok(stream.delivery_class)
    }

    /// The stream's bytes per second and the grant's, by whole seconds. All sessions of a member count together.
    fn spend_rate(&self, session: &Session, bytes: u64) -> anyhow::Result<Result<(), Refusal>> {
        let (second, member) = (self.env.now_ms() / 1_000, session.admitted.member());
        let limit = self.env.chain.records().stream.config.max_append_bytes_per_sec;
        let mut window = self.append_window.lock().unwrap_or_else(PoisonError::into_inner);
        if window.second != second {
            *window = AppendWindow { second, ..AppendWindow::default() };
        }
        let spent = window.by_member.get(&member).copied().unwrap_or(0);
        let rate = match exceeded(limit, window.total, member, spent, bytes) {
            Some(Exceeded::Limit) => "the stream's append rate",
            _ if spent.saturating_add(bytes) > session.admitted.grant.max_append_bytes_per_sec => {
                "the grant's append rate"
            }
            Some(Exceeded::Share) if writers::has_other(&*self.env.store, Budget::Records.quota(), member)? => {
                "this member's share of the stream's append rate"
            }
            _ => {
                window.total += bytes;
                window.by_member.insert(member, spent + bytes);
                return Ok(Ok(()));
            }
        };
        Ok(Err(Refusal::new(Code::RateLimited, format!("{rate} is used up for this second"))))
    }
}
