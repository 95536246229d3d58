//! The members who can write to a stream. A share leaves room for them, so it applies only once there is another.

use anyhow::Result;
use remuda_store::{Read, Store, Transaction};
use remuda_wire::grant::{Verb, Verbs};

use super::{Member, Quota};
use crate::table::Table;

/// member -> one bit for each quota that the member's grants could use.
const WRITERS: Table<Member, u8> = Table::new("writers");
/// A grant without a user makes each device a member. Two rows decide, and the others outlast removals.
const MAX_WRITERS: u64 = 64;

/// Stores that `member` has opened a session with these verbs.
///
/// The row is part of the next commit, so the session does not wait for storage. No quota can fill up before that commit.
pub(crate) fn note(store: &Store, member: Member, verbs: Verbs) -> Result<()> {
    let usable = Quota::all().filter(|quota| verbs.contains(verb_of(*quota))).fold(0, |bits, quota| bits | bit(quota));
    if usable == 0 {
        return Ok(());
    }
    let known = WRITERS.get(store, member)?;
    let is_new = match known {
        Some(bits) => bits & usable != usable,
        None => WRITERS.count(store)? < MAX_WRITERS,
    };
    if is_new {
        let ((), _next_commit) = store.stage(|transaction| {
            WRITERS.put(transaction, member, &(known.unwrap_or(0) | usable));
            anyhow::Ok(())
        })?;
    }
    Ok(())
}

/// A removed member is stored again by its first session after a readmission.
pub(super) fn forget(transaction: &Transaction<'_>, member: Member) {
    WRITERS.delete(transaction, member);
}

/// Whether a member other than `member` can use this quota.
pub(crate) fn has_other(source: &dyn Read, quota: Quota, member: Member) -> Result<bool> {
    for row in WRITERS.all(source) {
        let (writer, bits) = row?;
        if writer != member && bits & bit(quota) != 0 {
            return Ok(true);
        }
    }
    Ok(false)
}

const fn bit(quota: Quota) -> u8 {
    1 << quota.0
}

const fn verb_of(quota: Quota) -> Verb {
    match quota {
        Quota::LANES => Verb::LaneAdmin,
        Quota::GROUPS => Verb::GroupAdmin,
        _ => Verb::Append,
    }
}
