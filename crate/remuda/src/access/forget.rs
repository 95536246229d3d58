//! Deletes the data of a deleted stream, unless it has unsent appends that the user has not heard of.

use remuda_position::outbox::{OutboxKey, OutboxState, HEAD};
use remuda_web::store::AnyStore;
use remuda_web::IdbStore;
use remuda_wire::grant::StreamGrant;

use super::answer::Answer;
use super::erase_requests::EraseRequest;
use super::first_answer::LastUser;
use super::marks::delete_marks;
use super::refused::{stream_deleted, Refused};
use super::request::Route;
use super::stored;
use super::visit::{Visit, Visits};
use crate::Failure;

/// One user's data of a deleted stream, and of the streams that it had replaced.
pub struct Remains<'a> {
    pub database: &'a str,
    pub user: &'a str,
    pub visits: Visits<'a>,
    pub answer: &'a Answer,
}

impl Remains<'_> {
    pub async fn count_unsent(&self) -> Result<usize, Failure> {
        let mut count = 0;
        for grant in self.grants().await? {
            let store = AnyStore::durable(self.open(&grant).await?);
            let outbox = store.outbox(OutboxKey::derive(&grant.context, &grant.stream_id), grant.stream_id)?;
            let listed = outbox.list(&store.outboxes(false)?, HEAD, usize::MAX).await?;
            count += listed.iter().filter(|(_, entry)| !matches!(entry.state, OutboxState::Durable(_))).count();
        }
        Ok(count)
    }

    /// An interrupted call leaves the stream's stored answer, so the next `connect` repeats it.
    pub async fn delete(&self) -> Result<(), Failure> {
        for grant in self.grants().await? {
            self.open(&grant).await?.remove_stream(grant.stream_id).await?;
            for request in
                EraseRequest::all(self.visits.notes).await?.iter().filter(|it| it.stream_id == grant.stream_id)
            {
                request.delete(self.visits.notes).await?;
            }
            delete_marks(self.visits.notes, grant.stream_id).await?;
            stored::delete_answer(self.visits.notes, grant.stream_id).await?;
        }
        Ok(self.visits.forget_keys().await?)
    }

    async fn grants(&self) -> Result<Vec<StreamGrant>, Failure> {
        let formers = self.answer.redirection.iter().flat_map(|it| &it.predecessors).map(|it| it.stream_id);
        let streams: Vec<_> = formers.chain([self.answer.stream_id()]).collect();
        let grants = stored::answers(self.visits.notes).await?.into_iter().map(|stored| stored.grant);
        Ok(grants.filter(|grant| streams.contains(&grant.stream_id)).collect())
    }

    async fn open(&self, grant: &StreamGrant) -> Result<IdbStore, Failure> {
        Ok(IdbStore::open_stream(self.database, self.user, &grant.context, grant.stream_id, false).await?)
    }
}

/// The first start of the stream's own user names the unsent appends, and the second deletes them. Returns its failure.
pub async fn forget_at_start(
    route: &Route,
    last: &LastUser,
    visit: &Visit,
    refused: &Refused,
) -> Result<Failure, Failure> {
    let visits = Visits { notes: &last.notes, route };
    let remains = Remains { database: &last.database, user: &last.name, visits, answer: &visit.answer };
    let unsent = remains.count_unsent().await?;
    let is_own_start = refused.user == visit.answer.named_user;
    if unsent == 0 {
        remains.delete().await?;
        return Ok(stream_deleted(""));
    }
    if is_own_start && visit.is_loss_reported {
        remains.delete().await?;
        return Ok(stream_deleted(&format!("Its unsent appends ({unsent}) were deleted with it.")));
    }
    if is_own_start {
        visits.note_loss_reported().await?;
    }
    Ok(still_stored(unsent))
}

pub fn still_stored(unsent: usize) -> Failure {
    stream_deleted(&format!("Its unsent appends ({unsent}) are still stored, and a later `connect` deletes them."))
}
