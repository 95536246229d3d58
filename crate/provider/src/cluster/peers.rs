//! Mutual TLS between nodes, with raw public keys (RFC 7250).
//!
//! Every node has the same key pair, which derives from the provider's key. A node accepts no other.

use std::sync::Arc;

use anyhow::{Context, Result};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::AlwaysResolvesClientRawPublicKeys;
use rustls::crypto::{ring, verify_tls13_signature_with_raw_key, CryptoProvider};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::AlwaysResolvesServerRawPublicKeys;
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, PeerIncompatible, ServerConfig,
    SignatureScheme,
};
use tokio_rustls::TlsAcceptor;

use crate::identity::Identity;

/// PKCS #8 of an Ed25519 key, up to its 32 bytes (RFC 8410 §7).
const PKCS8_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

/// The key by which the nodes of one provider know each other.
#[derive(Clone, Debug)]
pub struct PeerKey {
    key: Arc<CertifiedKey>,
    public: SubjectPublicKeyInfoDer<'static>,
    crypto: Arc<CryptoProvider>,
}

impl PeerKey {
    /// Derives the key.
    ///
    /// # Errors
    /// When the TLS library refuses the key.
    pub fn of(identity: &Identity) -> Result<Self> {
        let private = PrivatePkcs8KeyDer::from([PKCS8_PREFIX, &identity.derive("peer").0].concat());
        let signer = ring::sign::any_eddsa_type(&private)?;
        let public = signer.public_key().context("the key has no public part")?.into_owned();
        let key = Arc::new(CertifiedKey::new(vec![public.to_vec().into()], signer));
        #[allow(
            deprecated,
            reason = "the replacement needs a large C build; only post-quantum key exchange is missing"
        )]
        let crypto = Arc::new(ring::default_provider());
        Ok(Self { key, public, crypto })
    }

    /// The server's side.
    ///
    /// # Errors
    /// When the TLS library lacks TLS 1.3.
    pub fn acceptor(&self) -> Result<TlsAcceptor> {
        let config = ServerConfig::builder_with_provider(Arc::clone(&self.crypto))
            .with_protocol_versions(&[&TLS13])?
            .with_client_cert_verifier(Arc::new(self.clone()))
            .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(Arc::clone(&self.key))));
        Ok(Arc::new(config).into())
    }

    pub(super) fn client_config(&self) -> Result<ClientConfig> {
        Ok(ClientConfig::builder_with_provider(Arc::clone(&self.crypto))
            .with_protocol_versions(&[&TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(self.clone()))
            .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(Arc::clone(&self.key)))))
    }

    fn check_key(&self, presented: &CertificateDer<'_>) -> Result<(), Error> {
        (**presented == *self.public).then_some(()).ok_or(CertificateError::UnknownIssuer.into())
    }

    fn check_signature(
        &self,
        message: &[u8],
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.crypto.signature_verification_algorithms;
        verify_tls13_signature_with_raw_key(message, &self.public, signature, algorithms)
    }
}

/// The methods that both verifiers have.
macro_rules! handshake_checks {
    () => {
        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Err(PeerIncompatible::Tls12NotOffered.into())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            _: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            self.check_signature(message, signature)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            vec![SignatureScheme::ED25519]
        }

        fn requires_raw_public_keys(&self) -> bool {
            true
        }
    };
}

impl ServerCertVerifier for PeerKey {
    fn verify_server_cert(
        &self,
        presented: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check_key(presented).map(|()| ServerCertVerified::assertion())
    }

    handshake_checks!();
}

impl ClientCertVerifier for PeerKey {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        presented: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check_key(presented).map(|()| ClientCertVerified::assertion())
    }

    handshake_checks!();
}

#[cfg(test)]
mod tests {
    use remuda_wire::Bytes32;
    use tokio_rustls::TlsConnector;

    use super::{Arc, Identity, PeerKey};

    /// Whether the client's and the server's handshakes succeed.
    async fn shake_hands(client: &PeerKey, server: &PeerKey) -> (bool, bool) {
        let (near, far) = tokio::io::duplex(1 << 16);
        let connector = TlsConnector::from(Arc::new(client.client_config().unwrap()));
        let (client, server) =
            tokio::join!(connector.connect("node".try_into().unwrap(), near), server.acceptor().unwrap().accept(far));
        (client.is_ok(), server.is_ok())
    }

    #[tokio::test]
    async fn each_side_refuses_the_key_of_another_provider() {
        let [ours, theirs] = [1, 2].map(|byte| PeerKey::of(&Identity::from_seed(Bytes32([byte; 32]))).unwrap());
        assert_eq!(shake_hands(&ours, &ours).await, (true, true));
        // This one accepts our key, and presents its own.
        let outsider = PeerKey { public: ours.public.clone(), ..theirs };
        assert!(!shake_hands(&ours, &outsider).await.0);
        assert!(!shake_hands(&outsider, &ours).await.1);
    }
}
