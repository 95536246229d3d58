//! Records what a session received as an audit file (`RESOLUTIONS.md` §8): whoever opens it judges what was judged here.

use alloc::string::String;
use alloc::vec::Vec;

use remuda_verify::retention::CURSOR_TOO_OLD;
use remuda_wire::audit::{AuditHead, AuditItem, AuditMagic, HeldObject};
use remuda_wire::chain::BrokerState;
use remuda_wire::claim::HeadClaim;
use remuda_wire::codec::{ProviderEpoch, Text};
use remuda_wire::context::SigningContext;
use remuda_wire::error_frame::CbqsError;
use remuda_wire::frame::{ServerFrame, ServerMessage};
use remuda_wire::range::RangeEntry;
use remuda_wire::record::StandardRecordId;
use remuda_wire::request::{OpenSubscriptionRequest, SubscriptionSource};
use remuda_wire::{bound, Bytes, Bytes32, Canonical, List};

use crate::CommandId;

/// While records arrive, a recording asks this often where its lanes end.
const CLAIM_INTERVAL_MS: u64 = 2_000;

/// A recording that has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recording {
    /// The audit file.
    pub file: Vec<u8>,
    /// How many items it has.
    pub items: u32,
    /// False when something was left out for want of room: what is there is judged all the same.
    pub is_complete: bool,
}

/// A `RangePage` that only carries `count` encoded entries.
pub(crate) fn page_of(count: u32, entries: &[u8]) -> Vec<u8> {
    // The version, a head and backlog of zero, no earlier records, and `Done`.
    [&[1][..], &[0; 25], &[1], &count.to_be_bytes(), entries].concat()
}

/// A recording under way. It holds at most the bytes that it was given, and chain reads.
#[derive(Debug)]
pub(crate) struct Recorder {
    chain: List<BrokerState, { bound::MAX_AUDIT_CHAIN_READS }>,
    items: Vec<u8>,
    count: u32,
    max_bytes: usize,
    has_ended: bool,
    /// The latest subscription was refused or switched, so another may follow it.
    is_refused: bool,
    is_complete: bool,
    /// The id of its first subscription. Later ones are recorded under it, so an audit knows that they replace it.
    id: Option<Bytes32>,
    /// A replay whose start the provider chooses. It is recorded with the cursor before its first record.
    unplaced: Option<OpenSubscriptionRequest>,
    /// The reads of earlier records that await their page.
    pages: Vec<CommandId>,
    next_claim_ms: u64,
}

impl Recorder {
    /// A recording of at most `max_bytes` of items.
    pub(crate) const fn new(max_bytes: usize) -> Self {
        Self {
            chain: List::EMPTY,
            items: Vec::new(),
            count: 0,
            max_bytes,
            has_ended: false,
            is_refused: false,
            is_complete: true,
            id: None,
            unplaced: None,
            pages: Vec::new(),
            next_claim_ms: 0,
        }
    }

    /// What is asked for, before its frames.
    pub(crate) fn subscription(&mut self, request: &OpenSubscriptionRequest) {
        (self.is_refused, self.unplaced) = (false, None);
        let subscription_id = *self.id.get_or_insert(request.subscription_id);
        self.item(&AuditItem::Subscription(OpenSubscriptionRequest { subscription_id, ..request.clone() }));
    }

    /// A standard replay of the latest records. Without a cursor, an audit would expect the stream's first record.
    pub(crate) fn subscription_of_latest(&mut self, request: &OpenSubscriptionRequest) {
        (self.is_refused, self.unplaced) = (false, Some(request.clone()));
    }

    /// A frame as it was received, but for its subscription id.
    pub(crate) fn frame(&mut self, mut message: ServerMessage) {
        if let Some(mut request) = self.unplaced.take() {
            if let (SubscriptionSource::StandardReplay(source), ServerMessage::Delivery(first)) =
                (&mut request.source, &message)
            {
                let before = first.record_id.sequence().checked_sub(1);
                source.after = before.map(|sequence| StandardRecordId { provider_epoch: ProviderEpoch, sequence });
            }
            self.subscription(&request);
        }
        match (&mut message, self.id) {
            (ServerMessage::Delivery(delivery), Some(id)) => delivery.subscription_id = id,
            (ServerMessage::Checkpoint(checkpoint), Some(id)) => checkpoint.subscription_id = id,
            (ServerMessage::Error(error), Some(id)) => error.subscription_id = Some(id),
            _ => {}
        }
        match Bytes::new(ServerFrame(message).to_bytes()) {
            Ok(bytes) => self.item(&AuditItem::ServerFrame(bytes)),
            Err(_) => self.is_complete = false,
        }
    }

    /// A refused cursor. An audit checks whether the anchor justifies the refusal.
    pub(crate) fn cursor_too_old(&mut self, subscription_id: Bytes32, anchor: &HeldObject) {
        // The details of a refusal are the anchor without its tag.
        let (Ok(message), Ok(details)) = (Text::new(String::new()), Bytes::new(anchor.to_bytes().split_off(1))) else {
            self.is_complete = false;
            return;
        };
        let subscription_id = Some(subscription_id);
        self.frame(ServerMessage::Error(CbqsError {
            request_id: None,
            subscription_id,
            code: CURSOR_TOO_OLD,
            message,
            details,
        }));
        self.is_refused = true;
    }

    /// A signed object of an answer.
    pub(crate) fn held(&mut self, object: HeldObject) {
        self.item(&AuditItem::Held(object));
    }

    /// A receipt that the next frames must link to. It is a page of its own, so an audit needs no chain read for it.
    pub(crate) fn predecessor(&mut self, receipt: HeldObject) {
        if let Ok(page) = Bytes::new(page_of(1, &RangeEntry::Predecessor(receipt).to_bytes())) {
            self.item(&AuditItem::Page(page));
        }
    }

    /// A claim as it was received. The audit checks its signature.
    pub(crate) fn claim(&mut self, claim: HeadClaim) {
        if !self.has_ended {
            self.item(&AuditItem::Claim(claim));
        }
    }

    /// True at most once in each interval.
    pub(crate) const fn is_claim_due(&mut self, now_ms: u64) -> bool {
        let is_due = now_ms >= self.next_claim_ms && self.is_complete && !self.has_ended;
        if is_due {
            self.next_claim_ms = now_ms.saturating_add(CLAIM_INTERVAL_MS);
        }
        is_due
    }

    pub(crate) fn expect_page(&mut self, id: CommandId) {
        self.pages.push(id);
    }

    /// Ends a read, and records its page if it was expected.
    pub(crate) fn page(&mut self, id: CommandId, page: Option<&[u8]>) {
        let Some(at) = self.pages.iter().position(|expected| *expected == id) else { return };
        self.pages.swap_remove(at);
        if let Some(Ok(bytes)) = page.map(|page| Bytes::new(page.to_vec())) {
            self.item(&AuditItem::Page(bytes));
        }
    }

    /// A chain read that was taken; of each view the first.
    pub(crate) fn chain_read(&mut self, read: BrokerState) {
        if self.chain.iter().any(|known| known.view == read.view) {
            return;
        }
        self.is_complete &= self.chain.push(read).is_ok();
    }

    /// The subscription changes between a range and the session, and the recording continues.
    pub(crate) const fn switch(&mut self) {
        self.is_refused = true;
    }

    /// Nothing is taken any more: what comes was asked for anew, and an audit would not know that the earlier asking is over.
    pub(crate) const fn end(&mut self) {
        self.has_ended |= !self.is_refused;
    }

    /// After the first item that has no room none is taken: a file with a hole would accuse an honest provider.
    pub(crate) fn item(&mut self, item: &AuditItem) {
        self.is_complete &= !self.has_ended;
        if !self.is_complete {
            return;
        }
        let bytes = item.to_bytes();
        if self.items.len().saturating_add(bytes.len()) > self.max_bytes {
            self.is_complete = false;
            return;
        }
        self.items.extend(bytes);
        self.count = self.count.saturating_add(1);
    }

    /// The file.
    pub(crate) fn finish(self, context: &SigningContext, stream_id: Bytes32) -> Recording {
        let head = AuditHead { magic: AuditMagic, context: context.clone(), stream_id, chain: self.chain };
        let mut file = head.to_bytes();
        file.extend(self.count.to_be_bytes());
        file.extend(self.items);
        Recording { file, items: self.count, is_complete: self.is_complete }
    }
}
