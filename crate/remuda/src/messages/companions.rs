//! Tells each list when its lane has its first edit or reaction. Until then, the list needs no second subscription.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::{Rc, Weak};

use remuda_wire::{Bytes32, Remedy};

use super::poll::{Asker, Poll};
use super::task::Task;
use crate::inbox::{Cursor, News, Question, MAX_LANES};
use crate::lists::{Signal, Word};
use crate::{Failure, Remuda};

/// The one poll of a connection. It runs while a list listens.
#[derive(Default)]
pub struct Companions(RefCell<Weak<Running>>);

struct Running {
    watch: Rc<Watch>,
    _task: Task,
}

struct Watch {
    poll: Poll,
    words: RefCell<Words>,
    answers: Signal,
}

pub struct Listener {
    running: Rc<Running>,
    number: u64,
}

impl Companions {
    /// `None` without an access endpoint.
    pub fn listen(&self, remuda: &Remuda, companion: Bytes32) -> Option<Listener> {
        let known = self.0.borrow().upgrade();
        let running = known.or_else(|| Some(Rc::new(start(Poll::new(remuda)?))))?;
        self.0.replace(Rc::downgrade(&running));
        let number = running.watch.words.borrow_mut().add(companion);
        running.watch.poll.questions.raise();
        Some(Listener { running, number })
    }
}

fn start(poll: Poll) -> Running {
    let watch = Rc::new(Watch { poll, words: RefCell::default(), answers: Signal::default() });
    let polling = Rc::clone(&watch);
    let task = Task::spawn(async move {
        if let Err(failure) = polling.poll.run(&*polling).await {
            polling.answers.fail(failure);
        }
    });
    Running { watch, _task: task }
}

impl Listener {
    /// Waits for a word other than `known`.
    pub async fn word_after(&self, known: Word) -> Result<Word, Failure> {
        let Watch { words, answers, .. } = &*self.running.watch;
        loop {
            let word = words.borrow().listeners[&self.number].word;
            if word != known {
                return Ok(word);
            }
            answers.check()?;
            answers.next().await;
        }
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.running.watch.words.borrow_mut().listeners.remove(&self.number);
    }
}

impl Asker for Watch {
    const COUNTS: bool = false;

    fn question(&self) -> Question {
        self.words.borrow().question()
    }

    async fn take(&self, news: News, question: &Question) -> Result<(), Failure> {
        self.words.borrow_mut().take(news, question);
        self.answers.raise();
        Ok(())
    }

    /// A provider without the route has no companions.
    fn miss(&self, failure: Failure) -> Result<(), Failure> {
        self.words.borrow_mut().miss(if failure.remedy == Remedy::Retry { Word::Delayed } else { Word::Empty });
        self.answers.raise();
        Ok(())
    }
}

#[derive(Default)]
struct Words {
    listeners: BTreeMap<u64, Watched>,
    last_number: u64,
    cursor: Option<Cursor>,
}

struct Watched {
    companion: Bytes32,
    word: Word,
    /// Whether the word is that of the cursor.
    is_current: bool,
}

impl Words {
    fn add(&mut self, companion: Bytes32) -> u64 {
        self.last_number += 1;
        self.listeners.insert(self.last_number, Watched { companion, word: Word::Awaited, is_current: false });
        self.last_number
    }

    fn question(&self) -> Question {
        let asked = self.listeners.values().filter(|it| !it.is_current).take(MAX_LANES);
        let lanes = asked.map(|it| it.companion).collect();
        Question { lanes, since: self.cursor.clone(), ..Question::default() }
    }

    fn take(&mut self, news: News, question: &Question) {
        let (asked, begun) = (BTreeSet::from_iter(&question.lanes), BTreeSet::from_iter(&news.begun));
        for watched in self.listeners.values_mut().filter(|it| it.word != Word::Begun) {
            if begun.contains(&watched.companion) {
                (watched.word, watched.is_current) = (Word::Begun, true);
            } else if asked.contains(&watched.companion) {
                (watched.word, watched.is_current) = (Word::Empty, true);
            } else if news.is_reset {
                watched.is_current = false;
            }
        }
        self.cursor = news.cursor;
    }

    fn miss(&mut self, word: Word) {
        let unanswered = self.listeners.values_mut().filter(|it| matches!(it.word, Word::Awaited | Word::Delayed));
        unanswered.for_each(|it| it.word = word);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_companion_is_named_once_and_again_after_a_reset() {
        let mut words = Words::default();
        let numbers = [b'a', b'b'].map(|lane| words.add(Bytes32([lane; 32])));
        let mut answer = |news: News| {
            let question = words.question();
            words.take(news, &question);
            let asked: String = question.lanes.iter().map(|lane| char::from(lane.0[0])).collect();
            (asked, numbers.map(|number| words.listeners[&number].word))
        };
        assert_eq!(answer(News::default()), ("ab".into(), [Word::Empty; 2]));
        let one_begun = [Word::Begun, Word::Empty];
        assert_eq!(answer(News { begun: vec![Bytes32([b'a'; 32])], ..News::default() }), (String::new(), one_begun));
        assert_eq!(answer(News { is_reset: true, ..News::default() }), (String::new(), one_begun));
        assert_eq!(answer(News::default()), ("b".into(), one_begun));
    }
}
