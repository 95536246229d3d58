//! The failure `client/access-denied`. A page needs to know whether a sign-in can help.
//!
//! [`Failure`] cannot gain a field, so its `rule` names the HTTP status. The package uses the same two rules.

use alloc::format;

use remuda_wire::Remedy;

use crate::Failure;

const CODE: &str = "client/access-denied";
const UNAUTHORIZED: &str = "RFC 9110 §15.5.2";
const FORBIDDEN: &str = "RFC 9110 §15.5.4";

impl Failure {
    /// Whether the access endpoint has refused a signed-in user (HTTP 403). Another sign-in of that user cannot help.
    /// Any other `client/access-denied` means that nobody is signed in.
    pub fn is_forbidden(&self) -> bool {
        self.code == CODE && self.rule == FORBIDDEN
    }

    #[doc(hidden)]
    pub fn forbidden(details: &str) -> Self {
        let meaning = format!("The access endpoint has refused this user ({details}). Ask for access.");
        Self { code: CODE.into(), remedy: Remedy::Surface, rule: FORBIDDEN.into(), meaning }
    }

    #[doc(hidden)]
    pub fn not_signed_in(details: &str) -> Self {
        let meaning = format!("The access endpoint knows no signed-in user ({details}). Sign in.");
        Self { code: CODE.into(), remedy: Remedy::Surface, rule: UNAUTHORIZED.into(), meaning }
    }
}
