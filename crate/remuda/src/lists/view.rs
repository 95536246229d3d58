//! The state of a [`Conversation`], as the application sees it. It does no I/O.

use remuda_wire::range::StreamPoint;

use super::change::{Changes, Dismissal, Shown};
use super::follow::{Follower, Stage};
use super::list::{Key, Line, List, Skipped};
use super::{Conversation, Host, Word};
use crate::messages::{Skip, State};
use crate::reader::{Link, Source};

impl<H: Host> Conversation<H> {
    /// False until the stored changes are read. The list would otherwise show old text for a moment.
    pub fn is_ready(&self) -> bool {
        let has_changes = |it: &Follower<H>| it.stage.get() >= Stage::Stored || it.count() > 0;
        self.has_stored_changes
            .get()
            .is_some_and(|is_stored| !is_stored || self.companion.get().is_some_and(has_changes))
    }

    /// Whether it has read anything, be it an empty outbox.
    pub fn has_begun(&self) -> bool {
        let list = self.messages.list.borrow();
        let has_items = list.passed > StreamPoint::START || !list.skipped.is_empty();
        has_items || self.has_read_outbox.get() || self.messages.is_caught_up()
    }

    /// Whether it has the stored messages, their stored changes and the outbox.
    pub fn has_read_stored(&self) -> bool {
        self.has_opened() && !self.awaits_first_changes()
    }

    pub(super) fn has_opened(&self) -> bool {
        let has_own = self.own.is_none() || self.has_read_outbox.get() && !self.has_own_changes();
        self.is_ready() && has_own && self.messages.stage.get() >= Stage::Stored
    }

    /// Whether it has opened with messages that the device had stored.
    pub fn is_stored(&self) -> bool {
        self.messages.was_stored.get() && self.older.get().is_none()
    }

    pub fn has_companion(&self) -> bool {
        self.companion.get().is_some()
    }

    fn awaits_first_changes(&self) -> bool {
        self.is_first_cover.get() && self.lacks_changes()
    }

    /// Whether it still looks for the message that it opens around.
    pub fn is_searching(&self) -> bool {
        self.around.borrow().is_some()
    }

    pub fn is_caught_up(&self) -> bool {
        let has_changes = match self.companion.get() {
            Some(companion) => companion.is_caught_up() && !self.lacks_changes(),
            None => self.word.get() == Word::Empty,
        };
        let has_messages = self.messages.is_caught_up() && !self.is_searching();
        self.was_complete.update(|was_complete| was_complete || self.is_ready() && has_messages && has_changes);
        self.was_complete.get()
    }

    /// A list that ends at a position is complete only with its changes, unless it cannot get them now.
    pub fn is_complete(&self) -> bool {
        let is_offline = self.has_read_stored() && self.messages.source().state().link == Link::Offline;
        self.messages.has_ended.get() && self.messages.is_caught_up() && (self.is_caught_up() || is_offline)
    }

    pub fn has_earlier(&self) -> bool {
        self.older.get().map_or(&self.messages.has_earlier, |older| &older.has_earlier).get()
    }

    pub fn has_later(&self) -> bool {
        self.older.get().map_or(self.is_searching(), |older| !older.has_met(&self.messages))
    }

    /// The number of messages that were read from the lane.
    pub fn count(&self) -> usize {
        let mut count = 0;
        self.visit(&mut |_, is_own| count += usize::from(!is_own));
        count
    }

    /// Gives each entry to `look`, oldest first.
    pub fn show(&self, look: &mut dyn FnMut(Shown<'_, H::Data>)) {
        let companion = self.companion.get().map(|it| it.list.borrow());
        let changes = companion.as_ref().map(|list| Changes::new(list.lines())).unwrap_or_default();
        let is_waiting = self.awaits_first_changes();
        let first_change = companion.as_ref().and_then(|list| list.first_place);
        let from = if is_waiting { first_change } else { self.shown_from.get() };
        self.visit(&mut |line, is_own| {
            if is_own || line.record.place() >= from {
                self.is_first_cover.update(|is_first| is_first && (is_waiting || is_own));
                look(changes.apply(line));
            }
        });
    }

    /// Gives each line, and whether it is of the outbox. The older ones come first, unless the latest have them too.
    fn visit(&self, look: &mut dyn FnMut(&Line<H::Data>, bool)) {
        let has_later = self.has_later();
        if let Some(older) = self.older.get() {
            older.apply_orders(&self.messages);
            let first_latest = self.messages.list.borrow().first_place;
            let is_before = |line: &&Line<H::Data>| has_later || line.record.place() < first_latest;
            older.list.borrow().read.iter().filter(is_before).for_each(|line| look(line, false));
        }
        if !has_later {
            let list = self.messages.list.borrow();
            list.lines().enumerate().for_each(|(at, line)| look(line, at >= list.read.len()));
        }
    }

    /// Gives each gap, and each record that is no message.
    pub fn show_skipped(&self, look: &mut dyn FnMut(&Skipped<H::Data>)) {
        let has_later = self.has_later();
        if let Some(older) = self.older.get() {
            older.apply_orders(&self.messages);
            let first_latest = self.messages.list.borrow().first_place;
            let is_before = |it: &&Skipped<H::Data>| has_later || it.record.and_then(|it| it.place()) < first_latest;
            older.list.borrow().skipped.iter().filter(is_before).for_each(&mut *look);
        }
        if !has_later {
            self.messages.list.borrow().skipped.iter().for_each(look);
        }
    }

    /// Gives the user's messages and changes that have failed because the device has lost their key.
    pub fn show_unreadable(&self, look: &mut dyn FnMut(&H::Data)) {
        for follower in std::iter::once(&self.messages).chain(self.companion.get()) {
            follower.list.borrow().unreadable.iter().for_each(|(_, data)| look(data));
        }
    }

    /// A device that was offline can send a change of a message that is erased. Any reader then has that erased too.
    pub fn has_new_orphans(&self) -> bool {
        let Some(companion) = self.companion.get().filter(|_| self.is_caught_up()) else { return false };
        let (list, mut known) = (companion.list.borrow(), self.orphans.borrow_mut());
        let count = known.len();
        let mut changes = None;
        self.show_skipped(&mut |skipped| {
            let Some(record) = skipped.record.filter(|_| skipped.reason == Skip::Erased) else { return };
            let changes = changes.get_or_insert_with(|| Changes::new(list.read.iter()));
            let orphan = changes.last_confirmed(&record.message_id).map(Line::key).filter(|key| !known.contains(key));
            known.extend(orphan);
        });
        known.len() > count
    }

    /// The numbers in the outbox that dismissing a message takes back. `None` if the list lacks the message.
    pub fn to_dismiss(&self, is_wanted: &dyn Fn(&Line<H::Data>) -> bool) -> Option<Dismissed> {
        let companion = self.companion.get().map(|it| it.list.borrow());
        let changes = companion.as_ref().map(|list| Changes::new(list.lines())).unwrap_or_default();
        let numbers = |list: &List<H::Data>, key: Key| -> Vec<u64> {
            list.own.iter().filter(|line| line.key() == key).map(|line| line.number.cast_unsigned()).collect()
        };
        let mut found = None;
        self.visit(&mut |line, _| {
            if !is_wanted(line) {
                return;
            }
            let Dismissal { changes, has_message } = changes.to_dismiss(line);
            let message = if has_message { numbers(&self.messages.list.borrow(), line.key()) } else { Vec::new() };
            let changes = companion.iter().flat_map(|list| changes.iter().flat_map(|key| numbers(list, *key)));
            found = Some(Dismissed { state: line.state.clone(), message, changes: changes.collect() });
        });
        found
    }
}

/// The result of [`Conversation::to_dismiss`].
pub struct Dismissed {
    /// That of the message alone.
    pub state: State,
    pub message: Vec<u64>,
    pub changes: Vec<u64>,
}
