//! The followed topics, and the stored state of groups.

use remuda_position::StoreError;
use remuda_topics::position::interest::{follow, unfollow};
use remuda_topics::position::processing::{discovered_groups, install_created_group};
use remuda_topics::position::state::{deactivate, read_state, replace_state};

use super::{Applied, Topic, TopicKind, Topics};
use crate::Failure;

impl Topics {
    /// Follows a group that needs no welcome, from its first envelope and with `initial_state`.
    /// A stored group keeps its state and positions, so a page can call this at every start.
    ///
    /// # Errors
    /// `misuse/argument` for a topic that is not a group.
    pub async fn join(&self, group: Topic, initial_state: Vec<u8>) -> Result<(), Failure> {
        if group.kind() != TopicKind::Group {
            return Err(Failure::argument("Only a group can be joined. Pass other topics to `follow`."));
        }
        if !self.groups().await?.contains(&group) {
            let created = self.create_group(group, Applied { state: initial_state, ..Applied::default() }).await;
            // Another tab may have been first.
            if created.is_err() && !self.groups().await?.contains(&group) {
                return created;
            }
        }
        self.follow(&[group]).await
    }

    /// Installs and follows a group that this client created.
    ///
    /// # Errors
    /// `store/conflict` if the group is already stored.
    pub async fn create_group(&self, group: Topic, created: Applied) -> Result<(), Failure> {
        let store = &self.shared.store;
        let install = async || match install_created_group(store, &group, created.clone()).await {
            Err(StoreError::Conflict) if read_state(store, &group).await?.state.is_some() => Ok(false),
            outcome => outcome.map(|_| true),
        };
        let is_new = self.write(install).await?;
        if !is_new {
            let meaning = "This group is already stored. Use it, or choose another id.".to_owned();
            return Err(Failure { meaning, ..StoreError::Conflict.into() });
        }
        self.wake();
        Ok(())
    }

    /// Receives these topics in every tab, also after a reload.
    /// A group's envelopes are processed only after [`Self::join`], [`Self::create_group`] or a welcome.
    pub async fn follow(&self, topics: &[Topic]) -> Result<(), Failure> {
        self.written(self.write(async || follow(&self.shared.store, topics).await).await)
    }

    /// Stops receiving these topics. Their positions and messages stay stored.
    pub async fn unfollow(&self, topics: &[Topic]) -> Result<(), Failure> {
        self.written(self.write(async || unfollow(&self.shared.store, topics).await).await)
    }

    /// Every group that was created or joined.
    pub async fn groups(&self) -> Result<Vec<Topic>, Failure> {
        Ok(discovered_groups(&self.shared.store).await?)
    }

    /// The processor's stored state of a topic.
    pub async fn read_state(&self, topic: Topic) -> Result<Option<Vec<u8>>, Failure> {
        Ok(read_state(&self.shared.store, &topic).await?.state)
    }

    /// Replaces that state. Fails with `store/conflict` unless it still equals `expected`.
    #[doc(hidden)]
    pub async fn replace_state(&self, topic: Topic, expected: Option<&[u8]>, state: Vec<u8>) -> Result<(), Failure> {
        self.written(replace_state(&self.shared.store, &topic, expected, state).await)
    }

    /// As [`Self::replace_state`], and also stops following the group.
    #[doc(hidden)]
    pub async fn deactivate(&self, group: Topic, expected: &[u8], state: Vec<u8>) -> Result<(), Failure> {
        self.written(deactivate(&self.shared.store, &group, expected, state).await)
    }

    fn written(&self, outcome: Result<(), StoreError>) -> Result<(), Failure> {
        outcome?;
        self.wake();
        Ok(())
    }
}
