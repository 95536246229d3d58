//! A failure of any plane as an application sees it: code, remedy, rule, sentence.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_session::{ApiMisuse, CloseCause, ErrorKind, ProviderError, TransportError};
use remuda_wire::{Refusal, Remedy};

/// A page on another origin sees a proxy's refusal only as a failed request.
pub const HIDDEN_REFUSAL: &str = "If only large requests fail, raise the proxy's size limit: \
    a browser hides an HTTP 413 that has no CORS headers.";

/// What went wrong, in a form that crosses to an application unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The stable code, `plane/reason`.
    pub code: String,
    /// What to do.
    pub remedy: Remedy,
    /// The rule that was broken, `CIP-39 §…`; empty where no document has one.
    pub rule: String,
    /// One sentence for people.
    pub meaning: String,
}

/// A failure with its evidence. Applications build [`Failure`] by its fields, so that type cannot gain one.
#[derive(Debug)]
pub struct Finding {
    /// The failure.
    pub failure: Failure,
    /// An audit file with the frames that failed verification, if they show the fault by themselves.
    pub evidence: Option<Vec<u8>>,
}

impl<T: Into<Failure>> From<T> for Finding {
    fn from(failure: T) -> Self {
        Self { failure: failure.into(), evidence: None }
    }
}

/// There is no data key yet.
pub(crate) const NO_KEY: &str = "encryption/no-key";

impl core::fmt::Display for Failure {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "{}: {}", self.code, self.meaning)
    }
}

impl core::error::Error for Failure {}

impl Failure {
    /// A failure that cites no rule.
    pub fn new(code: &str, remedy: Remedy, meaning: &str) -> Self {
        Self { code: code.into(), remedy, rule: String::new(), meaning: meaning.into() }
    }

    /// An argument that cannot be used.
    pub fn argument(meaning: &str) -> Self {
        Self::new("misuse/argument", Remedy::FixRequest, meaning)
    }

    /// Names the peer's version byte in a `decode/unknown-version`. Other failures are unchanged.
    #[must_use]
    pub fn with_version(mut self, version: Option<u8>) -> Self {
        if let Some(version) = version.filter(|version| *version != 1 && self.code == "decode/unknown-version") {
            self.meaning = alloc::format!(
                "The peer uses CIP-39 version {version}, but Remuda implements only version 1. Use a version 1 provider."
            );
        }
        self
    }

    /// The provider's record announces nothing that may be dialled.
    pub fn no_endpoint() -> Self {
        Self {
            code: "client/no-endpoint".into(),
            remedy: Remedy::Surface,
            rule: "CIP-39 §4.3".into(),
            meaning:
                "The provider registered no usable endpoint. For a local provider, pass `endpoint` and `allowLoopback`."
                    .into(),
        }
    }

    /// Records arrive, but their checkpoint does not.
    pub fn stalled() -> Self {
        Self {
            code: "client/stalled".into(),
            remedy: Remedy::Retry,
            rule: "CIP-39 §12".into(),
            meaning: "The provider sent records but no checkpoint for them. They are held back until it arrives."
                .into(),
        }
    }

    /// An acknowledged append that no checkpoint can confirm to this client.
    pub fn unverified_append() -> Self {
        Self {
            code: "outbox/unverified".into(),
            remedy: Remedy::Surface,
            rule: "CIP-39 §12".into(),
            meaning: "The provider acknowledged the record, but this client cannot see its checkpoint. The checkpoint was missed or pruned, or the grant lacks CONSUME or REPLAY.".into(),
        }
    }

    /// Whether the verifier refused a frame.
    pub(crate) fn is_verdict(&self) -> bool {
        self.code.starts_with("verify/") || self.code.starts_with("protocol/")
    }

    /// Whether a data key is missing, which may still come.
    pub fn is_no_key(&self) -> bool {
        self.code == NO_KEY
    }

    /// Whether the provider refused what it may take after a while ([`ErrorKind::may_pass`]).
    pub(crate) fn may_pass(&self) -> bool {
        ErrorKind::ALL.iter().any(|kind| kind.may_pass() && kind.code() == self.code)
    }

    /// What is sent only while there is a session was not sent.
    pub fn no_session() -> Self {
        Self {
            code: "client/no-session".into(),
            remedy: Remedy::Retry,
            rule: String::new(),
            meaning:
                "There is no connection, so the request was not sent. Try again once `status.connection` is `open`."
                    .into(),
        }
    }

    /// A lease that is over, or was never ours, cannot be settled.
    pub fn lease_over() -> Self {
        Self {
            code: "group/lease-over".into(),
            remedy: Remedy::Surface,
            rule: "CIP-39 §11.2".into(),
            meaning: "The lease has ended. Wait for the next delivery, and extend long leases.".into(),
        }
    }

    /// One decision of a lease at a time.
    pub fn decision_outstanding() -> Self {
        Self {
            code: "group/decision-outstanding".into(),
            remedy: Remedy::FixRequest,
            rule: "CIP-39 §11.2".into(),
            meaning: "Another decision on this lease is in flight. Await it first.".into(),
        }
    }

    /// A request was sent, and its answer never came.
    pub fn outcome_unknown() -> Self {
        Self {
            code: "command/outcome-unknown".into(),
            remedy: Remedy::Surface,
            rule: String::new(),
            meaning: "The request was sent but not answered. Check whether it took effect before repeating it.".into(),
        }
    }

    /// No subscription has this position.
    pub fn not_subscribed() -> Self {
        Self {
            code: "client/not-subscribed".into(),
            remedy: Remedy::FixRequest,
            rule: String::new(),
            meaning: "The subscription is not open. Iterate it first.".into(),
        }
    }

    /// The same refusal, now that its floor is an authentic one.
    pub fn behind_floor(refused: Self, floor: u64) -> Self {
        Self {
            rule: "CIP-39 §15".into(),
            meaning: alloc::format!(
                "Records expired before this subscription read them: the provider signed that it keeps nothing before \
                 sequence {floor}. Hydrate a snapshot, or accept the gap."
            ),
            ..refused
        }
    }

    /// The same refusal, when the cursor is from before the previous broker epoch.
    pub fn behind_restarts(refused: Self) -> Self {
        Self {
            rule: "CIP-39 §12.2.2".into(),
            meaning: "The provider restarted twice or more since this position, and serves no range reads for it. Only a provider with range reads can return the retained records. Otherwise accept the gap.".into(),
            ..refused
        }
    }

    /// The same refusal of a group's cursor, now that its anchor is an authentic one.
    pub fn group_pruned(refused: Self) -> Self {
        Self {
            rule: "CIP-39 §15".into(),
            meaning: "The provider pruned receipts of this group, or lost them in a restore. Consumers continue from its signed anchor. Dead letters from the skipped receipts are not listed.".into(),
            ..refused
        }
    }

    /// The provider's anchor is below a verified position of the group's queue.
    pub fn group_rolled_back(refused: Self) -> Self {
        Self {
            meaning: "The provider has lost jobs of this group, as when it is restored from a backup. Its owner must run `remuda stream recover`.".into(),
            ..refused
        }
    }

    /// One hydration of a position at a time.
    pub fn hydrating() -> Self {
        Self {
            code: "client/hydrating".into(),
            remedy: Remedy::FixRequest,
            rule: String::new(),
            meaning: "This subscription is already being hydrated. Await the first call.".into(),
        }
    }

    /// No receipt ends where the replica stands.
    pub fn snapshot_place() -> Self {
        Self {
            code: "client/snapshot-place".into(),
            remedy: Remedy::FixRequest,
            rule: "CIP-39 §15".into(),
            meaning: "`lastItem` does not end a recent batch. Apply all stored items, then publish again.".into(),
        }
    }

    /// The replica cannot hold what the snapshot says that it holds.
    pub fn snapshot_scope() -> Self {
        Self {
            code: "client/snapshot-scope".into(),
            remedy: Remedy::FixRequest,
            rule: "CIP-39 §15".into(),
            meaning: "The subscription cannot anchor this snapshot's lane. Publish from a subscription of that lane."
                .into(),
        }
    }

    /// A snapshot would move a position backwards, or nowhere.
    pub fn snapshot_rollback() -> Self {
        Self {
            code: "client/snapshot-rollback".into(),
            remedy: Remedy::Surface,
            rule: "CIP-39 §15".into(),
            meaning: "The snapshot is not newer than the stored position. Continue without it, or fetch a newer one."
                .into(),
        }
    }

    /// Too few chain nodes gave the same bytes.
    pub fn chain_disagreement() -> Self {
        Self {
            code: "client/chain-disagreement".into(),
            remedy: Remedy::Surface,
            rule: "RESOLUTIONS §4".into(),
            meaning: "Too few chain nodes agree. Check `node` and `quorum` if this persists.".into(),
        }
    }

    /// The grant is for another key than the one that signs.
    pub fn holder_mismatch() -> Self {
        Self {
            code: "client/holder-mismatch".into(),
            remedy: Remedy::FixRequest,
            rule: "CIP-39 §7".into(),
            meaning: "The grant is for another key than `signer`. Get a grant for this signer's public key.".into(),
        }
    }

    /// The provider takes the grant no longer, and the application gave no other that it takes.
    pub fn grant_not_renewed() -> Self {
        Self {
            code: "client/grant-not-renewed".into(),
            remedy: Remedy::Surface,
            rule: "CIP-39 §7".into(),
            meaning: "The provider refused the grant and its renewals. Check `renewGrant`, then connect again.".into(),
        }
    }

    /// The stream is encrypted, or not, against what the application expects: nothing is sent or read under a wrong belief.
    pub fn encryption_mismatch(is_encrypted: bool) -> Self {
        Self {
            code: "encryption/mismatch".into(),
            remedy: Remedy::FixRequest,
            rule: "CIP-39 §9.1".into(),
            meaning: if is_encrypted {
                "The options do not match the stream's encryption. Pass `dataKeys` or `keyStream` for an encrypted stream."
            } else {
                "The stream is not encrypted, so its provider could read every record. Remove `dataKeys` and `keyStream`, or use an encrypted stream."
            }
            .into(),
        }
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        let section = refusal.section();
        let rule = if section.starts_with("RES") { section.to_string() } else { alloc::format!("CIP-39 §{section}") };
        let (code, remedy) = (refusal.code(), refusal.remedy());
        Self { code: code.into(), remedy, rule, meaning: crate::with_advice(code, refusal.meaning(), remedy) }
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::from(&error)
    }
}

impl From<&StoreError> for Failure {
    fn from(error: &StoreError) -> Self {
        Self { code: error.code().into(), remedy: error.remedy(), rule: String::new(), meaning: error.meaning().into() }
    }
}

impl From<&ProviderError> for Failure {
    fn from(error: &ProviderError) -> Self {
        Self {
            code: error.code().to_string(),
            remedy: error.remedy(),
            rule: "CIP-39 §17".into(),
            meaning: alloc::format!("{} The provider sent {error}", error.kind().meaning()),
        }
    }
}

impl From<&TransportError> for Failure {
    fn from(error: &TransportError) -> Self {
        Self::new(error.code(), error.remedy(), &error.to_string())
    }
}

impl From<ApiMisuse> for Failure {
    fn from(error: ApiMisuse) -> Self {
        Self::new(error.code(), error.remedy(), &error.to_string())
    }
}

impl From<&CloseCause> for Failure {
    fn from(cause: &CloseCause) -> Self {
        match cause {
            CloseCause::Violation(refusal) => Self::from(*refusal),
            CloseCause::Provider(error) => Self::from(error),
            CloseCause::Transport(error) => Self::from(error),
            CloseCause::Expired
            | CloseCause::OutcomeUnknown
            | CloseCause::PollGivenUp
            | CloseCause::TransportChanged
            | CloseCause::SigningFailed
            | CloseCause::Requested => Self {
                code: cause.code().into(),
                remedy: cause.remedy(),
                rule: String::new(),
                meaning: match cause {
                    CloseCause::SigningFailed => "The signer failed. Check `signer`.",
                    CloseCause::Expired => "The session expired. The client opens another.",
                    CloseCause::PollGivenUp => "A long poll was ended early. The client opens another session.",
                    CloseCause::TransportChanged => "The client switched transports. No action is needed.",
                    CloseCause::OutcomeUnknown => {
                        "The provider's answer was empty. Check whether the request took effect."
                    }
                    _ => "The session was closed. Repeat the request once connected.",
                }
                .into(),
            },
        }
    }
}
