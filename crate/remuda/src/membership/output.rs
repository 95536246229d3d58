//! The work that the machine gives to its driver.

use remuda_wire::tags;

use super::{Purpose, Timer};

/// One piece of work. "The answer" and "the failure" are those of the input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Output {
    /// Start a request, and go on without its reply.
    Ask(Purpose),
    /// Start a timer of so many milliseconds. It replaces the last one of its kind.
    Wait(Timer, u64),
    /// Start [`Timer::Retry`]. A network change ends the back-off, but not the pause before it.
    BackOff {
        /// The number of earlier failures in a row.
        failures: u32,
        /// The pause that the endpoint has asked for.
        pause_ms: u64,
    },
    /// Fail with this cause.
    Refuse(Refusal),
    /// Store the answer, and use its keys and facts.
    Adopt,
    /// Judge the held changes by the answer.
    Confirm,
    /// Give `Finished`, about the same answer.
    Finish,
    /// Give the latest grant to those who wait for a renewal.
    Renewed,
    /// Fail those who wait for a renewal, with the cause of the client's end.
    Abandon,
    /// Have the client wait for a renewal, and use its grant.
    ReplaceGrant,
    /// Read and send nothing until the client has another grant.
    Suspend {
        /// Whether the other tabs have lost their sign-in too.
        is_for_all_tabs: bool,
    },
    /// Hold the page's later changes until `Confirm`.
    Hold,
    /// The page holds its changes already. Mark the later ones as made after a 401.
    NoteRefusal,
    /// Tell the application of the failure.
    Report,
    /// The renewal is failing.
    Failing {
        /// Whether a tab whose token still works may take the lead.
        may_hand_over: bool,
    },
    /// The renewal no longer fails.
    Recovered,
    /// Have the leading tab renew, and give `Relayed`.
    RenewByLeader,
    /// Have the leading tab repeat the look-up.
    LookUpByLeader,
    /// Give `StreamDoubted`, unless the nodes rule out that the stream was deleted.
    AskNodes,
    /// End the client if the nodes say that its stream was deleted.
    HaltIfDeleted,
    /// End the client with the failure.
    Halt,
    /// Set the held changes aside, and end the client with `client/user-changed`.
    HaltForOtherUser,
}

tags! {
    /// Why a client does not take a well-formed answer.
    pub enum Refusal: u8 {
        /// `client/closed`. A client that was signed out meanwhile must not store anything.
        Closed = 0,
        /// `client/user-changed`.
        OtherUser = 1,
        /// `client/stream-changed`.
        OtherStream = 2,
        /// `client/stream-rolled-back`.
        RolledBack = 3,
    }
}
