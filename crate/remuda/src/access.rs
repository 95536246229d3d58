//! Connecting through an access endpoint, which answers a holder key with the stream's details and a grant.

use std::cell::RefCell;
use std::future::ready;
use std::rc::{Rc, Weak};

use ed25519_dalek::{Signer, SigningKey};
use gloo_net::http::Request;
use remuda_verify::authors::CertificateId;
use remuda_verify::hpke;
use remuda_verify::secret::SecretBytes;
use remuda_web::clock::now_ms;
use remuda_web::dial::{Endpoint, Transport};
use remuda_web::driver::Command;
use remuda_web::network::Pause;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::grant::StreamGrant;
use remuda_wire::{Bytes32, Canonical, Refusal, Remedy, Signature};
use serde_json::{json, Value};
use web_sys::{AbortSignal, Url};

use crate::authors::Authors;
use crate::{
    closed, random, Addresses, Callback, ChainNodes, Client, Config, Credentials, Failure, Keyring, OwnerFacts,
    PlainLoopback, Remuda, StalePolicy, Storage, VoidPolicy,
};

const TIMEOUT_MS: u32 = 20_000;

/// Connects with the default [`Access`] settings.
///
/// # Errors
/// Those of [`Access::connect`].
pub async fn connect(url: &str) -> Result<Remuda, Failure> {
    Access::default().connect(url).await
}

/// Settings for connecting through an access endpoint. The page's own cookies are always sent to its own origin.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// Returns the bearer token for each request.
    pub token: Option<Callback<(), String>>,
    /// Defaults to the database `remuda-rust`, and the user that the endpoint names.
    pub storage: Option<Storage>,
    /// Defaults to the key that the endpoint names.
    pub provider_key: Option<Bytes32>,
}

impl Access {
    /// Makes a holder key, fetches a grant and connects. A bare origin means its `/access`. The endpoint must be reachable.
    ///
    /// # Errors
    /// `client/access-denied`, `client/access-unreachable`, `client/access-invalid`, `misuse/argument` or a `store/…`.
    pub async fn connect(self, url: &str) -> Result<Remuda, Failure> {
        let url = access_url(url)?;
        let plain = if url.starts_with("http:") { PlainLoopback::Allow } else { PlainLoopback::Refuse };
        Endpoint::admit(&url, Transport::LongPoll, plain).map_err(|refused| Failure::argument(&refused.to_string()))?;
        let holder = SigningKey::from_bytes(&random()?);
        // Data keys come with each answer, so the member key is never used to open an envelope.
        let member = hpke::public_key(&SecretBytes::new(random()?));
        let keys = json!({ "holderKey": hex::encode(holder.verifying_key()), "memberKey": member.to_string(), "envelopes": false });
        let source =
            Rc::new(Source { url, token: self.token, keys, authors: RefCell::default(), client: RefCell::default() });
        let answer = source.fetch(&[]).await?;
        source.authors.replace(answer["authors"].clone());
        let grant: StreamGrant = decode(&answer, "grant")?;
        let authors = Authors::of(&source, grant.stream_id, &holder)?;
        let provider_key = self.provider_key.map_or_else(|| decode(&answer, "providerKey"), Ok)?;
        let (renewing, user) = (Rc::clone(&source), answer["user"].as_str().unwrap_or("default").to_owned());
        let durable = Storage::Durable { database: "remuda-rust".into(), user: user.clone(), may_adopt: false };
        let config = Config {
            context: grant.context,
            stream_id: grant.stream_id,
            addresses: source.addresses(&answer, plain)?.pinned(Some(provider_key)).trusting(owner_facts(&answer)?),
            credentials: Credentials {
                grant,
                sign: Callback::new(move |digest: Bytes32| ready(Some(Signature(holder.sign(&digest.0).to_bytes())))),
                renew_grant: Some(Callback::new(move |()| Rc::clone(&renewing).renew(user.clone()))),
            },
            storage: self.storage.unwrap_or(durable),
            keyring: answer["dataKeys"].is_array().then(Keyring::default),
            key_stream: None,
            void_appends: VoidPolicy::Resend,
            stale_appends: StalePolicy::Reseal,
        };
        let remuda = Remuda::open(config, class(&answer)).await?;
        authors.into_iter().for_each(|authors| remuda.use_authors(authors));
        source.client.replace(Rc::downgrade(remuda.client()));
        source.add_data_keys(&answer)?;
        note_facts(remuda.client(), &answer);
        if answer["facts"]["hasPredecessors"] == true {
            let undated_floor = answer["facts"]["undatedFloor"].as_u64().unwrap_or(0);
            remuda.client().commands.send(Command::RequirePredecessors(undated_floor));
        }
        Ok(remuda)
    }
}

pub(crate) struct Source {
    url: String,
    token: Option<Callback<(), String>>,
    keys: Value,
    /// The `authors` of the latest answer that gave the client a grant.
    authors: RefCell<Value>,
    client: RefCell<Weak<Client>>,
}

impl Source {
    pub fn authors(&self) -> Value {
        self.authors.borrow().clone()
    }

    /// Requests access, and the certificates of `author_ids`.
    async fn fetch(&self, author_ids: &[CertificateId]) -> Result<Value, Failure> {
        let mut body = self.keys.clone();
        if !author_ids.is_empty() {
            body["authorIds"] = author_ids.iter().map(hex::encode).collect();
        }
        let mut request = Request::post(&self.url).header("content-type", "application/json");
        if let Some(token) = &self.token {
            let token = token.call(()).await;
            if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
                return Err(Failure::argument("`token` must be printable ASCII without spaces."));
            }
            request = request.header("authorization", &format!("Bearer {token}"));
        }
        let request = request.abort_signal(Some(&AbortSignal::timeout_with_u32(TIMEOUT_MS)));
        let response = request.body(body.to_string()).map_err(unreachable)?.send().await.map_err(unreachable)?;
        let is_json = response.headers().get("content-type").is_some_and(|it| it.contains("json"));
        match response.status() {
            ..=499 if response.redirected() && !is_json => Err(Failure::new(
                "client/access-denied",
                Remedy::Surface,
                "The access endpoint redirects, probably to a sign-in page. Sign in, and let it answer 401 instead.",
            )),
            200 => serde_json::from_str(&response.text().await.map_err(unreachable)?).map_err(unreachable),
            401 | 403 => Err(Failure::new(
                "client/access-denied",
                Remedy::Surface,
                "The access endpoint refused this user. Sign in, or ask for access.",
            )),
            status => Err(unreachable(format!("HTTP {status}"))),
        }
    }

    /// As `fetch`, but it outlasts an outage.
    pub async fn fetch_patiently(&self, author_ids: &[CertificateId]) -> Result<Value, Failure> {
        for failures in (0..).take_while(|_| self.client.borrow().strong_count() > 0) {
            match self.fetch(author_ids).await {
                Err(failure) if failure.remedy == Remedy::Retry => Pause::after(failures).wait().await,
                outcome => return outcome,
            }
        }
        Err(closed())
    }

    /// After repeated refusals the engine ends with `client/grant-not-renewed`.
    async fn renew(self: Rc<Self>, user: String) -> Option<StreamGrant> {
        let answer =
            self.fetch_patiently(&[]).await.ok().filter(|it| it["user"].as_str().unwrap_or("default") == user)?;
        self.add_data_keys(&answer).ok()?;
        note_facts(&*self.client.borrow().upgrade()?, &answer);
        if answer["authors"].is_object() {
            self.authors.replace(answer["authors"].clone());
        }
        decode(&answer, "grant").ok()
    }

    fn add_data_keys(&self, answer: &Value) -> Result<(), Failure> {
        let client = self.client.borrow().upgrade().ok_or_else(closed)?;
        answer["dataKeys"].as_array().into_iter().flatten().try_for_each(|entry| {
            let generation = text(entry, "generation")?.parse().map_err(|_| invalid("generation"))?;
            client.add_data_key(generation, SecretBytes::new(decode::<Bytes32>(entry, "key")?.0))
        })
    }

    fn addresses(&self, answer: &Value, plain: PlainLoopback) -> Result<Addresses, Failure> {
        let resolve = |name: &str| -> Result<String, Failure> {
            let url = Url::new_with_base(text(answer, name)?, &self.url).map_err(|_| invalid(name))?.href();
            Endpoint::admit(&url, Transport::LongPoll, plain).map_err(|_| invalid(name))?;
            Ok(url)
        };
        let nodes = ChainNodes::new(vec![resolve("node")?], None).ok_or_else(|| invalid("node"))?;
        let mut endpoints = Vec::new();
        if plain == PlainLoopback::Allow && answer["endpoint"].is_string() {
            let endpoint = resolve("endpoint")?;
            endpoints = vec![endpoint.replacen("http", "ws", 1), endpoint];
        }
        Ok(Addresses::new(nodes, endpoints, plain).map_err(|_| invalid("endpoint"))?.reading_early(true))
    }
}

fn access_url(given: &str) -> Result<String, Failure> {
    // A request resolves a relative URL against the page.
    let url = web_sys::Request::new_with_str(given).and_then(|request| Url::new(&request.url()));
    let url = url.map_err(|_| Failure::argument("`url` must be the URL of an access endpoint."))?;
    if url.pathname() == "/" {
        url.set_pathname("/access");
    }
    Ok(url.href())
}

fn class(object: &Value) -> DeliveryClass {
    if object["class"] == "fast" {
        DeliveryClass::Fast
    } else {
        DeliveryClass::Standard
    }
}

/// An endpoint of a release before 0.4.0 states no facts.
fn note_facts(client: &Client, answer: &Value) {
    let facts = &answer["facts"];
    client.note_expiry(
        facts["expiredBeforeMs"].as_u64(),
        facts["acceptedFloor"].as_str(),
        facts["retainedFrom"].as_str(),
    );
    client.owner_offset_ms.set(facts["nowMs"].as_i64().map(|owner_ms| owner_ms.saturating_sub_unsigned(now_ms())));
}

fn owner_facts(answer: &Value) -> Result<Option<OwnerFacts>, Failure> {
    let Some(facts) = answer.get("facts") else { return Ok(None) };
    let key = |key: &Value| decode(&json!({ "adminKeys": key }), "adminKeys");
    Ok(Some(OwnerFacts {
        provider_key: decode(facts, "providerKey")?,
        delivery_class: class(facts),
        rotation_key: facts["rotationKey"].as_str().map(|_| decode(facts, "rotationKey")).transpose()?,
        admin_keys: facts["adminKeys"].as_array().map(|keys| keys.iter().map(key).collect()).transpose()?,
    }))
}

pub(crate) fn text<'a>(answer: &'a Value, name: &str) -> Result<&'a str, Failure> {
    answer[name].as_str().ok_or_else(|| invalid(name))
}

pub(crate) fn decode<T: Canonical>(answer: &Value, name: &str) -> Result<T, Failure> {
    let bytes = hex::decode(text(answer, name)?).map_err(|_| invalid(name))?;
    T::from_bytes(&bytes).map_err(|error| Failure::from(Refusal::from(error)).with_version(bytes.first().copied()))
}

pub(crate) fn invalid(name: &str) -> Failure {
    let meaning = format!("The access endpoint's answer has no valid `{name}`. Check its URL.");
    Failure::new("client/access-invalid", Remedy::FixRequest, &meaning)
}

fn unreachable(cause: impl std::fmt::Display) -> Failure {
    let meaning = format!("The access endpoint did not answer ({cause}). Check its URL and the network.");
    Failure::new("client/access-unreachable", Remedy::Retry, &meaning)
}
