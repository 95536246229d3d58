//! Why an access request has no usable answer, and the failures that say so.

use remuda_web::fetch::SiteAnswer;
use remuda_wire::{Bytes32, Remedy};
use serde_json::Value;

use super::answer::{decode, Answer};
use super::rules::Kind;
use crate::Failure;

/// How much of the endpoint's own message a failure repeats.
const MAX_MESSAGE_CHARS: usize = 300;

/// A request without a usable answer.
#[derive(Debug)]
pub struct Refused {
    pub failure: Failure,
    /// `None` without a reply.
    pub kind: Option<Kind>,
    /// Zero without a reply.
    pub status: u16,
    /// The signed-in user, if the endpoint has named one.
    pub user: Option<String>,
    /// The stream whose deletion is in the owner's state. Any other deletion may rest on the provider's word.
    pub deleted_stream: Option<Bytes32>,
}

impl From<Failure> for Refused {
    fn from(failure: Failure) -> Self {
        Self { failure, kind: None, status: 0, user: None, deleted_stream: None }
    }
}

impl Refused {
    pub fn by_reply(kind: Kind, place: &str, response: &SiteAnswer, body: &Value) -> Self {
        let status = response.status;
        let message = body["message"].as_str().map(|text| text.chars().take(MAX_MESSAGE_CHARS).collect::<String>());
        let details = format!("{place}: HTTP {status}{}", message.map(|it| format!(": {it}")).unwrap_or_default());
        let failure = match kind {
            Kind::SignedOut => Failure::not_signed_in(&details),
            Kind::Forbidden => Failure::forbidden(&details),
            Kind::Redirected => redirected(&details),
            Kind::Deleted => stream_deleted(""),
            Kind::Outage => unreachable(&details),
            Kind::Invalid(Some(name)) => no_endpoint(&format!("{details} without a valid `{name}`")),
            Kind::PrivateNode => no_endpoint(&format!("{} is private; start the provider with --url", body["node"])),
            Kind::Invalid(None) | Kind::Answer => no_endpoint(&details),
        };
        let user = body["user"].as_str().map(str::to_owned);
        Self { failure, kind: Some(kind), status, user, deleted_stream: decode(body, "deletedStream").ok() }
    }

    /// For a redirect whose target the page cannot read, such as one on another site.
    pub fn by_hidden_redirect(place: &str) -> Self {
        Self { kind: Some(Kind::Redirected), ..redirected(place).into() }
    }

    pub fn is_hidden_redirect(&self) -> bool {
        self.kind == Some(Kind::Redirected) && self.status == 0
    }

    pub fn is_signed_out(&self) -> bool {
        matches!(self.kind, Some(Kind::SignedOut | Kind::Redirected))
    }

    /// Whether the endpoint has failed to serve another user than the one of `answer`.
    pub fn has_failed_other(&self, answer: &Answer) -> bool {
        let is_other = self.user.is_some() && answer.named_user.is_some() && self.user != answer.named_user;
        self.kind == Some(Kind::Outage) && is_other
    }

    pub fn proves_deletion(&self, answer: &Answer) -> bool {
        self.kind == Some(Kind::Deleted) && self.deleted_stream == Some(answer.stream_id())
    }
}

fn redirected(details: &str) -> Failure {
    let advice = "it redirects, probably to a sign-in page; a maintenance page needs the status 503";
    Failure::not_signed_in(&format!("{details}; {advice}"))
}

pub fn unreachable(details: &str) -> Failure {
    let meaning = format!("The access endpoint did not answer ({details}). Check the network, and that it is running.");
    Failure::new("client/access-unreachable", Remedy::Retry, &meaning)
}

fn no_endpoint(details: &str) -> Failure {
    let meaning = format!("The URL did not answer as an access endpoint ({details}). Check its path.");
    Failure::new("client/access-invalid", Remedy::FixRequest, &meaning)
}

/// `fate` is empty, or a sentence about unsent appends.
pub fn stream_deleted(fate: &str) -> Failure {
    let meaning = format!("The stream's owner has deleted it. Nothing more can be sent. {fate}");
    Failure::new("client/stream-deleted", Remedy::Surface, meaning.trim_end())
}

pub fn stream_changed() -> Failure {
    let meaning = "The access endpoint now names another stream. Connect again; unsent appends move to a successor.";
    Failure::new("client/stream-changed", Remedy::Surface, meaning)
}

pub fn user_changed() -> Failure {
    let meaning = "The access endpoint now names another user. Connect again; the first user's appends stay stored.";
    Failure::new("client/user-changed", Remedy::Surface, meaning)
}

pub fn rolled_back() -> Failure {
    let meaning =
        "The stream is back at an earlier key, as after a restore. Its owner must run `remuda stream recover`.";
    Failure::new("client/stream-rolled-back", Remedy::Surface, meaning)
}

pub fn disputed() -> Failure {
    let meaning = "Appends were stored while another user may have been signed in. They are not sent. \
                   Connect again to send or delete them.";
    Failure::new("client/changes-disputed", Remedy::Surface, meaning)
}
