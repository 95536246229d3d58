//! Appends that were sealed under an encryption generation that is over (§9.4), where they are to be sealed anew.
//! An append whose date a standard stream would refuse takes the same path, because the seal covers the date.

use alloc::vec::Vec;

use remuda_position::outbox::{AppendOrder, OutboxState};
use remuda_wire::request::AppendRequest;

use super::entry::{expired, Entry};
use super::index::{Among, InLane};
use super::Outbox;
use crate::append_check::{CLOCK_WINDOW, GENERATION_STALE};
use crate::failure::Failure;

/// How often one entry is sealed anew without a newer key before it is given up. The chain that is read here may be behind the provider's.
const MAX_SEALS: u32 = 8;

/// What becomes of an own append whose encryption generation is over before it was taken (§9.4).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StalePolicy {
    /// It fails, and the application appends it again: whoever is a member now reads what is sealed now.
    #[default]
    Fail,
    /// It is sealed under the generation that is active now ([`crate::Event::Stale`]), in its place and under its id. One that may have
    /// been taken is first sent again as it is, and is sealed anew if the provider refuses that.
    Reseal,
}

/// What the checks of a queued entry depend on. All queued entries are checked again when it changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rules {
    /// The active generation of an encrypted stream.
    pub generation: Option<u64>,
    pub knows_stream: bool,
    pub can_send: bool,
    /// The provider's clock, in whole seconds.
    pub second: u64,
}

/// Why entries began to wait for another seal.
#[derive(Default)]
pub(crate) struct Held {
    /// They were sealed under a generation after the active one, as by a tab that had read a later chain state.
    pub premature: bool,
    pub stale: bool,
}

impl Entry {
    /// Has it wait for another seal. False when it may have had an effect, or was sealed too often.
    pub(super) fn hold_stale(&mut self) -> bool {
        let is_held = self.waits_since_ms.is_none() && self.seals < MAX_SEALS;
        if is_held {
            self.seals += 1;
            (self.is_stale, self.is_checked) = (true, false);
            self.state = OutboxState::Queued;
        }
        is_held
    }
}

impl Outbox {
    /// The date of an append that an earlier attempt may have stored.
    pub(crate) fn date_if_uncertain(&self, number: u64) -> Option<u64> {
        let entry = self.entries.get(number)?;
        entry.waits_since_ms.map(|_| entry.request.client_created_at_ms)
    }

    /// It was refused for its generation or its date. False when it is not to be sealed anew.
    pub(crate) fn refused_stale(&mut self, number: u64, is_new: bool) -> bool {
        let Some(mut entry) = self.rejected(number) else { return false };
        // A provider that recognises retries has just said that the append is new. With another, a repeat is better than a loss.
        entry.waits_since_ms.take_if(|_| is_new);
        let is_held = entry.hold_stale();
        drop(entry);
        if is_new {
            self.requeue_successors(number);
        }
        is_held
    }

    /// Queues the ordered appends behind one that the provider has not stored. None of them is stored either, because the
    /// provider accepts an append only after its predecessor. Each would otherwise need a refusal of its own.
    fn requeue_successors(&mut self, number: u64) {
        let Some(refused) = self.entries.get(number).filter(|it| it.order == AppendOrder::Ordered) else { return };
        let Some(lane) = self.entries.lane(&refused.request.lane_id) else { return };
        // An append that has overtaken a held one was sent without it.
        let after = number.max(self.cursor.overtaken_through);
        let open = lane.set(InLane::Waiting).iter().chain(lane.set(InLane::Flying).iter());
        let successors: Vec<u64> = open.copied().filter(|later| *later > after).collect();
        for later in successors {
            let Some(mut entry) = self.entries.edit(later) else { continue };
            if entry.order == AppendOrder::Unordered || entry.state != OutboxState::Sent {
                continue;
            }
            entry.waits_since_ms = None;
            // One in flight is queued when its own refusal arrives.
            if !entry.is_in_flight {
                entry.state = OutboxState::Queued;
                entry.is_checked = false;
            }
        }
    }

    /// Fails the queued entries that have expired or that `check` refuses, or holds them for another seal.
    pub(crate) fn check_queued(
        &mut self,
        rules: Rules,
        check: impl Fn(&AppendRequest) -> Result<(), Failure>,
        policy: StalePolicy,
        provider_ms: u64,
    ) -> Held {
        self.provider_ms = provider_ms;
        if self.rules.replace(rules) != Some(rules) {
            self.entries.edit_all(&mut |_, entry| entry.is_checked = false);
        }
        let mut held = Held::default();
        self.entries.edit_each(Among::Unchecked, &mut |_, entry| {
            entry.is_checked = true;
            if entry.has_expired(provider_ms) {
                return entry.fail(&expired());
            }
            if entry.is_stale {
                return;
            }
            if rules.generation.is_some_and(|it| entry.request.encryption_generation > it) && entry.hold_stale() {
                held.premature = true;
            } else if let Err(failure) = check(&entry.request) {
                let is_stale =
                    failure.code == CLOCK_WINDOW || policy == StalePolicy::Reseal && failure.code == GENERATION_STALE;
                if is_stale && entry.hold_stale() {
                    held.stale = true;
                } else {
                    entry.fail(&failure);
                }
            }
        });
        held
    }

    /// What is to be sealed anew.
    pub(crate) fn stale(&self) -> Vec<(u64, AppendRequest)> {
        let stale = self.entries.iter().filter(|(_, entry)| entry.is_stale);
        stale.map(|(number, entry)| (*number, entry.request.clone())).collect()
    }

    /// Takes the same message under another seal, or why there is none.
    pub(crate) fn resealed(&mut self, number: u64, sealed: Result<AppendRequest, Failure>) {
        let Some(mut entry) = self.entries.edit(number).filter(|entry| entry.is_stale) else { return };
        (entry.is_stale, entry.is_checked) = (false, false);
        match sealed {
            Ok(request) if is_same_message(&entry.request, &request) => {
                if request.encryption_generation > entry.request.encryption_generation {
                    entry.seals = 0;
                }
                entry.request = request;
            }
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
