//! Threshold BLS signatures of the committee, as in CIP-24 §3.4.3 (feature `recovery`).
//!
//! ```text
//! I       = hash_to_G1(identity bytes)
//! partial = s_i · I             valid if e(partial, G2) = e(I, S_i), where S_i is the member's commitment
//! sigma   = Σ λ_i · partial_i   valid if e(sigma, G2) = e(I, MPK)
//! ```
//!
//! A member's index is its position in the committee, counted from 1. It is the x-coordinate of its share.

use ark_bls12_381::{g1, Bls12_381, Fr, G1Affine, G1Projective, G2Affine};
use ark_ec::hashing::curve_maps::wb::WBMap;
use ark_ec::hashing::map_to_curve_hasher::MapToCurveBasedHasher;
use ark_ec::hashing::HashToCurve;
use ark_ec::pairing::Pairing;
use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::field_hashers::DefaultFieldHasher;
use ark_ff::{Field, One, Zero};
use sha2::Sha256;

use crate::mirror::CIP7_CONTENT_KEY_IBE_DOMAIN;
use crate::recovery::point;
use crate::refusal::WatchtowerRefusal;

/// The suite `BLS12381G1_XMD:SHA-256_SSWU_RO_` of RFC 9380.
type Hasher = MapToCurveBasedHasher<G1Projective, DefaultFieldHasher<Sha256>, WBMap<g1::Config>>;

/// Hashes `content_key_identity_bytes` to the point that the committee signs.
///
/// # Errors
/// [`WatchtowerRefusal::Point`] if the hash is the identity, which nobody can arrange.
pub fn identity_point(identity: &[u8]) -> Result<G1Affine, WatchtowerRefusal> {
    let hashed = Hasher::new(CIP7_CONTENT_KEY_IBE_DOMAIN.as_bytes()).and_then(|hasher| hasher.hash(identity));
    hashed.ok().filter(|point| !point.is_zero()).ok_or(WatchtowerRefusal::Point)
}

/// Verifies a partial against its member's commitment, or a combined signature against the committee's key.
///
/// # Errors
/// [`WatchtowerRefusal::Point`] for a malformed key or signature, and [`WatchtowerRefusal::Signature`] for a wrong one.
pub fn verify(identity: &[u8], public_key: &[u8], signature: &[u8]) -> Result<(), WatchtowerRefusal> {
    let (public_key, signature): (G2Affine, G1Affine) = (point(public_key)?, point(signature)?);
    let product =
        Bls12_381::multi_pairing([-signature, identity_point(identity)?], [G2Affine::generator(), public_key]);
    product.is_zero().then_some(()).ok_or(WatchtowerRefusal::Signature)
}

/// Interpolates verified partials at zero. Each comes with its member's index.
///
/// # Errors
/// [`WatchtowerRefusal::Point`] for an index that is zero or repeated, or if the result is the identity.
pub fn combine(partials: &[(u8, G1Affine)]) -> Result<G1Affine, WatchtowerRefusal> {
    let mut sigma = G1Projective::zero();
    for (position, (index, partial)) in partials.iter().enumerate() {
        let (mut numerator, mut denominator) = (Fr::one(), Fr::one());
        for (_, (other, _)) in partials.iter().enumerate().filter(|(at, _)| *at != position) {
            numerator *= Fr::from(*other);
            denominator *= Fr::from(*other) - Fr::from(*index);
        }
        let inverse = denominator.inverse().filter(|_| *index != 0).ok_or(WatchtowerRefusal::Point)?;
        sigma += *partial * (numerator * inverse);
    }
    Some(sigma.into_affine()).filter(|sigma| !sigma.is_zero()).ok_or(WatchtowerRefusal::Point)
}
