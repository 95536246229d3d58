//! The last answer of an endpoint to one user. A page starts from it while the endpoint is out of reach.

use remuda_position::StoreError;
use remuda_web::Notes;
use serde_json::{json, Value};

use super::answer::Answer;
use super::refused::Refused;
use super::request::Route;
use super::rules::{admit, Admission, Kind};
use super::sign_in::digest;
use super::stored::parse;
use crate::Failure;

const VISIT: &[u8] = b"visit/";

pub struct Visit {
    pub answer: Answer,
    /// [`Kind::Forbidden`] or [`Kind::Deleted`], if the endpoint has refused this user since.
    pub refusal: Option<Kind>,
    /// A `connect` has failed with the stream's deletion, and has named its unsent appends.
    pub is_loss_reported: bool,
}

/// Where one user's visit to one endpoint is stored.
#[derive(Clone, Copy)]
pub struct Visits<'a> {
    pub notes: &'a Notes,
    pub route: &'a Route,
}

impl Visits<'_> {
    pub async fn load(self) -> Result<Option<Visit>, Failure> {
        let Some(bytes) = self.notes.list_secrets(&self.key()).await?.pop() else { return Ok(None) };
        let mut note = parse(&bytes)?;
        Ok(Some(Visit {
            refusal: [Kind::Forbidden, Kind::Deleted].into_iter().find(|kind| note["refusal"] == kind.name()),
            is_loss_reported: note["isLossReported"] == true,
            answer: Answer::parse(note["answer"].take())?,
        }))
    }

    /// Stores an answer, unless another tab has stored a later key while it was on its way.
    pub async fn save(self, answer: &Answer) -> Result<(), StoreError> {
        let replace = |stored: Option<&[u8]>| {
            let known = stored.map(parse).transpose()?.and_then(|mut note| Answer::parse(note["answer"].take()).ok());
            match (stored, known.map(|known| admit(&known.seat(), &answer.seat()))) {
                (Some(stored), Some(Admission::RolledBack)) => Ok(stored.to_vec()),
                _ => Ok(json!({ "answer": answer.json }).to_string().into_bytes()),
            }
        };
        self.notes.update_secret(&self.key(), replace).await.map(drop)
    }

    /// Stores a removal or a deletion, so that it still holds at an offline start.
    /// After a 401 for cookies, anybody may make the changes of such a start.
    /// After a 401 for the answer's own token, that token no longer confirms a start.
    pub async fn note_refusal(self, refused: &Refused) -> Result<(), StoreError> {
        match refused.kind {
            Some(kind @ (Kind::Forbidden | Kind::Deleted)) => {
                self.change(|it| it["refusal"] = kind.name().into()).await
            }
            _ if refused.is_signed_out() && !self.route.uses_token() => {
                self.change(|it| it["answer"]["device"]["isSignedOut"] = true.into()).await
            }
            _ if refused.is_signed_out() => self.forget_token().await,
            _ => Ok(()),
        }
    }

    async fn forget_token(self) -> Result<(), StoreError> {
        let Some(refused) = self.route.sent_token() else { return Ok(()) };
        let forget = |note: &mut Value| {
            let token = &mut note["answer"]["device"]["token"];
            if *token == refused.to_json() {
                token[0] = "".into();
            }
        };
        self.change(forget).await
    }

    pub async fn note_loss_reported(self) -> Result<(), StoreError> {
        self.change(|note| note["isLossReported"] = true.into()).await
    }

    /// Keeps only what the endpoint needs to recognise this device's deleted stream.
    pub async fn forget_keys(self) -> Result<(), StoreError> {
        let forget = |note: &mut Value| {
            note["isLossReported"] = Value::Null;
            note["answer"]["dataKeys"] = Value::Null;
            note["answer"]["authors"] = Value::Null;
        };
        self.change(forget).await
    }

    async fn change(self, change: impl Fn(&mut Value)) -> Result<(), StoreError> {
        let rewrite = |stored: Option<&[u8]>| {
            let mut note = parse(stored.ok_or(StoreError::Conflict)?)?;
            change(&mut note);
            Ok(note.to_string().into_bytes())
        };
        match self.notes.update_secret(&self.key(), rewrite).await {
            // A sign-out has deleted the visit, so there is nothing to change.
            Ok(_) | Err(StoreError::Conflict) => Ok(()),
            Err(error) => Err(error),
        }
    }

    fn key(self) -> Vec<u8> {
        [VISIT, digest(&self.route.url.href()).as_bytes()].concat()
    }
}
