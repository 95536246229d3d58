//! The memory store passes the suites of every ordered store.

use std::rc::Rc;

use remuda_topics::feed::suite as feed_suite;
use remuda_topics::position::memory::MemoryTopicStore;
use remuda_topics::position::suite::{self as topic_suite, TopicDatabase};

use super::support::now;

struct SharedTopics(Rc<MemoryTopicStore>);

impl TopicDatabase for SharedTopics {
    type Store = Rc<MemoryTopicStore>;

    async fn open(&self) -> Self::Store {
        Rc::clone(&self.0)
    }
}

#[test]
fn passes_the_suite_of_topics() {
    assert_eq!(now(topic_suite::run(|_| SharedTopics(Rc::default()))), topic_suite::CASES);
}

#[test]
fn passes_the_suite_of_feeds() {
    assert_eq!(now(feed_suite::run(|_| SharedTopics(Rc::default()))), feed_suite::CASES);
}
