//! The database of topics, encrypted if there is a key.

use std::rc::Rc;

use chacha20poly1305::aead::{Aead, KeyInit, Payload};
use chacha20poly1305::XChaCha20Poly1305;
use remuda_client::Failure;
use remuda_topics::position::recent::CachingStore;
use remuda_topics::position::sealed::{Cipher, SealedStore};
use remuda_web::clock::random_bytes;
use remuda_web::OrderedStore;
use remuda_wire::{Bytes32, Remedy};

const NONCE_BYTES: usize = 24;

pub type Store = Rc<SealedStore<CachingStore<Rc<OrderedStore>>, RowCipher>>;

/// A row is its random nonce, then its ciphertext.
pub struct RowCipher(XChaCha20Poly1305);

impl Cipher for RowCipher {
    fn seal(&self, aad: &[u8], msg: &[u8]) -> Option<Vec<u8>> {
        let nonce = random_bytes::<NONCE_BYTES>().ok()?;
        Some([nonce.as_slice(), &self.0.encrypt(&nonce.into(), Payload { msg, aad }).ok()?].concat())
    }

    fn open(&self, aad: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, msg) = sealed.split_first_chunk::<NONCE_BYTES>()?;
        self.0.decrypt(nonce.into(), Payload { msg, aad }).ok()
    }
}

/// Opens the rows, and encrypts those that are still in plaintext.
pub async fn open(rows: Rc<OrderedStore>, key: Option<[u8; 32]>) -> Result<Store, Failure> {
    let inner = CachingStore::new(rows, Bytes32(crate::random()?));
    let cipher = key.map(|key| RowCipher(XChaCha20Poly1305::new(&key.into())));
    let opened = SealedStore::open(inner, cipher).await?;
    opened.map(Rc::new).ok_or_else(|| {
        let meaning = "The key that encrypts these topics is gone. Sign the user out (`signOut`, or `sign_out` in Rust) to start afresh.".to_owned();
        let (code, rule) = ("client/key-not-kept".to_owned(), "STR-064".to_owned());
        Failure { code, remedy: Remedy::FixRequest, rule, meaning }
    })
}
