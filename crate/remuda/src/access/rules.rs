//! The rules for the replies of an access endpoint, without I/O. `vectors/access.json` is their table.
//!
//! The npm package calls them in its worker. Its first request comes before any WebAssembly, and has a copy of them.

use remuda_wire::grant::{StreamGrant, Verb};
use remuda_wire::grant_flags;
use remuda_wire::scope::GroupScope;
use remuda_wire::{Bytes32, Canonical};

/// A route that has moved gives these refusals itself, each with a `code`.
const OWN_REFUSALS: [u16; 5] = [401, 403, 408, 410, 429];
/// A page that a script draws has no password field yet. These words can only confirm a refusal.
const SIGN_IN_WORDS: [&str; 11] =
    ["log?in", "log?on", "sign?in", "sign?on", "auth", "auth2", "oauth", "oauth2", "authorize", "sso", "saml"];

/// A parsed JSON value. The crate parses with `serde_json`, and the package with the platform.
pub trait Json: Sized {
    /// `None` if the member is absent or null.
    fn member(&self, name: &str) -> Option<Self>;
    /// The value of a string.
    fn text(&self) -> Option<String>;
    /// The value of a number.
    fn number(&self) -> Option<f64>;
    /// The value of a boolean.
    fn flag(&self) -> Option<bool>;
    /// The items of an array.
    fn items(&self) -> Option<Vec<Self>>;

    /// The value of a member that is a string.
    fn text_of(&self, name: &str) -> Option<String> {
        self.member(name)?.text()
    }
}

/// An HTTP reply to an access request.
pub struct Reply<J> {
    /// The HTTP status.
    pub status: u16,
    /// Whether its media type is HTML.
    pub is_html: bool,
    /// `None` if the body is no JSON, or is too long.
    pub body: Option<J>,
    /// Present if the reply comes from the target of a redirect.
    pub redirect: Option<Redirect>,
    /// Whether the request only asked if the rights have changed.
    pub is_check: bool,
    /// Whether the endpoint is on this machine, where a provider may use plain HTTP.
    pub is_local: bool,
}

/// The target of a redirect.
pub struct Redirect {
    /// Its URL without the query, and without the origin if that is the endpoint's.
    pub address: String,
    /// Its body.
    pub page: String,
    /// Whether the endpoint has accepted this very token before.
    pub is_token_known: bool,
}

/// The meaning of a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// It is well formed. [`admit`] judges its content.
    Answer,
    /// Nobody is signed in. The user can still sign in, for instance in another tab.
    SignedOut,
    /// As `SignedOut`, by a redirect. The target's status says nothing about the user.
    Redirected,
    /// The signed-in user has no access.
    Forbidden,
    /// The stream was deleted.
    Deleted,
    /// The endpoint, or a proxy before it, fails for now.
    Outage,
    /// The URL is no access endpoint. A successful reply names its first wrong member.
    Invalid(Option<&'static str>),
    /// The answer names a provider that only its own machine can reach.
    PrivateNode,
}

impl Kind {
    /// Its name in the vectors and in the package.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Answer => "answer",
            Self::SignedOut => "signed-out",
            Self::Redirected => "redirected",
            Self::Forbidden => "forbidden",
            Self::Deleted => "deleted",
            Self::Outage => "outage",
            Self::Invalid(_) => "invalid",
            Self::PrivateNode => "private-node",
        }
    }
}

/// Says what a reply means.
pub fn classify<J: Json>(reply: &Reply<J>) -> Kind {
    let Reply { status, is_html, .. } = *reply;
    let member = |name| reply.body.as_ref().and_then(|body| body.member(name));
    if let Some(redirect) = &reply.redirect {
        let is_answer = member(if reply.is_check { "isCurrent" } else { "grant" }).is_some();
        let is_refusal = member("code").is_some() && OWN_REFUSALS.contains(&status);
        if !is_answer && !is_refusal {
            let is_outage = status >= 500 || (redirect.is_token_known && status != 401 && !is_sign_in_page(redirect));
            return if is_outage { Kind::Outage } else { Kind::Redirected };
        }
    }
    let code = member("code").and_then(|code| code.text());
    match (status, &reply.body) {
        (401, _) => Kind::SignedOut,
        // A 403 page of HTML comes from a proxy, and says nothing about the user.
        (403, _) if !is_html => Kind::Forbidden,
        (410, _) if code.as_deref() == Some("stream-deleted") => Kind::Deleted,
        (403 | 408 | 429 | 500.., _) => Kind::Outage,
        (200..300, Some(body)) => classify_body(body, reply),
        (200..300, None) => Kind::Invalid(Some("version")),
        _ => Kind::Invalid(None),
    }
}

fn classify_body<J: Json>(body: &J, reply: &Reply<J>) -> Kind {
    // An endpoint that calls `access` itself gives a whole answer to a check.
    if reply.is_check && body.member("isCurrent").and_then(|it| it.flag()).is_some() {
        return Kind::Answer;
    }
    let has = |name, is_valid: fn(&str) -> bool| (name, body.text_of(name).is_some_and(|text| is_valid(&text)));
    if !reply.is_local && has("node", |node| node.starts_with("http:")).1 {
        return Kind::PrivateNode;
    }
    let members = [
        ("version", body.member("version").and_then(|it| it.number()) == Some(1.0)),
        has("context", is_hex),
        has("streamId", is_id),
        has("class", |class| matches!(class, "fast" | "standard")),
        has("providerKey", is_id),
        has("node", |node| !node.is_empty()),
        has("grant", is_hex),
        ("dataKeys", generations(body).is_some()),
    ];
    members.into_iter().find(|(_, is_valid)| !is_valid).map_or(Kind::Answer, |(name, _)| Kind::Invalid(Some(name)))
}

/// The part of an answer that decides whether it may replace another.
#[derive(Clone, Debug)]
pub struct Seat {
    /// `None` from an endpoint that has only one user.
    pub user: Option<String>,
    /// The stream.
    pub stream_id: Bytes32,
    /// The generation of the newest data key.
    pub newest_key: Option<u64>,
    /// The grant.
    pub grant: StreamGrant,
}

impl Seat {
    /// `None` for a malformed answer.
    pub fn read(answer: &impl Json) -> Option<Self> {
        let bytes = |name| hex::decode(answer.text_of(name)?).ok();
        Some(Self {
            user: answer.text_of("user"),
            stream_id: Bytes32::from_bytes(&bytes("streamId")?).ok()?,
            newest_key: generations(answer)?.into_iter().max(),
            grant: StreamGrant::from_bytes(&bytes("grant")?).ok()?,
        })
    }
}

/// How a fresh answer differs from the stored one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// It gives the same rights to the same key.
    SameRights,
    /// It gives other rights, and the stored grant is void or allows nothing more.
    NewRights,
    /// The stored grant is valid and allows more, so the endpoint must revoke it first.
    FewerRights,
    /// A revocation lies between this grant and the stored one.
    EarlierGrant,
    /// It lacks the newest stored data key. A removed member may hold an older key, so it must not be used.
    RolledBack,
    /// It is for another user.
    OtherUser,
    /// It is for another stream.
    OtherStream,
}

impl Admission {
    /// Its name in the vectors and in the package.
    pub const fn name(self) -> &'static str {
        match self {
            Self::SameRights => "same-rights",
            Self::NewRights => "new-rights",
            Self::FewerRights => "fewer-rights",
            Self::EarlierGrant => "earlier-grant",
            Self::RolledBack => "rolled-back",
            Self::OtherUser => "other-user",
            Self::OtherStream => "other-stream",
        }
    }
}

/// Says whether a fresh answer may replace the stored one.
pub fn admit(stored: &Seat, fresh: &Seat) -> Admission {
    let (before, after) = (&stored.grant, &fresh.grant);
    let has_lost_rights = allows_more(before, after);
    if fresh.user != stored.user {
        Admission::OtherUser
    } else if fresh.stream_id != stored.stream_id {
        Admission::OtherStream
    } else if fresh.newest_key < stored.newest_key {
        Admission::RolledBack
    } else if after.authorization_generation < before.authorization_generation {
        Admission::EarlierGrant
    } else if has_lost_rights && after.authorization_generation == before.authorization_generation {
        Admission::FewerRights
    } else if has_lost_rights || allows_more(after, before) || after.holder_signing_key != before.holder_signing_key {
        Admission::NewRights
    } else {
        Admission::SameRights
    }
}

/// Whether `one` allows anything that `other` does not. Their limits do not count.
fn allows_more(one: &StreamGrant, other: &StreamGrant) -> bool {
    Verb::ALL.into_iter().any(|verb| one.verbs.contains(verb) && !other.verbs.contains(verb))
        || (may_close_lanes(one) && !may_close_lanes(other))
        || (reads_old_edits(one) && !reads_old_edits(other))
        || (other.group_scope != GroupScope::Any && other.group_scope != one.group_scope)
        || !other.lane_scope.covers(&one.lane_scope)
}

fn may_close_lanes(grant: &StreamGrant) -> bool {
    grant.verbs.contains(Verb::LaneAdmin) && grant_flags::of(&grant.grant_nonce) & grant_flags::NO_CLOSING == 0
}

fn reads_old_edits(grant: &StreamGrant) -> bool {
    grant_flags::of(&grant.grant_nonce) & grant_flags::OLD_EDITS != 0
}

/// The generations of an answer's data keys. `None` if a key is malformed.
fn generations(answer: &impl Json) -> Option<Vec<u64>> {
    let Some(keys) = answer.member("dataKeys") else { return Some(Vec::new()) };
    let mut generations = Vec::new();
    for entry in keys.items()? {
        entry.text_of("key").filter(|key| is_id(key))?;
        let digits = entry.text_of("generation").filter(|text| text.bytes().all(|byte| byte.is_ascii_digit()))?;
        generations.push(digits.parse().ok()?);
    }
    Some(generations)
}

fn is_hex(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

fn is_id(text: &str) -> bool {
    text.len() == 64 && is_hex(text)
}

fn is_sign_in_page(Redirect { address, page, .. }: &Redirect) -> bool {
    let is_letter = |byte: Option<&u8>| byte.is_some_and(|byte| byte.is_ascii_alphanumeric() || *byte == b'_');
    let starts_with_word = |text: &[u8]| {
        SIGN_IN_WORDS.iter().filter_map(|word| strip_pattern(text, word)).any(|rest| !is_letter(rest.first()))
    };
    let address = address.as_bytes();
    let has_word = (0..address.len()).any(|at| !is_letter(address[..at].last()) && starts_with_word(&address[at..]));
    has_word || (0..page.len()).any(|at| strip_pattern(&page.as_bytes()[at..], "type=?password").is_some())
}

/// The text after `pattern`, whatever its case. A `?` in the pattern stands for one character or none.
fn strip_pattern<'a>(text: &'a [u8], pattern: &str) -> Option<&'a [u8]> {
    let strip = |text: &'a [u8], start: &str| {
        text.split_at_checked(start.len()).filter(|it| it.0.eq_ignore_ascii_case(start.as_bytes())).map(|it| it.1)
    };
    let Some((first, last)) = pattern.split_once('?') else { return strip(text, pattern) };
    let rest = strip(text, first)?;
    strip(rest, last).or_else(|| strip(rest.get(1..)?, last))
}

#[cfg(all(test, feature = "access"))]
mod tests;
