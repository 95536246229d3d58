//! Appends that were sealed under an encryption generation that is over (§9.4), where they are to be sealed anew.
//! An append whose date a standard stream would refuse takes the same path, because the seal covers the date.

use alloc::vec::Vec;

use remuda_position::outbox::OutboxState;
use remuda_wire::request::AppendRequest;

use super::entry::Entry;
use super::Outbox;
use crate::failure::Failure;

/// How often one entry is sealed anew before it is given up: the chain that is read here may be behind that of the provider.
const MAX_SEALS: u32 = 8;

/// What becomes of an own append whose encryption generation is over before it was taken (§9.4).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StalePolicy {
    /// It fails, and the application appends it again: whoever is a member now reads what is sealed now.
    #[default]
    Fail,
    /// It is sealed under the generation that is active now ([`crate::Event::Stale`]), in its place and under its id. One that may have
    /// been taken is not: it would be another message under that id.
    Reseal,
}

impl Entry {
    /// Has it wait for another seal. False when it may have had an effect, or was sealed too often.
    pub(super) fn hold_stale(&mut self) -> bool {
        let is_held = self.waits_since_ms.is_none() && self.seals < MAX_SEALS;
        if is_held {
            self.seals += 1;
            self.is_stale = true;
            self.state = OutboxState::Queued;
        }
        is_held
    }
}

impl Outbox {
    /// It was refused for its generation. False when it is not to be sealed anew.
    pub(crate) fn refused_stale(&mut self, number: u64) -> bool {
        self.landed(number).is_some_and(Entry::hold_stale)
    }

    /// Holds the appends that were sealed under a generation after `active`, as by a tab that had not read the chain. True if there were any.
    pub(crate) fn hold_premature(&mut self, active: u64) -> bool {
        let is_premature = |entry: &Entry| {
            entry.state == OutboxState::Queued && !entry.is_stale && entry.request.encryption_generation > active
        };
        self.entries.values_mut().filter(|entry| is_premature(entry)).fold(false, |any, entry| entry.hold_stale() | any)
    }

    /// What is to be sealed anew.
    pub(crate) fn stale(&self) -> Vec<(u64, AppendRequest)> {
        let stale = self.entries.iter().filter(|(_, entry)| entry.is_stale);
        stale.map(|(number, entry)| (*number, entry.request.clone())).collect()
    }

    /// Takes the same message under another seal, or why there is none.
    pub(crate) fn resealed(&mut self, number: u64, sealed: Result<AppendRequest, Failure>) {
        let Some(entry) = self.entries.get_mut(&number).filter(|entry| entry.is_stale) else { return };
        entry.is_stale = false;
        match sealed {
            Ok(request) if is_same_message(&entry.request, &request) => entry.request = request,
            Ok(_) => {}
            Err(failure) => entry.fail(&failure),
        }
    }
}

fn is_same_message(one: &AppendRequest, other: &AppendRequest) -> bool {
    let AppendRequest { encryption_generation, nonce, client_created_at_ms, ref payload, .. } = *other;
    *other
        == AppendRequest { encryption_generation, nonce, client_created_at_ms, payload: payload.clone(), ..one.clone() }
}
