//! Groups the error codes by the action that they ask of an application.

use crate::Failure;

/// The kind of a [`Failure`]. Match on it to decide what to do. [`Failure::code`] names the exact cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ErrorKind {
    /// The user has signed out, or another user has signed in. Clear the page, and connect again.
    SignedOut,
    /// The user may not do or read this. Let them sign in, or with [`Failure::is_forbidden`] ask the owner for access.
    AccessDenied,
    /// A server cannot be reached. Subscriptions and stored appends resume by themselves. Repeat any other call later.
    Offline,
    /// The provider or a queue has no room now. Stored appends wait. Repeat any other call later.
    Busy,
    /// A recovery or a migration has replaced the stream. Connect again.
    StreamChanged,
    /// The stream or the lane is deleted, closed, suspended or unknown. Only its owner can help.
    Gone,
    /// The browser's storage is full, lost or unavailable. Tell the user, and connect again once that is fixed.
    Storage,
    /// An argument or a setting is wrong. Fix it as the message says.
    InvalidArgument,
    /// Data is false, malformed or withheld, and none of it was used. Tell the provider's operator.
    Verification,
    /// A request may have taken effect. Check that before you repeat it.
    OutcomeUnknown,
    /// The connection was closed. Connect again.
    Closed,
    /// Any other failure. Show its message. A later release may give it a kind of its own.
    Other,
}

/// The plane, the reasons and their kind. These take precedence over [`kind_of_plane`].
const REASONS: &[(&str, &[&str], ErrorKind)] = {
    use ErrorKind::*;
    &[
        ("client", &["changes-disputed", "signed-out", "user-changed"], SignedOut),
        ("client", &["access-denied", "erase-denied", "grant-not-renewed", "not-author"], AccessDenied),
        ("client", &["access-unreachable", "author-unchecked", "no-session", "range-read", "stalled"], Offline),
        ("client", &["snapshot-store"], Offline),
        ("client", &["snapshot-refused"], AccessDenied),
        ("client", &["stream-changed"], StreamChanged),
        ("client", &["stream-deleted"], Gone),
        ("client", &["data-lost", "key-not-kept", "key-store"], Storage),
        ("client", &["access-invalid", "authors-off", "holder-mismatch", "invalid-argument"], InvalidArgument),
        ("client", &["no-endpoint", "origin-refused", "unsigned-append"], InvalidArgument),
        ("client", &["author-rejected", "chain-disagreement", "history-withheld", "unexplained-gap"], Verification),
        ("client", &["position-rolled-back", "stream-rolled-back"], Verification),
        ("client", &["provider-key-mismatch", "registry-mismatch"], Verification),
        ("client", &["already-sent", "outcome-forgotten", "owner-lost"], OutcomeUnknown),
        ("client", &["closed"], Closed),
        ("admission", &["authorization-generation", "grant-expired"], AccessDenied),
        ("admission", &["group-scope-denied", "lane-scope-denied", "verb-denied"], AccessDenied),
        ("admission", &["snapshot-signer"], Verification),
        ("backend", &["silent", "unreachable"], Offline),
        ("command", &["outcome-unknown"], OutcomeUnknown),
        ("encryption", &["no-key"], AccessDenied),
        ("encryption", &["mismatch", "payload-too-large"], InvalidArgument),
        ("misuse", &["queue-full"], Busy),
        ("outbox", &["displaced", "reordered"], Verification),
        ("outbox", &["outcome-unknown", "unverified"], OutcomeUnknown),
        ("provider", &["authorization-generation-stale", "grant-expired", "invalid-grant"], AccessDenied),
        ("provider", &["group-scope-denied", "lane-scope-denied", "verb-denied"], AccessDenied),
        ("provider", &["backpressure", "control-backlog-exceeded", "long-poll-busy", "rate-limited"], Busy),
        ("provider", &["chain-state-stale", "chain-unreachable"], Offline),
        ("provider", &["lane-closed", "lane-not-found"], Gone),
        ("provider", &["stream-not-active", "stream-not-found", "stream-suspended"], Gone),
        ("provider", &["idempotency-conflict", "message-too-large", "proof-scope-too-wide"], InvalidArgument),
        ("provider", &["idempotency-expired"], OutcomeUnknown),
        ("receipt", &["conflict"], Verification),
        ("send", &["published-unconfirmed", "unconfirmed"], OutcomeUnknown),
        ("session", &["outcome-unknown"], OutcomeUnknown),
        ("session", &["signing-failed"], InvalidArgument),
        ("store", &["outbox-full"], Busy),
    ]
};

fn kind_of_plane(plane: &str) -> ErrorKind {
    match plane {
        "session" | "transport" => ErrorKind::Offline,
        "store" => ErrorKind::Storage,
        "admission" | "endpoint" | "misuse" => ErrorKind::InvalidArgument,
        "decode" | "evidence" | "protocol" | "streaming" | "verify" => ErrorKind::Verification,
        _ => ErrorKind::Other,
    }
}

impl Failure {
    /// The kind of this failure, which depends only on its code.
    pub fn kind(&self) -> ErrorKind {
        let (plane, reason) = self.code.split_once('/').unwrap_or_default();
        let listed = REASONS.iter().find(|(its_plane, reasons, _)| *its_plane == plane && reasons.contains(&reason));
        listed.map_or_else(|| kind_of_plane(plane), |(_, _, kind)| *kind)
    }
}

#[cfg(test)]
mod tests {
    use alloc::boxed::Box;
    use alloc::vec::Vec;

    use remuda_wire::Remedy;

    use super::{ErrorKind, Failure, REASONS};

    /// The plane and the reason of each code that `cargo xtask codegen` has listed.
    fn codes() -> Vec<(&'static str, &'static str)> {
        let literals = include_str!("../../../pkg/src/common/codes.ts").split('"').skip(1).step_by(2);
        literals.filter_map(|literal| literal.split_once('/')).collect()
    }

    fn failure(plane: &str, reason: &str) -> Failure {
        Failure::new(&[plane, reason].join("/"), Remedy::Surface, "")
    }

    #[test]
    fn each_listed_reason_is_a_code_and_has_one_kind() {
        let codes = codes();
        for (plane, reasons, kind) in REASONS {
            for reason in *reasons {
                assert!(codes.contains(&(plane, reason)), "{plane}/{reason}");
                assert_eq!(failure(plane, reason).kind(), *kind, "{plane}/{reason}");
            }
        }
    }

    #[test]
    fn codes_with_the_same_cause_have_the_same_kind() {
        let of_the_package = ["actor", "admin", "file", "owner", "presence", "wasm"];
        let is_of_crate = |(plane, reason): &(&str, &str)| {
            !of_the_package.iter().any(|word| plane == word || reason.starts_with(word))
        };
        let endings = [
            ("-denied", ErrorKind::AccessDenied),
            ("unreachable", ErrorKind::Offline),
            ("outcome-unknown", ErrorKind::OutcomeUnknown),
            ("rolled-back", ErrorKind::Verification),
            ("-fork", ErrorKind::Verification),
        ];
        for (ending, kind) in endings {
            let mut found = codes();
            found.retain(|code| is_of_crate(code) && code.1.ends_with(ending));
            assert!(!found.is_empty(), "{ending}");
            for (plane, reason) in found {
                assert_eq!(failure(plane, reason).kind(), kind, "{plane}/{reason}");
            }
        }
    }

    #[test]
    fn an_unknown_code_is_of_another_kind() {
        assert_eq!(failure("future", "code").kind(), ErrorKind::Other);
        assert_eq!(Failure::new("", Remedy::Surface, "").kind(), ErrorKind::Other);
    }

    #[test]
    fn a_boxed_failure_keeps_its_kind() {
        let boxed: Box<dyn core::error::Error + Send + Sync> = Failure::argument("").into();
        assert_eq!(boxed.downcast_ref().map(Failure::kind), Some(ErrorKind::InvalidArgument));
    }
}
