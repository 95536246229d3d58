//! The exports of [`remuda::succession`]. `pkg/src/cbqs/held.ts` has the types of their objects.

use js_sys::{Array, Function, Uint8Array};
use remuda::succession::{self, Former, Found, LastMove, Search, Settlement, Signer, Verdict};
use remuda_client::{Failure, Finding};
use remuda_position::outbox::hold::{Action, Decided, HeldEntry};
use remuda_position::outbox::{AppendFailure, OutboxState};
use remuda_verify::authors::CertificateId;
use remuda_verify::redirection::{Predecessor, Redirection};
use remuda_wire::chain::DeliveryClass;
use remuda_wire::{Bytes32, Canonical, Remedy, Signature};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::{JsCast, JsValue};

use crate::client::Client;
use crate::config::whole_ms;
use crate::object::{Builder, ToJs};
use crate::options::{self, bytes, digest, flag, function, member, optional, optional_text, text, texts, unsigned};
use crate::outbox::stored;
use crate::secret::promised;
use crate::thrown::{bad_argument, thrown, thrown_finding};
use crate::{endpoint, to_js};

#[wasm_bindgen(wasm_bindgen_futures = crate::promise)]
impl Client {
    /// Takes two access answers, and returns [`Redirection::signer`]. A malformed statement has no signer.
    #[wasm_bindgen(js_name = redirectionSigner)]
    pub fn redirection_signer(&self, old: &JsValue, now: &JsValue) -> Option<String> {
        let signer = redirection(now)?.signer(&decode(old, "grant")?, redirection(old).as_ref())?;
        Some(signer.to_string())
    }

    /// Takes a `Former`, and returns [`succession::copy_nonce`].
    ///
    /// # Errors
    /// Throws `misuse/argument`.
    #[wasm_bindgen(js_name = copyNonce)]
    pub fn copy_nonce(&self, former: &JsValue, lane: &str) -> Result<Option<String>, JsValue> {
        let predecessors = predecessors(former).unwrap_or_default();
        let nonce = succession::copy_nonce(&predecessors, &id(former, "streamId")?, digest(lane, "lane")?);
        Ok(nonce.map(|it| it.to_string()))
    }

    /// See [`succession::take_over`]. Each of `copied` is a lane's id followed by a message id.
    ///
    /// # Errors
    /// Throws `misuse/argument`, a `decode/…` or a `store/…`.
    #[wasm_bindgen(js_name = takeOverOutbox)]
    pub async fn take_over_outbox(&self, earlier: Uint8Array, given: JsValue, copied: Array) -> Result<usize, JsValue> {
        let earlier = options::object(&earlier.to_vec())?;
        let mut messages = Vec::new();
        for message in copied.iter() {
            let message = message.as_string().unwrap_or_default();
            let (lane, message_id) = message.split_at_checked(64).unwrap_or_default();
            messages.push((digest(lane, "copied")?, digest(message_id, "copied")?));
        }
        stored(succession::take_over(&self.0, &former(&given)?, &earlier, &messages).await)
    }

    /// See [`succession::count_left`].
    ///
    /// # Errors
    /// Throws a `decode/…` or a `store/…`.
    #[wasm_bindgen(js_name = countLeft)]
    pub async fn count_left(&self, earlier: Uint8Array) -> Result<usize, JsValue> {
        stored(succession::count_left(&self.0, &options::object(&earlier.to_vec())?).await)
    }

    /// See [`succession::hold_outdated`]. Call it between [`Client::claim`] and [`Client::run`].
    ///
    /// # Errors
    /// Throws `misuse/argument` or a `store/…`.
    #[wasm_bindgen(js_name = holdOutdated)]
    pub async fn hold_outdated(&self, certificate: JsValue) -> Result<bool, JsValue> {
        stored(succession::hold_outdated(&self.0, &endpoint::certificate(&certificate)?).await)
    }

    /// Takes a `Settlement` whose `author` has a function `sign`, and resolves to a `Decided`.
    ///
    /// # Errors
    /// Throws `misuse/argument`, `encryption/no-key`, `client/key-not-kept` or a `store/…`.
    #[wasm_bindgen(js_name = decideHeld)]
    pub async fn decide_held(&self, given: JsValue) -> Result<JsValue, JsValue> {
        let mut formers = Vec::new();
        for it in list(&given, "formers").unwrap_or_default().iter() {
            formers.push(former(&it)?);
        }
        let mut verdicts = Vec::new();
        for it in list(&given, "verdicts").unwrap_or_default().iter() {
            verdicts.push((unsigned(&it, "entry")?, id(&it, "messageId")?, verdict(&it)?));
        }
        let verdict_on = |HeldEntry { entry, .. }: &HeldEntry| {
            let (number, message_id, verdict) = verdicts.get(verdicts.partition_point(|it| it.0 < entry.number))?;
            (*number == entry.number && *message_id == entry.request.client_message_id).then_some(*verdict)
        };
        let signer = optional(&given, "author").as_ref().map(WebSigner::new).transpose()?;
        let settlement = Settlement { formers: &formers, signer, has_all_keys: flag(&given, "hasAllKeys") };
        let decided = succession::settle(&self.0, &settlement, &verdict_on).await;
        Ok(decided_object(&decided.map_err(|failure| thrown(&failure))?))
    }

    /// Takes a `CopySearch`, and resolves to `{ entry, found }` for each uncertain entry. Call it in the leader.
    ///
    /// # Errors
    /// Throws `misuse/argument`, `client/closed` or a `store/…`.
    #[wasm_bindgen(js_name = findCopies)]
    pub async fn find_copies(&self, given: JsValue, report: Function) -> Result<Array, JsValue> {
        let time = |name| member(&given, name).as_f64().map_or(0, whole_ms);
        let search = Search {
            lane_id: id(&given, "lane")?,
            class: if text(&given, "class")? == "fast" { DeliveryClass::Fast } else { DeliveryClass::Standard },
            last_move: LastMove {
                issued_at_ms: time("issuedAtMs"),
                has_floor: flag(&given, "hasFloor"),
                former_expired_before_ms: time("formerExpiredBeforeMs"),
                former_now_ms: time("formerNowMs"),
            },
            // A report that fails has nowhere else to go.
            report: &|finding: &Finding| drop(report.call1(&JsValue::UNDEFINED, &thrown_finding(finding))),
        };
        let results = Array::new();
        for (number, found) in succession::find_copies(&self.0, &search).await.map_err(|failure| thrown(&failure))? {
            results.push(&Builder::new().with("entry", &number).with("found", &found.to_bytes()[..]).build());
        }
        Ok(results)
    }
}

/// A key of WebCrypto.
struct WebSigner {
    certificate_id: CertificateId,
    sign: Function,
}

impl WebSigner {
    fn new(author: &JsValue) -> Result<Self, JsValue> {
        let certificate_id = hex::decode(text(author, "certificateId")?).unwrap_or_default();
        Ok(Self { certificate_id: options::fixed(&certificate_id, "certificateId")?, sign: function(author, "sign")? })
    }
}

impl Signer for WebSigner {
    fn certificate_id(&self) -> CertificateId {
        self.certificate_id
    }

    async fn sign(&self, message: &[u8]) -> Result<Signature, Failure> {
        let signature = promised(&self.sign, &message.to_js()).await.and_then(|it| it.to_vec().try_into().ok());
        let meaning = "The device's key did not sign a held append. Reload the page, or sign out.";
        signature.map(Signature).ok_or_else(|| Failure::new("client/key-not-kept", Remedy::Surface, meaning))
    }
}

fn former(given: &JsValue) -> Result<Former, JsValue> {
    let keyring = options::keyring(&member(given, "dataKeys"))?;
    let names = texts(given, "laneNames")?;
    let lane_nonces: Vec<_> = names.iter().filter_map(|name| remuda::digest_of_name(name)).collect();
    let predecessors = predecessors(given).unwrap_or_default();
    let mut former =
        Former::new(id(given, "streamId")?, keyring, flag(given, "hasAuthors"), &lane_nonces, predecessors);
    former.changed_lanes = names.iter().filter_map(|name| remuda::parse_id(name)).collect();
    Ok(former)
}

fn verdict(given: &JsValue) -> Result<Verdict, JsValue> {
    let action = match optional_text(given, "action")?.as_deref() {
        None => None,
        Some("keep") => Some(Action::Keep),
        Some("release") => Some(Action::Release),
        Some("set-aside") => Some(Action::SetAside),
        Some("discard") => Some(Action::Discard),
        Some(_) => return Err(bad_argument("`action` must be keep, release, set-aside or discard")),
    };
    let found = optional(given, "found").map(|_| options::object::<Found>(&bytes(given, "found")?)).transpose()?;
    Ok(Verdict { action, found })
}

fn decided_object(decided: &Decided) -> JsValue {
    let Failure { code, remedy, rule, meaning } = Failure::withdrawn_append();
    let withdrawn = OutboxState::Failed(AppendFailure::new(&code, remedy, &rule, &meaning));
    let ended = decided.released.iter().filter(|entry| entry.state.is_ended()).map(|entry| (entry, &entry.state));
    let events = Array::new();
    for (entry, state) in ended.chain(decided.discarded.iter().map(|entry| (entry, &withdrawn))) {
        let event = Builder::new().with("type", "append");
        events.push(&to_js::append_members(event, entry.number, entry.request.client_message_id, state).build());
    }
    Builder::new().with("hasChanged", &decided.has_changed).with_value("events", &events).build()
}

fn redirection(answer: &JsValue) -> Option<Redirection> {
    let given = optional(answer, "redirection")?;
    let mut signatures = Vec::new();
    for it in list(&given, "signatures")?.iter() {
        signatures.push((decode(&it, "adminKey")?, decode(&it, "signature")?));
    }
    Some(Redirection {
        context: member(answer, "context").as_string()?,
        stream_id: decode(answer, "streamId")?,
        issued_at_ms: whole_ms(member(&given, "issuedAtMs").as_f64()?),
        predecessors: predecessors(&given)?,
        signatures,
    })
}

fn predecessors(parent: &JsValue) -> Option<Vec<Predecessor>> {
    let mut predecessors = Vec::new();
    for it in list(parent, "predecessors")?.iter() {
        let stream_id = decode(&it, "streamId")?;
        predecessors.push(Predecessor { stream_id, is_copied_by_id: flag(&it, "isCopiedById") });
    }
    Some(predecessors)
}

fn list(parent: &JsValue, name: &str) -> Option<Array> {
    member(parent, name).dyn_into().ok()
}

fn id(parent: &JsValue, name: &str) -> Result<Bytes32, JsValue> {
    digest(&text(parent, name)?, name)
}

fn decode<T: Canonical>(parent: &JsValue, name: &str) -> Option<T> {
    T::from_bytes(&hex::decode(member(parent, name).as_string()?).ok()?).ok()
}
