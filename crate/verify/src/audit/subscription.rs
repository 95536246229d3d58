//! One subscription item: what it asked for, its verifier while it lasts, and its count.

use remuda_wire::request::{OpenSubscriptionRequest, VerificationMode};
use remuda_wire::Bytes32;

use super::report::SubscriptionAssurance;
use crate::fast::FastSubscription;
use crate::group::GroupSubscriptionConfig;
use crate::standard::StandardReplay;

/// A group within the stream: its lane and its id.
pub(super) type GroupPlace = (Bytes32, Bytes32);

/// A fast record that awaits its checkpoint: its lane and its sequence.
pub(super) type LaneRecord = (Bytes32, u64);

/// The verifier of an open subscription.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "one for each subscription")]
pub(super) enum Verifier {
    Fast(FastSubscription<LaneRecord>),
    Replay(StandardReplay),
    Group { config: GroupSubscriptionConfig, place: GroupPlace },
    DeadLetters { place: GroupPlace },
}

impl Verifier {
    pub const fn group(&self) -> Option<GroupPlace> {
        match self {
            Self::Group { place, .. } | Self::DeadLetters { place } => Some(*place),
            Self::Fast(_) | Self::Replay(_) => None,
        }
    }
}

/// A subscription of the file.
#[derive(Debug)]
pub(super) struct Subscription {
    pub request: OpenSubscriptionRequest,
    /// `None` once it ended, or when it could not be judged at all.
    pub verifier: Option<Verifier>,
    /// The item that opened it.
    pub item: usize,
    pub delivered: usize,
    pub verified: usize,
}

impl Subscription {
    pub const fn new(item: usize, request: OpenSubscriptionRequest, verifier: Option<Verifier>) -> Self {
        Self { request, verifier, item, delivered: 0, verified: 0 }
    }

    pub const fn mode(&self) -> VerificationMode {
        self.request.verification
    }

    pub fn group(&self) -> Option<GroupPlace> {
        self.verifier.as_ref().and_then(Verifier::group)
    }

    pub const fn assurance(&self) -> SubscriptionAssurance {
        SubscriptionAssurance {
            subscription: self.request.subscription_id,
            mode: self.mode(),
            verified: self.verified,
            unverified: self.delivered.saturating_sub(self.verified),
        }
    }
}
