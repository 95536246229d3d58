//! One device's signature key, its key packages, and the two ways into a group.

use ::tls_codec::{Deserialize, Serialize};
use openmls::prelude::*;
use openmls_rust_crypto::{OpenMlsRustCrypto, RustCrypto};
use openmls_traits::signatures::{Signer, SignerError};
use wasm_bindgen::prelude::{wasm_bindgen, JsError};

use crate::credential::{wrap, WRAPPED_IDENTITY};
use crate::group::{Group, Member};
use crate::storage::{self, Entry};

const CIPHERSUITE: Ciphersuite = Ciphersuite::MLS_128_DHKEMX25519_AES128GCM_SHA256_Ed25519;
pub const KEY_BYTES: usize = 32;
/// openmls checks lifetimes in received commits against the local clock.
/// With a short one, a member who was offline could not apply a commit that the others applied.
const LIFETIME_SECONDS: u64 = 10 * 365 * 24 * 3_600;

/// openmls's default.
const OUT_OF_ORDER_MESSAGES: u32 = 5;
/// Messages of one sender and epoch that may expire unread. Each costs three hashes, and only a member can cause that work.
const MAX_SKIPPED_MESSAGES: u32 = 100_000;

/// A basic credential with its Ed25519 key pair.
#[wasm_bindgen]
pub struct Installation {
    credential: CredentialWithKey,
    secret_key: Vec<u8>,
    /// The extension types in the capabilities of its leaves.
    extensions: &'static [ExtensionType],
}

/// A key package to publish, and its private keys.
#[wasm_bindgen(getter_with_clone)]
pub struct NewKeyPackage {
    /// The TLS-encoded `KeyPackage`.
    pub bytes: Vec<u8>,
    /// The argument of [`Installation::join`].
    pub secrets: Vec<u8>,
}

/// The result of a valid welcome.
#[wasm_bindgen(getter_with_clone)]
pub struct Joined {
    /// The argument of [`Group::load`].
    pub state: Vec<u8>,
    /// The member who signed the welcome.
    pub sender: Member,
}

#[wasm_bindgen]
impl Installation {
    /// A new key pair: the public key, then the secret key.
    #[wasm_bindgen(js_name = generateKeys)]
    pub fn generate_keys() -> Result<Vec<u8>, JsError> {
        let (secret, public) = RustCrypto::default().signature_key_gen(SignatureScheme::ED25519)?;
        Ok([public.as_slice(), secret.as_slice()].concat())
    }

    /// `keys` come from [`Installation::generate_keys`].
    #[wasm_bindgen(constructor)]
    pub fn new(identity: Vec<u8>, keys: &[u8]) -> Result<Self, JsError> {
        let (public, secret) =
            keys.split_at_checked(KEY_BYTES).ok_or_else(|| JsError::new("the stored key pair is truncated"))?;
        let credential =
            CredentialWithKey { credential: BasicCredential::new(identity).into(), signature_key: public.into() };
        Ok(Self { credential, secret_key: secret.to_vec(), extensions: &[ExtensionType::LastResort] })
    }

    /// An installation whose credential is XMTP's `MlsCredential`, with `identity` as its inbox id.
    #[wasm_bindgen(js_name = forXmtp)]
    pub fn for_xmtp(identity: Vec<u8>, keys: &[u8]) -> Result<Self, JsError> {
        let plain = Self::new(wrap(String::from_utf8(identity)?), keys)?;
        Ok(Self { extensions: &[ExtensionType::LastResort, WRAPPED_IDENTITY], ..plain })
    }

    /// Makes a last-resort key package, because the backend gives the newest one to every inviter.
    #[wasm_bindgen(js_name = keyPackage)]
    pub fn key_package(&self) -> Result<NewKeyPackage, JsError> {
        let provider = OpenMlsRustCrypto::default();
        let bundle = KeyPackage::builder()
            .key_package_lifetime(lifetime())
            .leaf_node_capabilities(capabilities(self.extensions))
            .mark_as_last_resort()
            .build(CIPHERSUITE, &provider, self, self.credential.clone())?;
        Ok(NewKeyPackage {
            bytes: bundle.key_package().tls_serialize_detached()?,
            secrets: storage::export(&provider).tls_serialize_detached()?,
        })
    }

    /// Validates another installation's key package and returns its owner.
    #[wasm_bindgen(js_name = ownerOf)]
    pub fn owner_of(package: &[u8]) -> Result<Member, JsError> {
        Ok(validate(KeyPackageIn::tls_deserialize_exact(package)?)?.leaf_node().into())
    }

    /// The reference by which a welcome names a key package.
    #[wasm_bindgen(js_name = referenceOf)]
    pub fn reference_of(package: &[u8]) -> Result<Vec<u8>, JsError> {
        let package = validate(KeyPackageIn::tls_deserialize_exact(package)?)?;
        Ok(package.hash_ref(&RustCrypto::default())?.as_slice().to_vec())
    }

    /// The state of a new group with this installation as its only member.
    #[wasm_bindgen(js_name = createGroup)]
    pub fn create_group(&self, id: &[u8]) -> Result<Vec<u8>, JsError> {
        let provider = OpenMlsRustCrypto::default();
        let group = MlsGroup::new_with_group_id(
            &provider,
            self,
            &config(self.extensions),
            GroupId::from_slice(id),
            self.credential.clone(),
        )?;
        Group::new(provider, group).save()
    }

    /// Opens an `MLSMessage` that holds a welcome. Returns nothing if it is invalid or for another key package.
    pub fn join(secrets: &[u8], welcome: &[u8]) -> Result<Option<Joined>, JsError> {
        let secrets = Vec::<Entry>::tls_deserialize_exact(secrets)?;
        let provider = storage::import(&secrets);
        let Ok(MlsMessageBodyIn::Welcome(welcome)) =
            MlsMessageIn::tls_deserialize_exact(welcome).map(MlsMessageIn::extract)
        else {
            return Ok(None);
        };
        // A rejection must not depend on the clock (STR-074).
        let staged = StagedWelcome::build_from_welcome(&provider, &join_config(), welcome)
            .and_then(|builder| builder.skip_lifetime_validation().build());
        let staged = match staged {
            Ok(staged) => staged,
            Err(WelcomeError::StorageError(error)) => return Err(error.into()),
            Err(_) => return Ok(None),
        };
        let sender = staged.welcome_sender()?.into();
        let group = staged.into_group(&provider)?;
        // The key package's private keys must not outlive their retirement inside a group's state.
        storage::remove(&provider, &secrets);
        Ok(Some(Joined { state: Group::new(provider, group).save()?, sender }))
    }
}

impl Signer for Installation {
    fn sign(&self, payload: &[u8]) -> Result<Vec<u8>, SignerError> {
        RustCrypto::default().sign(self.signature_scheme(), payload, &self.secret_key).map_err(SignerError::CryptoError)
    }

    fn signature_scheme(&self) -> SignatureScheme {
        SignatureScheme::ED25519
    }
}

pub fn validate(package: KeyPackageIn) -> Result<KeyPackage, JsError> {
    let package = package.validate(&RustCrypto::default(), ProtocolVersion::Mls10)?;
    match package.ciphersuite() {
        CIPHERSUITE => Ok(package),
        other => Err(JsError::new(&format!("it uses {other}, but groups use {CIPHERSUITE}"))),
    }
}

fn lifetime() -> Lifetime {
    Lifetime::init(0, Lifetime::new(LIFETIME_SECONDS).not_after())
}

fn capabilities(extensions: &[ExtensionType]) -> Capabilities {
    Capabilities::new(None, Some(&[CIPHERSUITE]), Some(extensions), None, Some(&[CredentialType::Basic]))
}

pub fn join_config() -> MlsGroupJoinConfig {
    config(&[]).join_config().clone()
}

fn config(extensions: &[ExtensionType]) -> MlsGroupCreateConfig {
    MlsGroupCreateConfig::builder()
        .ciphersuite(CIPHERSUITE)
        .capabilities(capabilities(extensions))
        .lifetime(lifetime())
        .wire_format_policy(MIXED_CIPHERTEXT_WIRE_FORMAT_POLICY)
        .use_ratchet_tree_extension(true)
        .sender_ratchet_configuration(SenderRatchetConfiguration::new(OUT_OF_ORDER_MESSAGES, MAX_SKIPPED_MESSAGES))
        .build()
}
