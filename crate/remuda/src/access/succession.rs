//! Applies the rules of [`crate::succession`] to the streams that `connect` has stored.

use std::cmp::Reverse;
use std::rc::Rc;

use ed25519_dalek::{Signer as _, SigningKey};
use futures_util::future::join_all;
use futures_util::StreamExt;
use remuda_client::Finding;
use remuda_position::outbox::hold::HeldEntry;
use remuda_position::outbox::rows::Address;
use remuda_position::outbox::OutboxKey;
use remuda_position::Store;
use remuda_verify::authors::CertificateId;
use remuda_web::network::Pause;
use remuda_web::store::AnyStore;
use remuda_web::IdbStore;
use remuda_wire::grant::StreamGrant;
use remuda_wire::{Bytes32, Remedy, Signature};

use super::answer::{Answer, StoredAnswer};
use super::{stored, Member, Source};
use crate::succession::{self, Former, Found, LastMove, Search, Settlement, Signer, Verdict};
use crate::tabs::Duty;
use crate::{Client, Command, Failure, Remuda, Storage};

/// Whether this device has used a stream that the current one has verifiably replaced.
pub async fn has_formers(source: &Source) -> Result<bool, Failure> {
    let answer = source.answer();
    Ok(answer.redirection.is_some() && earlier_answers(source).await?.iter().any(|old| is_replaced(old, &answer)))
}

/// Starts the network, and continues the outboxes of earlier streams.
pub async fn join(remuda: &Remuda, member: &Rc<Member>) -> Result<(), Failure> {
    let client = Rc::clone(remuda.client());
    let outbox = client.outbox()?;
    if outbox.has_successor(&client.store.outboxes(false)?).await? {
        outbox.reopen(client.store.outboxes(true)?).await?;
    }
    remuda.join(Handover { member: Rc::clone(member), storage: remuda.storage().clone() }).await?;
    if !remuda.link().is_leading() && has_unmoved(&member.source, &client, remuda.storage()).await? {
        // The leader's answer may lack the owner's signature. A follower takes the lead for this command.
        client.commands.send(Command::ReadChain);
    }
    // A tab that is still on an earlier stream appends to this outbox. Any tab can release those entries.
    let (member, mut held_appends) = (Rc::clone(member), member.held_appends());
    remuda.link().spawn(async move {
        loop {
            report(&member, settle(&member, &client).await);
            if held_appends.next().await.is_none() {
                return;
            }
        }
    });
    Ok(())
}

/// Releases the entries that wait for nothing.
async fn settle(member: &Member, client: &Client) -> Result<(), Failure> {
    decide(member, client, &|_| Verdict::default()).await
}

/// The part of the leading tab.
struct Handover {
    member: Rc<Member>,
    storage: Storage,
}

impl Duty for Handover {
    /// Data that cannot be moved is reported and stays. The next leader tries again.
    async fn prepare(&self, client: &Rc<Client>) -> Result<(), Failure> {
        let (member, answer) = (&self.member, self.member.source.answer());
        let Storage::Durable { database, user, .. } = &self.storage else { return Ok(()) };
        // The lane of an unsent append can be new or lost in a restore, and this page may never name it.
        let lanes = stored_lanes(&member.source).await?;
        for nonce in &lanes.nonces {
            client.commands.send(Command::CreateOnDemand(*nonce));
        }
        // Storage under another name can hold the appends of another user.
        if let Some(authors) = member.authors.as_ref().filter(|_| user == answer.user()) {
            succession::hold_outdated(client, &authors.own()?).await?;
        }
        if answer.redirection.is_some() {
            for old in earlier_answers(&member.source).await? {
                report(member, drain(client, (database, user), &old, &answer, &lanes).await);
            }
        }
        report(member, settle(member, client).await);
        Ok(())
    }

    async fn run(&self, client: &Rc<Client>) -> Result<(), Failure> {
        let lanes = succession::uncertain_lanes(client).await?;
        join_all(lanes.into_iter().map(|lane_id| self.settle_lane(client, lane_id))).await;
        Ok(())
    }
}

impl Handover {
    async fn settle_lane(&self, client: &Client, lane_id: Bytes32) {
        let mut failures = 0;
        while let Err(failure) = self.search(client, lane_id).await {
            self.member.source.link().report(failure);
            Pause::after(failures).wait().await;
            failures += 1;
        }
    }

    async fn search(&self, client: &Client, lane_id: Bytes32) -> Result<(), Failure> {
        let source = &self.member.source;
        let answer = source.answer();
        let formers = earlier_answers(source).await?;
        let last_move = last_move(&answer, formers.iter().find(|old| is_replaced(old, &answer)));
        let report = |finding: &Finding| source.link().report(finding.failure.clone());
        let search = Search { lane_id, class: answer.class, last_move, report: &report };
        let results: Vec<(u64, Found)> = succession::find_copies(client, &search).await?;
        let verdict_on = |held: &HeldEntry| {
            let found = results.iter().find(|(number, _)| *number == held.entry.number);
            Verdict { action: None, found: found.map(|(_, found)| *found) }
        };
        decide(&self.member, client, &verdict_on).await
    }
}

/// Takes over the outbox of `old`. Fails with `client/stream-changed` while a predecessor has unsent appends.
async fn drain(
    client: &Client,
    (database, user): (&str, &str),
    old: &StoredAnswer,
    answer: &Answer,
    lanes: &StoredLanes,
) -> Result<(), Failure> {
    let is_verified = is_replaced(old, answer);
    // The database also has the streams of other tenants.
    if !is_verified && !is_named(old, answer) {
        return Ok(());
    }
    let (store, earlier) = open_outbox(database, user, old).await?;
    if is_verified {
        if succession::count_left(client, &earlier).await? > 0 {
            // A tab on the old stream must not write its entries back.
            store.take_fence().await?;
        }
        succession::take_over(client, &former(old, answer, lanes)?, &earlier, &[]).await?;
    }
    match succession::count_left(client, &earlier).await? {
        0 => Ok(()),
        count => Err(not_moved(count)),
    }
}

/// Whether a verified predecessor still has unsent appends.
async fn has_unmoved(source: &Source, client: &Client, storage: &Storage) -> Result<bool, Failure> {
    let answer = source.answer();
    let (Storage::Durable { database, user, .. }, Some(_)) = (storage, &answer.redirection) else { return Ok(false) };
    for old in earlier_answers(source).await?.iter().filter(|old| is_replaced(old, &answer)) {
        let (_, earlier) = open_outbox(database, user, old).await?;
        if succession::count_left(client, &earlier).await? > 0 {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn open_outbox(database: &str, user: &str, old: &StoredAnswer) -> Result<(AnyStore, Address), Failure> {
    let StreamGrant { context, stream_id, .. } = &old.grant;
    let store = AnyStore::durable(IdbStore::open_stream(database, user, context, *stream_id, false).await?);
    let outbox = store.outbox(OutboxKey::derive(context, stream_id), *stream_id)?;
    Ok((store, outbox))
}

/// Applies a verdict to each held entry. Any tab may call it.
pub async fn decide(
    member: &Member,
    client: &Client,
    verdict_on: &dyn Fn(&HeldEntry) -> Verdict,
) -> Result<(), Failure> {
    let outbox = client.outbox()?;
    let held = outbox.list_held(&client.store.outboxes(false)?).await?;
    if held.is_empty() || outbox.has_successor(&client.store.outboxes(false)?).await? {
        return Ok(());
    }
    let source = &member.source;
    let mut formers = Vec::new();
    if held.iter().any(|it| it.entry.request.stream_id != client.stream_id) {
        // An entry's lane is stored before the entry, so these nonces cover those of `held`.
        let lanes = stored_lanes(source).await?;
        for old in earlier_answers(source).await? {
            formers.push(former(&old, &source.answer(), &lanes)?);
        }
        for nonce in lanes.nonces {
            client.commands.send(Command::CreateOnDemand(nonce));
        }
    }
    let own = member.authors.as_ref().map(|authors| authors.own()).transpose()?;
    let signer =
        own.map(|it| DeviceSigner { key: &source.route.keys.holder, certificate_id: it.id(&client.stream_id) });
    // Another tab may have sealed an entry under a key that this one has yet to fetch.
    let settlement = Settlement { formers: &formers, signer, has_all_keys: false };
    let last = held.last().map(|it| it.entry.number);
    let verdict_on = |held: &HeldEntry| (Some(held.entry.number) <= last).then(|| verdict_on(held));
    let decided = succession::settle(client, &settlement, &verdict_on).await?;
    if decided.has_changed {
        source.link().announce(&decided);
        client.commands.send(Command::Enqueued);
    }
    Ok(())
}

struct DeviceSigner<'a> {
    key: &'a SigningKey,
    certificate_id: CertificateId,
}

impl Signer for DeviceSigner<'_> {
    fn certificate_id(&self) -> CertificateId {
        self.certificate_id
    }

    async fn sign(&self, message: &[u8]) -> Result<Signature, Failure> {
        Ok(Signature(self.key.sign(message).to_bytes()))
    }
}

/// The last answers for the user's other streams. Newest first, because a later outbox has taken over the earlier ones.
pub(super) async fn earlier_answers(source: &Source) -> Result<Vec<StoredAnswer>, Failure> {
    let Some(notes) = source.notes.get() else { return Ok(Vec::new()) };
    let mut answers = stored::answers(notes).await?;
    answers.retain(|old| old.grant.stream_id != source.answer().stream_id());
    answers.sort_by_key(|old| Reverse(old.redirection.as_ref().map(|it| it.issued_at_ms)));
    Ok(answers)
}

#[derive(Default)]
struct StoredLanes {
    nonces: Vec<Bytes32>,
    /// The ids of the lanes in which this device has edited or reacted.
    changed: Vec<Bytes32>,
}

async fn stored_lanes(source: &Source) -> Result<StoredLanes, Failure> {
    let Some(notes) = source.notes.get() else { return Ok(StoredLanes::default()) };
    Ok(StoredLanes { nonces: stored::lane_nonces(notes).await?, changed: stored::changed_lanes(notes).await? })
}

/// Whether the owner has signed that the stream of `answer` succeeds that of `old`.
pub(super) fn is_replaced(old: &StoredAnswer, answer: &Answer) -> bool {
    answer.redirection.as_ref().is_some_and(|now| now.signer(&old.grant, old.redirection.as_ref()).is_some())
}

/// Whether `answer` lists the stream of `old` as a predecessor, with or without the owner's signature.
pub(super) fn is_named(old: &StoredAnswer, answer: &Answer) -> bool {
    answer.redirection.iter().flat_map(|it| &it.predecessors).any(|it| it.stream_id == old.grant.stream_id)
}

fn former(old: &StoredAnswer, answer: &Answer, lanes: &StoredLanes) -> Result<Former, Failure> {
    let predecessors = answer.redirection.as_ref().map(|it| it.predecessors.clone()).unwrap_or_default();
    let mut former = Former::new(old.grant.stream_id, old.keyring()?, old.has_authors, &lanes.nonces, predecessors);
    former.changed_lanes.clone_from(&lanes.changed);
    Ok(former)
}

fn last_move(answer: &Answer, former: Option<&StoredAnswer>) -> LastMove {
    LastMove {
        issued_at_ms: answer.redirection.as_ref().map_or(0, |it| it.issued_at_ms),
        has_floor: answer.has_copied_floor,
        former_expired_before_ms: former.map_or(0, |it| it.expired_before_ms),
        former_now_ms: former.map_or(0, |it| it.now_ms),
    }
}

fn report(member: &Member, outcome: Result<(), Failure>) {
    if let Err(failure) = outcome {
        member.source.link().report(failure);
    }
}

fn not_moved(count: usize) -> Failure {
    let meaning = format!(
        "{count} appends of a replaced stream were not moved. That needs the owner's signature, their data key and a successor of their lane."
    );
    Failure::new("client/stream-changed", Remedy::Surface, &meaning)
}
