//! Holds the appends of a page that does not know who is signed in, until the endpoint has confirmed their author.
//!
//! Such a page has started from a stored answer, or its sign-in has ended. It stores a note with its last sign-in,
//! and holds a lock while it is open. A later page judges the appends of a closed one by that note.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use futures_channel::oneshot;
use futures_util::future::join_all;
use remuda_position::outbox::hold::{Action, HeldEntry, Hold, PageId};
use remuda_position::StoreError;
use remuda_web::clock::{date_ms, now_ms};
use remuda_web::locks::{try_lock, Lock};
use remuda_web::Notes;
use serde_json::{json, Value};

use super::answer::Answer;
use super::refused::{disputed, user_changed};
use super::stored::parse;
use super::{erase_requests, page, succession, Member};
use crate::membership::evidence::{Evidence, Identity, SignIn};
use crate::succession::Verdict;
use crate::{random, Client, Failure};

const PAGE: &[u8] = b"page/";

/// The stored facts about one unconfirmed page.
struct PageNote {
    id: String,
    stream_id: String,
    user: Option<String>,
    since_ms: u64,
    /// The application or the endpoint has only one user, so the sign-in does not matter.
    is_known: bool,
    /// The endpoint has named another user in this browser since.
    is_contested: bool,
    /// The sign-in of the stored answer.
    sign_in: Option<SignIn>,
    /// The page has taken an append after a 401.
    follows_refusal: bool,
}

impl PageNote {
    fn parse(json: &Value) -> Option<Self> {
        Some(Self {
            id: json["id"].as_str()?.to_owned(),
            stream_id: json["streamId"].as_str()?.to_owned(),
            user: json["user"].as_str().map(str::to_owned),
            since_ms: json["sinceMs"].as_u64()?,
            is_known: json["isKnown"].as_bool()?,
            is_contested: json["isContested"].as_bool()?,
            // Release 0.8.0 stored it as the first cookie.
            sign_in: SignIn::read(&json.get("signIn").unwrap_or(&json["credentials"]["confirmed"][0])),
            follows_refusal: json["followsRefusal"] == true,
        })
    }

    async fn all(notes: &Notes) -> Result<Vec<Self>, StoreError> {
        let parse_note = |bytes: &Vec<u8>| Self::parse(&parse(bytes)?).ok_or(StoreError::Corrupt);
        notes.list_secrets(PAGE).await?.iter().map(parse_note).collect()
    }

    async fn save(&self, notes: &Notes) -> Result<(), StoreError> {
        let json = json!({
            "id": self.id,
            "streamId": self.stream_id,
            "user": self.user,
            "sinceMs": self.since_ms,
            "isKnown": self.is_known,
            "isContested": self.is_contested,
            "signIn": self.sign_in.as_ref().map(SignIn::to_json),
            "followsRefusal": self.follows_refusal,
        });
        notes.update_secret(&key_of(&self.id), |_| Ok(json.to_string().into_bytes())).await.map(drop)
    }

    /// Whether the user of a fresh answer counts as the author of this page's appends.
    fn is_by(&self, answer: &Answer) -> bool {
        let Self { is_known, follows_refusal, is_contested, .. } = *self;
        let identity = Identity { user: self.user.clone(), sign_in: self.sign_in.clone() };
        Evidence { identity, is_known, follows_refusal, is_contested, is_disowned: false }.is_by(&answer.identity())
    }
}

/// This page, while it holds its appends.
pub struct HeldPage {
    id: PageId,
    /// Each resolves once an append is stored.
    writes: RefCell<Vec<oneshot::Receiver<()>>>,
    /// Whether the page has got a 401 that its note lacks.
    is_refused: Cell<bool>,
    /// Whether it has ever got one, or has started after one.
    pub follows_refusal: Cell<bool>,
    /// A browser without locks has none, and its other pages then judge this one as closed.
    _lock: Option<Lock>,
}

impl HeldPage {
    /// `is_known` says that the application or the endpoint has only one user.
    pub async fn open(notes: &Notes, answer: &Answer, is_known: bool, follows_refusal: bool) -> Result<Self, Failure> {
        let id = hex::encode(random::<16>()?);
        let lock = try_lock(&lock_name(&id)).await.unwrap_or(None);
        let note = PageNote {
            id,
            stream_id: answer.stream_id().to_string(),
            user: answer.named_user.clone(),
            since_ms: date_ms(now_ms()),
            is_known,
            is_contested: false,
            sign_in: answer.sign_in.clone(),
            follows_refusal,
        };
        note.save(notes).await?;
        let id = PageId::new(note.id).map_err(|_| StoreError::Corrupt)?;
        Ok(Self {
            id,
            writes: RefCell::default(),
            is_refused: Cell::new(false),
            follows_refusal: Cell::new(follows_refusal),
            _lock: lock,
        })
    }

    /// A 401 casts no doubt on the appends before it, so only the next one changes the note.
    pub fn note_refusal(&self) {
        self.is_refused.set(true);
        self.follows_refusal.set(true);
    }

    /// The hold of one append. Drop the second value once the append is stored.
    pub async fn hold(&self, notes: &Notes) -> Result<(Hold, oneshot::Sender<()>), StoreError> {
        let (writing, written) = oneshot::channel();
        self.writes.borrow_mut().push(written);
        if self.is_refused.get() {
            for note in PageNote::all(notes).await?.into_iter().filter(|note| note.id == *self.id) {
                PageNote { follows_refusal: true, ..note }.save(notes).await?;
            }
            self.is_refused.set(false);
        }
        Ok((Hold::Unconfirmed(self.id.clone()), writing))
    }

    async fn written(&self) {
        join_all(self.writes.take()).await;
    }

    /// Whether the user of a fresh answer has made this page's appends. After evidence against that, the user must say.
    /// Fails with `client/user-changed` after deleting them, or with `client/changes-disputed` after setting them aside.
    pub async fn claim(&self, member: &Member, client: &Client, answer: &Answer) -> Result<(), Failure> {
        let Some(notes) = member.source.notes.get() else { return Ok(()) };
        self.written().await;
        let note = PageNote::all(notes).await?.into_iter().find(|note| note.id == *self.id);
        if is_by(note.as_ref(), answer) {
            return Ok(());
        }
        let count = held_counts(client).await?.get(&*self.id).copied().unwrap_or(0);
        let since_ms = note.map_or_else(|| date_ms(now_ms()), |note| note.since_ms);
        let (action, failure) = match if count == 0 { Some(true) } else { page::ask_user(count, since_ms).await } {
            Some(true) => return Ok(()),
            Some(false) => (Action::Discard, user_changed()),
            None => (Action::SetAside, disputed()),
        };
        self.decide(member, client, action).await?;
        Err(failure)
    }

    /// Releases the appends. Call it once the page holds no further one.
    pub async fn release(&self, member: &Member, client: &Client) -> Result<(), Failure> {
        self.decide(member, client, Action::Release).await?;
        let Some(notes) = member.source.notes.get() else { return Ok(()) };
        Ok(notes.write([(key_of(&self.id), None)]).await?)
    }

    /// Another user may have made the appends, so they wait for the stored user's next visit.
    pub async fn set_aside(&self, member: &Member, client: &Client) -> Result<(), Failure> {
        let Some(notes) = member.source.notes.get() else { return Ok(()) };
        for note in PageNote::all(notes).await?.into_iter().filter(|note| note.id == *self.id) {
            PageNote { is_known: false, is_contested: true, ..note }.save(notes).await?;
        }
        self.decide(member, client, Action::SetAside).await
    }

    async fn decide(&self, member: &Member, client: &Client, action: Action) -> Result<(), Failure> {
        self.written().await;
        decide_pages(member, client, &BTreeMap::from([(self.id.to_string(), action)])).await
    }
}

/// Notes that the endpoint has named another user than the one of these notes.
pub async fn contest(notes: &Notes) -> Result<(), StoreError> {
    for note in PageNote::all(notes).await?.into_iter().filter(|note| !note.is_contested) {
        PageNote { is_contested: true, ..note }.save(notes).await?;
    }
    erase_requests::contest(notes).await
}

/// Judges the appends of closed pages by a fresh answer. An open page judges its own.
pub async fn settle_closed_pages(
    member: &Member,
    client: &Client,
    answer: &Answer,
    with_set_aside: bool,
) -> Result<(), Failure> {
    let Some(notes) = member.source.notes.get() else { return Ok(()) };
    let mut pages: BTreeMap<_, _> = held_counts(client).await?.into_keys().map(|id| (id, None)).collect();
    let stream_id = client.stream_id.to_string();
    for note in PageNote::all(notes).await? {
        if note.stream_id == stream_id || pages.contains_key(&note.id) {
            pages.insert(note.id.clone(), Some(note));
        }
    }
    if !with_set_aside {
        let waiting = waiting_pages(client).await?;
        pages.retain(|id, _| waiting.contains(id));
    }
    // The locks also keep other tabs from asking the same question.
    let mut closed = Vec::new();
    for (id, note) in pages {
        match try_lock(&lock_name(&id)).await {
            Ok(None) => {}
            lock => closed.push((id, note, lock.unwrap_or(None))),
        }
    }
    if closed.is_empty() {
        return Ok(());
    }
    let counts = held_counts(client).await?;
    let (mut actions, mut doubted) = (BTreeMap::new(), Vec::new());
    for (id, note, _) in &closed {
        match counts.get(id) {
            Some(count) if !is_by(note.as_ref(), answer) => doubted.push((id, note, *count)),
            _ => drop(actions.insert(id.clone(), Action::Release)),
        }
    }
    let count = doubted.iter().map(|(.., count)| count).sum();
    let since_ms = doubted.iter().filter_map(|(_, note, _)| note.as_ref()).map(|note| note.since_ms).min();
    let action = match if count == 0 { None } else { page::ask_user(count, since_ms.unwrap_or(0)).await } {
        Some(true) => Action::Release,
        Some(false) => Action::Discard,
        None => Action::SetAside,
    };
    actions.extend(doubted.iter().map(|(id, ..)| ((*id).clone(), action)));
    decide_pages(member, client, &actions).await?;
    let remaining = held_counts(client).await?;
    let settled = actions.keys().filter(|id| !remaining.contains_key(*id));
    notes.write(settled.map(|id| (key_of(id), None))).await?;
    if count > 0 && action == Action::SetAside {
        member.source.link().report(disputed());
    }
    Ok(())
}

/// Whether a closed page has appends that are neither released nor set aside.
pub async fn has_abandoned(client: &Client) -> Result<bool, StoreError> {
    for id in waiting_pages(client).await? {
        if !matches!(try_lock(&lock_name(&id)).await, Ok(None)) {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn waiting_pages(client: &Client) -> Result<BTreeSet<String>, StoreError> {
    let held = client.outbox()?.list_held(&client.store.outboxes(false)?).await?;
    let waiting = held.iter().filter(|it| matches!(it.hold, Hold::Unconfirmed(_)));
    Ok(waiting.filter_map(page_of).map(str::to_owned).collect())
}

/// Without a note, nothing says who the author is.
fn is_by(note: Option<&PageNote>, answer: &Answer) -> bool {
    note.is_some_and(|note| note.is_by(answer))
}

async fn decide_pages(member: &Member, client: &Client, actions: &BTreeMap<String, Action>) -> Result<(), Failure> {
    let verdict_on =
        |held: &HeldEntry| Verdict { action: page_of(held).and_then(|id| actions.get(id)).copied(), found: None };
    succession::decide(member, client, &verdict_on).await
}

/// The number of held entries of each page.
async fn held_counts(client: &Client) -> Result<BTreeMap<String, usize>, StoreError> {
    let mut counts = BTreeMap::new();
    for id in client.outbox()?.list_held(&client.store.outboxes(false)?).await?.iter().filter_map(page_of) {
        *counts.entry(id.to_owned()).or_default() += 1;
    }
    Ok(counts)
}

fn page_of(held: &HeldEntry) -> Option<&str> {
    match &held.hold {
        Hold::Unconfirmed(id) | Hold::SetAside(id) => Some(id),
        _ => None,
    }
}

fn key_of(id: &str) -> Vec<u8> {
    [PAGE, id.as_bytes()].concat()
}

fn lock_name(id: &str) -> String {
    format!("remuda/page/{id}")
}
