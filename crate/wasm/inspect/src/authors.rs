//! Who wrote the unencrypted records of a file. The verdicts are those of a client (`spec/AUTHORS.md`).

use std::collections::{BTreeMap, BTreeSet};

use remuda_verify::authors::{
    point_after, AuthorVerifier, Authorship, Binding, Carrier, Certificate, Envelope, Subject,
};
use remuda_verify::erasure::signed_order;
use remuda_wire::audit::AuditItem;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::frame::{ServerFrame, ServerMessage};
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordKind;
use remuda_wire::{Bytes32, Signature};
use serde_json::{json, Value};

use crate::cut::{Cutter, Part};

/// The most rejected records that a report lists.
const MAX_LISTED: usize = 1_000;

/// One pass over a file.
#[derive(Debug)]
pub(crate) struct AuthorAudit {
    cutter: Cutter,
    tally: Tally,
}

#[derive(Debug)]
struct Tally {
    stream_id: Bytes32,
    authority: Bytes32,
    verifier: AuthorVerifier,
    is_other_stream: bool,
    is_encrypted: bool,
    /// A subscription that opens again can repeat records. Each is counted once.
    counted: StreamPoint,
    users: BTreeMap<String, u32>,
    counts: BTreeMap<&'static str, u32>,
    rejected: Vec<Value>,
    unknown: BTreeSet<String>,
}

impl AuthorAudit {
    /// `directory` has `stream`, `authority` and `certificates`. `None` if it is malformed, or a certificate is false.
    pub fn new(directory: &str) -> Option<Self> {
        let directory: Value = serde_json::from_str(directory).ok()?;
        let stream_id = Bytes32(bytes(&directory["stream"])?);
        let authority = Bytes32(bytes(&directory["authority"])?);
        let mut verifier = AuthorVerifier::new(stream_id, authority);
        for given in directory["certificates"].as_array()? {
            admit(&mut verifier, &stream_id, given)?;
        }
        let (users, counts, rejected, unknown) = Default::default();
        let (is_other_stream, is_encrypted, counted) = (false, false, StreamPoint::START);
        let tally = Tally {
            stream_id,
            authority,
            verifier,
            is_other_stream,
            is_encrypted,
            counted,
            users,
            counts,
            rejected,
            unknown,
        };
        Some(Self { cutter: Cutter::whole(), tally })
    }

    pub fn push(&mut self, chunk: &[u8]) {
        self.cutter.push(chunk, &mut |part| self.tally.take(part));
    }

    pub fn finish(mut self) -> String {
        let fault = self.cutter.finish(&mut |part| self.tally.take(part)).map(|fault| fault.error.code());
        let Tally { is_other_stream, users, counts, rejected, unknown, .. } = self.tally;
        let report = json!({ "users": users, "counts": counts, "rejected": rejected });
        json!({ "report": report, "unknown": unknown, "isOtherStream": is_other_stream, "fault": fault }).to_string()
    }
}

impl Tally {
    fn take(&mut self, part: Part<'_>) {
        match part {
            Part::Head { head, .. } => {
                self.is_other_stream = head.stream_id != self.stream_id;
                self.is_encrypted = head.chain.iter().filter_map(|read| read.stream.as_ref()).any(|it| it.encrypted);
            }
            Part::Item { item, content: AuditItem::ServerFrame(bytes), .. } => {
                if let Ok(ServerFrame(ServerMessage::Delivery(record))) = ServerFrame::from_bytes(&bytes) {
                    self.record(item, &record);
                }
            }
            Part::Item { .. } => {}
        }
    }

    fn record(&mut self, item: u32, record: &RecordDelivery) {
        let RecordDelivery { record_id, header, payload, .. } = record;
        let end = StreamPoint::before(*record_id).next();
        let is_erasure = payload.order().is_some() || signed_order(Some(&self.authority), record).is_some();
        if header.kind != RecordKind::Application || is_erasure {
            return;
        }
        let is_new = u32::from(end > self.counted);
        self.counted = self.counted.max(end);
        if self.is_encrypted {
            *self.counts.entry("unchecked").or_default() += is_new;
            return;
        }
        let binding = Binding { lane_id: header.lane_id, message_id: header.client_message_id };
        let authorship = self.verifier.judge(&Subject { binding, carrier: Carrier::Record, end, payload });
        *self.counts.entry(authorship.name()).or_default() += is_new;
        if authorship == Authorship::UnknownKey {
            self.unknown.extend(Envelope::parse(payload).map(|envelope| hex::encode(envelope.certificate_id)));
        }
        match authorship {
            Authorship::User(user) => *self.users.entry(user).or_default() += is_new,
            Authorship::Owner | Authorship::Relayed => {}
            _ if self.rejected.len() >= MAX_LISTED => {}
            _ => self.rejected.push(json!({ "item": item, "authorship": authorship.name() })),
        }
    }
}

/// Admits a certificate in JSON with its rights. `None` if it is malformed or false.
pub(crate) fn admit(verifier: &mut AuthorVerifier, stream_id: &Bytes32, given: &Value) -> Option<Certificate> {
    let certificate = certificate(given)?;
    verifier.admit(vec![certificate.clone()]).ok()?;
    if let Some(rights) = given["rights"].as_str() {
        verifier.restrict(&certificate.id(stream_id), hex::decode(rights).ok()?);
    }
    Some(certificate)
}

pub(crate) fn bytes<const N: usize>(text: &Value) -> Option<[u8; N]> {
    hex::decode(text.as_str()?).ok()?.try_into().ok()
}

fn certificate(given: &Value) -> Option<Certificate> {
    let until = match given["until"].as_str() {
        Some(place) => Some(point_after(place)?),
        None => None,
    };
    Some(Certificate {
        user: given["user"].as_str()?.to_owned(),
        key: Bytes32(bytes(&given["key"])?),
        tenure: given["tenure"].as_u64()?.try_into().ok()?,
        signature: Signature(bytes(&given["signature"])?),
        until,
    })
}
