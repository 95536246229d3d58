//! The newest durable envelope of each topic, and the subscriptions that wait for the next one.
//!
//! Reads stop at these heads. A topic without news therefore costs no storage call.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use prost::Message;
use remuda_streaming::proto::EnvelopeMeta;
use remuda_streaming::Topic;
use tokio::sync::Notify;

use super::rows::id_of;

#[derive(Debug)]
struct Head {
    id: u64,
    /// Encoded, because a decoded one would pin the buffer that it was read from.
    meta: Box<[u8]>,
}

impl Head {
    fn new(meta: &EnvelopeMeta) -> Self {
        Self { id: id_of(meta), meta: meta.encode_to_vec().into() }
    }
}

#[derive(Debug, Default)]
struct Inbox {
    /// Each topic with news, and the id of its first.
    topics: Mutex<HashMap<Topic, u64>>,
    filled: Notify,
}

#[derive(Debug, Default)]
pub(super) struct Heads {
    heads: Mutex<HashMap<Topic, Head>>,
    inboxes: Mutex<HashMap<Topic, Vec<Arc<Inbox>>>>,
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Heads {
    /// Zero for an empty topic.
    pub fn id(&self, topic: &Topic) -> u64 {
        lock(&self.heads).get(topic).map_or(0, |head| head.id)
    }

    pub fn meta(&self, topic: &Topic) -> Option<EnvelopeMeta> {
        lock(&self.heads).get(topic).and_then(|head| EnvelopeMeta::decode(&*head.meta).ok())
    }

    /// Records a durable envelope. Commits may be reported in any order.
    pub fn advance(&self, topic: Topic, meta: &EnvelopeMeta) {
        let mut heads = lock(&self.heads);
        if heads.get(&topic).is_some_and(|head| head.id >= id_of(meta)) {
            return;
        }
        heads.insert(topic, Head::new(meta));
        drop(heads);
        for inbox in lock(&self.inboxes).get(&topic).into_iter().flatten() {
            lock(&inbox.topics).entry(topic).or_insert(id_of(meta));
            inbox.filled.notify_one();
        }
    }

    /// Replaces the head with the newest remaining envelope, if it is still the `deleted` one.
    pub fn retreat(&self, topic: Topic, deleted: u64, remaining: Option<&EnvelopeMeta>) {
        let mut heads = lock(&self.heads);
        if heads.get(&topic).is_some_and(|head| head.id == deleted) {
            match remaining {
                Some(meta) => heads.insert(topic, Head::new(meta)),
                None => heads.remove(&topic),
            };
        }
    }

    pub fn watch(self: &Arc<Self>, topics: Vec<Topic>) -> Watch {
        let inbox = Arc::new(Inbox::default());
        let mut inboxes = lock(&self.inboxes);
        for topic in &topics {
            inboxes.entry(*topic).or_default().push(Arc::clone(&inbox));
        }
        Watch { heads: Arc::clone(self), topics, inbox }
    }
}

/// Collects the topics whose heads have advanced, until it is dropped.
#[derive(Debug)]
pub(super) struct Watch {
    heads: Arc<Heads>,
    topics: Vec<Topic>,
    inbox: Arc<Inbox>,
}

impl Watch {
    /// The topic that has waited longest comes first.
    pub fn take(&self) -> Vec<Topic> {
        let mut topics: Vec<_> = std::mem::take(&mut *lock(&self.inbox.topics)).into_iter().collect();
        topics.sort_unstable_by_key(|(_, id)| *id);
        topics.into_iter().map(|(topic, _)| topic).collect()
    }

    /// Ends when [`Self::take`] may have more.
    pub async fn changed(&self) {
        self.inbox.filled.notified().await;
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let mut all = lock(&self.heads.inboxes);
        for topic in &self.topics {
            let Some(inboxes) = all.get_mut(topic) else { continue };
            inboxes.retain(|inbox| !Arc::ptr_eq(inbox, &self.inbox));
            if inboxes.is_empty() {
                all.remove(topic);
            }
        }
    }
}
