//! The state of one subscription's skips. `engine/skip.rs` has the rules.

use alloc::rc::{Rc, Weak};
use alloc::vec::Vec;

use remuda_verify::coverage::OutlineWalk;
use remuda_wire::claim::HeadClaim;
use remuda_wire::Bytes32;

use crate::work::Work;

/// After this many skips without a proof, a catch-up asks for no more.
const MAX_UNPROVEN: u8 = 3;

/// A subscription's request for a stretch of the outline. Return it to [`crate::Engine::handle_outline`], also after a failure.
#[derive(Debug)]
pub struct OutlineRequest {
    /// The driver feeds it with stored and downloaded runs.
    pub walk: OutlineWalk,
    pub(crate) subscription_id: Bytes32,
    pub(crate) waiter: Weak<()>,
}

impl OutlineRequest {
    /// False once the subscription has stopped waiting.
    pub fn is_wanted(&self) -> bool {
        self.waiter.strong_count() > 0
    }
}

/// The frames that wait for the outline. They have left the queue, so that other subscriptions continue.
#[derive(Debug)]
pub(crate) struct Parked {
    pub work: Vec<Work>,
    pub waiter: Rc<()>,
}

#[derive(Debug, Default)]
pub(crate) struct Skips {
    /// Whether the application accepts the provider's claims at every start.
    pub accepts_claims: bool,
    /// Whether the range is of the latest records, and began with a claim.
    pub is_announced: bool,
    /// Whether the range starts at genesis or has a verified batch. A claim before that would hide a rollback.
    pub is_linked: bool,
    pub outline: Option<OutlineWalk>,
    pub parked: Option<Parked>,
    /// A signed claim that the outline contradicts, until a batch disproves it.
    pub disputed: Option<HeadClaim>,
    unproven: u8,
    needs_whole_page: bool,
}

impl Skips {
    /// The subscription has left its range.
    pub fn detach(&mut self) {
        self.outline = None;
        self.parked = None;
    }

    /// The subscription is live, so its next catch-up may skip again.
    pub fn reset(&mut self) {
        *self = Self { accepts_claims: self.accepts_claims, ..Self::default() };
    }

    /// A skip has no proof, so the next page must have every batch.
    pub const fn refuse(&mut self) {
        self.unproven = self.unproven.saturating_add(1);
        self.needs_whole_page = true;
    }

    /// Notes a request for a page, and returns whether that page may skip.
    pub fn ask(&mut self) -> bool {
        !core::mem::take(&mut self.needs_whole_page) && self.unproven < MAX_UNPROVEN && self.disputed.is_none()
    }
}
