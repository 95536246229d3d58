//! The database of topics, encrypted with the key that JavaScript unwraps.

use std::rc::Rc;

use chacha20poly1305::aead::{Aead, KeyInit, Payload};
use chacha20poly1305::XChaCha20Poly1305;
use js_sys::{Promise, Uint8Array};
use remuda_client::Failure;
use remuda_position::topic::recent::CachingStore;
use remuda_position::topic::sealed::{Cipher, SealedStore};
use remuda_wasm_js::options::{fixed, function, optional};
use remuda_wasm_js::source::store;
use remuda_wasm_js::thrown::{bad_argument, store_error, thrown};
use remuda_web::clock::random_bytes;
use remuda_web::OrderedStore;
use remuda_wire::{Bytes32, Remedy};
use wasm_bindgen::JsValue;
use wasm_bindgen_futures::JsFuture;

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

/// Opens the database. The option `storageKey` is a function that resolves to 32 bytes, or to null for no encryption.
pub async fn open(options: &JsValue) -> Result<Store, JsValue> {
    let writer = Bytes32(random_bytes().map_err(|error| bad_argument(&error.to_string()))?);
    let inner = CachingStore::new(store(options).await?, writer);
    let mut cipher = None;
    if optional(options, "storageKey").is_some() {
        let key =
            JsFuture::from(Promise::resolve(&function(options, "storageKey")?.call0(&JsValue::UNDEFINED)?)).await?;
        if !key.is_null() {
            let key = fixed::<32>(&Uint8Array::new(&key).to_vec(), "storageKey")?;
            cipher = Some(RowCipher(XChaCha20Poly1305::new(&key.into())));
        }
    }
    let opened = SealedStore::open(inner, cipher).await.map_err(|error| store_error(&error))?;
    opened.map(Rc::new).ok_or_else(|| {
        let meaning = "The key that encrypts these topics is gone. Call `signOut(user)` to start afresh.".to_owned();
        let (code, rule) = ("client/key-not-kept".to_owned(), "STR-064".to_owned());
        thrown(&Failure { code, remedy: Remedy::FixRequest, rule, meaning })
    })
}
