//! The default consumer, which holds a lease and moves the delivered position (STR-091 to STR-097).

use std::rc::{Rc, Weak};

use futures_util::stream::{self, LocalBoxStream};
use remuda_topics::position::consumer::{end_lease, Consumer, DeliveryRefused, HandoffToken};
use remuda_topics::position::limits::DEFAULT_CONSUMER_RENEWAL_MS;
use remuda_web::clock::{now_ms, sleep_until};
use remuda_web::locks::{self, Lock};
use remuda_wire::Bytes32;
use wasm_bindgen_futures::spawn_local;

use super::client::Shared;
use super::history::deliveries;
use super::{date_now_ms, Delivery, Scope, Topics};
use crate::{random, Failure};

/// How long a new consumer waits for its predecessor. A reloaded page or a dropped stream releases its lock late.
const HANDOVER_MS: u64 = 3_000;

/// This tab's lease.
pub(super) struct Lease {
    consumer: Consumer,
    owner: Bytes32,
    /// The number of the unacknowledged message, and the token that acknowledges it.
    handed: Option<(u64, HandoffToken)>,
    /// A browser releases a dead tab's lock at once, while its lease only expires.
    _lock: Option<Lock>,
}

impl Topics {
    /// The messages that no tab has acknowledged, then new ones. An error ends the stream.
    ///
    /// Asking for the next message acknowledges the previous one, durably. An unacknowledged message comes again.
    /// A user has one such stream over all tabs. Another fails with `delivery/already-active`, and can use [`Self::replay`].
    pub fn messages(&self, scope: Scope) -> LocalBoxStream<'static, Result<Delivery, Failure>> {
        let reader = Reader { topics: self.clone(), scope, owner: None, handled: None, acknowledged: None };
        deliveries(stream::try_unfold(reader, |mut reader| async move { Ok(Some((reader.next().await?, reader))) }))
    }

    /// Takes the lease. `is_alone` says that its stored owner, if any, is dead.
    #[doc(hidden)]
    pub async fn consume(&self, scope: Scope, is_alone: bool) -> Result<(), Failure> {
        self.acquire(Bytes32(random()?), scope, is_alone, None).await
    }

    async fn acquire(&self, owner: Bytes32, scope: Scope, is_alone: bool, lock: Option<Lock>) -> Result<(), Failure> {
        let mut lease = self.shared.lease.lock().await;
        self.check_open()?;
        if lease.is_some() {
            return Err(DeliveryRefused::AlreadyActive.into());
        }
        if is_alone {
            end_lease(&self.shared.store).await?;
        }
        let consumer = Consumer::acquire(&self.shared.store, owner, scope, date_now_ms()).await?;
        *lease = Some(Lease { consumer, owner, handed: None, _lock: lock });
        spawn_local(keep_lease(Rc::downgrade(&self.shared), owner));
        Ok(())
    }

    /// Acknowledges the message with the delivery number `acknowledged`, and returns the next one if it is stored.
    #[doc(hidden)]
    pub async fn next_message(&self, acknowledged: Option<u64>) -> Result<Option<Delivery>, Failure> {
        let mut lease = self.shared.lease.lock().await;
        let Lease { consumer, handed, .. } = lease.as_mut().ok_or(DeliveryRefused::NotOwner)?;
        let token = match (acknowledged, *handed) {
            (None, _) => None,
            (Some(number), Some((of, token))) if of == number => Some(token),
            (Some(_), _) => return Err(DeliveryRefused::Token.into()),
        };
        let next = consumer.next(&self.shared.store, token, |_| true, date_now_ms()).await?;
        *handed = next.as_ref().map(|next| (next.delivery.cursor.delivery_number.get(), next.token));
        Ok(next.map(|next| next.delivery))
    }

    /// Changes the groups of the lease from the next message on.
    #[doc(hidden)]
    pub async fn set_scope(&self, scope: Scope) -> Result<(), Failure> {
        let mut lease = self.shared.lease.lock().await;
        lease.as_mut().ok_or(DeliveryRefused::NotOwner)?.consumer.set_scope(scope);
        Ok(())
    }

    /// Gives the lease up.
    #[doc(hidden)]
    pub async fn release(&self) {
        self.release_if(|_| true).await;
    }

    async fn release_if(&self, is_ours: impl FnOnce(&mut Lease) -> bool) {
        let lease = self.shared.lease.lock().await.take_if(is_ours);
        if let Some(lease) = lease {
            // A lease that cannot be given up expires.
            drop(lease.consumer.close(&self.shared.store, date_now_ms()).await);
        }
    }
}

/// Renews the lease while its owner holds it.
async fn keep_lease(shared: Weak<Shared>, owner: Bytes32) {
    loop {
        sleep_until(now_ms().saturating_add(DEFAULT_CONSUMER_RENEWAL_MS)).await;
        let Some(shared) = shared.upgrade() else { break };
        let mut lease = shared.lease.lock().await;
        match lease.as_mut() {
            // The next read reports a lease that could not be renewed.
            Some(lease) if lease.owner == owner => drop(lease.consumer.renew(&shared.store, date_now_ms()).await),
            _ => break,
        }
    }
}

/// The state of one [`Topics::messages`] stream.
struct Reader {
    topics: Topics,
    scope: Scope,
    owner: Option<Bytes32>,
    /// The number of the last message that the application got.
    handled: Option<u64>,
    /// The number that the next read acknowledges.
    acknowledged: Option<u64>,
}

impl Reader {
    async fn next(&mut self) -> Result<Delivery, Failure> {
        let topics = self.topics.clone();
        topics.wait_for_message(async || self.read().await).await
    }

    async fn read(&mut self) -> Result<Option<Delivery>, Failure> {
        if self.owner.is_none() {
            self.acquire().await?;
        }
        loop {
            let next = match self.topics.next_message(self.acknowledged.take()).await {
                // The lease expired while the tab slept. Its last message comes again, and is skipped below.
                Err(failure) if failure.code == DeliveryRefused::NotOwner.code() => {
                    self.topics.release().await;
                    self.acquire().await?;
                    continue;
                }
                next => next?,
            };
            let Some(delivery) = next else { return Ok(None) };
            self.acknowledged = Some(delivery.cursor.delivery_number.get());
            if self.handled != self.acknowledged {
                self.handled = self.acknowledged;
                return Ok(Some(delivery));
            }
        }
    }

    async fn acquire(&mut self) -> Result<(), Failure> {
        let owner = *self.owner.insert(Bytes32(random()?));
        let deadline_ms = now_ms() + HANDOVER_MS;
        let attempt = async || {
            let may_wait = now_ms() < deadline_ms;
            match self.try_acquire(owner, may_wait).await {
                Err(failure) if may_wait && failure.code == DeliveryRefused::AlreadyActive.code() => Ok(None),
                acquired => acquired.map(Some),
            }
        };
        self.topics.wait_for(attempt).await
    }

    async fn try_acquire(&self, owner: Bytes32, needs_lock: bool) -> Result<(), Failure> {
        let mut lock = None;
        if let Some(name) = &self.topics.shared.consumer_lock {
            match locks::try_lock(name).await {
                Ok(Some(taken)) => lock = Some(taken),
                Ok(None) if needs_lock => return Err(DeliveryRefused::AlreadyActive.into()),
                // A frozen tab keeps its lock, and some frames have no locks. The lease alone decides then.
                Ok(None) | Err(_) => {}
            }
        }
        self.topics.acquire(owner, self.scope.clone(), lock.is_some(), lock).await
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let Some(owner) = self.owner else { return };
        let topics = self.topics.clone();
        spawn_local(async move { topics.release_if(|lease| lease.owner == owner).await });
    }
}
