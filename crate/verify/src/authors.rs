//! Verified authors (`spec/AUTHORS.md`): which user signed a payload.

use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;

use remuda_wire::range::StreamPoint;
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, Signature};
use sha2::{Digest, Sha256};

use crate::signature::{verify_signature, RecentKeys};
use crate::sorted::SortedMap;

/// The first 16 bytes of the SHA-256 of a certificate's statement.
pub type CertificateId = [u8; 16];

/// Names the authority's own key in place of a certificate.
pub const OWNER_ID: CertificateId = [0; 16];

/// The start of a payload whose signature covers its content.
const SIGNS_CONTENT: [u8; 3] = [0xa7, 0x52, 1];
/// The start of a payload whose signature covers the digest of its content.
const SIGNS_DIGEST: [u8; 3] = [0xa7, 0x44, 1];
/// The digits of a date that follows a record's content. JSON ignores them.
const DATE_DIGITS: [u8; 4] = *b" \t\n\r";
/// Follows the 24 digits of such a date.
const DATE_END: [u8; 8] = *b"\r\t\r \r\r\t\n";
/// Precedes the last six bytes of a message id if they are a date.
const DATED_ID: [u8; 8] = *b"remuda\x02\0";
/// The start of a stamp, which is an entry of a snapshot: its length, the time zero and its kind.
const STAMP: [u8; 13] = [0, 0, 0, 65, 0, 0, 0, 0, 0, 0, 0, 0, 252];
/// Writers sign content up to this size directly, so that readers of release 0.3.0 can check it.
const MAX_DIRECTLY_SIGNED_BYTES: usize = 60 << 10;

const RECORD: u8 = 0;
const RELAYED: u8 = 1;
const SNAPSHOT: u8 = 2;

/// At least this many signatures are remembered, and at most twice as many.
const REMEMBERED: usize = 50_000;
/// Certificates are forgotten above this number. Callers admit the ones that they need before each check.
const MAX_CERTIFICATES: usize = 20_000;

/// The owner's statement that a user holds a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// The user's id in the application.
    pub user: String,
    /// The device's Ed25519 key.
    pub key: Bytes32,
    /// How often the user was removed before.
    pub tenure: u32,
    /// The authority's signature of the statement.
    pub signature: Signature,
    /// After a removal: the point through which the key speaks for the user.
    pub until: Option<StreamPoint>,
}

impl Certificate {
    fn statement(&self, stream_id: &Bytes32) -> Vec<u8> {
        let domain = b"remuda/author-certificate/v1\n";
        [domain, &stream_id.0[..], &self.key.0, &self.tenure.to_be_bytes(), self.user.as_bytes()].concat()
    }

    /// The id by which payloads name it.
    pub fn id(&self, stream_id: &Bytes32) -> CertificateId {
        let mut id = OWNER_ID;
        id.iter_mut().zip(Sha256::digest(self.statement(stream_id))).for_each(|(to, from)| *to = from);
        id
    }
}

/// The point after a place of 32 hexadecimal digits. The empty place gives the start of the stream.
pub fn point_after(place: &str) -> Option<StreamPoint> {
    if place.is_empty() {
        return Some(StreamPoint::START);
    }
    let (epoch, sequence) = place.split_at_checked(16).filter(|(_, sequence)| sequence.len() == 16)?;
    let number = |digits| u64::from_str_radix(digits, 16).ok();
    Some(StreamPoint { broker_epoch: number(epoch)?, next_sequence: number(sequence)? }.next())
}

/// A message id that carries a date, so that the record's signature covers the date. It has the first 18 bytes of `random`.
pub fn dated_id(at_ms: u64, random: Bytes32) -> Bytes32 {
    let mut id = random;
    let end = DATED_ID.into_iter().chain(at_ms.to_be_bytes().into_iter().skip(2));
    id.0.iter_mut().skip(18).zip(end).for_each(|(to, from)| *to = from);
    id
}

/// The lanes that a certificate's key may write, by stretch of the stream. `spec/AUTHORS.md` has the encoding.
#[derive(Clone, Copy, Debug)]
struct Rights<'a>(&'a [u8]);

impl Rights<'_> {
    /// Whether a span has the lane, starts within `starts` and lasts through `end`. A malformed span allows nothing.
    fn allow(self, lane_id: &Bytes32, starts: Range<u128>, end: u128) -> bool {
        let mut rest = self.0.get(16..).unwrap_or_default();
        while let Some((after, until, lanes)) = take_span(&mut rest) {
            let has_lane = lanes.is_empty() || lanes.chunks(16).any(|lane| lane_id.0.starts_with(lane));
            if has_lane && starts.contains(&after) && end <= until {
                return true;
            }
        }
        false
    }

    /// Anybody can sign for an old checkpoint later. A snapshot without a stamp therefore needs a right that has not ended.
    fn place_of_unstamped(self, checkpoint: u128) -> u128 {
        let exempt_through = self.0.first_chunk().map_or(0, |point| u128::from_be_bytes(*point));
        if checkpoint <= exempt_through {
            checkpoint
        } else {
            u128::MAX
        }
    }
}

/// Whether a certificate allows a record at `place`. `until` is the place of its user's removal.
fn may_append(rights: Option<Rights<'_>>, until: Option<u128>, lane_id: &Bytes32, place: u128) -> bool {
    match until {
        // A readmitted device sends the records that it had queued under its earlier certificate.
        Some(until) if place > until => rights.is_some_and(|it| it.allow(lane_id, until.max(1)..place, place)),
        _ => rights.is_none_or(|it| it.allow(lane_id, 0..place, place)),
    }
}

fn take_span<'a>(bytes: &mut &'a [u8]) -> Option<(u128, u128, &'a [u8])> {
    let (after, rest) = bytes.split_first_chunk()?;
    let (until, rest) = rest.split_first_chunk()?;
    let (count, rest) = rest.split_first_chunk()?;
    let (lanes, rest) = rest.split_at_checked(usize::try_from(u32::from_be_bytes(*count)).ok()?.checked_mul(16)?)?;
    *bytes = rest;
    Some((u128::from_be_bytes(*after), u128::from_be_bytes(*until), lanes))
}

fn number(point: StreamPoint) -> u128 {
    u128::from(point.broker_epoch) << 64 | u128::from(point.next_sequence)
}

/// The lane and the message id that a signature covers. A snapshot's message id is zero.
#[derive(Clone, Copy, Debug)]
pub struct Binding {
    /// The lane of the record or snapshot.
    pub lane_id: Bytes32,
    /// The record's client message id.
    pub message_id: Bytes32,
}

/// A signed payload, taken apart but not verified.
#[derive(Clone, Copy, Debug)]
pub struct Envelope<'a> {
    magic: [u8; 3],
    kind: u8,
    /// The certificate that it claims.
    pub certificate_id: CertificateId,
    signature: Signature,
    /// The content, and the date that may follow it.
    body: &'a [u8],
    date: Option<u64>,
    /// The application's payload.
    pub content: &'a [u8],
}

impl<'a> Envelope<'a> {
    /// `None` for a payload that is not signed.
    pub fn parse(payload: &'a [u8]) -> Option<Self> {
        let (&magic, rest) = payload.split_first_chunk()?;
        let (&kind, rest) = rest.split_first()?;
        let (&certificate_id, rest) = rest.split_first_chunk()?;
        let (&signature, body) = rest.split_first_chunk()?;
        let (content, date) = split_date(body).filter(|_| kind == RECORD).unzip();
        let content = content.unwrap_or(body);
        let envelope = Self { magic, kind, certificate_id, signature: Signature(signature), body, date, content };
        matches!(magic, SIGNS_CONTENT | SIGNS_DIGEST).then_some(envelope)
    }

    /// The date that the signature covers, in milliseconds since 1970. A reader shows it in place of the header's.
    pub fn signed_at_ms(&self, message_id: &Bytes32) -> Option<u64> {
        self.date.or_else(|| date_in(message_id))
    }

    fn message(&self, stream_id: &Bytes32, Binding { lane_id, message_id }: &Binding) -> Vec<u8> {
        let digest = (self.magic == SIGNS_DIGEST).then(|| Sha256::digest(self.body));
        let (domain, signed) = match &digest {
            Some(digest) => (&b"remuda/authored-digest/v1\n"[..], &digest[..]),
            None => (&b"remuda/authored-payload/v1\n"[..], self.body),
        };
        [domain, &stream_id.0[..], &lane_id.0, &message_id.0, &self.certificate_id, &[self.kind], signed].concat()
    }
}

/// The date of an id of [`dated_id`].
pub fn date_in(message_id: &Bytes32) -> Option<u64> {
    let date = message_id.0.get(18..)?.strip_prefix(&DATED_ID)?;
    Some(date.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte)))
}

/// The content and the date of a body that ends with one.
fn split_date(body: &[u8]) -> Option<(&[u8], u64)> {
    let (content, digits) = body.strip_suffix(&DATE_END)?.split_last_chunk::<24>()?;
    let value =
        |digit: &u8| DATE_DIGITS.iter().zip(0_u64..).find_map(|(known, value)| (known == digit).then_some(value));
    Some((content, digits.iter().try_fold(0, |sum: u64, digit| Some(sum << 2 | value(digit)?))?))
}

/// A record of a certificate's holder, before it has its signature.
#[derive(Debug)]
pub struct UnsignedRecord {
    binding: Binding,
    certificate_id: CertificateId,
    body: Vec<u8>,
}

impl UnsignedRecord {
    /// With `at_ms`, the signature covers a date even if the message id has none.
    pub fn new(binding: Binding, certificate_id: CertificateId, content: &[u8], at_ms: Option<u64>) -> Self {
        let mut body = content.to_vec();
        let in_id = date_in(&binding.message_id);
        // Readers would take the end of such content for its date.
        if split_date(content).is_some() || (at_ms.is_some() && in_id.is_none()) {
            let date = at_ms.or(in_id).unwrap_or_default();
            body.extend((0..24).rev().filter_map(|at| DATE_DIGITS.get(usize::try_from((date >> (2 * at)) & 3).ok()?)));
            body.extend(DATE_END);
        }
        Self { binding, certificate_id, body }
    }

    /// The bytes to sign with Ed25519.
    pub fn message(&self, stream_id: &Bytes32) -> Vec<u8> {
        let Self { binding, certificate_id, body } = self;
        let (magic, certificate_id, signature) = (self.magic(), *certificate_id, Signature::ZERO);
        let envelope = Envelope { magic, kind: RECORD, certificate_id, signature, body, date: None, content: body };
        envelope.message(stream_id, binding)
    }

    /// The payload to append.
    pub fn with_signature(&self, signature: &Signature) -> Vec<u8> {
        [&self.magic()[..], &[RECORD], &self.certificate_id, &signature.0, &self.body].concat()
    }

    fn magic(&self) -> [u8; 3] {
        if self.body.len() > MAX_DIRECTLY_SIGNED_BYTES {
            SIGNS_DIGEST
        } else {
            SIGNS_CONTENT
        }
    }
}

/// The payload of a record that the holder of a certificate has written. `sign` makes its Ed25519 signature.
pub fn signed_payload(
    stream_id: &Bytes32,
    binding: &Binding,
    certificate_id: CertificateId,
    content: &[u8],
    sign: impl FnOnce(&[u8]) -> Signature,
) -> Vec<u8> {
    let record = UnsignedRecord::new(*binding, certificate_id, content, None);
    record.with_signature(&sign(&record.message(stream_id)))
}

/// Who wrote a payload. Only [`Self::User`] names a user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Authorship {
    /// This user signed it for this stream, lane and message id.
    User(String),
    /// The stream's owner signed it.
    Owner,
    /// A member or the owner passed it on without claiming it.
    Relayed,
    /// It has no signature.
    Unsigned,
    /// Its signature is false, or belongs to another record.
    Forged,
    /// The same signed record was seen at another place.
    Repeated,
    /// Its signer could not write this lane at this place: after a removal or a downgrade, or never.
    Removed,
    /// Its certificate was not admitted.
    UnknownKey,
}

impl Authorship {
    /// The verdict's name in `spec/AUTHORS.md`.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::User(_) => "verified",
            Self::Owner => "owner",
            Self::Relayed => "relayed",
            Self::Unsigned => "unsigned",
            Self::Forged => "forged",
            Self::Repeated => "repeated",
            Self::Removed => "removed",
            Self::UnknownKey => "unknown-key",
        }
    }

    /// Whether readers and copies leave the record out.
    pub const fn is_refused(&self) -> bool {
        matches!(self, Self::Forged | Self::Repeated | Self::Removed)
    }

    /// The verified user.
    pub fn author(&self) -> Option<&str> {
        match self {
            Self::User(user) => Some(user),
            _ => None,
        }
    }
}

/// Where a payload was found. It decides the legal kinds, and the check for repeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Carrier {
    /// A durable record. Its signature is remembered.
    Record,
    /// A record that may still become void. It can be a repeat, but is not remembered.
    ProvisionalRecord,
    /// A record of a document. Applying it twice changes nothing, so repeats are not looked for.
    DocumentRecord,
    /// The content of a document's snapshot.
    Snapshot,
}

/// A payload to judge.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    /// What its signature must cover.
    pub binding: Binding,
    /// Where it was found.
    pub carrier: Carrier,
    /// The point after the record, after its batch, or after the snapshot's checkpoint.
    pub end: StreamPoint,
    /// The decrypted payload.
    pub payload: &'a [u8],
}

/// The certificates of one stream, and the signatures that were seen in it.
#[derive(Debug)]
pub struct AuthorVerifier {
    stream_id: Bytes32,
    authority: Bytes32,
    /// Each with its rights. A certificate without any is not restricted.
    certificates: SortedMap<CertificateId, (Certificate, Option<Vec<u8>>)>,
    /// The first place of each signature, by its first bytes: the recent ones, and those before them.
    seen: [SortedMap<[u8; 16], StreamPoint>; 2],
    keys: RecentKeys,
}

impl AuthorVerifier {
    /// `authority` is the key that the stream's access endpoint names.
    pub const fn new(stream_id: Bytes32, authority: Bytes32) -> Self {
        let seen = [SortedMap::new(), SortedMap::new()];
        Self { stream_id, authority, certificates: SortedMap::new(), seen, keys: RecentKeys::new() }
    }

    /// Adds certificates, or the removals of known ones. A removal is never taken back.
    ///
    /// # Errors
    /// [`VerifyError::Signature`] for the first certificate that the authority did not sign.
    pub fn admit(&mut self, certificates: Vec<Certificate>) -> Result<(), VerifyError> {
        if self.certificates.len() > MAX_CERTIFICATES {
            self.certificates = SortedMap::new();
        }
        for certificate in certificates {
            let id = certificate.id(&self.stream_id);
            if let Some((known, _)) = self.certificates.get_mut(&id) {
                known.until = known.until.or(certificate.until);
            } else {
                verify_signature(&self.authority, &certificate.statement(&self.stream_id), &certificate.signature)?;
                self.certificates.insert(id, (certificate, None));
            }
        }
        Ok(())
    }

    /// Sets the rights of an admitted certificate, as the access endpoint has encoded them.
    pub fn restrict(&mut self, id: &CertificateId, rights: Vec<u8>) {
        if let Some((_, known)) = self.certificates.get_mut(id) {
            *known = Some(rights);
        }
    }

    /// Applies the table of verdicts in `spec/AUTHORS.md`. A snapshot with a stamp needs [`Self::judge_anchored`].
    pub fn judge(&mut self, subject: &Subject<'_>) -> Authorship {
        self.judge_anchored(subject, &[])
    }

    /// As [`Self::judge`]. For a snapshot, `receipt` is the encoding of its checkpoint.
    pub fn judge_anchored(&mut self, subject: &Subject<'_>, receipt: &[u8]) -> Authorship {
        let is_signature_valid = self.check_signatures(&[*subject]) == [true];
        self.judge_checked(subject, receipt, is_signature_valid)
    }

    /// As [`Self::judge_anchored`], for a few payloads. A module that calls only this one links no tables.
    pub fn judge_without_table(&mut self, subject: &Subject<'_>, receipt: &[u8]) -> Authorship {
        let is_signature_valid = self.claim(subject).is_some_and(|(key, envelope)| {
            let message = envelope.message(&self.stream_id, &subject.binding);
            verify_signature(&key, &message, &envelope.signature).is_ok()
        });
        self.judge_checked(subject, receipt, is_signature_valid)
    }

    /// Whether each payload has a valid signature under an admitted certificate. Those of one key are checked together.
    pub fn check_signatures(&mut self, subjects: &[Subject<'_>]) -> Vec<bool> {
        let mut by_key = SortedMap::<Bytes32, Vec<_>>::new();
        for (at, subject) in subjects.iter().enumerate() {
            let Some((key, envelope)) = self.claim(subject) else { continue };
            let message = envelope.message(&self.stream_id, &subject.binding);
            by_key.get_or_insert_with(key, Vec::new).push((at, message, envelope.signature));
        }
        let mut verdicts = alloc::vec![false; subjects.len()];
        for (key, claims) in by_key.iter() {
            let signed: Vec<_> = claims.iter().map(|(_, message, signature)| (&message[..], signature)).collect();
            for ((at, ..), is_valid) in claims.iter().zip(self.keys.verify_all(key, &signed)) {
                verdicts[*at] = is_valid;
            }
        }
        verdicts
    }

    /// The key that must have signed a payload. `None` if it is unsigned, or its certificate is not admitted.
    fn claim<'a>(&self, subject: &Subject<'a>) -> Option<(Bytes32, Envelope<'a>)> {
        let envelope = Envelope::parse(subject.payload)?;
        let certified = self.certificates.get(&envelope.certificate_id).map(|(certificate, _)| certificate.key);
        let owner = (envelope.certificate_id == OWNER_ID).then_some(self.authority);
        Some((certified.or(owner)?, envelope))
    }

    /// As [`Self::judge_anchored`], with the payload's result of [`Self::check_signatures`].
    pub fn judge_checked(&mut self, subject: &Subject<'_>, receipt: &[u8], is_signature_valid: bool) -> Authorship {
        let Some(envelope) = Envelope::parse(subject.payload) else { return Authorship::Unsigned };
        let is_legal = match subject.carrier {
            Carrier::Snapshot => envelope.kind == SNAPSHOT,
            _ => matches!(envelope.kind, RECORD | RELAYED),
        };
        if !is_legal {
            return Authorship::Forged;
        }
        let known = self.certificates.get(&envelope.certificate_id);
        let certificate = known.map(|(certificate, _)| certificate);
        if certificate.is_none() && envelope.certificate_id != OWNER_ID {
            return Authorship::UnknownKey;
        }
        if !is_signature_valid {
            return Authorship::Forged;
        }
        let (lane_id, place) = (&subject.binding.lane_id, number(subject.end));
        let rights = known.and_then(|(_, rights)| rights.as_deref()).map(Rights);
        let until = certificate.and_then(|it| it.until).map(number);
        let may_write = if subject.carrier == Carrier::Snapshot {
            let is_member_at = |place: u128| until.is_none_or(|until| place <= until);
            match self.is_stamped(&envelope, lane_id, receipt) {
                Some(false) => return Authorship::Forged,
                Some(true) => is_member_at(place),
                None => {
                    let place = rights.map_or(place, |it| it.place_of_unstamped(place));
                    // A snapshot is published after its checkpoint, so the right may start after that.
                    is_member_at(place) && rights.is_none_or(|it| it.allow(lane_id, 0..u128::MAX, place))
                }
            }
        } else {
            may_append(rights, until, lane_id, place)
        };
        if !may_write {
            return Authorship::Removed;
        }
        if envelope.kind == RELAYED {
            return Authorship::Relayed;
        }
        let authentic = certificate.map_or(Authorship::Owner, |it| Authorship::User(it.user.clone()));
        let first = match subject.carrier {
            Carrier::Record => Some(self.see(&envelope, subject.end)),
            Carrier::ProvisionalRecord => self.first_seen(&envelope),
            Carrier::DocumentRecord | Carrier::Snapshot => None,
        };
        if first.is_some_and(|first| first != subject.end) {
            return Authorship::Repeated;
        }
        authentic
    }

    /// Whether a certificate has a right to write the lane that has not ended. An unknown certificate has none.
    ///
    /// A record that the stream lacks has no place to be judged at. A member relays it only while this holds.
    pub fn is_writer(&self, id: &CertificateId, lane_id: &Bytes32) -> bool {
        let Some((certificate, rights)) = self.certificates.get(id) else { return *id == OWNER_ID };
        may_append(rights.as_deref().map(Rights), certificate.until.map(number), lane_id, u128::MAX)
    }

    /// Whether the authority has stamped this snapshot for its signer, lane and checkpoint. `None` if it has no stamp.
    fn is_stamped(&self, envelope: &Envelope<'_>, lane_id: &Bytes32, receipt: &[u8]) -> Option<bool> {
        let (rest, &stamp) = envelope.content.split_last_chunk()?;
        let digest = Sha256::digest([&Sha256::digest(rest.strip_suffix(&STAMP)?)[..], receipt].concat());
        let domain = &b"remuda/snapshot-stamp/v1\n"[..];
        let message = [domain, &self.stream_id.0, &lane_id.0, &envelope.certificate_id, &digest[..]].concat();
        Some(verify_signature(&self.authority, &message, &Signature(stamp)).is_ok())
    }

    fn first_seen(&self, envelope: &Envelope<'_>) -> Option<StreamPoint> {
        self.seen.iter().find_map(|seen| seen.get(envelope.signature.0.first_chunk()?).copied())
    }

    /// Returns the first place of the signature, which is `end` for a new one.
    fn see(&mut self, envelope: &Envelope<'_>, end: StreamPoint) -> StreamPoint {
        self.first_seen(envelope).unwrap_or_else(|| {
            let [recent, older] = &mut self.seen;
            if recent.len() >= REMEMBERED {
                *older = core::mem::take(recent);
            }
            if let Some(prefix) = envelope.signature.0.first_chunk() {
                recent.insert(*prefix, end);
            }
            end
        })
    }
}
