//! Range reads (`spec/RANGE-READS.md`): pages of retained history, across any number of broker epochs.

mod fast;
mod jump;
mod page;
mod predecessors;
mod standard;

use remuda_wire::bound::MAX_PROOF_LANES_PER_SUBSCRIPTION;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::grant::{StreamGrant, Verb};
use remuda_wire::range::{RangeEnd, RangePage, RangeQuery, RangeStart, MAX_LAST_RECORDS};

pub use self::predecessors::{add_predecessors, expiry, Expiry};
use crate::documents::hiding::Sight;
use crate::documents::Denied;
use crate::exchange::Exchange;

/// One page of the main stream. With `may_skip`, it may jump across batches by the owner's summary.
///
/// # Errors
/// When the grant lacks REPLAY or a lane, the query exceeds a limit, or the store fails.
pub fn read(exchange: &Exchange, grant: &StreamGrant, query: &RangeQuery, may_skip: bool) -> Result<RangePage, Denied> {
    if !grant.verbs.contains(Verb::Replay) {
        return Err(Denied::Forbidden("the grant lacks REPLAY".into()));
    }
    if !grant.lane_scope.allows_all(&query.scope) {
        return Err(Denied::Forbidden("the range has lanes outside the grant".into()));
    }
    if matches!(query.start, RangeStart::Last(count) if count > MAX_LAST_RECORDS) {
        return Err(Denied::malformed(format!("ask for at most the last {MAX_LAST_RECORDS} records")));
    }
    if query.scope.lanes().is_some_and(|lanes| lanes.len() > MAX_PROOF_LANES_PER_SUBSCRIPTION) {
        return Err(Denied::malformed(format!("a range has at most {MAX_PROOF_LANES_PER_SUBSCRIPTION} lanes")));
    }
    let page = match exchange.env.stream().delivery_class {
        DeliveryClass::Fast => fast::read(&exchange.broker, Sight::of(grant), query, may_skip)?,
        DeliveryClass::Standard => standard::read(&exchange.log_of(&exchange.env.stream_id()), query)?,
    };
    if matches!(page.end, RangeEnd::Diverged) {
        exchange.note_client_ahead();
    }
    Ok(page)
}
