//! An earlier stream may have stored an append whose answer was lost. Its copy is then a verified record of the successor.
//!
//! A search reads a lane backwards through verified ranges. It stores nothing, so the application's positions stay.

use remuda_client::{Finding, SubscriptionSpec};
use remuda_position::history::Front;
use remuda_position::outbox::hold::{HeldEntry, Hold};
use remuda_position::outbox::DurableAppend;
use remuda_web::network::Pause;
use remuda_wire::audit::HeldObject;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::range::{RangeEnd, RangeQuery, RangeStart, StreamPoint, MAX_PAGE_BYTES};
use remuda_wire::scope::LaneScope;
use remuda_wire::verdict::ProtocolViolation;
use remuda_wire::{union, Bytes32, List, Refusal, Remedy, Signed, VersionOne};

use super::settle::held_entries;
use crate::{Client, Failure};

/// A search reads 10,000 records. One more range shows whether the lane ends there.
const RANGES: usize = 41;
const RANGE_RECORDS: u32 = 250;
const PAUSE_MS: u64 = 3_000;
/// The starts of the codes of a refused or false answer.
const BAD_ANSWERS: [&str; 5] = ["client/range-read", "decode/", "verify/", "protocol/", "evidence/"];

union! {
    /// The result of a search for one entry.
    #[derive(Copy)]
    pub enum Found: u8 {
        /// The stream has the record. The owner may have erased it since.
        Copy(copy: DurableAppend) = 1,
        /// The stream has never had it, so it can be sent.
        Absent = 2,
        /// The search could not cover every place where it may have been.
        Unknown = 3,
    }
}

/// The owner's facts about the recovery or migration that has made the current stream.
#[derive(Clone, Copy, Debug, Default)]
pub struct LastMove {
    /// When the owner signed it.
    pub issued_at_ms: u64,
    /// Whether records of a predecessor had expired, so that they were not copied.
    pub has_floor: bool,
    /// By the last answer for the replaced stream, only records from before this time could have expired. Or zero.
    pub former_expired_before_ms: u64,
    /// The owner's time in that answer, or zero.
    pub former_now_ms: u64,
}

impl LastMove {
    /// A record from before this time may have expired before it could be copied.
    fn expired_before_ms(&self) -> u64 {
        // That answer shows the retention only if records could expire by then.
        let shows_retention = self.former_expired_before_ms > 0;
        let retention_ms = self.former_now_ms.saturating_sub(self.former_expired_before_ms);
        match (self.has_floor, shows_retention) {
            (false, _) => 0,
            (true, false) => self.issued_at_ms,
            (true, true) => self.issued_at_ms.saturating_sub(retention_ms),
        }
    }
}

/// The search of one lane.
pub struct Search<'a> {
    /// The lane's id in the current stream.
    pub lane_id: Bytes32,
    /// The class of the current stream.
    pub class: DeliveryClass,
    /// The default stands for a stream without a predecessor.
    pub last_move: LastMove,
    /// Takes each failure that the search outlasts, except those of a lost connection.
    pub report: &'a dyn Fn(&Finding),
}

/// The lanes that have an entry which waits for a search.
pub async fn uncertain_lanes(client: &Client) -> Result<Vec<Bytes32>, Failure> {
    let mut lanes = Vec::new();
    for HeldEntry { entry, .. } in uncertain(client).await? {
        if !lanes.contains(&entry.request.lane_id) {
            lanes.push(entry.request.lane_id);
        }
    }
    Ok(lanes)
}

/// Gives a result for each uncertain entry of a lane, by its number. Call it in the tab that runs the network.
///
/// It waits for a connection, and tries again until it has a result. Giving up after a refusal or a false answer would
/// repeat these appends, or let later ones overtake them. It fails once the client has closed.
pub async fn find_copies(client: &Client, search: &Search<'_>) -> Result<Vec<(u64, Found)>, Failure> {
    let mut wanted = Vec::new();
    for HeldEntry { entry, .. } in uncertain(client).await? {
        let (message_id, created_at_ms) = (entry.request.client_message_id, entry.request.client_created_at_ms);
        if entry.request.lane_id == search.lane_id {
            wanted.push(Wanted { number: entry.number, message_id, created_at_ms, copy: None });
        }
    }
    let is_complete = read_patiently(client, search, &mut wanted).await?;
    let expired_before_ms = client.expired_before_ms.get().max(search.last_move.expired_before_ms());
    Ok(wanted.iter().map(|it| (it.number, it.found(is_complete, expired_before_ms))).collect())
}

struct Wanted {
    number: u64,
    message_id: Bytes32,
    created_at_ms: u64,
    copy: Option<DurableAppend>,
}

impl Wanted {
    const fn found(&self, is_complete: bool, expired_before_ms: u64) -> Found {
        match self.copy {
            Some(copy) => Found::Copy(copy),
            None if is_complete && self.created_at_ms >= expired_before_ms => Found::Absent,
            None => Found::Unknown,
        }
    }
}

async fn uncertain(client: &Client) -> Result<Vec<HeldEntry>, Failure> {
    let mut held = held_entries(client).await?;
    held.retain(|it| it.hold == Hold::Uncertain && it.entry.request.stream_id == client.stream_id);
    Ok(held)
}

async fn read_patiently(client: &Client, search: &Search<'_>, wanted: &mut [Wanted]) -> Result<bool, Failure> {
    let mut has_renewed = false;
    loop {
        // An unconfirmed client opens no session, so its grant is not used before then.
        client.session.opened().await;
        let finding = match read_lane(client, search, wanted).await {
            Ok(is_complete) => return Ok(is_complete),
            Err(finding) => finding,
        };
        match finding.failure.code.as_str() {
            "client/no-range-reads" => return Ok(false),
            // The first records may have expired since the owner's last answer.
            "client/unexplained-gap" if !has_renewed => {
                has_renewed = true;
                client.renew_grant().await?;
                continue;
            }
            "client/unexplained-gap" => {
                (search.report)(&finding);
                return Ok(false);
            }
            code if BAD_ANSWERS.iter().any(|start| code.starts_with(start)) => (search.report)(&finding),
            _ if finding.failure.remedy == Remedy::Retry => {}
            _ => return Err(finding.failure),
        }
        Pause::new(PAUSE_MS).wait().await;
    }
}

/// Notes the copies. Returns whether it has read all retained records, because only then does a missing copy say anything.
async fn read_lane(client: &Client, search: &Search<'_>, wanted: &mut [Wanted]) -> Result<bool, Finding> {
    let scope = LaneScope::Exact(search.lane_id);
    // The provider refuses these appends too, and that refusal names the cause.
    if !client.archive().await?.grant.lane_scope.allows_all(&scope) {
        return Ok(true);
    }
    let (spec, mut front) = match search.class {
        DeliveryClass::Fast => {
            (SubscriptionSpec::scoped(scope.clone()).map_err(Refusal::from)?, fast_head(client, scope).await?)
        }
        DeliveryClass::Standard => {
            let end = StreamPoint { broker_epoch: 0, next_sequence: u64::MAX };
            (SubscriptionSpec::StandardReplay(scope), front_at(end, None))
        }
    };
    for _ in 0..RANGES {
        if !front.has_earlier || wanted.iter().all(|it| it.copy.is_some()) {
            break;
        }
        let (next, items) = client.read_earlier(&spec, front, RANGE_RECORDS).await?;
        for (record_id, evidence, header, _) in items.iter().filter_map(|item| item.record()) {
            for entry in wanted.iter_mut().filter(|it| it.message_id == header.client_message_id) {
                entry.copy = Some(DurableAppend { record_id, evidence: *evidence });
            }
        }
        front = next;
    }
    Ok(!front.has_earlier)
}

/// The end of a fast stream. The first range must end with this digest, and that verifies it.
async fn fast_head(client: &Client, scope: LaneScope) -> Result<Front, Failure> {
    let start = RangeStart::Last(0);
    let query = RangeQuery { version: VersionOne, scope, start, until: None, max_bytes: MAX_PAGE_BYTES };
    let (broker_epoch, next_sequence, digest) = match client.read_range(query).await?.end {
        RangeEnd::Head(HeldObject::CheckpointReceipt(it)) => {
            (it.broker_epoch, it.last_sequence.saturating_add(1), it.digest())
        }
        RangeEnd::Head(HeldObject::BrokerEpochTransition(it)) => (it.replacement_broker_epoch, 0, it.digest()),
        _ => return Err(Refusal::from(ProtocolViolation::UnexpectedFrame).into()),
    };
    Ok(front_at(StreamPoint { broker_epoch, next_sequence }, Some(digest)))
}

fn front_at(point: StreamPoint, link: Option<Bytes32>) -> Front {
    let links = List::new(Vec::from_iter(link)).unwrap_or(List::EMPTY);
    Front { known_from: point, until: point, links, has_earlier: true }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_copy_counts_only_after_a_complete_search_for_a_young_record() {
        let wanted = Wanted { number: 1, message_id: Bytes32::ZERO, created_at_ms: 100, copy: None };
        assert_eq!(wanted.found(true, 100), Found::Absent);
        assert_eq!(wanted.found(true, 101), Found::Unknown);
        assert_eq!(wanted.found(false, 0), Found::Unknown);
    }

    #[test]
    fn a_record_may_have_expired_before_it_was_copied() {
        let known = LastMove { issued_at_ms: 900, has_floor: true, former_expired_before_ms: 200, former_now_ms: 500 };
        assert_eq!(known.expired_before_ms(), 600);
        assert_eq!(LastMove { former_expired_before_ms: 0, ..known }.expired_before_ms(), 900);
        assert_eq!(LastMove { former_now_ms: 0, ..known }.expired_before_ms(), 900);
        assert_eq!(LastMove { has_floor: false, ..known }.expired_before_ms(), 0);
    }
}
