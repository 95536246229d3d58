//! Removes one user's data and keys from this browser, and ends that user's connections in all tabs.

use futures_channel::mpsc::{unbounded, UnboundedReceiver};
use futures_util::StreamExt;
use remuda_position::StoreError;
use remuda_web::IdbStore;
use remuda_wire::Remedy;
use web_sys::wasm_bindgen::closure::Closure;
use web_sys::wasm_bindgen::JsCast;
use web_sys::{BroadcastChannel, MessageEvent};

use super::stored::DeviceKeys;
use crate::{Failure, Remuda, Storage};

/// As [`Remuda::sign_out`], for a page without a connection. The default `database` is [`crate::DATABASE`].
///
/// # Errors
/// A `store/…`. Call it again.
pub async fn sign_out(database: &str, user: &str) -> Result<(), Failure> {
    let sign_outs = SignOuts::listen(database)?;
    sign_outs.channel.post_message(&user.into()).map_err(|_| StoreError::Unavailable)?;
    DeviceKeys::delete_shared(database).await?;
    IdbStore::remove_user(database, user).await?;
    Ok(())
}

impl Remuda {
    /// Deletes this user's records, unsent appends and keys, of all streams in the database. It needs no network.
    ///
    /// The user's connections end with `client/signed-out`, also in other tabs. End the session on your server too.
    ///
    /// # Errors
    /// A `store/…`. Call it again.
    pub async fn sign_out(&self) -> Result<(), Failure> {
        self.link().discard(signed_out());
        match self.storage() {
            Storage::Durable { database, user, .. } => sign_out(database, user).await,
            Storage::Memory => Ok(()),
        }
    }

    /// Counts the appends and the queued sends of topics that [`Self::sign_out`] would delete.
    ///
    /// Failed appends count, but refused sends do not. A cancelled send counts until its group's queue passes it.
    ///
    /// # Errors
    /// A `store/…`.
    pub async fn count_unsent(&self) -> Result<usize, Failure> {
        if let Storage::Durable { database, user, .. } = self.storage() {
            let appends = IdbStore::unsent_lanes(database, user).await?.len();
            return Ok(appends + IdbStore::count_sends(database, user).await?);
        }
        let client = self.client();
        Ok(super::succession::unsent(client, &client.outbox()?).await?.len())
    }
}

/// Receives the name of each user who signs out of a database.
pub struct SignOuts {
    channel: BroadcastChannel,
    users: UnboundedReceiver<Option<String>>,
    _listener: Closure<dyn Fn(MessageEvent)>,
}

impl SignOuts {
    pub fn listen(database: &str) -> Result<Self, StoreError> {
        let name = format!("remuda/sign-out/{database}");
        let channel = BroadcastChannel::new(&name).map_err(|_| StoreError::Unavailable)?;
        let (sender, users) = unbounded();
        // The receiver lives as long as the listener.
        let receive = move |event: MessageEvent| drop(sender.unbounded_send(event.data().as_string()));
        let listener = Closure::<dyn Fn(MessageEvent)>::new(receive);
        channel.set_onmessage(Some(listener.as_ref().unchecked_ref()));
        Ok(Self { channel, users, _listener: listener })
    }

    /// Resolves once this user has signed out.
    pub async fn of(&mut self, user: &str) -> Failure {
        while self.users.next().await.is_some_and(|name| name.as_deref() != Some(user)) {}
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
