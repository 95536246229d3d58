//! A secret at rest: AES-GCM under a WebCrypto key that no script can export.
//!
//! Each secret has a key of its own, in the same row. No sign-out or other tab can then separate the two.

use js_sys::{Array, Object, Reflect, Uint8Array};
use remuda_position::StoreError;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::{JsCast, JsValue};

use crate::clock::random_bytes;
use crate::script::member;

const ALGORITHM: &str = "AES-GCM";
const KEY_BITS: u32 = 256;
const IV_BYTES: usize = 12;

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(catch, js_namespace = ["crypto", "subtle"], js_name = generateKey)]
    async fn generate_key(algorithm: &JsValue, is_extractable: bool, usages: &Array) -> Result<JsValue, JsValue>;

    #[wasm_bindgen(catch, js_namespace = ["crypto", "subtle"])]
    async fn encrypt(algorithm: &JsValue, key: &JsValue, data: &JsValue) -> Result<JsValue, JsValue>;

    #[wasm_bindgen(catch, js_namespace = ["crypto", "subtle"])]
    async fn decrypt(algorithm: &JsValue, key: &JsValue, data: &JsValue) -> Result<JsValue, JsValue>;
}

/// Returns the row `{ key, iv, sealed }`. A page without WebCrypto gets [`StoreError::Unavailable`].
pub async fn wrap(secret: &[u8]) -> Result<JsValue, StoreError> {
    let usages = Array::of2(&"encrypt".into(), &"decrypt".into());
    let kind = object(&[("name", ALGORITHM.into()), ("length", KEY_BITS.into())])?;
    let key = generate_key(&kind, false, &usages).await.map_err(|_| StoreError::Unavailable)?;
    let iv = random_bytes::<IV_BYTES>().map_err(|_| StoreError::Unavailable)?;
    let iv = JsValue::from(Uint8Array::from(iv.as_slice()));
    let plaintext = Uint8Array::from(secret);
    let sealed = encrypt(&parameters(&iv)?, &key, &plaintext).await;
    erase(&plaintext);
    let sealed = Uint8Array::new(&sealed.map_err(|_| StoreError::Unavailable)?);
    object(&[("key", key), ("iv", iv), ("sealed", sealed.into())])
}

/// Opens a row of [`wrap`], or a clear one.
pub async fn unwrap(row: &JsValue) -> Result<Vec<u8>, StoreError> {
    if let Some(secret) = clear(row) {
        return Ok(secret);
    }
    let opened = decrypt(&parameters(&member(row, "iv"))?, &member(row, "key"), &member(row, "sealed")).await;
    let plaintext = Uint8Array::new(&opened.map_err(|_| StoreError::Corrupt)?);
    let secret = plaintext.to_vec();
    erase(&plaintext);
    Ok(secret)
}

/// The bytes of a row that release 0.7.0 has stored unencrypted.
pub fn clear(row: &JsValue) -> Option<Vec<u8>> {
    row.dyn_ref().map(Uint8Array::to_vec)
}

/// Bytes that differ between any two versions of a row.
pub fn identity(row: &JsValue) -> Option<Vec<u8>> {
    clear(row).or_else(|| clear(&member(row, "sealed")))
}

/// Some browsers accept a `CryptoKey`, and then read it back as null.
pub fn has_key(row: &JsValue) -> bool {
    member(row, "key").is_object()
}

fn parameters(iv: &JsValue) -> Result<JsValue, StoreError> {
    object(&[("name", ALGORITHM.into()), ("iv", iv.clone())])
}

fn object(members: &[(&str, JsValue)]) -> Result<JsValue, StoreError> {
    let object = Object::new();
    for (name, value) in members {
        Reflect::set(&object, &JsValue::from_str(name), value).map_err(|_| StoreError::Unavailable)?;
    }
    Ok(object.into())
}

fn erase(bytes: &Uint8Array) {
    bytes.fill(0, 0, bytes.length());
}
