//! One request to an access endpoint.

use std::cell::{Cell, RefCell};
use std::pin::pin;

use futures_util::future::{select, Either};
use remuda_web::clock::{date_ms, now_ms, sleep_until};
use remuda_web::fetch::{post_to_site, ExchangeLimits, HttpFault, SiteAnswer};
use serde_json::{json, Value};
use web_sys::Url;

use super::answer::{decode, Answer};
use super::device_keys::DeviceKeys;
use super::refused::{self, Refused};
use super::rules::{admit, classify, Admission, Kind, Redirect, Reply};
use super::sign_in::Token;
use crate::membership::{Input, Purpose};
use crate::{Callback, Failure};

pub const TIMEOUT_MS: u64 = Purpose::Renewal.timeout_ms();
/// A certificate lists every lane that its device could ever write. This is above 64 of them with 16,384 lanes each.
const MAX_ANSWER_BYTES: usize = 64 << 20;
/// A longer `Retry-After` is shortened to this.
const MAX_PAUSE_MS: u64 = 3_600_000;
const LIMITS: ExchangeLimits = ExchangeLimits { max_body_bytes: MAX_ANSWER_BYTES, timeout_ms: TIMEOUT_MS };

/// An access endpoint, and this device's keys and token for it.
pub struct Route {
    pub url: Url,
    pub keys: DeviceKeys,
    token: Option<Callback<(), String>>,
    /// The token of the latest request.
    sent_token: RefCell<Option<Token>>,
    /// The end of the pause that the endpoint has asked for.
    retry_at_ms: Cell<u64>,
    /// Whether the user has started the client or has written, and the endpoint has not heard of it yet.
    is_active: Cell<bool>,
}

/// The body of a reply that is no refusal, and the token that obtained it.
struct Accepted {
    body: Value,
    token: Option<Token>,
}

impl Route {
    pub fn new(url: Url, keys: DeviceKeys, token: Option<Callback<(), String>>) -> Self {
        Self { url, keys, token, sent_token: RefCell::default(), retry_at_ms: Cell::new(0), is_active: Cell::new(true) }
    }

    /// Each request tells of the user's activity, until one reaches `authorize`.
    pub fn note_activity(&self) {
        self.is_active.set(true);
    }

    pub fn uses_token(&self) -> bool {
        self.token.is_some()
    }

    pub fn sent_token(&self) -> Option<Token> {
        self.sent_token.borrow().clone()
    }

    pub fn retry_at_ms(&self) -> u64 {
        self.retry_at_ms.get()
    }

    /// Asks for an answer, with one `extra` field in the request. `stored` is the endpoint's last answer.
    /// If the answer has fewer rights, it first has the endpoint revoke the stored grant.
    pub async fn ask(
        &self,
        stored: Option<&Answer>,
        is_renewal: bool,
        extra: Option<(&str, Value)>,
        timeout_ms: u64,
    ) -> Result<Answer, Refused> {
        let mut fields = self.keys.request.clone();
        if let Some((name, value)) = extra {
            fields[name] = value;
        }
        if let Some(stored) = stored.filter(|_| is_renewal) {
            fields["renews"] = renewal_tag(stored).into();
        }
        let mut answer = self.request_answer(fields.clone(), stored, timeout_ms).await?;
        if answer.lacks_places() {
            fields["wantsPlaces"] = true.into();
            answer = self.request_answer(fields.clone(), stored, timeout_ms).await?;
        }
        let revocable = stored.filter(|stored| stored.renewal_token.is_some());
        if revocable.is_none_or(|stored| admit(&stored.seat(), &answer.seat()) != Admission::FewerRights) {
            return Ok(answer);
        }
        fields["hasLostRights"] = true.into();
        self.request_answer(fields, stored, timeout_ms).await
    }

    /// Asks whether the endpoint would give the rights and the number of erasure orders of `stored` again.
    pub async fn check(&self, stored: &Answer) -> Result<Input, Refused> {
        let mut fields = self.keys.request.clone();
        fields["isCheck"] = true.into();
        let Accepted { body, .. } = self.exchange(fields, Some(stored), Purpose::Rights.timeout_ms()).await?;
        let erasures = body["erasures"].as_u64().or_else(|| body["facts"]["erasures"].as_u64());
        let is_current = match body["isCurrent"].as_bool() {
            Some(is_current) => is_current,
            None => admit(&stored.seat(), &Answer::parse(body)?.seat()) == Admission::SameRights,
        };
        Ok(Input::Checked { is_current, has_new_orders: erasures.unwrap_or(0) > stored.erasures() })
    }

    /// Adds what only this device knows about the answer, so that it is stored too.
    async fn request_answer(&self, fields: Value, stored: Option<&Answer>, timeout_ms: u64) -> Result<Answer, Refused> {
        let asked_at_ms = date_ms(now_ms());
        let Accepted { mut body, token } = self.exchange(fields, stored, timeout_ms).await?;
        let answered_at_ms = date_ms(now_ms());
        let grant: remuda_wire::grant::StreamGrant = decode(&body, "grant")?;
        // The owner read its clock during the request, so a slow answer does not move a correct clock.
        let owner_ms = body["facts"]["nowMs"].as_u64();
        let offset_ms = owner_ms.and_then(|ms| ms.checked_signed_diff(ms.max(asked_at_ms).min(answered_at_ms)));
        body["device"] = json!({
            "token": token.as_ref().map(Token::to_json),
            "ownerOffsetMs": offset_ms,
            "aheadMs": answered_at_ms.saturating_sub(grant.not_before_ms),
        });
        let mut answer = Answer::parse(body)?;
        if let Some(stored) = stored {
            answer.copy_places(stored);
        }
        Ok(answer)
    }

    async fn exchange(&self, mut fields: Value, stored: Option<&Answer>, timeout_ms: u64) -> Result<Accepted, Refused> {
        if self.retry_at_ms() > now_ms() {
            return Err(self.outage("it has asked for a pause"));
        }
        if let Some(token) = stored.and_then(|stored| stored.renewal_token.as_deref()) {
            fields["renewalToken"] = token.into();
        }
        let is_active = self.is_active.get();
        fields["hasWritten"] = is_active.into();
        let exchanged = within(timeout_ms, self.exchange_fields(&fields, stored)).await;
        let outcome = exchanged.ok_or_else(|| self.outage(HttpFault::Timeout))?;
        // An endpoint that names the user has run `authorize`, although it has failed afterwards.
        if is_active && outcome.as_ref().err().is_none_or(|refused| refused.user.is_some()) {
            self.is_active.set(false);
        }
        outcome
    }

    async fn exchange_fields(&self, fields: &Value, stored: Option<&Answer>) -> Result<Accepted, Refused> {
        let authorization = self.authorization().await?;
        let token = self.sent_token();
        let (response, is_redirected) = self.post_and_follow(authorization.as_deref(), &fields.to_string()).await?;
        let bytes = response.body.as_deref().unwrap_or_default();
        let body: Value = serde_json::from_slice(bytes).unwrap_or_default();
        let redirect = is_redirected.then(|| Redirect {
            address: response.url.replacen(&self.url.origin(), "", 1).split('?').take(1).collect(),
            page: String::from_utf8_lossy(bytes).into_owned(),
            is_token_known: stored.is_some_and(|stored| stored.device.has_token(token.as_ref())),
        });
        let kind = classify(&Reply {
            status: response.status,
            is_html: response.header("content-type").is_some_and(|media_type| media_type.contains("html")),
            body: Some(&body),
            redirect,
            is_check: fields["isCheck"] == true,
            is_local: self.url.protocol() == "http:" || is_loopback(&self.url.hostname()),
        });
        if kind == Kind::Answer {
            return Ok(Accepted { body, token });
        }
        let pause_ms = response.requested_pause_ms().min(MAX_PAUSE_MS);
        self.retry_at_ms.set(self.retry_at_ms().max(now_ms() + pause_ms));
        Err(Refused::by_reply(kind, &self.place(), &response, &body))
    }

    /// A page that follows a redirect to another site sees only a network error, so the first request follows none.
    async fn post_and_follow(&self, authorization: Option<&str>, body: &str) -> Result<(SiteAnswer, bool), Refused> {
        let url = self.url.href();
        let post = |follows_redirects| post_to_site(&url, authorization, body, follows_redirects, LIMITS);
        if let Some(direct) = post(false).await.map_err(|fault| self.outage(fault))? {
            return Ok((direct, false));
        }
        if let Ok(Some(followed)) = post(true).await {
            return Ok((followed, true));
        }
        // The network may have failed just then. The route itself is then out of reach too.
        let again = post(false).await.map_err(|fault| self.outage(fault))?;
        again.map(|direct| (direct, false)).ok_or_else(|| Refused::by_hidden_redirect(&self.place()))
    }

    /// An empty token means that nobody is signed in.
    async fn authorization(&self) -> Result<Option<String>, Failure> {
        let Some(callback) = &self.token else { return Ok(None) };
        let given = callback.call(()).await;
        let token = Some(given.trim()).filter(|token| !token.is_empty());
        if token.is_some_and(|token| !token.bytes().all(|byte| byte.is_ascii_graphic())) {
            return Err(Failure::argument("`token` must be printable ASCII without spaces or a `Bearer` prefix."));
        }
        self.sent_token.replace(token.map(Token::new));
        Ok(token.map(|token| format!("Bearer {token}")))
    }

    fn outage(&self, cause: impl std::fmt::Display) -> Refused {
        refused::unreachable(&format!("{}: {cause}", self.place())).into()
    }

    /// The query may hold a secret, so failures leave it out.
    fn place(&self) -> String {
        self.url.origin() + &self.url.pathname()
    }
}

/// The stream, the generation and the nonce. By them the endpoint tells a removed member from one who is signed out.
fn renewal_tag(Answer { grant, .. }: &Answer) -> String {
    format!("{}{:016x}{}", grant.stream_id, grant.authorization_generation, grant.grant_nonce)
}

fn is_loopback(host: &str) -> bool {
    let is_address = host.parse::<std::net::Ipv4Addr>().is_ok_and(|address| address.is_loopback());
    is_address || host == "[::1]" || host == "localhost" || host.ends_with(".localhost")
}

/// `None` if the time has run out. Dropping a request aborts it.
pub async fn within<T>(timeout_ms: u64, task: impl std::future::Future<Output = T>) -> Option<T> {
    match select(pin!(task), pin!(sleep_until(now_ms().saturating_add(timeout_ms)))).await {
        Either::Left((outcome, _)) => Some(outcome),
        Either::Right(_) => None,
    }
}
