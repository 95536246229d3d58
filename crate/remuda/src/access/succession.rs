//! Continues the outboxes of earlier streams after a recovery or a migration.
//!
//! `remuda_position::outbox::hold` has the rules. Each step is one transaction, so the next page load resumes the work.

use std::cmp::Reverse;

use remuda_position::outbox::hold::{Action, Decision, HeldEntry, Hold};
use remuda_position::outbox::rows::Address;
use remuda_position::outbox::{AppendFailure, OutboxEntry, OutboxKey, OutboxState, HEAD};
use remuda_position::{Store, StoreError};
use remuda_web::store::AnyStore;
use remuda_web::{IdbStore, Notes};
use remuda_wire::request::AppendRequest;
use remuda_wire::Bytes32;

use super::answer::Answer;
use super::find_copies::find_copies;
use super::former::{no_lane, Former};
use super::resign::resigned;
use super::{stored, Member};
use crate::authors::Authors;
use crate::{Client, Command, Failure};

#[derive(Default)]
pub struct Succession {
    /// Newest first, because a later outbox has taken over the earlier ones already.
    formers: Vec<Former>,
    lane_nonces: Vec<Bytes32>,
}

impl Succession {
    /// Finds the stored streams that the stream of `answer` has replaced.
    pub async fn load(notes: &Notes, answer: &Answer) -> Result<Self, Failure> {
        let lane_nonces = stored::lane_nonces(notes).await?;
        let mut formers = Vec::new();
        let Some(now) = &answer.redirection else { return Ok(Self { formers, lane_nonces }) };
        for stored in stored::answers(notes).await? {
            formers.extend(Former::verify(&stored, now, &lane_nonces)?);
        }
        formers.sort_by_key(|former| Reverse(former.since_ms));
        Ok(Self { formers, lane_nonces })
    }

    pub fn has_formers(&self) -> bool {
        !self.formers.is_empty()
    }

    /// Moves the earlier outboxes into the client's. An append that cannot be moved stays where it is.
    pub async fn take_over(
        &self,
        client: &Client,
        authors: Option<&Authors>,
        database: &str,
        user: &str,
    ) -> Result<(), Failure> {
        // The lane of an unsent append can be new or lost in a restore, and this page may never name it.
        for nonce in &self.lane_nonces {
            client.commands.send(Command::CreateOnDemand(*nonce));
        }
        let outbox = client.outbox()?;
        outbox.reopen(client.store.outboxes(true)?).await?;
        for Former { grant, .. } in &self.formers {
            let store = IdbStore::open_stream(database, user, &grant.context, grant.stream_id, false).await?;
            let store = AnyStore::durable(store);
            let earlier = store.outbox(OutboxKey::derive(&grant.context, &grant.stream_id), grant.stream_id)?;
            let mut entries = unsent(client, &earlier).await?;
            if entries.is_empty() {
                continue;
            }
            // A tab on the old stream must not write its entries back.
            store.take_fence().await?;
            entries.retain(|entry| self.rewrite(client, authors, &entry.request).is_err());
            let kept: Vec<_> = entries.iter().map(|entry| entry.number).collect();
            outbox.take_over(client.store.outboxes(true)?, &earlier, &kept, &[]).await?;
        }
        self.reseal(client, authors).await
    }

    /// Signs and seals the moved entries, and releases those that were never sent.
    async fn reseal(&self, client: &Client, authors: Option<&Authors>) -> Result<(), Failure> {
        let mut decisions = Vec::new();
        for HeldEntry { hold, entry } in held(client).await? {
            let action = match hold {
                Hold::Moved => Action::Release,
                Hold::Uncertain => Action::Keep,
                _ => continue,
            };
            let mut decision = Decision::new(entry.number, entry.request.client_message_id, action);
            match self.rewrite(client, authors, &entry.request) {
                Ok(request) => decision.request = Some(request),
                Err(Failure { code, remedy, rule, meaning }) => {
                    decision.action = Action::Release;
                    decision.outcome = Some(OutboxState::Failed(AppendFailure::new(&code, remedy, &rule, &meaning)));
                }
            }
            decisions.push(decision);
        }
        decide(client, decisions).await
    }

    fn rewrite(
        &self,
        client: &Client,
        authors: Option<&Authors>,
        old: &AppendRequest,
    ) -> Result<AppendRequest, Failure> {
        if old.stream_id == client.stream_id {
            return resigned(client, authors, old);
        }
        let former = self.formers.iter().find(|it| it.grant.stream_id == old.stream_id).ok_or_else(no_lane)?;
        client.seal_for_outbox(former.moved(old, authors)?, true)
    }
}

/// Releases the entries that an earlier stream may have stored. An entry with a copy is durable, and is not sent again.
pub async fn settle_uncertain(member: &Member, client: &Client) -> Result<(), Failure> {
    let mut uncertain = held(client).await?;
    uncertain.retain(|it| it.hold == Hold::Uncertain && it.entry.request.stream_id == client.stream_id);
    // The sort is stable, so each lane's entries still ascend.
    uncertain.sort_by_key(|it| it.entry.request.lane_id);
    for lane in uncertain.chunk_by(|a, b| a.entry.request.lane_id == b.entry.request.lane_id) {
        let ids = lane.iter().map(|it| it.entry.request.client_message_id).collect();
        let copies = find_copies(&member.source, lane[0].entry.request.lane_id, &ids).await?;
        let release = |HeldEntry { entry, .. }: &HeldEntry| {
            let mut decision = Decision::new(entry.number, entry.request.client_message_id, Action::Release);
            decision.request = Some(resigned(client, member.authors.as_ref(), &entry.request)?);
            decision.outcome = copies.get(&decision.message_id).copied().map(OutboxState::Durable);
            Ok(decision)
        };
        decide(client, lane.iter().map(release).collect::<Result<_, Failure>>()?).await?;
    }
    Ok(())
}

/// The entries of an outbox that are not durable.
pub async fn unsent(client: &Client, outbox: &Address) -> Result<Vec<OutboxEntry>, StoreError> {
    let listed = outbox.list(&client.store.outboxes(false)?, HEAD, usize::MAX).await?;
    let entries = listed.into_iter().map(|(_, entry)| entry);
    Ok(entries.filter(|entry| !matches!(entry.state, OutboxState::Durable(_))).collect())
}

async fn held(client: &Client) -> Result<Vec<HeldEntry>, StoreError> {
    client.outbox()?.list_held(&client.store.outboxes(false)?).await
}

async fn decide(client: &Client, decisions: Vec<Decision>) -> Result<(), Failure> {
    if !decisions.is_empty() {
        client.outbox()?.decide(client.store.outboxes(true)?, decisions).await?;
        client.commands.send(Command::Enqueued);
    }
    Ok(())
}
