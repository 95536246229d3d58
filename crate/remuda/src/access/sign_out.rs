//! Removes one user's data and keys from this browser, and ends that user's connections in all tabs.

use std::future::Future;
use std::pin::pin;

use futures_channel::mpsc::{unbounded, UnboundedReceiver};
use futures_util::future::{select, Either};
use futures_util::StreamExt;
use remuda_position::outbox::OutboxState;
use remuda_position::StoreError;
use remuda_web::{IdbStore, Notes, Sessions, SignOut};
use remuda_wire::Remedy;
use web_sys::wasm_bindgen::closure::Closure;
use web_sys::wasm_bindgen::JsCast;
use web_sys::{BroadcastChannel, MessageEvent};

use super::erase_requests::EraseRequest;
use crate::{Failure, Remuda, Storage, DATABASE};

/// As [`Remuda::sign_out`], for a page without a connection. The default `database` is [`crate::DATABASE`].
///
/// # Errors
/// A `store/…`. Call it again, or the next start finishes it.
pub async fn sign_out(database: &str, user: &str) -> Result<(), Failure> {
    end_session(database, user, None).await
}

async fn end_session(database: &str, user: &str, session: Option<&str>) -> Result<(), Failure> {
    let request = SignOut::request(database, user, session)?;
    announce(database, user, session)?;
    Ok(request.perform().await?)
}

impl Remuda {
    /// Deletes this user's records, unsent appends and keys, of all streams in the database. It needs no network.
    ///
    /// The user's connections end with `client/signed-out`, also in other tabs. End the session on your server too.
    /// If a sign-out has ended this connection already, the user's later sessions stay.
    /// The device's keys stay while another user of this browser needs them.
    ///
    /// # Errors
    /// A `store/…`. Call it again, or the next start finishes it.
    pub async fn sign_out(&self) -> Result<(), Failure> {
        let was_signed_out = self.link().client().is_err_and(|failure| failure.code == signed_out().code);
        self.link().discard(signed_out());
        if let Storage::Durable { database, user, .. } = self.storage() {
            let session = self.client().store.database().and_then(IdbStore::session);
            if was_signed_out {
                // A message would end the user's later clients in memory.
                return Ok(SignOut::request(database, user, session)?.perform().await?);
            }
            return end_session(database, user, session).await;
        }
        let Some(user) = self.named_user().filter(|_| !was_signed_out) else { return Ok(()) };
        match sign_out(DATABASE, &user).await {
            // A browser that denies storage has nothing to delete.
            Err(_) if !IdbStore::may_exist(DATABASE).await => Ok(()),
            outcome => outcome,
        }
    }

    /// Counts the appends, the waiting erasures and the queued sends of topics that [`Self::sign_out`] would delete.
    ///
    /// Failed appends count, but refused sends do not. A cancelled send counts until its group's queue passes it.
    ///
    /// # Errors
    /// A `store/…`.
    pub async fn count_unsent(&self) -> Result<usize, Failure> {
        if let Storage::Durable { database, user, .. } = self.storage() {
            return Ok(count_stored(database, user).await?);
        }
        let client = self.client();
        let listed = client.outbox()?.list(&client.store.outboxes(false)?, 0, usize::MAX).await?;
        let in_memory = listed.iter().filter(|(_, entry)| !matches!(entry.state, OutboxState::Durable(_))).count();
        match self.named_user() {
            Some(user) if IdbStore::may_exist(DATABASE).await => Ok(in_memory + count_stored(DATABASE, &user).await?),
            _ => Ok(in_memory),
        }
    }

    /// The user whom an access endpoint has named.
    fn named_user(&self) -> Option<String> {
        Some(self.member()?.source.answer().user().to_owned())
    }
}

async fn count_stored(database: &str, user: &str) -> Result<usize, StoreError> {
    let appends = IdbStore::unsent_lanes(database, user).await?.len();
    let erasures = EraseRequest::all(&Notes::open(database, user).await?).await?.len();
    Ok(appends + erasures + IdbStore::count_sends(database, user).await?)
}

fn channel(database: &str) -> Result<BroadcastChannel, StoreError> {
    BroadcastChannel::new(&format!("remuda/sign-out/{database}")).map_err(|_| StoreError::Unavailable)
}

/// The message is the user's name. The id of a session follows if only that one ends.
fn message(user: &str, session: Option<&str>) -> String {
    session.map_or_else(|| user.to_owned(), |session| format!("{user}\0{session}"))
}

fn announce(database: &str, user: &str, session: Option<&str>) -> Result<(), StoreError> {
    let channel = channel(database)?;
    let posted = channel.post_message(&message(user, session).into());
    channel.close();
    posted.map_err(|_| StoreError::Unavailable)
}

/// Ties a client to the sessions that were open at its start, and hears of their ends.
///
/// A message only makes a client end sooner. The database refuses its writes without one.
pub struct SignOuts {
    database: String,
    channel: BroadcastChannel,
    messages: UnboundedReceiver<Option<String>>,
    /// None with [`Storage::Memory`].
    sessions: Option<Sessions>,
    _listener: Closure<dyn Fn(MessageEvent)>,
}

impl SignOuts {
    /// Finishes the interrupted sign-outs first. Without `storage`, the database is [`DATABASE`].
    pub async fn listen(storage: Option<&Storage>) -> Result<Self, StoreError> {
        let database = match storage {
            Some(Storage::Durable { database, .. }) => database,
            _ => DATABASE,
        };
        let channel = channel(database)?;
        let (sender, messages) = unbounded();
        // The receiver lives as long as the listener.
        let receive = move |event: MessageEvent| drop(sender.unbounded_send(event.data().as_string()));
        let listener = Closure::<dyn Fn(MessageEvent)>::new(receive);
        channel.set_onmessage(Some(listener.as_ref().unchecked_ref()));
        let mut sign_outs =
            Self { database: database.to_owned(), channel, messages, sessions: None, _listener: listener };
        if !matches!(storage, Some(Storage::Memory)) {
            sign_outs.sessions = Some(Sessions::read(database).await?);
        }
        Ok(sign_outs)
    }

    /// Runs a start of this user. It fails with `client/signed-out` if the user has signed out since [`Self::listen`].
    pub async fn unless_signed_out<T>(
        &mut self,
        user: &str,
        start: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let started = match select(pin!(self.of(user)), pin!(start)).await {
            Either::Left((failure, _)) => return Err(failure),
            Either::Right((started, _)) => started,
        };
        match &self.sessions {
            // A refused write does not say why.
            Some(sessions) if started.is_err() && sessions.has_ended(user).await == Ok(true) => Err(signed_out()),
            _ => started,
        }
    }

    /// Resolves once this user has signed out.
    pub async fn of(&mut self, user: &str) -> Failure {
        let session = self.sessions.as_ref().and_then(|sessions| sessions.of(user));
        // The sessions of other users at this start must not bind the handles that the page opens for them later.
        self.sessions = session.clone().map(|session| Sessions::given(&self.database, user, session));
        let is_meant = |heard: &str| match &session {
            Some(session) => heard == user || heard == message(user, Some(session)),
            None => heard.split('\0').next() == Some(user),
        };
        while self.messages.next().await.is_some_and(|heard| !heard.as_deref().is_some_and(is_meant)) {}
        signed_out()
    }
}

impl Drop for SignOuts {
    fn drop(&mut self) {
        self.channel.set_onmessage(None);
        self.channel.close();
    }
}

fn signed_out() -> Failure {
    let meaning = "A sign-out has ended this user's session. Connect again to start afresh.";
    Failure::new("client/signed-out", Remedy::Surface, meaning)
}
