//! The routes of range reads (`spec/RANGE-READS.md`).

use std::sync::Arc;

use axum::http::{header, HeaderMap};
use axum::response::{IntoResponse, Response};
use remuda_broker::claim;
use remuda_broker::range::add_predecessors;
use remuda_wire::claim::{CLAIM_HEADER, MAX_HEADER_LANES};
use remuda_wire::packed_pages::{Packer, MEDIA_TYPE};
use remuda_wire::range::{
    JoinedQueries, JoinedQuery, RangePage, RangeQuery, MAX_PAGE_BYTES, PREDECESSORS_QUERY, SKIP_QUERY,
};
use remuda_wire::Canonical;

use super::denied::Denied;
use super::proof::Caller;
use super::{blocking, MAX_QUERY_BYTES};
use crate::stream::Endpoint;

/// A shorter page has few repetitions, and is not packed.
const PACKED_ENTRIES: usize = 32;

/// One page, with a signed claim.
pub(super) async fn one(
    endpoint: Arc<dyn Endpoint>,
    mut caller: Caller,
    options: String,
    headers: HeaderMap,
) -> Result<Response, Denied> {
    let can_unpack = headers.get(header::ACCEPT).is_some_and(|accepted| accepted == MEDIA_TYPE);
    let query = RangeQuery::from_bytes(&caller.body(MAX_QUERY_BYTES).await?).map_err(Denied::malformed)?;
    let has = |name: &str| options.split('&').any(|option| option == name);
    let asked = JoinedQuery { query, may_skip: has(SKIP_QUERY), wants_predecessors: has(PREDECESSORS_QUERY) };
    blocking(Arc::clone(endpoint.exchange()), caller.admitted.member(), move |exchange| {
        let page = read(&*endpoint, &caller, &asked)?;
        let page = if can_unpack && page.entries.len() >= PACKED_ENTRIES {
            let mut packer = Packer::default();
            packer.push(Some(&page));
            packer.finish()
        } else {
            page.to_bytes()
        };
        let lanes = asked.query.scope.lanes().filter(|lanes| lanes.len() <= MAX_HEADER_LANES).unwrap_or_default();
        let claim = claim::sign(exchange, caller.digest, lanes)?;
        Ok((claim.map(|claim| [(CLAIM_HEADER, hex::encode(claim.to_bytes()))]), page).into_response())
    })
    .await
}

/// The pages of the first queries, until they have the size of one large page.
pub(super) async fn several(endpoint: Arc<dyn Endpoint>, mut caller: Caller) -> Result<Response, Denied> {
    let queries = JoinedQueries::from_bytes(&caller.body(MAX_QUERY_BYTES).await?).map_err(Denied::malformed)?;
    blocking(Arc::clone(endpoint.exchange()), caller.admitted.member(), move |_| {
        let mut packer = Packer::default();
        for asked in queries.iter() {
            // The client repeats a refused query alone, and gets the reason then.
            packer.push(read(&*endpoint, &caller, asked).ok().as_ref());
            if u32::try_from(packer.unpacked_bytes()).unwrap_or(u32::MAX) >= MAX_PAGE_BYTES {
                break;
            }
        }
        Ok(packer.finish().into_response())
    })
    .await
}

fn read(endpoint: &dyn Endpoint, caller: &Caller, asked: &JoinedQuery) -> Result<RangePage, Denied> {
    let JoinedQuery { query, may_skip, wants_predecessors } = asked;
    let mut page = endpoint.range(&caller.admitted.grant, query, *may_skip)?.ok_or_else(Denied::no_route)?;
    if *wants_predecessors {
        page = add_predecessors(endpoint.exchange(), caller.digest, query, page)?;
    }
    Ok(page)
}
