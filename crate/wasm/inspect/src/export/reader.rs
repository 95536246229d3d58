//! Reads an export frame by frame, and emits each entry once it is verified.

use std::collections::BTreeMap;
use std::mem::take;

use remuda_verify::authors::{
    AuthorVerifier, Authorship, Binding, Carrier, Certificate, CertificateId, Envelope, Subject, OWNER_ID,
};
use remuda_verify::signature::verify_signature;
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordKind;
use remuda_wire::verdict::VerifyError;
use remuda_wire::Canonical;
use serde_json::{json, Value};
use sha2::{Digest, Sha256};
use wasm_bindgen::prelude::wasm_bindgen;

use super::format::{Disclosed, Fault, Header, Seal, Tag, MAGIC, MAX_FRAME_BYTES};
use super::history::{History, Proven};
use super::subkey;
use crate::authors::admit;

const BROKEN_SEAL: Fault = Fault("seal");

/// An audit of one export. It stops at the first fault.
#[wasm_bindgen]
#[derive(Debug, Default)]
pub struct ExportReader {
    /// The start of a frame that has not arrived whole.
    buffer: Vec<u8>,
    has_magic: bool,
    /// The first tag of the section that is being read.
    section: Option<Tag>,
    hasher: Sha256,
    history: Option<History>,
    authors: Option<AuthorVerifier>,
    certificates: BTreeMap<CertificateId, Certificate>,
    seal: Option<Value>,
    fault: Option<Fault>,
    events: Vec<Value>,
    contents: Vec<u8>,
}

#[wasm_bindgen]
impl ExportReader {
    /// Before the first byte.
    #[wasm_bindgen(constructor)]
    pub fn new() -> Self {
        Self::default()
    }

    /// Takes the next bytes, however they are cut. Returns a JSON list of events, each with the `length` of its content.
    pub fn push(&mut self, chunk: &[u8]) -> String {
        if self.fault.is_none() {
            let mut buffer = take(&mut self.buffer);
            buffer.extend_from_slice(chunk);
            match self.frames(&buffer) {
                Ok(left) => drop(buffer.drain(..buffer.len() - left)),
                Err(fault) => {
                    self.fault = Some(fault);
                    self.emit(json!({ "type": "fault", "code": fault.0 }), &[]);
                }
            }
            self.buffer = buffer;
        }
        Value::from(take(&mut self.events)).to_string()
    }

    /// Takes the contents of the events so far, joined.
    pub fn contents(&mut self) -> Vec<u8> {
        take(&mut self.contents)
    }

    /// The SHA-256 of the file through its last good frame.
    pub fn digest(&self) -> Vec<u8> {
        self.hasher.clone().finalize().to_vec()
    }

    /// The coverage and the seal so far, as JSON.
    pub fn summary(&self) -> String {
        json!({ "coverage": self.history.as_ref().map(History::coverage), "seal": self.seal }).to_string()
    }
}

impl ExportReader {
    /// Reads the whole frames, and returns the number of bytes that are left.
    fn frames(&mut self, mut bytes: &[u8]) -> Result<usize, Fault> {
        if !self.has_magic {
            let Some(rest) = bytes.strip_prefix(MAGIC) else {
                return Fault("format").unless(MAGIC.starts_with(bytes)).map(|()| bytes.len());
            };
            self.hasher.update(MAGIC);
            (self.has_magic, bytes) = (true, rest);
        }
        loop {
            BROKEN_SEAL.unless(self.seal.is_none() || bytes.is_empty())?;
            let Some((head, rest)) = bytes.split_first_chunk::<5>() else { break };
            let (tag, length) = (Tag::from_bytes(&head[..1])?, u32::from_bytes(&head[1..])?);
            let length = usize::try_from(length).ok().filter(|it| *it <= MAX_FRAME_BYTES).ok_or(Fault::MALFORMED)?;
            let Some((body, rest)) = rest.split_at_checked(length) else { break };
            self.frame(tag, body)?;
            self.hasher.update(head);
            self.hasher.update(body);
            bytes = rest;
        }
        Ok(bytes.len())
    }

    fn frame(&mut self, tag: Tag, body: &[u8]) -> Result<(), Fault> {
        let section = match tag {
            Tag::Certificate => self.section,
            Tag::Checkpoint | Tag::Transition => Some(Tag::Record),
            Tag::Chunk => Some(Tag::Manifest),
            _ => Some(tag),
        };
        Fault::MALFORMED.unless(section >= self.section)?;
        self.section = section;
        let json = || serde_json::from_slice::<Value>(body).map_err(|_| Fault::MALFORMED);
        let Some(history) = &mut self.history else {
            return Fault::MALFORMED.unless(tag == Tag::Header).and_then(|()| self.begin(&json()?));
        };
        let Header { stream_id, is_encrypted, authority, .. } = history.header;
        let mut proven = Proven::default();
        match tag {
            Tag::Header => return Err(Fault::MALFORMED),
            Tag::Claim => history.claim(Canonical::from_bytes(body)?)?,
            Tag::Start => history.start(Canonical::from_bytes(body)?)?,
            Tag::Record => proven = history.record(Canonical::from_bytes(body)?)?,
            Tag::Checkpoint => proven = history.checkpoint(Canonical::from_bytes(body)?)?,
            Tag::Transition => history.transition(Canonical::from_bytes(body)?)?,
            Tag::End => history.end(Canonical::from_bytes(body)?)?,
            Tag::Manifest => self.emit(json!({ "type": "manifest" }), body),
            Tag::Chunk => self.emit(json!({ "type": "chunk" }), body),
            Tag::Certificate => {
                let authors = self.authors.as_mut().ok_or(Fault::MALFORMED)?;
                let certificate = admit(authors, &stream_id, &json()?).ok_or(Fault("certificate"))?;
                Fault::MALFORMED.unless(self.certificates.insert(certificate.id(&stream_id), certificate).is_none())?;
            }
            Tag::Seal => {
                let Seal { digest, exporter } = Seal::from_bytes(body)?;
                BROKEN_SEAL.unless(self.digest() == digest.0 && exporter.is_some() == authority.is_some())?;
                let mut user = None;
                if let Some((exporter, mut key)) = exporter.zip(authority) {
                    let id = exporter.certificate_id.to_be_bytes();
                    if id != OWNER_ID {
                        let certificate = self.certificates.get(&id).ok_or(BROKEN_SEAL)?;
                        (key, user) = (certificate.key, Some(&certificate.user));
                    }
                    let message = [&b"remuda/export-seal/v1\n"[..], &digest.0].concat();
                    verify_signature(&key, &message, &exporter.signature).map_err(|_| BROKEN_SEAL)?;
                }
                self.seal = Some(json!({ "user": user }));
            }
        }
        let (records, at_ms) = proven;
        records.iter().try_for_each(|record| self.entry(record, at_ms, is_encrypted))
    }

    fn begin(&mut self, json: &Value) -> Result<(), Fault> {
        let header = Header::parse(json).ok_or(Fault::MALFORMED)?;
        self.authors = header.authority.map(|authority| AuthorVerifier::new(header.stream_id, authority));
        self.history = Some(History::new(header));
        self.emit(json!({ "type": "header", "header": json }), &[]);
        Ok(())
    }

    fn entry(&mut self, disclosed: &Disclosed, at_ms: u64, is_encrypted: bool) -> Result<(), Fault> {
        let Disclosed { record, subkey } = disclosed;
        let payload = match subkey {
            Some(key) => Some(subkey::open(key, record).ok_or(VerifyError::Aead)?),
            None => (!is_encrypted).then(|| record.payload.to_vec()),
        };
        if record.header.kind != RecordKind::Application {
            return Ok(());
        }
        let (payload, point) = (payload.as_deref(), StreamPoint::before(record.record_id));
        let binding = Binding { lane_id: record.header.lane_id, message_id: record.header.client_message_id };
        let envelope = payload.and_then(Envelope::parse);
        let authorship = payload.and_then(|payload| match &mut self.authors {
            Some(it) => Some(it.judge(&Subject { binding, carrier: Carrier::Record, end: point.next(), payload })),
            None => envelope.is_none().then_some(Authorship::Unsigned),
        });
        let is_signed = matches!(authorship, Some(Authorship::User(_) | Authorship::Owner));
        let event = json!({
            "type": "entry", "isReadable": payload.is_some(), "committedAtMs": at_ms,
            "lane": binding.lane_id.to_string(), "messageId": binding.message_id.to_string(),
            "author": authorship.as_ref().and_then(Authorship::author),
            "authorship": authorship.as_ref().map_or("unchecked", Authorship::name),
            "signedAtMs": envelope.filter(|_| is_signed).and_then(|it| it.signed_at_ms(&binding.message_id)),
        });
        self.emit(event, envelope.map(|it| it.content).or(payload).unwrap_or_default());
        Ok(())
    }

    fn emit(&mut self, mut event: Value, content: &[u8]) {
        event["length"] = content.len().into();
        self.events.push(event);
        self.contents.extend_from_slice(content);
    }
}
