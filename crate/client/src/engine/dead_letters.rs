//! Dead letters of a group (§11.2, §13.1), and the group that is followed for them.
//!
//! ```text
//!  Group subscription, without credit where nobody consumes ─▶ its receipts say what died, how, and until when it is kept
//!  DeadLetters subscription, opened right behind that one ──▶ records ──joined with their deaths──▶ items, each once
//! ```
//! The updates of a group name no subscription, and a provider sends a session each once: so one chain judges them, and whatever
//! has the group start again has its dead letters start again behind it.

use alloc::rc::Rc;

use remuda_position::{DeliveredRecord, PositionKey};
use remuda_wire::{Bytes32, Refusal};

use super::apply::MAX_SEGMENT_RECORDS;
use super::Engine;
use crate::failure::Failure;
use crate::subscription::{SubscriptionSpec, SubscriptionState};
use crate::verifier::Verifier;
use crate::work::{Told, Work};

impl Engine {
    /// The group that a subscription of dead letters is about.
    fn group_of(&self, spec: &SubscriptionSpec) -> Option<PositionKey> {
        match spec {
            SubscriptionSpec::DeadLetters(group) => Some(self.key_of(&SubscriptionSpec::Group(*group))),
            _ => None,
        }
    }

    /// The subscription of the dead letters of a group, where there is one.
    fn letters_of(&self, spec: &SubscriptionSpec) -> Option<PositionKey> {
        match spec {
            SubscriptionSpec::Group(group) => Some(self.key_of(&SubscriptionSpec::DeadLetters(*group))),
            _ => None,
        }
        .filter(|key| self.subscriptions.contains_key(key))
    }

    /// Whether the receipts come that a subscription needs beside its own frames. They were asked for before it, and not long before: a
    /// poll that is held already would have to be given up for it.
    pub(super) fn is_group_followed(&self, spec: &SubscriptionSpec) -> bool {
        let is_open = |key| self.subscriptions.get(&key).is_some_and(|group| group.subscription_id.is_some());
        self.group_of(spec).is_none_or(is_open)
    }

    /// Where the group stands whose dead letters these are.
    pub(super) fn group_receipt(&self, key: &PositionKey) -> Option<Bytes32> {
        let group = self.subscriptions.get(&self.group_of(&self.subscriptions.get(key)?.spec)?)?;
        match &group.verifier {
            Some(Verifier::Group(verifier)) => verifier.chain().cursor(),
            _ => None,
        }
    }

    /// Whether a group is consumed without a position, and without a reader of its dead letters.
    pub(super) fn is_new_consumer(&self, key: &PositionKey) -> bool {
        self.subscriptions.get(key).is_some_and(|it| {
            matches!(it.spec, SubscriptionSpec::Group(_))
                && it.boundary.group_receipt().is_none()
                && self.letters_of(&it.spec).is_none()
        })
    }

    /// A group is consumed from now on.
    pub(super) fn consume(&mut self, key: PositionKey) {
        if let Some(subscription) = self.subscriptions.get_mut(&key) {
            let is_open = subscription.subscription_id.is_some();
            let consumer = &mut subscription.consumer;
            consumer.awaits_credit |= is_open && !consumer.is_wanted;
            consumer.is_wanted = true;
        }
    }

    /// Whether a group is open that is to be given credit now.
    pub(super) fn has_new_consumer(&self) -> bool {
        self.subscriptions.values().any(|it| it.consumer.awaits_credit)
    }

    /// Gives credit to the groups that were only followed until now.
    pub(super) fn credit_consumers(&mut self, now_ms: u64) {
        if !self.has_new_consumer() {
            return;
        }
        for subscription in self.subscriptions.values_mut() {
            let awaits_credit = core::mem::take(&mut subscription.consumer.awaits_credit);
            if let Some(subscription_id) = subscription.subscription_id.filter(|_| awaits_credit) {
                self.channel.set_credit_target(
                    subscription_id,
                    subscription.consumer.credit(self.config.credit),
                    now_ms,
                );
            }
        }
        self.handle_channel(now_ms);
    }

    /// A subscription has ended: its group is not followed for it any more, or only for its dead letters.
    pub(super) fn unfollow(&mut self, key: PositionKey, spec: SubscriptionSpec, now_ms: u64) {
        if self.letters_of(&spec).is_some() {
            self.begin_anew(key, spec, false);
        } else if let Some(group) = self.group_of(&spec) {
            if self.subscriptions.get(&group).is_some_and(|group| !group.consumer.is_wanted) {
                self.unsubscribe(group, now_ms);
            }
        }
    }

    /// Ends what is known of the dead letters of a group in this session; they are to be opened again behind it.
    pub(super) fn detach_dead_letters(&mut self, group: PositionKey, now_ms: u64) -> Option<Bytes32> {
        let letters = self.subscriptions.get(&group).and_then(|group| self.letters_of(&group.spec))?;
        let subscription_id = self.detach(letters);
        if let Some(subscription) = self.subscriptions.get_mut(&letters) {
            if matches!(subscription.state, SubscriptionState::Opening | SubscriptionState::Live) {
                subscription.state = SubscriptionState::Due { attempt: subscription.attempts, at_ms: now_ms };
            }
        }
        subscription_id
    }

    /// A group is followed no more, so nothing is known of its dead letters.
    pub(super) fn dead_letters_failed(&mut self, group: PositionKey, failure: &Failure, now_ms: u64) {
        let Some(letters) = self.subscriptions.get(&group).and_then(|group| self.letters_of(&group.spec)) else {
            return;
        };
        if let Some(subscription) = self.subscriptions.get_mut(&letters) {
            subscription.state = SubscriptionState::Failed;
            subscription.failure = Some((failure.clone(), now_ms));
        }
    }

    /// Judges a frame of a subscription of dead letters.
    pub(super) fn apply_dead_letters(&mut self, key: PositionKey, work: Work) -> Result<(), Failure> {
        match work {
            Work::Delivery(delivery) => {
                let Some(subscription) = self.subscriptions.get(&key) else { return Ok(()) };
                let Some(Verifier::DeadLetters(reader)) = &subscription.verifier else { return Ok(()) };
                let receipt = reader.judge.handle_delivery(&delivery, &self.keys)?;
                let group = self.group_of(&subscription.spec).and_then(|group| self.subscriptions.get(&group));
                // A refusal of the group can wait for a new grant, and its receipts are dropped meanwhile.
                // Both subscriptions then fail or open again.
                let Some(group) = group.filter(|it| it.state == SubscriptionState::Live) else { return Ok(()) };
                let death = group.consumer.deaths().of_record(receipt.record_id.sequence()).map_err(Refusal::from)?;
                let verifier = self.subscriptions.get_mut(&key).and_then(|it| it.verifier.as_mut());
                if let (Some(Verifier::DeadLetters(reader)), Some(death)) = (verifier, death) {
                    reader.letters.push(death, &receipt, DeliveredRecord::new(Rc::clone(&delivery)));
                }
            }
            Work::Ended(_, failure) => return Err(failure),
            Work::TooOld(subscription_id, too_old) => return Err(self.judge_floor(key, subscription_id, *too_old)),
            // Of fast streams, of the group itself, and of no subscription.
            _ => return Ok(()),
        }
        self.close_dead_letters(key)
    }

    /// Dead letters are committed together as far as they have come.
    fn close_dead_letters(&mut self, key: PositionKey) -> Result<(), Failure> {
        let more_has_come = self.work.front().is_some_and(|next| match next {
            Work::Delivery(next) => self.routes.get(&next.subscription_id) == Some(&key),
            _ => false,
        });
        let Some(subscription) = self.subscriptions.get(&key) else { return Ok(()) };
        if more_has_come && subscription.waiting() < MAX_SEGMENT_RECORDS {
            return Ok(());
        }
        let group = self.group_of(&subscription.spec);
        let verifier = self.subscriptions.get_mut(&key).and_then(|it| it.verifier.as_mut());
        let Some(Verifier::DeadLetters(reader)) = verifier else { return Ok(()) };
        let letters = core::mem::take(&mut reader.letters);
        let count = letters.len();
        // It is followed for as long as they are.
        let Some(group) = group.and_then(|group| self.subscriptions.get(&group)) else { return Ok(()) };
        let letters = letters.among(group.consumer.deaths());
        self.admit(key, letters, Told::DeadLetters(count)).map(|_| ()).map_err(Failure::from)
    }
}
