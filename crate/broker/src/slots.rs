//! A limit on what one member has at a time, in all sessions and requests together. It is only in memory.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use tokio::sync::Semaphore;

use crate::quota::Member;

/// The same number of slots for each member. The owner has no limit.
#[derive(Debug)]
pub struct Slots {
    per_member: usize,
    /// Each permit keeps its semaphore alive.
    members: Mutex<HashMap<Member, Weak<Semaphore>>>,
}

impl Slots {
    pub(crate) fn new(per_member: usize) -> Self {
        Self { per_member, members: Mutex::default() }
    }

    /// The slots of a member. Take one as an owned permit.
    pub fn of(&self, member: Member) -> Arc<Semaphore> {
        let mut members = self.members.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(slots) = members.get(&member).and_then(Weak::upgrade) {
            return slots;
        }
        if members.len() == members.capacity() {
            members.retain(|_, slots| slots.strong_count() > 0);
        }
        let slots =
            Arc::new(Semaphore::new(if member == Member::NOBODY { Semaphore::MAX_PERMITS } else { self.per_member }));
        members.insert(member, Arc::downgrade(&slots));
        slots
    }
}
