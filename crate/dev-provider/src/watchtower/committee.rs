//! A committee of five with a threshold of four, as in CIP-24. One process holds every share, so it protects nothing.

use std::collections::BTreeMap;

use aes_gcm::aead::{Aead as _, KeyInit, Payload};
use aes_gcm::{Aes256Gcm, Nonce};
use anyhow::{anyhow, Context};
use ark_bls12_381::{Fr, G2Affine};
use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::{One, PrimeField, Zero};
use remuda_broker::signer::random32;
use remuda_provider::feeds::call::{Args, Outcome, Refusal};
use remuda_verify::hpke::{agree, public_key};
use remuda_verify::secret::SecretBytes;
use remuda_watchtower::cbor::{map, Map, Value};
use remuda_watchtower::mirror::{ContentKeyIdentity, CIP7_CONTENT_KEY_IBE_DOMAIN};
use remuda_watchtower::partial::Envelope;
use remuda_watchtower::recovery::{point_bytes, wrapping_key, NONCE_BYTES, WRAPPED_DEK_VERSION};
use remuda_watchtower::threshold::identity_point;
use remuda_wire::preimage::keccak256;
use remuda_wire::Bytes32;

const MEMBERS: u8 = 5;
const THRESHOLD: u8 = 4;
const REQUEST_FRESHNESS_BLOCKS: u64 = 384;

#[derive(Debug)]
pub(super) struct Committee {
    seed: Bytes32,
    epoch: u64,
    /// The indexes of the members that do not answer.
    offline: Vec<u8>,
    /// The indexes of the members that sign with a wrong share.
    faulty: Vec<u8>,
}

/// A request for partial signatures on one identity.
#[derive(Debug)]
pub(super) struct SealRequest {
    pub id: Bytes32,
    pub identity: ContentKeyIdentity,
    recipient: Bytes32,
    committee_epoch: u64,
    block: u64,
    /// The members that have answered, and whether each was honest. Their partials are computed when they are read.
    answers: BTreeMap<u8, bool>,
}

impl SealRequest {
    pub const fn expires_at(&self) -> u64 {
        self.block.saturating_add(REQUEST_FRESHNESS_BLOCKS + 1)
    }

    fn is_delivered(&self) -> bool {
        self.answers.values().filter(|is_honest| **is_honest).count() >= usize::from(THRESHOLD)
    }

    pub fn is_expired(&self, block: u64) -> bool {
        !self.is_delivered() && block >= self.expires_at()
    }
}

fn public(secret: Fr) -> G2Affine {
    (G2Affine::generator() * secret).into_affine()
}

impl Committee {
    pub const fn new(seed: Bytes32) -> Self {
        Self { seed, epoch: 1, offline: Vec::new(), faulty: Vec::new() }
    }

    pub const fn epoch(&self) -> u64 {
        self.epoch
    }

    /// Sets the faults. A reshare starts a committee epoch with new shares of the same key.
    pub fn configure(&mut self, args: &Args) -> Outcome<()> {
        let indexes = |name| args.get(name, Value::as_bytes).map(<[u8]>::to_vec);
        (self.offline, self.faulty) = (indexes("offline")?, indexes("faulty")?);
        self.epoch += u64::from(args.0.get("reshare") == Some(&Value::Bool(true)));
        Ok(())
    }

    fn derive(&self, purpose: &str, number: u64, index: u8) -> Bytes32 {
        keccak256(&[self.seed.0.as_slice(), purpose.as_bytes(), &number.to_be_bytes(), &[index]].concat())
    }

    /// Evaluates the polynomial of a committee epoch. Index 0 gives the master secret, which all epochs share.
    fn share(&self, epoch: u64, index: u8) -> Fr {
        (0..THRESHOLD).rev().fold(Fr::zero(), |sum, degree| {
            let coefficient = self.derive("coefficient", if degree == 0 { 0 } else { epoch }, degree);
            sum * Fr::from(index) + Fr::from_be_bytes_mod_order(&coefficient.0)
        })
    }

    /// Stands in for `release_key_material_hash`, whose encoding CIP-24 does not publish. Clients only copy it.
    fn material_hash(&self, epoch: u64) -> Bytes32 {
        self.derive("material", epoch, 0)
    }

    pub fn base_aad(&self, identity: &ContentKeyIdentity) -> Vec<u8> {
        identity.wrapped_dek_aad(self.epoch, None, &self.material_hash(self.epoch))
    }

    /// `get_committee`: the public material of the current committee epoch, or of an earlier one.
    pub fn material(&self, args: &Args) -> Outcome {
        let epoch = args.optional("committee_epoch", Args::positive)?.unwrap_or(self.epoch);
        if epoch > self.epoch {
            return Err(Refusal::argument("committee_epoch"));
        }
        let commitment = |index| Value::Bytes(point_bytes(&public(self.share(epoch, index))));
        Ok(map([
            ("committee_epoch", epoch.into()),
            ("threshold", u64::from(THRESHOLD).into()),
            ("mpk", commitment(0)),
            ("vss_commitments", Value::Array((1..=MEMBERS).map(commitment).collect())),
            ("release_key_material_hash", self.material_hash(epoch).0.as_slice().into()),
        ]))
    }

    pub fn request(&self, id: Bytes32, identity: ContentKeyIdentity, recipient: Bytes32, block: u64) -> SealRequest {
        let committee_epoch = self.epoch;
        let mut request = SealRequest { id, identity, recipient, committee_epoch, block, answers: BTreeMap::new() };
        self.answer(&mut request, block);
        request
    }

    /// Has every member that is online answer a fresh request, once.
    pub fn answer(&self, request: &mut SealRequest, block: u64) {
        if block < request.expires_at() {
            for index in (1..=MEMBERS).filter(|index| !self.offline.contains(index)) {
                request.answers.entry(index).or_insert(!self.faulty.contains(&index));
            }
        }
    }

    /// The status of a request, with its sealed partials.
    pub fn deliver(&self, request: &SealRequest, block: u64) -> Map {
        let status = match (request.is_delivered(), request.is_expired(block)) {
            (true, _) => "DELIVERED",
            (_, true) => "EXPIRED",
            _ => "PENDING",
        };
        let partials = request.answers.iter().filter_map(|(index, honest)| self.partial(request, *index, *honest));
        map([
            ("seal_request_id", request.id.0.as_slice().into()),
            ("generation", request.identity.generation.into()),
            ("status", status.into()),
            ("partials", Value::Array(partials.collect())),
        ])
    }

    /// `None` if the account key has small order, so that nothing can be sealed for it.
    fn partial(&self, request: &SealRequest, index: u8, is_honest: bool) -> Option<Value> {
        let share = self.share(request.committee_epoch, index) + if is_honest { Fr::zero() } else { Fr::one() };
        let partial = (identity_point(&request.identity.to_bytes()).ok()? * share).into_affine();
        let ephemeral = SecretBytes::new(self.derive(&request.id.to_string(), 0, index).0);
        let (encapsulated, recipient) = (public_key(&ephemeral), request.recipient);
        let envelope = Envelope { seal_request_id: request.id, index, encapsulated, recipient };
        let ciphertext = envelope.seal(&agree(&ephemeral, &recipient)?, &point_bytes(&partial))?;
        let fields = [
            ("index", u64::from(index).into()),
            ("encapsulated", encapsulated.0.as_slice().into()),
            ("ciphertext", Value::Bytes(ciphertext)),
        ];
        Some(map(fields).into())
    }

    /// Wraps a content key as CIP-24 §3.4.3 describes, in place of the audited library that CIP-7 requires.
    pub fn wrap(&self, identity: &[u8], base_aad: &[u8], content_key: &[u8; 32]) -> anyhow::Result<Map> {
        let random = Fr::from_be_bytes_mod_order(&[random32()?.0, random32()?.0].concat());
        let ephemeral = public(random);
        let aad = [base_aad, &point_bytes(&ephemeral)].concat();
        let sigma = (identity_point(identity)? * self.share(self.epoch, 0)).into_affine();
        let key =
            wrapping_key(CIP7_CONTENT_KEY_IBE_DOMAIN, sigma, ephemeral, &aad).context("a point is the identity")?;
        let nonce = &random32()?.0[..NONCE_BYTES];
        let payload = Payload { msg: content_key, aad: &aad };
        let sealed = Aes256Gcm::new(key.expose().into()).encrypt(Nonce::from_slice(nonce), payload);
        Ok(map([
            ("version", u64::from(WRAPPED_DEK_VERSION).into()),
            ("ciphertext", Value::Bytes(sealed.map_err(|_| anyhow!("AES-GCM refused the content key"))?)),
            ("nonce", nonce.into()),
            ("ephemeral_u", Value::Bytes(point_bytes(&ephemeral))),
            ("aad", Value::Bytes(aad)),
        ]))
    }
}
