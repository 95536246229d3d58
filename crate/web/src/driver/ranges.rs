//! Posts range reads to the nodes that serve them.

use std::rc::Rc;

use remuda_client::{RangeAsker, RangeFault, RangeRequest};
use remuda_position::history::HistoryStore;
use remuda_position::Store;
use remuda_session::TransportError;
use remuda_wire::claim::HeadClaim;
use remuda_wire::range::MAX_ENCODED_PAGE_BYTES;
use remuda_wire::Canonical;

use super::{transport_error, Driver, Holder, Input};
use crate::dial::Endpoint;
use crate::fetch::{self, ExchangeLimits, HttpFault};

const LIMITS: ExchangeLimits = ExchangeLimits { max_body_bytes: MAX_ENCODED_PAGE_BYTES, timeout_ms: 20_000 };

impl<S: Store + HistoryStore + 'static, H: Holder + 'static> Driver<S, H> {
    pub(super) fn read_range(&self, asker: RangeAsker, request: Box<RangeRequest>) {
        let (holder, endpoints) = (Rc::clone(&self.holder), self.addresses.at_nodes(&request.target()));
        self.beside(async move {
            let answer = match holder.sign(request.digest()).await {
                Some(signature) => post(&endpoints, &request.body(signature)).await,
                None => Err(RangeFault::Transport(TransportError::Other)),
            };
            let claim = answer.as_ref().ok().and_then(|(_, claim)| decode_claim(claim.as_ref()?));
            // An older claim would say nothing about this answer.
            let claim = claim.filter(|claim| claim.request == request.digest());
            Input::Range { asker, answer: answer.map(|(page, _)| page), claim }
        });
    }
}

/// Decodes a claim from hexadecimal. Other text counts as no claim, as from a provider that signs none.
pub fn decode_claim(text: &str) -> Option<Box<HeadClaim>> {
    HeadClaim::from_bytes(&hex::decode(text).ok()?).ok().map(Box::new)
}

/// Returns the page and its claim. Tries each node in turn. The route is missing only if no node might have it.
async fn post(endpoints: &[Endpoint], body: &[u8]) -> Result<(Vec<u8>, Option<String>), RangeFault> {
    let mut failure = RangeFault::Unsupported;
    for endpoint in endpoints {
        let answer = fetch::post_to_store(endpoint, body, LIMITS).await;
        match answer.and_then(|(page, claim)| Ok((fetch::binary(page)?, claim))) {
            Ok(page) => return Ok(page),
            Err(
                HttpFault::Http { status: 400 | 403..=405 | 501 }
                | HttpFault::Page { status: 200 | 400 | 403..=405 | 501 },
            ) => {}
            Err(fault) => failure = RangeFault::Transport(transport_error(&fault)),
        }
    }
    Err(failure)
}
