//! Caches an application's bearer token until the backend refuses it.

use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{select, Either};
use futures_util::lock::Mutex;
use remuda_web::clock::{now_ms, sleep_until};
use remuda_wire::Remedy;

use super::events::{Event, Listeners};
use super::grpc::TokenSource;
use crate::{Callback, Failure};

const TIMEOUT_MS: u64 = 30_000;

type Fetch = Callback<(), Result<String, String>>;

struct Cache {
    fetch: Fetch,
    listeners: Rc<Listeners>,
    /// Locked during a fetch, so that concurrent requests share its result.
    header: Mutex<Option<String>>,
}

/// A source of `authorization` headers that reports the failures of `fetch` to `listeners`.
pub fn cached(fetch: Fetch, listeners: Rc<Listeners>) -> TokenSource {
    let cache = Rc::new(Cache { fetch, listeners, header: Mutex::default() });
    Callback::new(move |rejected| Rc::clone(&cache).header(rejected))
}

impl Cache {
    async fn header(self: Rc<Self>, rejected: Option<String>) -> Option<String> {
        let mut header = self.header.lock().await;
        if header.is_none() || *header == rejected {
            *header = self.fetch().await.inspect_err(|cause| self.report(cause)).ok();
        }
        header.clone()
    }

    async fn fetch(&self) -> Result<String, String> {
        let timeout = pin!(sleep_until(now_ms() + TIMEOUT_MS));
        let token = match select(self.fetch.call(()), timeout).await {
            Either::Left((token, _)) => token?,
            Either::Right(_) => return Err("it took more than 30 seconds".into()),
        };
        // A server that also serves the npm package answers with the whole header.
        let token = token.trim().trim_start_matches("Bearer ");
        if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err("a token must be printable ASCII without spaces".into());
        }
        Ok(format!("Bearer {token}"))
    }

    fn report(&self, cause: &str) {
        let meaning = format!("`token` failed ({cause}). It is called again, and queued messages are kept.");
        self.listeners.emit(&Event::Failure(Failure::new("backend/no-token", Remedy::Retry, &meaning)));
    }
}
