//! Messages for verdicts. `VERDICTS.md` fixes the words of each cause, and this module adds the fix.

use alloc::string::String;

use remuda_wire::Remedy;

/// The message of a verdict: what failed, its `cause`, and what to do.
pub fn with_advice(code: &str, cause: &str, remedy: Remedy) -> String {
    let (plane, reason) = code.split_once('/').unwrap_or((code, ""));
    let subject = match plane {
        "decode" => "The data is malformed",
        "protocol" => "The provider broke the protocol",
        "admission" => "The client refused this",
        "endpoint" => "The endpoint is not allowed",
        "evidence" => "The provider signed a contradiction",
        _ => "A check failed",
    };
    [subject, ": ", cause, ". ", fix(plane, reason, remedy)].concat()
}

fn fix(plane: &str, reason: &str, remedy: Remedy) -> &'static str {
    match (plane, reason) {
        ("evidence", _) | (_, "equivocation") => "Save the evidence, and stop trusting this signer.",
        ("endpoint", _) => "Use a public `https:` or `wss:` URL without credentials.",
        ("decode", "unknown-version") => "Check the URL, then update Remuda.",
        ("decode", _) => "Check that your own arguments are complete, and that no proxy changes responses.",
        ("verify", "context-mismatch" | "stream-mismatch") => "Check `context`, `streamId` and `node`.",
        ("verify", "chain-inconsistent" | "key-unresolved") => "Check that `node` is up to date and on the right chain.",
        ("verify", "hpke") => "Ask the owner to add this member key again.",
        ("verify", "snapshot-hash") => "Download the snapshot again.",
        (_, "aead") => "Check that the reader and the writer have the same key.",
        ("admission", "authorization-generation" | "grant-expired") => "Get a new grant, or pass `renewGrant`.",
        ("admission", "grant-not-yet-valid") => "Check the clocks of this device and of the grant's issuer.",
        ("protocol", "challenge-expired") => "Check this device's clock. It may be at most a day ahead of the provider's.",
        ("admission", "grant-bounds") => "Ask the owner for a grant within these bounds.",
        ("admission", "verb-denied" | "lane-scope-denied" | "group-scope-denied") => "Ask the owner for a wider grant.",
        ("admission", "verification-mode") => "On a fast stream use `scoped-proofs` with a list of lanes, or `full-stream` with all. On a standard stream use `receipts`.",
        ("admission", "snapshot-signer") => "Authorise that key, or use another snapshot.",
        ("admission", "snapshot-expectation") => "Use a snapshot of this subscription's lanes.",
        ("watchtower", "access-required") => "Pass the content key to `giveKey`.",
        _ => match remedy {
            Remedy::Halt | Remedy::Surface => "Nothing of it was applied. Tell the operator of its source.",
            Remedy::Retry => "Try again later. Subscriptions retry by themselves.",
            Remedy::ReEnterAtBoundary => "The client resumes from its stored position. If this repeats, tell the operator.",
            Remedy::SplitScope => "Ask for less in one subscription.",
            Remedy::FixRequest => "Correct that argument.",
        },
    }
}

#[cfg(test)]
mod tests {
    use remuda_wire::verdict::{AdmissionRefused, Refusal, VerifyError};

    use crate::Failure;

    #[test]
    fn a_verdict_names_its_cause_and_its_fix() {
        let message = |refusal: Refusal| Failure::from(refusal).meaning;
        assert_eq!(
            message(AdmissionRefused::VerbDenied.into()),
            "The client refused this: the grant lacks the verb. Ask the owner for a wider grant."
        );
        assert!(message(VerifyError::LaneRoot.into()).ends_with("Tell the operator of its source."));
    }
}
