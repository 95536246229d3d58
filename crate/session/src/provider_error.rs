//! Errors that a provider reports (§13.2, §17): typed by code, answered by remedy, unknown codes kept as they came.

use alloc::string::String;
use alloc::vec::Vec;

use remuda_wire::error_frame::CbqsError;
use remuda_wire::{Bytes32, Remedy};

macro_rules! kinds {
    ($($name:ident = $number:literal, $code:literal, $remedy:ident, $meaning:literal;)+) => {
        /// What a code of §17 means. Total: a code without a name is [`ErrorKind::Unknown`] and keeps its number.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum ErrorKind {
            $(#[doc = concat!("`", stringify!($number), "`.")] $name,)+
            /// A code that v1 does not reserve: never success, never a reason to retry (§17).
            Unknown(u16),
        }

        impl ErrorKind {
            /// Every kind that §17 names, ascending by code.
            pub const ALL: &'static [Self] = &[$(Self::$name,)+];

            /// The kind of a code.
            pub const fn of(code: u16) -> Self {
                match code { $($number => Self::$name,)+ unknown => Self::Unknown(unknown) }
            }

            /// The code on the wire.
            pub const fn number(self) -> u16 {
                match self { $(Self::$name => $number,)+ Self::Unknown(code) => code }
            }

            /// The name of §17, or `Unknown`.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$name => stringify!($name),)+ Self::Unknown(_) => "Unknown" }
            }

            /// The stable path, `provider/reason`.
            pub const fn code(self) -> &'static str {
                match self { $(Self::$name => $code,)+ Self::Unknown(_) => "provider/unknown" }
            }

            /// The cause and the fix.
            pub const fn meaning(self) -> &'static str {
                match self {
                    $(Self::$name => $meaning,)+
                    Self::Unknown(_) => "The provider refused with an unknown code. Ask its operator.",
                }
            }

            /// What the caller should do about it, by the text of §17 where it says so.
            pub const fn remedy(self) -> Remedy {
                match self { $(Self::$name => Remedy::$remedy,)+ Self::Unknown(_) => Remedy::Surface }
            }
        }
    };
}

kinds! {
    StreamNotFound = 3900, "provider/stream-not-found", FixRequest,
        "The provider has no such stream. Check `streamId`.";
    StreamNotActive = 3901, "provider/stream-not-active", Surface,
        "The stream is closed or expired. Use another stream.";
    StreamSuspended = 3902, "provider/stream-suspended", Surface,
        "The stream's rent is unpaid. Its owner must top it up.";
    ProviderEpochStale = 3903, "provider/provider-epoch-stale", FixRequest,
        "The request names an old provider epoch. Connect again.";
    AuthorizationGenerationStale = 3904, "provider/authorization-generation-stale", FixRequest,
        "The grant was revoked. Get a new one, or pass `renewGrant`.";
    EncryptionGenerationStale = 3905, "provider/encryption-generation-stale", FixRequest,
        "The data key was rotated. Append the record again.";
    InvalidGrant = 3906, "provider/invalid-grant", FixRequest,
        "The grant is not valid. Get a new one from the stream's owner.";
    GrantExpired = 3907, "provider/grant-expired", FixRequest,
        "The grant has expired. Get a new one, or pass `renewGrant`.";
    VerbDenied = 3908, "provider/verb-denied", FixRequest,
        "The grant lacks a verb. Get a grant that includes it.";
    GroupScopeDenied = 3909, "provider/group-scope-denied", FixRequest,
        "The grant does not cover this group. Get a grant that does.";
    InvalidProofOfPossession = 3910, "provider/invalid-proof-of-possession", FixRequest,
        "The session ended or its signature is wrong. Check `signer` if this persists.";
    RequestReplay = 3911, "provider/request-replay", FixRequest,
        "The provider saw this request twice. Check for a proxy that repeats requests.";
    MessageTooLarge = 3912, "provider/message-too-large", FixRequest,
        "The payload, counted with any signature and encryption, exceeds the stream's or grant's limit. Split it.";
    RateLimited = 3913, "provider/rate-limited", Retry,
        "A rate limit was reached. Slow down, or raise the limit.";
    Backpressure = 3914, "provider/backpressure", Retry,
        "The provider has no room now. Wait, or raise the stream's limits.";
    IdempotencyConflict = 3915, "provider/idempotency-conflict", FixRequest,
        "An earlier request has used this id, and its result stays. Use a new id for other contents.";
    IdempotencyExpired = 3916, "provider/idempotency-expired", Surface,
        "The record is too old to deduplicate. Check whether it arrived, then append it again.";
    CursorTooOld = 3917, "provider/cursor-too-old", ReEnterAtBoundary,
        "Unread records have expired. Call `hydrate()` or `acceptGap()`.";
    GroupNotFound = 3918, "provider/group-not-found", FixRequest,
        "The group does not exist. Call `createGroup()`.";
    LeaseStale = 3919, "provider/lease-stale", Surface,
        "The lease has ended. Wait for the next delivery, and extend long leases.";
    DeliveryTerminal = 3920, "provider/delivery-terminal", Surface,
        "The delivery is already settled or expired. Append the record again if needed.";
    FastModeHasNoLeases = 3921, "provider/fast-mode-has-no-leases", FixRequest,
        "A fast stream has no groups or receipts. Use proofs, or a standard stream.";
    InvalidReceiptChain = 3923, "provider/invalid-receipt-chain", Halt,
        "The provider does not know this receipt. Audit it for a rollback.";
    InvalidKeyBatch = 3924, "provider/invalid-key-batch", FixRequest,
        "The key batch was refused. Check its generation and rotation key.";
    ChainStateStale = 3925, "provider/chain-state-stale", Retry,
        "The provider's view of the chain is too old. Try again later.";
    LaneNotFound = 3926, "provider/lane-not-found", FixRequest,
        "The lane does not exist. Create it with a grant that has LANE_ADMIN.";
    LaneClosed = 3927, "provider/lane-closed", Surface,
        "The lane is closed. Use another lane, or have the owner restore its document.";
    LaneScopeDenied = 3928, "provider/lane-scope-denied", FixRequest,
        "The grant does not cover this lane. Get a grant that does.";
    LaneLimitExceeded = 3929, "provider/lane-limit-exceeded", Surface,
        "The stream has reached `maxLanes`. Raise it, or use another stream.";
    BrokerEpochTransitionMissing = 3930, "provider/broker-epoch-transition-missing", ReEnterAtBoundary,
        "The provider lacks a restart's transition. Tell its operator if this persists.";
    SubscriptionLimitExceeded = 3932, "provider/subscription-limit-exceeded", FixRequest,
        "Too many subscriptions are open. Combine lanes into fewer.";
    BaseRateNotAccepted = 3933, "provider/base-rate-not-accepted", Surface,
        "The provider takes no base-rate streams. Ask it for a price quote.";
    BaseRateCapacityExceeded = 3934, "provider/base-rate-capacity-exceeded", Surface,
        "The provider's base-rate capacity is used up. Ask for less, or for a quote.";
    BaseRateScheduleUnavailable = 3935, "provider/base-rate-schedule-unavailable", Surface,
        "The chain has no base-rate schedule. Use a price quote.";
    PricingBasisInvalid = 3936, "provider/pricing-basis-invalid", Surface,
        "The pricing does not fit this stream. Get a new price quote.";
    UnsupportedVersion = 3937, "provider/unsupported-version", Surface,
        "The provider refused CIP-39 version 1 or one of its fields. Version 2 is incompatible; use a version 1 provider.";
    ChainInstanceMismatch = 3938, "provider/chain-instance-mismatch", FixRequest,
        "The request is for another chain. Check `context`.";
    GroupConfigInvalid = 3939, "provider/group-config-invalid", FixRequest,
        "A group setting is out of range. Keep it within the stream's configuration.";
    HolderInFlightLimitExceeded = 3940, "provider/holder-in-flight-limit-exceeded", FixRequest,
        "The grant's leases are used up. Settle some, or raise `maxInFlight`.";
    ChainUnreachable = 3941, "provider/chain-unreachable", Surface,
        "The provider cannot read the chain. Try again later.";
    ChainViewInconsistent = 3942, "provider/chain-view-inconsistent", Halt,
        "The provider's chain node contradicts itself. Tell its operator.";
    VerificationModeIncompatible = 3943, "provider/verification-mode-incompatible", FixRequest,
        "The verification does not fit this stream. A standard stream takes `receipts`.";
    NotCheckpointBoundary = 3944, "provider/not-checkpoint-boundary", ReEnterAtBoundary,
        "The provider has no checkpoint at this position. Audit it if this persists.";
    ProofScopeTooWide = 3945, "provider/proof-scope-too-wide", SplitScope,
        "The subscription has more than 512 lanes. Split it.";
    LongPollBusy = 3946, "provider/long-poll-busy", Retry,
        "Another request of this session is in flight. Try again.";
    ControlBacklogExceeded = 3947, "provider/control-backlog-exceeded", Retry,
        "Earlier updates are still unread. Try again.";
}

impl ErrorKind {
    /// Whether the same may be asked again after a while, each refusal being told: what §17 has retried, and a chain that the provider
    /// cannot reach. Its operator has to mend that, and nobody else says when it is done.
    pub const fn may_pass(self) -> bool {
        matches!(self.remedy(), Remedy::Retry) || matches!(self, Self::ChainUnreachable)
    }

    /// True when the provider no longer takes this session's proofs: it restarted, or forgot the session. The requests
    /// after it would all fail the same way, and a new handshake is the only way to learn more.
    pub const fn invalidates_session(self) -> bool {
        matches!(self, Self::InvalidProofOfPossession | Self::RequestReplay)
    }
}

/// `CbqsErrorV1` as its receiver keeps it: the peer's report, not our finding.
#[derive(Clone, PartialEq, Eq)]
pub struct ProviderError {
    /// The code as it came.
    pub code: u16,
    /// The provider's words. Untrusted text.
    pub message: String,
    /// Bytes typed by code; of `CursorTooOld` a signed retention anchor.
    pub details: Vec<u8>,
    /// The request that failed, when it is one.
    pub request_id: Option<Bytes32>,
    /// The subscription that this error ends, when it ends one.
    pub subscription_id: Option<Bytes32>,
}

impl ProviderError {
    /// What the code means.
    pub const fn kind(&self) -> ErrorKind {
        ErrorKind::of(self.code)
    }

    /// The stable path, `provider/reason`.
    pub const fn code(&self) -> &'static str {
        self.kind().code()
    }

    /// What the caller should do about it.
    pub const fn remedy(&self) -> Remedy {
        self.kind().remedy()
    }
}

impl From<CbqsError> for ProviderError {
    fn from(error: CbqsError) -> Self {
        Self {
            code: error.code,
            message: String::from(&*error.message),
            details: error.details.into_vec(),
            request_id: error.request_id,
            subscription_id: error.subscription_id,
        }
    }
}

/// Names the code and the identities; of the details only their length.
impl core::fmt::Debug for ProviderError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("ProviderError")
            .field("code", &self.code)
            .field("kind", &self.kind())
            .field("message", &self.message)
            .field("details_bytes", &self.details.len())
            .field("request_id", &self.request_id)
            .field("subscription_id", &self.subscription_id)
            .finish()
    }
}

impl core::fmt::Display for ProviderError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "{} ({} {})", self.code(), self.code, self.kind().name())?;
        if !self.message.is_empty() {
            // A terminal must not run the provider's control characters.
            write!(f, ": {}", self.message.replace(char::is_control, " "))?;
        }
        if !self.details.is_empty() {
            f.write_str("; details 0x")?;
        }
        self.details.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl core::error::Error for ProviderError {}
