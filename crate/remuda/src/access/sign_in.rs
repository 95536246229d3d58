//! Decides whether the token or cookies with which a page started belong to the user whom the endpoint names later.
//!
//! Only digests of a token or a cookie are stored.

use base64::prelude::{Engine, BASE64_URL_SAFE_NO_PAD};
use serde_json::{json, Value};
use sha2::{Digest, Sha256};

/// The digests of a token and of the user whom it names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    pub digest: String,
    pub subject: String,
}

impl Token {
    /// The issuer and subject of a JSON Web Token outlast its renewal. Any other token stands for itself.
    pub fn new(token: &str) -> Self {
        let claims = token.split('.').nth(1).and_then(|part| BASE64_URL_SAFE_NO_PAD.decode(part).ok());
        let claims: Value = claims.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default();
        let has_subject = !claims["sub"].is_null() && claims["sub"] != "";
        let subject = if has_subject { json!([claims["iss"], claims["sub"]]).to_string() } else { token.to_owned() };
        Self { digest: digest(token), subject: digest(&subject) }
    }

    pub fn parse(json: &Value) -> Option<Self> {
        Some(Self { digest: json[0].as_str()?.to_owned(), subject: json[1].as_str()?.to_owned() })
    }

    pub fn to_json(&self) -> Value {
        json!([self.digest, self.subject])
    }
}

/// The cookies of one name in an access request, or its session id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cookie {
    /// The digest of its name.
    name: Option<String>,
    /// Keyed by the owner, unless the page could read the cookie.
    digest: String,
    /// Whether another sign-in of this user may set the same value.
    may_recur: bool,
}

impl Cookie {
    /// `None` if the request had other credentials than cookies.
    pub fn parse_all(json: &Value) -> Option<Vec<Self>> {
        let parse = |it: &Value| {
            let name = it["name"].as_str().map(str::to_owned);
            Some(Self { name, digest: it["digest"].as_str()?.to_owned(), may_recur: it["mayRecur"] != false })
        };
        json.as_array()?.iter().map(parse).collect()
    }

    fn to_json(&self) -> Value {
        json!({ "name": self.name, "digest": self.digest, "mayRecur": self.may_recur })
    }
}

/// Only the owner can compute the digests of an answer. The page puts its own for the cookies that it can read.
pub fn with_readable(cookies: &Value, readable: &str) -> Value {
    let with_own = |mut cookie: Cookie| {
        let has_name = |pair: &&str| pair.split('=').next().map(digest) == cookie.name;
        if let Some(pair) = readable.split("; ").find(has_name) {
            cookie.digest = digest(pair);
        }
        cookie.to_json()
    };
    Cookie::parse_all(cookies).map_or(Value::Null, |all| all.into_iter().map(with_own).collect())
}

/// What a page knew about its credentials when it started.
#[derive(Clone, Debug, Default)]
pub struct StartCredentials {
    /// The digest of its token's subject.
    pub subject: Option<String>,
    /// The digests of the cookies that it could read.
    pub readable: Vec<String>,
    /// The cookies with which the endpoint had last confirmed a user.
    pub confirmed: Vec<Cookie>,
}

/// Whether a page started under the sign-in of a later answer.
#[derive(Debug, PartialEq, Eq)]
pub enum SignIn {
    Same,
    Unknown,
    /// It is the same if the cookies with these digests of their names sign the user in by themselves.
    SameIfSignedInBy(Vec<String>),
}

impl StartCredentials {
    pub fn new(token: Option<Token>, readable: &str, confirmed: Option<&[Cookie]>) -> Self {
        let confirmed = confirmed.unwrap_or_default().to_vec();
        Self { subject: token.map(|token| token.subject), readable: digests_of(readable), confirmed }
    }

    /// Compares with the credentials of a fresh answer.
    /// A cookie was present if the page read it at its start, or if the endpoint saw it both before and after.
    pub fn compare(&self, token: Option<&Token>, cookies: Option<&[Cookie]>, readable_now: &str) -> SignIn {
        if let Some(subject) = &self.subject {
            return if token.is_some_and(|token| token.subject == *subject) { SignIn::Same } else { SignIn::Unknown };
        }
        let Some(cookies) = cookies else { return SignIn::Unknown };
        let readable_now = digests_of(readable_now);
        let was_present = |Cookie { digest, may_recur, .. }: &Cookie| {
            let is_in = |list: &[Cookie]| list.iter().any(|it| it.digest == *digest);
            let is_hidden = !may_recur && !readable_now.contains(digest);
            self.readable.contains(digest) || (is_hidden && is_in(&self.confirmed) && is_in(cookies))
        };
        if cookies.iter().all(was_present) || (!self.confirmed.is_empty() && self.confirmed.iter().all(was_present)) {
            return SignIn::Same;
        }
        let unchanged: Vec<_> = cookies.iter().filter(|it| was_present(it)).filter_map(|it| it.name.clone()).collect();
        if unchanged.is_empty() {
            SignIn::Unknown
        } else {
            SignIn::SameIfSignedInBy(unchanged)
        }
    }

    pub fn parse(json: &Value) -> Self {
        let readable = json["readable"].as_array().into_iter().flatten().filter_map(Value::as_str);
        Self {
            subject: json["subject"].as_str().map(str::to_owned),
            readable: readable.map(str::to_owned).collect(),
            confirmed: Cookie::parse_all(&json["confirmed"]).unwrap_or_default(),
        }
    }

    pub fn to_json(&self) -> Value {
        let confirmed: Value = self.confirmed.iter().map(Cookie::to_json).collect();
        json!({ "subject": self.subject, "readable": self.readable, "confirmed": confirmed })
    }
}

/// The SHA-256 of a text, in hexadecimal.
pub fn digest(text: &str) -> String {
    hex::encode(Sha256::digest(text))
}

fn digests_of(cookies: &str) -> Vec<String> {
    cookies.split("; ").map(digest).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The cookies of an answer, for a page that can read `readable`.
    fn answered(sent: &[(&str, &str)], readable: &str) -> Vec<Cookie> {
        let keyed = |(name, value): &(&str, &str)| json!({ "name": digest(name), "digest": value, "mayRecur": *value == "alice" });
        Cookie::parse_all(&with_readable(&sent.iter().map(keyed).collect(), readable)).unwrap()
    }

    fn jwt(subject: &str, signature: &str) -> Token {
        let claims = BASE64_URL_SAFE_NO_PAD.encode(json!({ "iss": "app", "sub": subject }).to_string());
        Token::new(&format!("head.{claims}.{signature}"))
    }

    #[test]
    fn a_renewed_token_is_the_same_sign_in() {
        let start = StartCredentials::new(Some(jwt("alice", "1")), "", None);
        assert_eq!(start.compare(Some(&jwt("alice", "2")), None, ""), SignIn::Same);
        assert_eq!(start.compare(Some(&jwt("bob", "1")), None, ""), SignIn::Unknown);
        assert_eq!(start.compare(None, Some(&[]), ""), SignIn::Unknown);
    }

    #[test]
    fn a_readable_cookie_counts_only_if_the_page_started_with_it() {
        let alice = answered(&[("user", "alice")], "user=alice");
        let compare =
            |at_start| StartCredentials::new(None, at_start, Some(&alice)).compare(None, Some(&alice), "user=alice");
        assert_eq!(compare("user=alice"), SignIn::Same);
        assert_eq!(compare("user=bob"), SignIn::Unknown);
        assert_eq!(compare(""), SignIn::Unknown);
    }

    #[test]
    fn a_hidden_cookie_counts_only_if_no_later_sign_in_can_set_it() {
        let compare = |before, after| {
            let start = StartCredentials::new(None, "", Some(&answered(&[("session", before)], "")));
            StartCredentials::parse(&start.to_json()).compare(None, Some(&answered(&[("session", after)], "")), "")
        };
        assert_eq!(compare("first", "first"), SignIn::Same);
        assert_eq!(compare("first", "second"), SignIn::Unknown);
        assert_eq!(compare("alice", "alice"), SignIn::Unknown);
    }

    #[test]
    fn the_endpoint_decides_if_only_some_cookies_are_unchanged() {
        let start = StartCredentials::new(None, "", Some(&answered(&[("session", "first"), ("theme", "dark")], "")));
        let now = answered(&[("session", "first"), ("theme", "light")], "");
        assert_eq!(start.compare(None, Some(&now), ""), SignIn::SameIfSignedInBy(vec![digest("session")]));
    }
}
