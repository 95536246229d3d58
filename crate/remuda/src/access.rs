//! Connecting through an access endpoint, which answers a holder key with the stream's details and a grant.

mod find_copies;
mod former;
mod member;
mod resign;
mod sign_out;
mod stored;
mod succession;

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;
use std::future::ready;
use std::pin::pin;
use std::rc::Rc;

use ed25519_dalek::Signer;
use futures_util::future::{select, Either};
use gloo_net::http::{Request, Response};
use remuda_verify::authors::CertificateId;
use remuda_verify::secret::SecretBytes;
use remuda_web::clock::{now_ms, sleep_until};
use remuda_web::dial::{Endpoint, Transport};
use remuda_web::driver::Command;
use remuda_web::network::Pause;
use remuda_web::Notes;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::grant::StreamGrant;
use remuda_wire::{Bytes32, Canonical, Refusal, Remedy, Signature};
use serde_json::{json, Value};
use web_sys::{AbortSignal, Url};

pub(crate) use self::member::Member;
pub use self::sign_out::sign_out;
pub(crate) use self::sign_out::SignOuts;
use self::stored::{DeviceKeys, DEFAULT_USER};
use self::succession::{settle_uncertain, Succession};
use crate::authors::Authors;
use crate::connection::link::Link;
use crate::{
    Addresses, Callback, ChainNodes, Client, Config, Credentials, Failure, Keyring, OwnerFacts, PlainLoopback, Remuda,
    StalePolicy, Storage, VoidPolicy,
};

/// The IndexedDB database that [`connect`] uses.
pub const DATABASE: &str = "remuda-rust";

const TIMEOUT_MS: u32 = 20_000;
/// How often a client that cannot hear its provider asks whether the stream has been replaced.
const CHECK_MS: u64 = 20_000;
/// The starts of the codes that a replaced stream can cause.
const STREAM_FAILURES: [&str; 5] = [
    "provider/stream-",
    "provider/authorization-",
    "provider/encryption-",
    "client/stream-rolled-back",
    "client/grant-not-renewed",
];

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
    /// Fetches a grant for this device's stored key, and connects. A bare origin means its `/access`.
    /// The endpoint must be reachable. If the stream has replaced another, it takes over that one's unsent appends.
    ///
    /// # Errors
    /// `client/access-denied`, `client/access-unreachable`, `client/access-invalid`, `client/stream-deleted`,
    /// `misuse/argument` or a `store/…`.
    pub async fn connect(self, url: &str) -> Result<Remuda, Failure> {
        self.connect_with(url, None).await
    }

    /// As [`Self::connect`], with only this transport. The default prefers a WebSocket, and falls back to long-poll.
    ///
    /// # Errors
    /// Those of [`Self::connect`].
    pub async fn connect_over(self, url: &str, transport: Transport) -> Result<Remuda, Failure> {
        self.connect_with(url, Some(transport)).await
    }

    async fn connect_with(self, url: &str, transport: Option<Transport>) -> Result<Remuda, Failure> {
        let url = access_url(url)?;
        let plain = if url.starts_with("http:") { PlainLoopback::Allow } else { PlainLoopback::Refuse };
        Endpoint::admit(&url, Transport::LongPoll, plain).map_err(|refused| Failure::argument(&refused.to_string()))?;
        let mut sign_outs = SignOuts::listen(match &self.storage {
            Some(Storage::Durable { database, .. }) => database,
            _ => DATABASE,
        })?;
        let source = Rc::new(Source {
            url,
            plain,
            transport,
            keys: DeviceKeys::load(self.storage.as_ref()).await?,
            settings: self,
            latest: RefCell::default(),
            link: RefCell::default(),
            notes: OnceCell::new(),
            saved_lanes: RefCell::default(),
        });
        let answer = source.fetch(&[]).await?;
        let named = user_of(&answer).to_owned();
        source.latest.replace(answer);
        let default = Storage::Durable { database: DATABASE.into(), user: named.clone(), may_adopt: false };
        let storage = source.settings.storage.clone().unwrap_or(default);
        let user = match &storage {
            Storage::Durable { user, .. } => user.clone(),
            Storage::Memory => named,
        };
        // A user who has signed out since the request must not get new data on this device.
        let remuda = match select(pin!(sign_outs.of(&user)), pin!(source.start(storage))).await {
            Either::Left((failure, _)) => return Err(failure),
            Either::Right((started, _)) => started?,
        };
        let link = remuda.link();
        remuda.link().spawn(async move { link.discard(sign_outs.of(&user).await) });
        remuda.link().spawn(source.watch());
        Ok(remuda)
    }
}

pub(crate) struct Source {
    url: String,
    plain: PlainLoopback,
    transport: Option<Transport>,
    settings: Access,
    keys: DeviceKeys,
    /// The latest answer that gave the client a grant.
    latest: RefCell<Value>,
    link: RefCell<Link>,
    /// Empty with [`Storage::Memory`].
    notes: OnceCell<Notes>,
    saved_lanes: RefCell<BTreeSet<Bytes32>>,
}

impl Source {
    pub fn authors(&self) -> Value {
        self.latest.borrow()["authors"].clone()
    }

    /// Opens the application's connection with the first answer.
    async fn start(self: &Rc<Self>, storage: Storage) -> Result<Remuda, Failure> {
        let answer = self.latest.borrow().clone();
        let stream_id = stream_of(&answer)?;
        let authors = Authors::of(self, stream_id, &self.keys.holder)?;
        let mut succession = Succession::default();
        if let Storage::Durable { database, user, .. } = &storage {
            let notes = Notes::open(database, user).await?;
            stored::save_answer(&notes, stream_id, &answer).await?;
            succession = Succession::load(&notes, &answer).await?;
            self.notes.get_or_init(|| notes);
            // Storage under another name can hold the appends of another user.
            if let Some(authors) = authors.as_ref().filter(|_| user == user_of(&answer)) {
                resign::hold_outdated(database, &answer, authors).await?;
            }
        }
        let remuda = self.open(storage).await?;
        self.link.replace(remuda.link());
        if let Storage::Durable { database, user, .. } = remuda.storage() {
            succession.take_over(remuda.client(), authors.as_ref(), database, user).await?;
        }
        let member = Rc::new(Member::new(Rc::clone(self), authors, succession.has_formers()));
        remuda.admit(Rc::clone(&member));
        let client = Rc::clone(remuda.client());
        remuda.link().spawn(async move {
            match settle_uncertain(&member, &client).await {
                Ok(()) => member.is_settling.set(false),
                Err(failure) => member.source.link.borrow().halt(failure),
            }
        });
        Ok(remuda)
    }

    /// Opens a client with the latest answer.
    async fn open(self: &Rc<Self>, storage: Storage) -> Result<Remuda, Failure> {
        let answer = self.latest.borrow().clone();
        let grant: StreamGrant = decode(&answer, "grant")?;
        let provider_key = self.settings.provider_key.map_or_else(|| decode(&answer, "providerKey"), Ok)?;
        let addresses = self.addresses(&answer, self.plain)?.over(self.transport);
        let authority = answer.get("authority").map(|_| decode(&answer, "authority")).transpose()?;
        let holder = self.keys.holder.clone();
        let renewing = Rc::clone(self);
        let config = Config {
            context: grant.context,
            stream_id: grant.stream_id,
            addresses: addresses.pinned(Some(provider_key)).trusting(owner_facts(&answer)?).with_authority(authority),
            credentials: Credentials {
                grant,
                sign: Callback::new(move |digest: Bytes32| ready(Some(Signature(holder.sign(&digest.0).to_bytes())))),
                renew_grant: Some(Callback::new(move |()| Rc::clone(&renewing).renew())),
            },
            storage,
            keyring: answer["dataKeys"].is_array().then(Keyring::default),
            key_stream: None,
            void_appends: VoidPolicy::Resend,
            stale_appends: StalePolicy::Reseal,
        };
        let remuda = Remuda::open(config, class(&answer)).await?;
        add_data_keys(remuda.client(), &answer)?;
        note_facts(remuda.client(), &answer);
        if answer["facts"]["hasPredecessors"] == true {
            let undated_floor = answer["facts"]["undatedFloor"].as_u64().unwrap_or(0);
            remuda.client().commands.send(Command::RequirePredecessors(undated_floor));
        }
        Ok(remuda)
    }

    /// Stores the lanes that the application has named since the last call.
    async fn save_lanes(&self, client: &Client) -> Result<(), Failure> {
        let Some(notes) = self.notes.get() else { return Ok(()) };
        if client.named_lanes.borrow().len() > self.saved_lanes.borrow().len() {
            let new: Vec<_> = client.named_lanes.borrow().difference(&self.saved_lanes.borrow()).copied().collect();
            self.link.borrow().client()?;
            stored::save_lanes(notes, &new).await?;
            self.saved_lanes.borrow_mut().extend(new);
        }
        Ok(())
    }

    /// Requests access, and the certificates of `author_ids`.
    async fn fetch(&self, author_ids: &[CertificateId]) -> Result<Value, Failure> {
        let mut body = self.keys.request.clone();
        if !author_ids.is_empty() {
            body["authorIds"] = author_ids.iter().map(hex::encode).collect();
        }
        let mut request = Request::post(&self.url).header("content-type", "application/json");
        if let Some(token) = &self.settings.token {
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
            410 if reports_deletion(&response).await => Err(stream_deleted()),
            status => Err(unreachable(format!("HTTP {status}"))),
        }
    }

    /// As `fetch`, but it ends the connection if the stream was replaced or deleted.
    async fn fetch_same_stream(&self, author_ids: &[CertificateId]) -> Result<Value, Failure> {
        let end = match self.fetch(author_ids).await {
            Ok(answer) if stream_of(&answer)? != stream_of(&self.latest.borrow())? => stream_changed(),
            Err(failure) if failure == stream_deleted() => failure,
            outcome => return outcome,
        };
        self.link.borrow().halt(end.clone());
        Err(end)
    }

    /// As `fetch_same_stream`, but it outlasts an outage while the connection is open.
    pub async fn fetch_patiently(&self, author_ids: &[CertificateId]) -> Result<Value, Failure> {
        let mut failures = 0;
        loop {
            match self.fetch_same_stream(author_ids).await {
                Err(failure) if failure.remedy == Remedy::Retry => Pause::after(failures).wait().await,
                outcome => return outcome,
            }
            self.link.borrow().client()?;
            failures += 1;
        }
    }

    /// An endpoint that fails says nothing about the stream. It usually fails together with the provider.
    async fn end_of_stream(&self) -> Option<Failure> {
        let failure = self.fetch_same_stream(&[]).await.err()?;
        [stream_changed(), stream_deleted()].contains(&failure).then_some(failure)
    }

    /// A provider that has lost a stream never refuses its grant, so no renewal would find the successor.
    async fn watch(self: Rc<Self>) {
        loop {
            sleep_until(now_ms().saturating_add(CHECK_MS)).await;
            let is_reachable = self.link.borrow().is_reachable();
            if !is_reachable && self.end_of_stream().await.is_some() {
                return;
            }
        }
    }

    pub async fn explain(&self, failure: Failure) -> Failure {
        let may_be_replaced = STREAM_FAILURES.iter().any(|start| failure.code.starts_with(start));
        if may_be_replaced {
            return self.end_of_stream().await.unwrap_or(failure);
        }
        failure
    }

    /// After repeated refusals the engine ends with `client/grant-not-renewed`.
    async fn renew(self: Rc<Self>) -> Option<StreamGrant> {
        let mut answer = self.fetch_patiently(&[]).await.ok()?;
        if user_of(&answer) != user_of(&self.latest.borrow()) {
            return None;
        }
        if !answer["authors"].is_object() {
            answer["authors"] = self.authors();
        }
        let client = self.link.borrow().client().ok()?;
        // No append may be sealed under a key that a successor could not find.
        let has_changed = |path| answer.pointer(path) != self.latest.borrow().pointer(path);
        if let Some(notes) = self.notes.get().filter(|_| has_changed("/dataKeys") || has_changed("/facts/adminKeys")) {
            if let Err(error) = stored::save_answer(notes, client.stream_id, &answer).await {
                self.link.borrow().halt(error.into());
                return None;
            }
        }
        add_data_keys(&client, &answer).ok()?;
        note_facts(&client, &answer);
        let grant = decode(&answer, "grant").ok()?;
        self.latest.replace(answer);
        Some(grant)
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

async fn reports_deletion(response: &Response) -> bool {
    let Ok(body) = response.text().await else { return false };
    serde_json::from_str::<Value>(&body).is_ok_and(|body| body["code"] == "stream-deleted")
}

fn user_of(answer: &Value) -> &str {
    answer["user"].as_str().unwrap_or(DEFAULT_USER)
}

fn stream_of(answer: &Value) -> Result<Bytes32, Failure> {
    Ok(decode::<StreamGrant>(answer, "grant")?.stream_id)
}

fn data_keys(answer: &Value) -> Result<Vec<(u64, SecretBytes)>, Failure> {
    let data_key = |entry| {
        let generation = text(entry, "generation")?.parse().map_err(|_| invalid("generation"))?;
        Ok((generation, SecretBytes::new(decode::<Bytes32>(entry, "key")?.0)))
    };
    answer["dataKeys"].as_array().into_iter().flatten().map(data_key).collect()
}

/// `None` for an answer without data keys.
fn keyring_of(answer: &Value) -> Result<Option<Keyring>, Failure> {
    let mut keyring: Option<Keyring> = None;
    for (generation, key) in data_keys(answer)? {
        keyring.get_or_insert_default().insert(generation, key)?;
    }
    Ok(keyring)
}

fn add_data_keys(client: &Client, answer: &Value) -> Result<(), Failure> {
    data_keys(answer)?.into_iter().try_for_each(|(generation, key)| client.add_data_key(generation, key))
}

fn class(object: &Value) -> DeliveryClass {
    if object["class"] == "fast" {
        DeliveryClass::Fast
    } else {
        DeliveryClass::Standard
    }
}

/// An endpoint on a real chain states no facts.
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

fn stream_changed() -> Failure {
    let meaning = "The access endpoint now names another stream. Connect again; unsent appends move to a successor.";
    Failure::new("client/stream-changed", Remedy::Surface, meaning)
}

fn stream_deleted() -> Failure {
    let meaning = "The stream's owner has deleted it. Nothing more can be sent. Sign out to delete the stored data.";
    Failure::new("client/stream-deleted", Remedy::Surface, meaning)
}

fn unreachable(cause: impl std::fmt::Display) -> Failure {
    let meaning = format!("The access endpoint did not answer ({cause}). Check its URL and the network.");
    Failure::new("client/access-unreachable", Remedy::Retry, &meaning)
}
