//! A signed request to the provider under this tab's own grant.
//!
//! It asks no engine for the grant, because that would move the network to this tab at each request.

use std::rc::Rc;

use ed25519_dalek::Signer;
use remuda_client::StoreRequest;
use remuda_web::clock::now_ms;
use remuda_web::fetch::{post_to_store, ExchangeLimits, HttpFault};
use remuda_wire::{Remedy, Signature};

use super::Source;
use crate::store_request::store_failure;
use crate::{Client, Failure};

/// The time includes the 20 seconds for which the provider may hold a request.
const LIMITS: ExchangeLimits = ExchangeLimits { max_body_bytes: 16 << 20, timeout_ms: 30_000 };
/// The provider lacks the route, or the grant lacks a verb.
const REFUSALS: [u16; 5] = [400, 403, 404, 405, 501];

impl Source {
    /// Posts to a route under `/snapshots/STREAM`, at each node in turn. Only a refusal lacks [`Remedy::Retry`].
    pub async fn post(self: &Rc<Self>, client: &Client, route: &str, content: Vec<u8>) -> Result<Vec<u8>, Failure> {
        // No engine renews the grant of a tab that follows.
        let owner_ms = now_ms().saturating_add_signed(client.owner_offset_ms.get().unwrap_or(0));
        if self.answer().grant.expires_at_ms <= owner_ms && !client.renew_grant().await? || self.is_holding() {
            return Err(Failure::no_session());
        }
        let (answer, path) = (self.answer(), format!("/snapshots/{}/{route}", client.stream_id));
        let request = StoreRequest { path, content, grant: &answer.grant, time_ms: self.link().provider_ms() };
        let body = request.body(Signature(self.route.keys.holder.sign(&request.digest().0).to_bytes()));
        let (mut failure, mut is_outdated) = (Failure::no_endpoint(), false);
        for endpoint in client.addresses.at_nodes(&request.path) {
            match post_to_store(&endpoint, &body, None, LIMITS).await {
                Ok((bytes, _)) => return Ok(bytes),
                Err(HttpFault::Http { status }) if REFUSALS.contains(&status) => return Err(refused(route, status)),
                Err(fault) => {
                    is_outdated |= fault == HttpFault::Http { status: 401 };
                    failure = store_failure(&format!("the {route}: {fault}"));
                }
            }
        }
        if is_outdated && Rc::ptr_eq(&answer, &self.answer()) {
            client.renew_grant().await?;
        }
        Err(failure)
    }
}

fn refused(route: &str, status: u16) -> Failure {
    let advice = "The grant needs CONSUME and REPLAY, and the provider needs release 0.9.0.";
    let meaning = format!("The provider refused the {route} with HTTP {status}. {advice}");
    Failure::new("client/snapshot-refused", Remedy::Surface, &meaning)
}
