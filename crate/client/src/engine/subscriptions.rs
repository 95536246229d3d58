//! The subscriptions of an engine, in the order of their keys.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::Index;

use remuda_position::PositionKey;

use crate::subscription::Subscription;

/// A sorted vector, because each kind of `BTreeMap` adds kilobytes to a page's download.
/// The values are boxed, because an insertion moves all later ones.
#[derive(Debug, Default)]
pub struct Subscriptions(Vec<(PositionKey, Box<Subscription>)>);

impl Subscriptions {
    fn find(&self, key: &PositionKey) -> Result<usize, usize> {
        self.0.binary_search_by_key(&key, |(known, _)| known)
    }

    /// Whether there is no subscription.
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The subscription with this key.
    pub fn get(&self, key: &PositionKey) -> Option<&Subscription> {
        self.find(key).ok().map(|place| &*self.0[place].1)
    }

    /// Whether a subscription has this key.
    pub fn contains_key(&self, key: &PositionKey) -> bool {
        self.find(key).is_ok()
    }

    /// The first subscription that `pick` gives something for, with its key.
    pub(crate) fn pick<T>(&mut self, mut pick: impl FnMut(&mut Subscription) -> Option<T>) -> Option<(PositionKey, T)> {
        self.iter_mut().find_map(|(key, subscription)| Some((*key, pick(subscription)?)))
    }

    /// Each subscription with its key.
    pub fn iter(&self) -> impl Iterator<Item = (&PositionKey, &Subscription)> + Clone {
        self.0.iter().map(|(key, subscription)| (key, &**subscription))
    }

    /// Each key.
    pub fn keys(&self) -> impl Iterator<Item = &PositionKey> {
        self.0.iter().map(|(key, _)| key)
    }

    /// Each subscription.
    pub fn values(&self) -> impl Iterator<Item = &Subscription> + Clone {
        self.iter().map(|(_, subscription)| subscription)
    }

    pub(crate) fn get_mut(&mut self, key: &PositionKey) -> Option<&mut Subscription> {
        self.find(key).ok().map(|place| &mut *self.0[place].1)
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&PositionKey, &mut Subscription)> {
        self.0.iter_mut().map(|(key, subscription)| (&*key, &mut **subscription))
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut Subscription> {
        self.iter_mut().map(|(_, subscription)| subscription)
    }

    pub(crate) fn insert(&mut self, key: PositionKey, subscription: Subscription) {
        match self.find(&key) {
            Ok(place) => *self.0[place].1 = subscription,
            Err(place) => self.0.insert(place, (key, Box::new(subscription))),
        }
    }

    /// Keeps the subscription that already has this key.
    pub(crate) fn insert_if_new(&mut self, key: PositionKey, subscription: Subscription) {
        if !self.contains_key(&key) {
            self.insert(key, subscription);
        }
    }

    pub(crate) fn remove(&mut self, key: &PositionKey) -> Option<Box<Subscription>> {
        self.find(key).ok().map(|place| self.0.remove(place).1)
    }

    pub(crate) fn retain(&mut self, mut keeps: impl FnMut(&PositionKey, &mut Subscription) -> bool) {
        self.0.retain_mut(|(key, subscription)| keeps(key, subscription));
    }
}

impl Index<&PositionKey> for Subscriptions {
    type Output = Subscription;

    fn index(&self, key: &PositionKey) -> &Subscription {
        &self.0[self.find(key).unwrap_or(usize::MAX)].1
    }
}
