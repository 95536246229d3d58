//! Gets the answer with which a connection starts: the endpoint's, or the stored one.

use std::pin::pin;

use remuda_web::clock::{now_ms, sleep_until};
use remuda_web::Notes;

use super::answer::Answer;
use super::forget::forget_at_start;
use super::refused::{rolled_back, stream_deleted, Refused};
use super::request::{within, Route, TIMEOUT_MS};
use super::rules::{admit, Admission, Kind};
use super::start_plan::{plan_start, Ownership, Plan, Silence, StoredAccess};
use super::visit::{Visit, Visits};
use super::{stored, DATABASE};
use crate::{Failure, Storage};

/// How long a start waits for the endpoint before it considers the stored answer.
const SLOW_MS: u64 = 3_000;
/// The pause after a rate limit that names none.
const RATE_PAUSE_MS: u64 = 1_000;

/// What the device has stored for its last user.
pub struct LastUser {
    pub database: String,
    pub name: String,
    /// Whether the application has named the user, and so knows who is signed in.
    pub is_given: bool,
    pub notes: Notes,
    pub visit: Option<Visit>,
}

impl LastUser {
    /// `None` with [`Storage::Memory`].
    pub async fn load(storage: Option<&Storage>, route: &Route) -> Result<Option<Self>, Failure> {
        let (database, name) = match storage {
            None => (DATABASE.to_owned(), stored::last_user(DATABASE).await?),
            Some(Storage::Durable { database, user, .. }) => (database.clone(), user.clone()),
            Some(Storage::Memory) => return Ok(None),
        };
        let notes = Notes::open(&database, &name).await?;
        let visit = Visits { notes: &notes, route }.load().await?;
        Ok(Some(Self { database, name, is_given: storage.is_some(), notes, visit }))
    }

    fn answer(&self) -> Option<&Answer> {
        self.visit.as_ref().map(|visit| &visit.answer)
    }

    /// `None` if nothing is stored that this page may use. Call it once the page's token is known.
    fn stored_access(&self, route: &Route) -> Option<StoredAccess> {
        let Visit { answer, refusal, .. } = self.visit.as_ref()?;
        // A sign-out may have replaced the device's key.
        if answer.grant.holder_signing_key.0 .0 != route.keys.holder.verifying_key().to_bytes() {
            return None;
        }
        let token = route.sent_token();
        Some(StoredAccess {
            ownership: Ownership::of(answer.device.token.as_ref(), token.as_ref(), self.is_given)?,
            has_token: answer.device.has_token(token.as_ref()),
            is_refused: refusal.is_some(),
            is_user_given: self.is_given,
        })
    }

    /// The newest data key that this device has stored for the user and stream of `answer`, through any endpoint.
    async fn newest_key(&self, answer: &Answer) -> Result<Option<u64>, Failure> {
        let user = if self.is_given { &self.name } else { answer.user() };
        stored::newest_key(&Notes::open(&self.database, user).await?, answer.stream_id()).await
    }
}

/// The plan is never [`Plan::StoredRefusal`].
pub async fn first_answer(route: &Route, last: Option<&LastUser>) -> Result<(Answer, Plan), Failure> {
    let mut asking = pin!(ask(route, last));
    let plan_after = |silence| plan_start(silence, last.and_then(|last| last.stored_access(route)));
    let from_store = |plan| {
        let answer = last.and_then(LastUser::answer).filter(|_| matches!(plan, Plan::Stored | Plan::Unconfirmed));
        answer.map(|answer| (answer.clone(), plan))
    };
    let outcome = match within(SLOW_MS, &mut asking).await {
        Some(outcome) => outcome,
        None => match from_store(plan_after(Silence::Slow)) {
            Some(stored) => return Ok(stored),
            None => asking.await,
        },
    };
    let mut refused = match outcome {
        Ok(answer) => return Ok((answer, Plan::Endpoint)),
        Err(refused) => refused,
    };
    let visit = last.and_then(|last| last.visit.as_ref());
    let plan = match visit {
        Some(visit) if !refused.has_failed_other(&visit.answer) => plan_after(silence_of(&refused)),
        _ => Plan::Endpoint,
    };
    if let Some(stored) = from_store(plan) {
        return Ok(stored);
    }
    if plan == Plan::StoredRefusal {
        let is_deleted = visit.is_some_and(|visit| visit.refusal == Some(Kind::Deleted));
        return Err(if is_deleted { stream_deleted("") } else { Failure::forbidden("at the last visit") });
    }
    // A rate limit is waited out for as long as one request may take.
    let deadline_ms = now_ms() + TIMEOUT_MS;
    while refused.status == 429 && route.retry_at_ms().max(now_ms() + RATE_PAUSE_MS) <= deadline_ms {
        sleep_until(route.retry_at_ms().max(now_ms() + RATE_PAUSE_MS)).await;
        match ask(route, last).await {
            Ok(answer) => return Ok((answer, Plan::Endpoint)),
            Err(next) => refused = next,
        }
    }
    Err(store_refusal(route, last, refused).await?)
}

/// Refuses an answer that lacks the newest data key of this device.
async fn ask(route: &Route, last: Option<&LastUser>) -> Result<Answer, Refused> {
    let stored = last.and_then(LastUser::answer);
    let answer = route.ask(stored, false, None, TIMEOUT_MS).await?;
    let Some(last) = last else { return Ok(answer) };
    let mut known = answer.seat();
    known.newest_key = last.newest_key(&answer).await?;
    if admit(&known, &answer.seat()) != Admission::RolledBack {
        return Ok(answer);
    }
    // Another tab may have stored that key while the answer was on its way.
    let answer = route.ask(stored, false, None, TIMEOUT_MS).await?;
    match admit(&known, &answer.seat()) {
        Admission::RolledBack => Err(rolled_back().into()),
        _ => Ok(answer),
    }
}

fn silence_of(refused: &Refused) -> Silence {
    match refused.kind {
        _ if refused.is_hidden_redirect() => Silence::HiddenRedirect,
        Some(Kind::SignedOut | Kind::Redirected | Kind::Forbidden | Kind::Deleted) => Silence::Refusal,
        None if refused.failure.code == "misuse/argument" => Silence::Refusal,
        _ => Silence::Outage,
    }
}

/// Returns the failure for the application.
async fn store_refusal(route: &Route, last: Option<&LastUser>, refused: Refused) -> Result<Failure, Failure> {
    let Some((last, visit)) = last.and_then(|last| Some((last, last.visit.as_ref()?))) else {
        return Ok(refused.failure);
    };
    let proves_deletion = refused.proves_deletion(&visit.answer);
    if proves_deletion || last.stored_access(route).is_some() {
        Visits { notes: &last.notes, route }.note_refusal(&refused).await?;
    }
    if proves_deletion {
        return forget_at_start(route, last, visit, &refused).await;
    }
    Ok(refused.failure)
}
