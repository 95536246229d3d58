//! The start of a connection through an access endpoint.

use std::rc::Rc;

use futures_util::future::OptionFuture;
use remuda_web::dial::{Endpoint, Transport};
use remuda_wire::Bytes32;
use web_sys::Url;

use super::device_keys::DeviceKeys;
use super::first_answer::{first_answer, LastUser};
use super::held::contest;
use super::request::Route;
use super::source::Reach;
use super::start_plan::Plan;
use super::{data_loss, stored, SignOuts, Source};
use crate::membership::Input;
use crate::{Callback, Failure, PlainLoopback, Remuda, Storage};

/// The IndexedDB database that [`connect`] uses.
pub const DATABASE: &str = "remuda-rust";

/// Connects with the default [`Access`] settings.
///
/// # Errors
/// Those of [`Access::connect`].
pub async fn connect(url: &str) -> Result<Remuda, Failure> {
    Access::default().connect(url).await
}

/// Settings for connecting through an access endpoint. The page's own cookies are always sent to its own origin.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// Returns the bearer token for each request.
    pub token: Option<Callback<(), String>>,
    /// Defaults to the database `remuda-rust`, and the user that the endpoint names.
    pub storage: Option<Storage>,
    /// Defaults to the key that the endpoint names.
    pub provider_key: Option<Bytes32>,
}

impl Access {
    /// Fetches a grant for this device's stored key, and connects. A bare origin means its `/access`.
    /// While the endpoint is out of reach, it starts from the last answer, and holds appends until the user is confirmed.
    /// If the stream has replaced another, it takes over that one's unsent appends.
    ///
    /// # Errors
    /// `client/access-denied`, `client/access-unreachable`, `client/access-invalid`, `client/stream-deleted`,
    /// `client/stream-rolled-back`, `misuse/argument` or a `store/…`.
    pub async fn connect(self, url: &str) -> Result<Remuda, Failure> {
        self.connect_with(url, None).await
    }

    /// As [`Self::connect`], with only this transport. The default prefers a WebSocket, and falls back to long-poll.
    ///
    /// # Errors
    /// Those of [`Self::connect`].
    pub async fn connect_over(self, url: &str, transport: Transport) -> Result<Remuda, Failure> {
        self.connect_with(url, Some(transport)).await
    }

    async fn connect_with(self, url: &str, transport: Option<Transport>) -> Result<Remuda, Failure> {
        let url = access_url(url)?;
        let plain = if url.protocol() == "http:" { PlainLoopback::Allow } else { PlainLoopback::Refuse };
        Endpoint::admit(&url.href(), Transport::LongPoll, plain)
            .map_err(|refused| Failure::argument(&refused.to_string()))?;
        let database = match &self.storage {
            None => Some(DATABASE.to_owned()),
            Some(Storage::Durable { database, .. }) => Some(database.clone()),
            Some(Storage::Memory) => None,
        };
        let is_lost = OptionFuture::from(database.as_deref().map(data_loss::is_lost)).await == Some(true);
        let mut sign_outs = SignOuts::listen(self.storage.as_ref()).await?;
        let route = Route::new(url, DeviceKeys::load(self.storage.as_ref()).await?, self.token);
        let last = LastUser::load(self.storage.as_ref(), &route).await?;
        let (answer, plan) = first_answer(&route, last.as_ref()).await?;
        let reach = Reach { plain, transport, provider_key: self.provider_key };
        let source = Source::new(route, (answer, plan), reach, self.storage);
        let user = match &source.storage {
            Storage::Durable { user, .. } => user.clone(),
            Storage::Memory => source.answer().user().to_owned(),
        };
        let start = async {
            let remuda = source.start().await?;
            match plan {
                Plan::Endpoint => source.note_visit(last.as_ref()).await?,
                Plan::Unconfirmed => {
                    source.hold_appends(false).await?;
                    source.notify(Input::StartedUnconfirmed).await;
                }
                Plan::Stored | Plan::StoredRefusal => {}
            }
            Ok(remuda)
        };
        let remuda = sign_outs.unless_signed_out(&user, start).await?;
        let link = remuda.link();
        database.as_deref().into_iter().for_each(data_loss::mark);
        if is_lost {
            link.report(data_loss::data_lost());
        }
        remuda.link().spawn(async move { link.discard(sign_outs.of(&user).await) });
        if plan != Plan::Endpoint {
            remuda.link().spawn(Rc::clone(&source).renew_and_offer());
        }
        remuda.link().spawn(Rc::clone(&source).follow_connection());
        remuda.link().spawn(Rc::clone(&source).watch_orders());
        remuda.link().spawn(Rc::clone(&source).resume_erasures());
        remuda.link().spawn(source.watch_closed_pages());
        Ok(remuda)
    }
}

impl Source {
    /// Stores a fresh first answer for later offline starts, and judges the appends that earlier pages have held.
    async fn note_visit(&self, last: Option<&LastUser>) -> Result<(), Failure> {
        let (Some(last), Some(visits), answer) = (last, self.visits(), self.answer()) else { return Ok(()) };
        if last.visit.as_ref().is_some_and(|visit| visit.answer.named_user != answer.named_user) {
            contest(&last.notes).await?;
        }
        if !last.is_given && last.name != answer.user() {
            stored::set_last_user(DATABASE, answer.user()).await?;
        }
        self.report(visits.save(&answer).await.map_err(Failure::from));
        self.settle_closed_pages(&answer).await;
        Ok(())
    }
}

fn access_url(given: &str) -> Result<Url, Failure> {
    // A request resolves a relative URL against the page.
    let url = web_sys::Request::new_with_str(given).and_then(|request| Url::new(&request.url()));
    let url = url.map_err(|_| Failure::argument("`url` must be the URL of an access endpoint."))?;
    if url.pathname() == "/" {
        url.set_pathname("/access");
    }
    Ok(url)
}
