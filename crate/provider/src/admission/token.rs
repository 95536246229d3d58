//! Bearer tokens: JSON Web Tokens (RFC 7519) under HS256, with `sub`, `exp` and the audience `remuda-topics`.

use anyhow::Result;
use hmac::{Hmac, Mac};
use jsonwebtoken::crypto::{CryptoProvider, JwtVerifier, KeyUtils};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::signature::{self, Verifier};
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use serde::Deserialize;
use sha2::Sha256;

const AUDIENCE: &str = "remuda-topics";
const MAX_TOKEN_BYTES: usize = 4_096;
const MAX_USER_BYTES: usize = 256;

/// The holder of a valid token.
#[derive(Clone, Debug)]
pub(crate) struct Caller {
    pub user: String,
    pub expires_ms: u64,
}

#[derive(Deserialize)]
struct Claims {
    sub: String,
    exp: u64,
    #[serde(default)]
    nbf: u64,
}

pub(crate) struct Tokens {
    keys: Vec<DecodingKey>,
    validation: Validation,
}

impl std::fmt::Debug for Tokens {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tokens").finish_non_exhaustive()
    }
}

impl Tokens {
    pub fn new(secrets: &[String]) -> Result<Self> {
        if HS256_ONLY.install_default().is_err() {
            tracing::debug!("this process already has a provider of JWT algorithms");
        }
        let keys = secrets.iter().map(|secret| DecodingKey::from_secret(secret.as_bytes()));
        let mut validation = Validation::new(Algorithm::HS256);
        validation.set_audience(&[AUDIENCE]);
        validation.set_required_spec_claims(&["aud", "exp", "sub"]);
        // The library reads the system's clock. `verify` uses the provider's.
        validation.validate_exp = false;
        Ok(Self { keys: keys.collect::<Result<_, _>>()?, validation })
    }

    /// Checks the value of an `authorization` header. The error tells the caller the cause.
    pub fn verify(&self, header: Option<&[u8]>, now_ms: u64) -> Result<Caller, &'static str> {
        let header = header.ok_or("the token is missing; issue one with `issueTopicsToken` of remuda/admin")?;
        let token = match header.split_at_checked("Bearer ".len()) {
            Some((scheme, token)) if scheme.eq_ignore_ascii_case(b"Bearer ") && token.len() <= MAX_TOKEN_BYTES => token,
            _ => return Err("the authorization header must be `Bearer ` and a token of at most 4,096 bytes"),
        };
        let Claims { sub, exp, nbf } = self.decode(token)?;
        let expires_ms = exp.saturating_mul(1_000);
        if sub.is_empty() || sub.len() > MAX_USER_BYTES {
            Err("the token's `sub` must have 1 to 256 bytes")
        } else if now_ms >= expires_ms {
            Err("the token has expired")
        } else if now_ms < nbf.saturating_mul(1_000) {
            Err("the token is not valid yet")
        } else {
            Ok(Caller { user: sub, expires_ms })
        }
    }

    fn decode(&self, token: &[u8]) -> Result<Claims, &'static str> {
        for key in &self.keys {
            match jsonwebtoken::decode(token, key, &self.validation) {
                Ok(decoded) => return Ok(decoded.claims),
                Err(error) if matches!(error.kind(), ErrorKind::InvalidSignature) => {}
                Err(_) => return Err("the token is not an HS256 JWT with `sub`, `exp` and the audience remuda-topics"),
            }
        }
        Err("the token was not signed with this provider's REMUDA_TOPICS_SECRET")
    }
}

/// The library's own providers would also link RSA and two more curves.
static HS256_ONLY: CryptoProvider = CryptoProvider {
    signer_factory: |_, _| Err(ErrorKind::InvalidAlgorithm.into()),
    verifier_factory: |algorithm, key| match (algorithm, Hmac::new_from_slice(key.try_get_as_bytes()?)) {
        (Algorithm::HS256, Ok(mac)) => Ok(Box::new(Hs256(mac))),
        _ => Err(ErrorKind::InvalidAlgorithm.into()),
    },
    key_utils: KeyUtils::new_unimplemented(),
};

struct Hs256(Hmac<Sha256>);

impl Verifier<Vec<u8>> for Hs256 {
    fn verify(&self, message: &[u8], tag: &Vec<u8>) -> Result<(), signature::Error> {
        self.0.clone().chain_update(message).verify_slice(tag).map_err(|_| signature::Error::new())
    }
}

impl JwtVerifier for Hs256 {
    fn algorithm(&self) -> Algorithm {
        Algorithm::HS256
    }
}
