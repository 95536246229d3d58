//! Decides with which answer a connection starts, when the endpoint has given none.

use super::sign_in::Token;

/// Why there is no answer.
#[derive(Clone, Copy, Debug)]
pub enum Silence {
    /// The request is still open after the time that a page with stored data waits.
    Slow,
    Outage,
    Refusal,
    /// A redirect whose target the browser hides.
    HiddenRedirect,
}

/// Whether the stored answer is that of the person at this page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ownership {
    Own,
    Unconfirmed,
}

impl Ownership {
    /// `None` for another user's answer. An application that gives the user has said that any token is that user's.
    pub fn of(stored: Option<&Token>, now: Option<&Token>, is_user_given: bool) -> Option<Self> {
        match (stored, now) {
            (Some(stored), Some(now)) if stored.digest == now.digest => Some(Self::Own),
            (Some(stored), Some(now)) if stored.subject != now.subject && !is_user_given => None,
            (None, Some(_)) if is_user_given => Some(Self::Own),
            _ => Some(Self::Unconfirmed),
        }
    }
}

/// The stored answer, as far as it matters here.
#[derive(Clone, Copy, Debug)]
pub struct StoredAccess {
    pub ownership: Ownership,
    /// The endpoint gave it for the very token of this page.
    pub has_token: bool,
    /// The endpoint has refused its user since.
    pub is_refused: bool,
    pub is_user_given: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plan {
    /// Start with the endpoint's answer, or fail with its refusal.
    Endpoint,
    Stored,
    /// Start with the stored answer, and hold all appends.
    Unconfirmed,
    /// Fail with the refusal of the last visit.
    StoredRefusal,
}

pub fn plan_start(silence: Silence, stored: Option<StoredAccess>) -> Plan {
    let Some(stored) = stored else { return Plan::Endpoint };
    let is_own = stored.ownership == Ownership::Own;
    match silence {
        Silence::Refusal => Plan::Endpoint,
        Silence::HiddenRedirect if !stored.has_token => Plan::Endpoint,
        Silence::Slow if stored.is_refused || !(is_own || stored.is_user_given) => Plan::Endpoint,
        _ if stored.is_refused => Plan::StoredRefusal,
        _ if is_own => Plan::Stored,
        _ => Plan::Unconfirmed,
    }
}

#[cfg(test)]
mod tests {
    use super::Plan::{Endpoint, Stored, StoredRefusal, Unconfirmed};
    use super::*;

    const COOKIE: StoredAccess =
        StoredAccess { ownership: Ownership::Unconfirmed, has_token: false, is_refused: false, is_user_given: false };
    const TOKEN: StoredAccess = StoredAccess { ownership: Ownership::Own, has_token: true, ..COOKIE };

    fn plans(stored: Option<StoredAccess>) -> [Plan; 4] {
        [Silence::Slow, Silence::Outage, Silence::HiddenRedirect, Silence::Refusal].map(|it| plan_start(it, stored))
    }

    #[test]
    fn stored_data_shows_only_after_a_failure_unless_its_user_is_known() {
        assert_eq!(plans(None), [Endpoint; 4]);
        assert_eq!(plans(Some(COOKIE)), [Endpoint, Unconfirmed, Endpoint, Endpoint]);
        assert_eq!(plans(Some(TOKEN)), [Stored, Stored, Stored, Endpoint]);
        let given = StoredAccess { is_user_given: true, ..COOKIE };
        assert_eq!(plans(Some(given)), [Unconfirmed, Unconfirmed, Endpoint, Endpoint]);
    }

    #[test]
    fn a_refusal_still_holds_offline() {
        let refused = StoredAccess { is_refused: true, ..TOKEN };
        assert_eq!(plans(Some(refused)), [Endpoint, StoredRefusal, StoredRefusal, Endpoint]);
    }

    #[test]
    fn another_token_opens_nothing() {
        let (alice, bob) = (Token::new("alice"), Token::new("bob"));
        assert_eq!(Ownership::of(Some(&alice), Some(&alice), false), Some(Ownership::Own));
        assert_eq!(Ownership::of(Some(&alice), Some(&bob), false), None);
        assert_eq!(Ownership::of(Some(&alice), Some(&bob), true), Some(Ownership::Unconfirmed));
        assert_eq!(Ownership::of(Some(&alice), None, false), Some(Ownership::Unconfirmed));
    }
}
