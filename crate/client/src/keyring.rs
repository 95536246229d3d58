//! Data keys by encryption generation (§9): sealing what is appended, opening what was verified.
//!
//! Rows hold ciphertext. A record is opened when it is read, so one that came before its key opens once the key is here,
//! and taking a key away closes what it opened.

use alloc::vec::Vec;

use remuda_verify::payload::{open_payloads, seal_payload, SealedPayload};
use remuda_verify::secret::SecretBytes;
use remuda_wire::record::{RecordHeader, RecordKind, RecordOrigin};
use remuda_wire::request::AppendRequest;
use remuda_wire::verdict::{Refusal, VerifyError};
use remuda_wire::{Bytes, Bytes24, Remedy};
use vecmap::VecMap;

use crate::failure::{Failure, NO_KEY};
use crate::number_set::NumberSet;

/// The data keys that a member holds. Erased when dropped.
#[derive(Debug, Default)]
pub struct Keyring {
    /// Ascending.
    keys: VecMap<u64, SecretBytes>,
    /// Generations of which two different keys were given.
    disputed: NumberSet,
    /// The generation that the chain said last is active.
    active: Option<u64>,
    /// The newest generation that the owner has activated, or that was active while its key was here.
    floor: Option<u64>,
}

/// What became of a payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OpenedPayload {
    /// It was never sealed: a lane event, which the provider writes in the clear (§10).
    Clear,
    /// Its plaintext: sealed by somebody who holds the key of this generation.
    Opened(Vec<u8>),
    /// There is no key of its generation yet.
    Sealed,
    /// It does not open under the key of its generation.
    Unreadable(VerifyError),
}

impl Keyring {
    /// Keeps the key of a generation. The same key again changes nothing.
    ///
    /// # Errors
    /// `encryption/generation-conflict` for another key of a generation that has one: a generation has one data key (§9.4), so
    /// one of the two is false, and what opened under the first still must. Nothing is sealed under either.
    pub fn insert(&mut self, generation: u64, key: SecretBytes) -> Result<(), Failure> {
        match self.keys.get(&generation) {
            Some(known) if !known.is_same(&key) => {
                self.disputed.insert(generation);
                Err(generation_conflict())
            }
            Some(_) => Ok(()),
            None => {
                self.keys.insert_at(self.keys.keys().take_while(|other| **other < generation).count(), generation, key);
                Ok(())
            }
        }
    }

    /// Erases the key of a generation. True when there was one.
    pub fn remove(&mut self, generation: u64) -> bool {
        self.disputed.remove(generation);
        self.keys.remove(&generation).is_some()
    }

    /// The generations that can be opened, ascending.
    pub fn generations(&self) -> impl DoubleEndedIterator<Item = u64> + '_ {
        self.keys.keys().copied()
    }

    /// Whether the key of a generation is missing although a later one is here. Keys arrive in order, so it will not come.
    pub fn has_lost(&self, generation: u64) -> bool {
        !self.keys.contains_key(&generation) && self.generations().next_back() > Some(generation)
    }

    /// The key of a generation.
    pub(crate) fn key(&self, generation: u64) -> Option<&SecretBytes> {
        self.keys.get(&generation)
    }

    /// The key of a generation, unless two different ones were given.
    pub(crate) fn sealing_key(&self, generation: u64) -> Result<&SecretBytes, Failure> {
        if self.disputed.contains(generation) {
            return Err(generation_conflict());
        }
        self.keys.get(&generation).ok_or_else(no_key)
    }

    /// Takes the active generation of the stream record: from now on nothing is sealed under another (§9.4). A later one may be
    /// known already, and is inert; an earlier one is over. A generation never falls once its key is here. One without a key may
    /// have been a provider's false claim.
    pub fn set_active(&mut self, generation: u64) {
        let confirmed = self.active.filter(|active| self.keys.contains_key(active));
        self.floor = self.floor.max(confirmed);
        self.active = self.floor.max(Some(generation));
    }

    /// The owner has activated this generation, so nothing is sealed under an earlier one.
    pub fn activate(&mut self, generation: u64) {
        self.floor = self.floor.max(Some(generation));
        self.active = self.active.max(self.floor);
    }

    /// Seals the payload of a request under the key of the active generation, or under the newest while the chain was never read.
    /// `nonce` is fresh random bytes, used for nothing else.
    ///
    /// # Errors
    /// `encryption/no-key` without that key; `encryption/generation-conflict` where two keys of it were given;
    /// `encryption/payload-too-large` when the sealed payload is above the protocol's limit.
    pub fn seal(&self, request: AppendRequest, nonce: Bytes24) -> Result<AppendRequest, Failure> {
        let newest = || self.keys.keys().next_back().copied();
        self.seal_under(self.active.or_else(newest).ok_or_else(no_key)?, request, nonce)
    }

    /// As [`Keyring::seal`], but under the newest key while that of the active generation is still to come.
    /// Use it only for an outbox that seals its entries anew before it sends them.
    ///
    /// # Errors
    /// Those of [`Keyring::seal`].
    pub fn seal_to_store(&self, request: AppendRequest, nonce: Bytes24) -> Result<AppendRequest, Failure> {
        let newest = *self.keys.keys().next_back().ok_or_else(no_key)?;
        self.seal_under(self.active.map_or(newest, |active| active.min(newest)), request, nonce)
    }

    fn seal_under(&self, generation: u64, request: AppendRequest, nonce: Bytes24) -> Result<AppendRequest, Failure> {
        let key = self.sealing_key(generation)?;
        let mut request = AppendRequest { encryption_generation: generation, nonce, ..request };
        let sealed = seal_payload(key, &request.header(), &request.payload).map_err(|_| too_large())?;
        request.payload = Bytes::new(sealed).map_err(|_| too_large())?;
        Ok(request)
    }

    /// Seals a request of another generation anew. `nonce` as for [`Keyring::seal`].
    ///
    /// # Errors
    /// Those of [`Keyring::seal`]; `encryption/no-key` without the key that it is sealed under; `verify/aead` where it does not open.
    pub fn reseal(&self, request: &AppendRequest, nonce: Bytes24) -> Result<AppendRequest, Failure> {
        self.reseal_dated(request, request.client_created_at_ms, nonce)
    }

    /// As [`Keyring::reseal`], with another date.
    ///
    /// # Errors
    /// Those of [`Keyring::reseal`].
    pub fn reseal_dated(
        &self,
        request: &AppendRequest,
        client_created_at_ms: u64,
        nonce: Bytes24,
    ) -> Result<AppendRequest, Failure> {
        if self.active == Some(request.encryption_generation) && client_created_at_ms == request.client_created_at_ms {
            return Ok(request.clone());
        }
        let payload = match self.open(&request.header(), &request.payload) {
            OpenedPayload::Opened(payload) => Bytes::new(payload).map_err(|_| too_large())?,
            OpenedPayload::Unreadable(error) => return Err(Refusal::from(error).into()),
            OpenedPayload::Sealed if self.has_lost(request.encryption_generation) => return Err(lost_key()),
            OpenedPayload::Clear | OpenedPayload::Sealed => return Err(no_key()),
        };
        self.seal(AppendRequest { payload, client_created_at_ms, ..request.clone() }, nonce)
    }

    /// Opens the payload of a verified record of an encrypted stream.
    pub fn open(&self, header: &RecordHeader, payload: &[u8]) -> OpenedPayload {
        self.open_all(&[(header, payload)]).next().unwrap_or(OpenedPayload::Sealed)
    }

    /// [`Keyring::open`] for each record, in order. Neighbours under one key are opened together.
    pub fn open_all<'a>(&'a self, records: &'a [SealedPayload<'_>]) -> impl Iterator<Item = OpenedPayload> + 'a {
        let generation = |(header, _): &SealedPayload<'_>| {
            let is_sealed = header.origin == RecordOrigin::Client && header.kind == RecordKind::Application;
            is_sealed.then_some(header.encryption_generation)
        };
        records.chunk_by(move |a, b| generation(a) == generation(b)).flat_map(move |run| {
            let generation = run.first().and_then(generation);
            let mut opened = generation.and_then(|it| self.keys.get(&it)).map(|key| open_payloads(key, run));
            run.iter().map(move |_| match opened.as_mut().and_then(Iterator::next) {
                Some(opened) => opened.map_or_else(OpenedPayload::Unreadable, OpenedPayload::Opened),
                None if generation.is_some() => OpenedPayload::Sealed,
                None => OpenedPayload::Clear,
            })
        })
    }
}

fn generation_conflict() -> Failure {
    Failure {
        code: "encryption/generation-conflict".into(),
        remedy: Remedy::Surface,
        rule: "CIP-39 §9.4".into(),
        meaning:
            "Two different data keys were given for one generation. Check `dataKeys`, or have the owner rotate the key."
                .into(),
    }
}

pub(crate) fn no_key() -> Failure {
    Failure {
        code: NO_KEY.into(),
        remedy: Remedy::Surface,
        rule: "CIP-39 §9.1".into(),
        meaning: "This member lacks the data key. Wait for the `key` event, or ask the owner to add the member.".into(),
    }
}

fn lost_key() -> Failure {
    let meaning = "This device no longer has the key of the stored append. Dismiss it, and write it again.";
    Failure { meaning: meaning.into(), ..no_key() }
}

fn too_large() -> Failure {
    Failure {
        code: "encryption/payload-too-large".into(),
        remedy: Remedy::FixRequest,
        rule: "CIP-39 §10".into(),
        meaning: "The encrypted payload exceeds 1 MiB. Split it.".into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use remuda_wire::{bound, Bytes32};

    fn request(payload: &[u8]) -> AppendRequest {
        AppendRequest {
            stream_id: Bytes32([1; 32]),
            lane_id: Bytes32([2; 32]),
            client_message_id: Bytes32([3; 32]),
            client_created_at_ms: 4,
            visible_after_ms: 0,
            expires_at_ms: 5,
            encryption_generation: 0,
            nonce: Bytes24::ZERO,
            payload: Bytes::new(payload.to_vec()).expect("short"),
        }
    }

    #[test]
    fn what_came_before_its_key_opens_once_the_key_is_here() {
        let mut writer = Keyring::default();
        assert_eq!(writer.seal(request(b"a"), Bytes24([9; 24])).unwrap_err().code, "encryption/no-key");
        writer.insert(1, SecretBytes::new([1; 32])).expect("the first");
        writer.insert(2, SecretBytes::new([2; 32])).expect("another generation");
        let sealed = writer.seal(request(b"plain"), Bytes24([9; 24])).expect("a key");
        assert_eq!(sealed.encryption_generation, 2, "the newest");
        let header = sealed.header();
        let mut reader = Keyring::default();
        assert_eq!(reader.open(&header, &sealed.payload), OpenedPayload::Sealed);
        reader.insert(2, SecretBytes::new([1; 32])).expect("the first");
        assert_eq!(reader.open(&header, &sealed.payload), OpenedPayload::Unreadable(VerifyError::Aead));
        assert!(reader.remove(2));
        reader.insert(2, SecretBytes::new([2; 32])).expect("there is none");
        assert_eq!(reader.open(&header, &sealed.payload), OpenedPayload::Opened(b"plain".to_vec()));
        let moved = RecordHeader { lane_id: Bytes32([7; 32]), ..header };
        assert_eq!(reader.open(&moved, &sealed.payload), OpenedPayload::Unreadable(VerifyError::Aead));
        assert!(reader.remove(2) && !reader.remove(2));
    }

    #[test]
    fn a_page_of_mixed_records_opens_as_each_does_alone() {
        let sealed = [1, 1, 2, 3, 3, 3, 1].map(|generation| {
            let mut writer = Keyring::default();
            writer.insert(generation.into(), SecretBytes::new([generation; 32])).expect("the first");
            writer.seal(request(&[generation]), Bytes24([9; 24])).expect("a key")
        });
        let mut headers = sealed.each_ref().map(AppendRequest::header);
        (headers[1].kind, headers[4].created_at_ms) = (RecordKind::LaneCreated, 0);
        let page: Vec<_> = headers.iter().zip(&sealed).map(|(header, it)| (header, &it.payload[..])).collect();
        let mut reader = Keyring::default();
        for generation in [1, 3] {
            reader.insert(generation.into(), SecretBytes::new([generation; 32])).expect("the first");
        }
        let opened = |byte| OpenedPayload::Opened(alloc::vec![byte]);
        let (clear, sealed, forged) =
            (OpenedPayload::Clear, OpenedPayload::Sealed, OpenedPayload::Unreadable(VerifyError::Aead));
        assert_eq!(
            Vec::from_iter(reader.open_all(&page)),
            [opened(1), clear, sealed, opened(3), forged, opened(3), opened(1)]
        );
    }

    #[test]
    fn a_generation_has_one_key_and_another_is_refused() {
        let mut keyring = Keyring::default();
        let sealed = {
            keyring.insert(3, SecretBytes::new([1; 32])).expect("the first");
            keyring.seal(request(b"plain"), Bytes24([9; 24])).expect("a key")
        };
        keyring.insert(3, SecretBytes::new([1; 32])).expect("the same again");
        let refused = keyring.insert(3, SecretBytes::new([2; 32])).unwrap_err();
        assert_eq!((refused.code.as_str(), refused.remedy), ("encryption/generation-conflict", Remedy::Surface));
        assert_eq!(keyring.open(&sealed.header(), &sealed.payload), OpenedPayload::Opened(b"plain".to_vec()));
        // Whichever is the false one, nobody is sent anything under it.
        let refused = keyring.seal(request(b"plain"), Bytes24([9; 24])).unwrap_err();
        assert_eq!(refused.code, "encryption/generation-conflict");
    }

    #[test]
    fn only_the_active_generation_seals() {
        let mut keyring = Keyring::default();
        keyring.insert(1, SecretBytes::new([1; 32])).expect("the first");
        keyring.insert(2, SecretBytes::new([2; 32])).expect("the next, which is inert");
        keyring.set_active(1);
        let generation = |keyring: &Keyring| {
            keyring.seal(request(b"plain"), Bytes24([9; 24])).map(|sealed| sealed.encryption_generation)
        };
        assert_eq!(generation(&keyring), Ok(1));
        keyring.set_active(2);
        keyring.set_active(1);
        assert_eq!(generation(&keyring), Ok(2), "a generation never falls");
        keyring.set_active(3);
        assert_eq!(generation(&keyring).unwrap_err().code, "encryption/no-key", "its envelope has not come");
        keyring.set_active(1);
        assert_eq!(generation(&keyring), Ok(2), "a generation without a key was only a claim");
    }

    #[test]
    fn lane_events_are_never_opened_and_the_limit_counts_the_tag() {
        let mut keyring = Keyring::default();
        keyring.insert(0, SecretBytes::new([1; 32])).expect("the first");
        let header = RecordHeader {
            origin: RecordOrigin::ProviderEvent,
            kind: RecordKind::LaneCreated,
            ..request(b"").header()
        };
        assert_eq!(keyring.open(&header, b"event"), OpenedPayload::Clear);
        let full = request(&alloc::vec![0; bound::MAX_INLINE_MESSAGE_BYTES]);
        let refused = keyring.seal(full, Bytes24([9; 24])).unwrap_err();
        assert_eq!(refused.code, "encryption/payload-too-large");
    }
}
