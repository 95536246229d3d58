//! Converts JavaScript options and functions to the typed client's settings.

use std::future::Future;

use js_sys::{Array, Function, Uint8Array};
use remuda::{Addresses, Callback, ChainNodes, Config, Credentials, KeyBatch, KeyStream, KeyTail, Signer, Storage};
use remuda_client::{ChainAnswer, ChainReadError, OwnerFacts, StalePolicy, VoidPolicy};
use remuda_session::{Transport, TransportError};
use remuda_wasm_js::source::{dialable, plain};
use remuda_wire::chain::DeliveryClass;
use remuda_wire::context::FinalizedView;
use remuda_wire::grant::StreamGrant;
use remuda_wire::key::HpkePublicKey;
use remuda_wire::{Bytes32, Canonical, Signature};
use wasm_bindgen::{JsCast, JsValue};
use zeroize::Zeroizing;

use crate::object::{Builder, ToJs};
use crate::options::{
    bytes, data_key, digest, fixed, flag, function, keyring, member, object, optional, optional_count,
    optional_function, optional_text, text, texts, unprefixed, unsigned,
};
use crate::secret::{promised, promised_secret, promised_secrets};
use crate::thrown::bad_argument;

pub fn config(options: &JsValue) -> Result<Config, JsValue> {
    let context = hex::decode(unprefixed(&text(options, "context")?));
    let sign = signer(options)?;
    Ok(Config {
        context: object(&context.map_err(|_| bad_argument("`context` must be hexadecimal"))?)?,
        stream_id: digest(&text(options, "streamId")?, "streamId")?,
        credentials: credentials(options, sign.clone())?,
        addresses: addresses(options)?,
        storage: match text(options, "storage")?.as_str() {
            "durable" => Storage::Durable {
                database: text(options, "database")?,
                user: text(options, "user")?,
                may_adopt: flag(options, "mayAdopt"),
            },
            "memory" => Storage::Memory,
            _ => return Err(bad_argument("`storage` must be \"durable\" or \"memory\"")),
        },
        key_stream: optional(options, "members").map(|members| key_stream(&members, sign)).transpose()?,
        keyring: keyring(&member(options, "dataKeys"))?,
        stale_appends: if flag(options, "reseals") { StalePolicy::Reseal } else { StalePolicy::Fail },
        void_appends: if flag(options, "returnsVoid") { VoidPolicy::Return } else { VoidPolicy::Resend },
    })
}

/// `{ generation, recipients, dataKey, sign, after }`.
pub fn key_batch(options: &JsValue) -> Result<(KeyBatch, Option<KeyTail>), JsValue> {
    let wrong = |_| bad_argument("`recipients` must be a list of 32-byte public keys");
    let recipient = |key: JsValue| member_key(&key.dyn_into::<Uint8Array>().map_err(wrong)?.to_vec(), "recipients");
    let recipients = |of: &JsValue| -> Result<Vec<_>, JsValue> {
        member(of, "recipients").dyn_into::<Array>().map_err(wrong)?.iter().map(recipient).collect()
    };
    let after = |after: JsValue| -> Result<_, JsValue> {
        Ok((Bytes32(fixed(&bytes(&after, "digest")?, "digest")?), recipients(&after)?))
    };
    let key = member(options, "dataKey").dyn_into().map_err(|_| bad_argument("`dataKey` must be a Uint8Array"))?;
    let batch = KeyBatch {
        generation: unsigned(options, "generation")?,
        recipients: recipients(options)?,
        data_key: data_key(&key)?,
        sign: signer(options)?,
    };
    Ok((batch, optional(options, "after").map(after).transpose()?))
}

fn member_key(key: &[u8], name: &str) -> Result<HpkePublicKey, JsValue> {
    Ok(HpkePublicKey(Bytes32(fixed(key, name)?)))
}

fn callback<A, F: Future + 'static>(
    function: Function,
    call: impl Fn(Function, A) -> F + 'static,
) -> Callback<A, F::Output> {
    Callback::new(move |argument| call(function.clone(), argument))
}

fn signer(options: &JsValue) -> Result<Signer, JsValue> {
    Ok(callback(function(options, "sign")?, async |sign, digest: Bytes32| {
        promised(&sign, &digest.0[..].to_js()).await?.to_vec().try_into().ok().map(Signature)
    }))
}

fn credentials(options: &JsValue, sign: Signer) -> Result<Credentials, JsValue> {
    let renew_grant = optional_function(options, "renewGrant")?.map(|renew| {
        callback(renew, async |renew, ()| {
            StreamGrant::from_bytes(&promised(&renew, &JsValue::UNDEFINED).await?.to_vec()).ok()
        })
    });
    Ok(Credentials { grant: object(&bytes(options, "grant")?)?, sign, renew_grant })
}

fn key_stream(options: &JsValue, sign: Signer) -> Result<KeyStream, JsValue> {
    Ok(KeyStream {
        member: member_key(&bytes(options, "publicKey")?, "publicKey")?,
        credentials: credentials(options, sign)?,
        agree: callback(function(options, "agree")?, async |agree, key: Bytes32| {
            promised_secret(&agree, &key.0[..].to_js()).await
        }),
        load: callback(function(options, "load")?, async |load, ()| promised_secrets(&load).await),
        keep: callback(function(options, "keep")?, async |keep, state: Zeroizing<Vec<u8>>| {
            promised(&keep, &state[..].to_js()).await;
        }),
    })
}

fn addresses(options: &JsValue) -> Result<Addresses, JsValue> {
    let nodes = texts(options, "nodes")?.into_iter().map(|node| dialable(node, "node", Transport::LongPoll, options));
    let nodes = nodes.collect::<Result<_, _>>()?;
    let nodes = match optional_function(options, "readChain")? {
        Some(read) => ChainNodes::custom(callback(read, read_chain)),
        None => ChainNodes::new(nodes, optional_count(options, "quorum")?).ok_or_else(|| {
            bad_argument("Pass at least one `node`. `quorum` must be more than half of the nodes, and at most all.")
        })?,
    };
    let facts = optional(options, "facts");
    let addresses = Addresses::new(nodes, texts(options, "endpoints")?, plain(options))
        .map_err(|refused| bad_argument(&format!("`endpoint` cannot be used: {refused}")))?
        .over(transport(options)?)
        .reading_early(flag(options, "readsEarly"))
        .with_device_ahead(facts.as_ref().and_then(|it| member(it, "deviceAheadMs").as_f64()).map_or(0, whole_ms))
        .with_authority(optional_text(options, "authority")?.map(|key| digest(&key, "authority")).transpose()?)
        .trusting(facts.as_ref().map(owner_facts).transpose()?);
    Ok(addresses.pinned(optional_text(options, "providerKey")?.map(|key| digest(&key, "providerKey")).transpose()?))
}

fn transport(options: &JsValue) -> Result<Option<Transport>, JsValue> {
    match optional_text(options, "transport")?.as_deref() {
        None => Ok(None),
        Some("long-poll") => Ok(Some(Transport::LongPoll)),
        Some("web-socket") => Ok(Some(Transport::WebSocket)),
        Some(_) => Err(bad_argument("`transport` must be \"long-poll\" or \"web-socket\"")),
    }
}

/// Applies the options that [`Config`] lacks.
pub fn configure(client: &remuda::Client, options: &JsValue) {
    if optional(options, "members").is_some_and(|keys| flag(&keys, "onlyPublishes")) {
        client.skip_key_batches();
    }
    if let Some(facts) = optional(options, "facts") {
        note_expiry(client, &facts);
    }
}

/// Passes on the owner's facts about expired records.
pub fn note_expiry(client: &remuda::Client, facts: &JsValue) {
    let number = |name| member(facts, name).as_f64().map(whole_ms);
    let point = |name| member(facts, name).as_string();
    client.note_expiry(number("expiredBeforeMs"), point("acceptedFloor").as_deref(), point("retainedFrom").as_deref());
    if member(facts, "hasPredecessors").is_truthy() {
        client.commands.send(remuda::Command::RequirePredecessors(number("undatedFloor").unwrap_or(0)));
    }
}

/// A time of JavaScript. A negative one is zero.
#[allow(clippy::as_conversions, reason = "the cast saturates")]
pub(crate) fn whole_ms(time_ms: f64) -> u64 {
    time_ms as u64
}

fn owner_facts(facts: &JsValue) -> Result<OwnerFacts, JsValue> {
    let admin_keys = || texts(facts, "adminKeys")?.iter().map(|key| digest(key, "adminKeys")).collect();
    Ok(OwnerFacts {
        provider_key: digest(&text(facts, "providerKey")?, "providerKey")?,
        delivery_class: if text(facts, "class")? == "fast" { DeliveryClass::Fast } else { DeliveryClass::Standard },
        rotation_key: optional_text(facts, "rotationKey")?.map(|key| digest(&key, "rotationKey")).transpose()?,
        admin_keys: optional(facts, "adminKeys").map(|_| admin_keys()).transpose()?,
    })
}

/// The package bounds the answer, reports what the function throws, and passes no bytes for a pruned block.
async fn read_chain(read: Function, (stream_id, view): (Bytes32, Option<FinalizedView>)) -> ChainAnswer {
    let block = view.map(|view| Builder::new().with("height", &view.height).with("hash", &view.block_hash).build());
    match promised(&read, &Builder::new().with("streamId", &stream_id).with("block", &block).build()).await {
        Some(bytes) if bytes.length() == 0 => Err(ChainReadError::Gone),
        Some(bytes) => Ok(bytes.to_vec()),
        None => Err(ChainReadError::Transport(TransportError::Other)),
    }
}
