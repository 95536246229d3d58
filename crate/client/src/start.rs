//! Where a subscription starts when it has no stored position.

use remuda_position::PositionKey;

use crate::SubscriptionSpec;

/// Where a new subscription starts. Each kind has a position of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// At the oldest retained record.
    First,
    /// After the latest durable record.
    Now,
    /// With at least this many of the latest records, if the provider retains them.
    Last(u32),
}

impl Start {
    /// The start that CIP-39 gives a subscription without a cursor.
    pub const fn default_of(spec: &SubscriptionSpec) -> Self {
        if spec.is_fast() {
            Self::Now
        } else {
            Self::First
        }
    }

    /// The key of the position. `default_key` is that of `spec` itself.
    pub fn key(self, spec: &SubscriptionSpec, default_key: PositionKey) -> PositionKey {
        match self {
            _ if self == Self::default_of(spec) => default_key,
            Self::First => default_key.variant(b"first"),
            Self::Now => default_key.variant(b"now"),
            Self::Last(_) => default_key.variant(b"last"),
        }
    }
}
