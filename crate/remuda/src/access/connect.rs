//! The start of a connection through an access endpoint.

use remuda_web::dial::{Endpoint, Transport};
use remuda_wire::Bytes32;
use web_sys::Url;

use super::device_keys::DeviceKeys;
use super::request::Route;
use super::source::Reach;
use super::{SignOuts, Source};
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
    /// The endpoint must be reachable. If the stream has replaced another, it takes over that one's unsent appends.
    ///
    /// # Errors
    /// `client/access-denied`, `client/access-unreachable`, `client/access-invalid`, `client/stream-deleted`,
    /// `misuse/argument` or a `store/…`.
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
        let plain = if url.starts_with("http:") { PlainLoopback::Allow } else { PlainLoopback::Refuse };
        Endpoint::admit(&url, Transport::LongPoll, plain).map_err(|refused| Failure::argument(&refused.to_string()))?;
        let mut sign_outs = SignOuts::listen(self.storage.as_ref()).await?;
        let keys = DeviceKeys::load(self.storage.as_ref()).await?;
        let route = Route { url, token: self.token.clone(), keys };
        let answer = route.ask(&[]).await?;
        let named = answer.user().to_owned();
        let source = Source::new(route, answer, Reach { plain, transport, provider_key: self.provider_key });
        let default = Storage::Durable { database: DATABASE.into(), user: named.clone(), may_adopt: false };
        let storage = self.storage.unwrap_or(default);
        let user = match &storage {
            Storage::Durable { user, .. } => user.clone(),
            Storage::Memory => named,
        };
        let remuda = sign_outs.unless_signed_out(&user, source.start(storage)).await?;
        let link = remuda.link();
        remuda.link().spawn(async move { link.discard(sign_outs.of(&user).await) });
        remuda.link().spawn(source.watch());
        Ok(remuda)
    }
}

fn access_url(given: &str) -> Result<String, Failure> {
    // A request resolves a relative URL against the page.
    let url = web_sys::Request::new_with_str(given).and_then(|request| Url::new(&request.url()));
    let url = url.map_err(|_| Failure::argument("`url` must be the URL of an access endpoint."))?;
    if url.pathname() == "/" {
        url.set_pathname("/access");
    }
    Ok(url.href())
}
