//! The events and facts that a driver gives to the machine.

use remuda_wire::tags;

use crate::access::rules::Admission;

/// An event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Input {
    /// The client has started from a stored answer, and holds its changes. Its driver then wants a renewal.
    StartedUnconfirmed,
    /// The connection or the provider's clock has changed.
    Changed,
    /// Somebody waits for a new grant. `Renewed` or `Abandon` ends the wait.
    RenewalWanted,
    /// A timer has run out.
    Elapsed(Timer),
    /// The endpoint has given an answer. It is compared with the client's answer from before the request.
    Answered(Purpose, Admission),
    /// The endpoint has answered a check of the rights.
    Checked {
        /// It would give the same rights again.
        is_current: bool,
        /// It names more erasure orders than the client's answer.
        has_new_orders: bool,
    },
    /// A request has failed. The number is the pause that the endpoint has asked for, in milliseconds.
    Failed(Purpose, Fault, u64),
    /// The outputs before `Finish` have succeeded.
    Finished,
    /// Whether `RenewByLeader` has got a new answer.
    Relayed(bool),
    /// `AskNodes` has not ruled out that the stream is gone.
    StreamDoubted,
}

tags! {
    /// Why the endpoint is asked.
    pub enum Purpose: u8 {
        /// For a new grant. It is repeated until it succeeds.
        Renewal = 0,
        /// Whether the rights are still the same.
        Rights = 1,
        /// Whether a silent provider's stream has been replaced.
        Stream = 2,
        /// Who is signed in. The client adopts the answer, and keeps its grant.
        User = 3,
        /// To act in the user's name, as for an erasure.
        Act = 4,
        /// For the certificates of authors.
        LookUp = 5,
        /// Whether this tab could renew in place of a failing leader.
        Probe = 6,
        /// Whether a replaced or deleted stream has caused a failure, which may have ended the client already.
        Cause = 7,
    }
}

impl Purpose {
    /// How long the request may take.
    pub const fn timeout_ms(self) -> u64 {
        match self {
            Self::Renewal | Self::Act => 30_000,
            Self::LookUp => 5_000,
            Self::Rights | Self::Stream | Self::User | Self::Probe | Self::Cause => 15_000,
        }
    }
}

tags! {
    /// A driver runs at most one timer of each kind.
    pub enum Timer: u8 {
        /// Until the next check of the rights.
        Rights = 0,
        /// Until the next question about a silent provider.
        Stream = 1,
        /// Until the next attempt of a renewal.
        Retry = 2,
    }
}

/// Why a request has no usable answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Nobody is signed in. The user can still sign in, for instance in another tab.
    SignedOut,
    /// No reply came. The network or the application's token function has failed.
    NoReply,
    /// The endpoint has failed to serve another user than the client's.
    OtherUserUnserved,
    /// The endpoint names another user, or the user has disowned the page's changes.
    UserChanged,
    /// No later request can succeed for this client.
    Final,
    /// A later request may succeed.
    Passing,
}

impl Fault {
    /// Classifies a failure by its code. `is_forbidden` marks an HTTP 403.
    pub fn of(code: &str, is_forbidden: bool, has_reply: bool, names_other_user: bool) -> Self {
        match code {
            "client/access-denied" if is_forbidden => Self::Final,
            "client/access-denied" => Self::SignedOut,
            "client/access-unreachable" if names_other_user => Self::OtherUserUnserved,
            "client/access-unreachable" if !has_reply => Self::NoReply,
            "client/user-changed" => Self::UserChanged,
            "client/stream-changed" | "client/stream-deleted" | "client/changes-disputed" => Self::Final,
            _ => Self::Passing,
        }
    }
}

/// The client's connection to its provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Connection {
    /// An attempt is under way.
    Connecting,
    /// A session is open.
    Open,
    /// The last attempt has failed.
    Waiting,
    /// The client has closed or halted.
    Closed,
}

/// Other clocks minus the device's date, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clocks {
    /// By the provider's word.
    pub provider_offset_ms: i64,
    /// By the client's answer.
    pub owner_offset_ms: Option<i64>,
}

/// The facts about a client at the time of an input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Situation {
    /// Its connection.
    pub connection: Connection,
    /// Whether the provider could tell it of a change now. An idle client without a WebSocket has no request open.
    pub is_reachable: bool,
    /// Whether this tab runs the network.
    pub leads: bool,
    /// False for a client that the application has given a grant.
    pub has_endpoint: bool,
    /// A token belongs to one tab, while all tabs have the same cookies.
    pub has_token: bool,
    /// Whether its answer has a renewal token, which a check needs.
    pub can_check: bool,
    /// Whether the next person at this page could be another than its user, and the page can hold changes.
    pub can_hold: bool,
    /// Whether the leading tab can repeat a request for this one.
    pub can_relay: bool,
    /// `None` for a client whose clock does not follow the device's date.
    pub clocks: Option<Clocks>,
}
