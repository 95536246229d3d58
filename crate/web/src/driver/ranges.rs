//! Posts range reads to the nodes that serve them.
//!
//! A client with many subscriptions joins the reads that come close together into one request.

use std::rc::Rc;

use remuda_client::{Engine, RangeAsker, RangeFault, RangeRequest};
use remuda_position::history::HistoryStore;
use remuda_position::Store;
use remuda_session::TransportError;
use remuda_wire::claim::HeadClaim;
use remuda_wire::packed_pages::{unpack, MEDIA_TYPE};
use remuda_wire::range::MAX_ENCODED_PAGE_BYTES;
use remuda_wire::Canonical;

use super::{transport_error, Driver, Holder, Input};
use crate::clock::{now_ms, sleep_until};
use crate::dial::Endpoint;
use crate::fetch::{self, ExchangeLimits, HttpFault};

const LIMITS: ExchangeLimits = ExchangeLimits { max_body_bytes: MAX_ENCODED_PAGE_BYTES, timeout_ms: 20_000 };
/// The waiting reads are sent once no other has come for this long, and no list still loads its position.
const QUIET_MS: u64 = 20;
/// No read waits longer than this.
const LONGEST_WAIT_MS: u64 = 500;

type Read = (RangeAsker, Box<RangeRequest>);

/// The reads that wait for others.
#[derive(Default)]
pub(super) struct Waiting {
    reads: Vec<Read>,
    first_at_ms: u64,
    last_at_ms: u64,
    /// Whether the provider lacks the route for several pages.
    is_unsupported: bool,
}

/// The reads of one request, and its answer.
#[derive(Debug)]
pub(super) struct Joined {
    reads: Vec<Read>,
    answer: Result<Vec<u8>, RangeFault>,
}

impl<S: Store + HistoryStore + 'static, H: Holder + 'static> Driver<S, H> {
    pub(super) fn read_range(&mut self, engine: &Engine, read: Read) {
        if !engine.has_many_subscriptions() || engine.is_recording() || self.ranges.is_unsupported {
            return self.send_alone(read);
        }
        self.ranges.last_at_ms = now_ms();
        if self.ranges.reads.is_empty() {
            self.ranges.first_at_ms = self.ranges.last_at_ms;
            self.wait_for_more();
        }
        self.ranges.reads.push(read);
    }

    fn wait_for_more(&self) {
        let at_ms = now_ms().saturating_add(QUIET_MS);
        self.beside(async move {
            sleep_until(at_ms).await;
            Input::RangesDue
        });
    }

    pub(super) fn send_if_quiet(&mut self, engine: &Engine, now_ms: u64) {
        let Waiting { first_at_ms, last_at_ms, .. } = self.ranges;
        let expects_more = now_ms.abs_diff(last_at_ms) < QUIET_MS || engine.is_loading();
        if expects_more && now_ms.abs_diff(first_at_ms) < LONGEST_WAIT_MS {
            return self.wait_for_more();
        }
        let reads = std::mem::take(&mut self.ranges.reads);
        self.send_joined(reads);
    }

    fn send_joined(&self, mut reads: Vec<Read>) {
        while let Some((_, count @ 2..)) = RangeRequest::join(reads.iter().map(|(_, request)| &**request)) {
            let reads: Vec<_> = reads.drain(..count).collect();
            let (holder, addresses) = (Rc::clone(&self.holder), self.addresses.clone());
            self.beside(async move {
                let mut answer = Err(RangeFault::Transport(TransportError::Other));
                if let Some((request, _)) = RangeRequest::join(reads.iter().map(|(_, request)| &**request)) {
                    if let Some(signature) = holder.sign(request.digest()).await {
                        let posted = post(&addresses.at_nodes(&request.path), &request.body(signature)).await;
                        answer = posted.map(|(pages, _)| pages);
                    }
                }
                Input::Ranges(Joined { reads, answer })
            });
        }
        reads.into_iter().for_each(|read| self.send_alone(read));
    }

    /// A read without a page is sent alone, so that it gets its own refusal. Those after the last page are joined again.
    pub(super) fn take_joined(&mut self, engine: &mut Engine, Joined { mut reads, answer }: Joined, now_ms: u64) {
        let pages = match answer {
            Ok(bytes) => unpack(&bytes).ok().filter(|pages| (1..=reads.len()).contains(&pages.len())),
            Err(RangeFault::Unsupported | RangeFault::Transport(TransportError::BodyTooLarge)) => None,
            // The same request would be too slow again.
            Err(RangeFault::Transport(TransportError::Timeout)) => {
                return reads.into_iter().for_each(|read| self.send_alone(read));
            }
            Err(fault) => {
                let answers: Vec<_> = reads.iter().map(|(asker, _)| (*asker, Err(fault))).collect();
                return engine.handle_ranges(&answers, now_ms);
            }
        };
        let Some(pages) = pages else {
            self.ranges.is_unsupported = true;
            return reads.into_iter().for_each(|read| self.send_alone(read));
        };
        self.send_joined(reads.split_off(pages.len()));
        let mut answers = Vec::new();
        for (read, page) in reads.into_iter().zip(pages.iter()) {
            if page.is_empty() {
                self.send_alone(read);
            } else {
                answers.push((read.0, Ok(&page[..])));
            }
        }
        engine.handle_ranges(&answers, now_ms);
    }

    fn send_alone(&self, (asker, request): Read) {
        let (holder, endpoints) = (Rc::clone(&self.holder), self.addresses.at_nodes(&request.target()));
        self.beside(async move {
            let answer = match holder.sign(request.digest()).await {
                Some(signature) => post(&endpoints, &request.body(signature)).await,
                None => Err(RangeFault::Transport(TransportError::Other)),
            };
            let claim = answer.as_ref().ok().and_then(|(_, claim)| decode_claim(claim.as_ref()?));
            // An older claim would say nothing about this answer.
            let claim = claim.filter(|claim| claim.request == request.digest());
            Input::Range { asker, answer: answer.map(|(page, _)| unpack_one(page)), claim }
        });
    }
}

/// Any other answer than one packed page stays as it is. The engine refuses it unless it is a plain page.
fn unpack_one(answer: Vec<u8>) -> Vec<u8> {
    match unpack(&answer).map(<[_; 1]>::try_from) {
        Ok(Ok([page])) => page,
        _ => answer,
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
        let answer = fetch::post_to_store(endpoint, body, Some(MEDIA_TYPE), LIMITS).await;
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
