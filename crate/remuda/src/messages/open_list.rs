//! Runs a list in a tab of the crate, and changes its messages.

use std::future::pending;
use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{select, try_join3, Either};
use remuda_wire::companion::companion_of;
use remuda_wire::grant::Verb;
use remuda_wire::{Bytes32, Remedy};
use serde::de::DeserializeOwned;

use super::connected::Connected;
use super::entry::key_of;
use super::task::Task;
use super::{position, Entry, Erasure, Skipped, State};
use crate::access::{already_sent, erase_denied};
use crate::lists::list::Signer;
use crate::lists::{Conversation, Dismissed, Host, Options, Word};
use crate::reader::Through;
use crate::{Failure, Remuda, Start, Ticket};

pub struct OpenList<T> {
    pub remuda: Remuda,
    pub lane_id: Bytes32,
    pub conversation: Conversation<Connected<T>>,
    host: Rc<Connected<T>>,
    starts_at_first: bool,
}

impl<T: DeserializeOwned + 'static> OpenList<T> {
    /// The list follows its lane until the task is dropped.
    pub async fn open(remuda: &Remuda, lane_id: Bytes32, mut options: Options) -> Result<(Rc<Self>, Task), Failure> {
        // A list that ends at a position shows no unsent message.
        if options.opening.plan.through == Through::Never {
            options.user = Some(Signer { author: remuda.own_author()?, is_owner: false });
        }
        let (host, starts_at_first) = (Connected::new(remuda, lane_id), options.opening.start == Start::First);
        let conversation = Conversation::new(&host, options)?;
        let list = Rc::new(Self { remuda: remuda.clone(), lane_id, conversation, host, starts_at_first });
        let running = Rc::clone(&list);
        let task = Task::spawn(async move { running.run().await });
        let conversation = &list.conversation;
        list.until(|| conversation.has_read_stored()).await?;
        list.until(|| !conversation.is_searching() || list.is_delayed()).await?;
        if conversation.is_searching() {
            return Err(conversation.delay.take().unwrap_or_else(Failure::no_session));
        }
        if !conversation.is_stored() {
            list.until_settled().await?;
        }
        Ok((list, task))
    }

    async fn run(&self) {
        let work = pin!(try_join3(self.conversation.run(), self.follow_outbox(), self.follow_companion()));
        let Either::Left((Err(failure), _)) = select(work, pin!(self.follow_erasing())).await else { return };
        self.conversation.signal.fail(self.remuda.cause_of(failure).await);
    }

    async fn follow_outbox(&self) -> Result<(), Failure> {
        loop {
            let changed = self.remuda.outbox_changed();
            self.remuda.ended().map_or(Ok(()), Err)?;
            self.host.read_outbox().await?;
            changed.await;
        }
    }

    /// Asks the provider until the companion has a record. It then has the changes of erased messages erased too.
    async fn follow_companion(&self) -> Result<(), Failure> {
        let conversation = &self.conversation;
        let has_companion = || conversation.has_companion();
        if conversation.word() == Word::Awaited {
            select(pin!(self.until_begun()), pin!(self.until(has_companion))).await.factor_first().0?;
        }
        let Some(member) = self.remuda.member() else { return Ok(()) };
        loop {
            self.until(|| conversation.has_new_orphans()).await?;
            if let Err(failure) = member.source.erase_orphans(self.lane_id).await {
                self.remuda.link().report(failure);
            }
        }
    }

    async fn until_begun(&self) -> Result<(), Failure> {
        let listener = self.remuda.companions().listen(&self.remuda, companion_of(&self.lane_id));
        while let Some(listener) = listener.as_ref().filter(|_| self.conversation.word() != Word::Begun) {
            self.conversation.note_word(listener.word_after(self.conversation.word()).await?);
        }
        Ok(())
    }

    /// It never ends.
    async fn follow_erasing(&self) {
        let Some(member) = self.remuda.member() else { return pending().await };
        loop {
            member.source.erasing_changed().await;
            self.conversation.signal.raise();
        }
    }
}

impl<T> OpenList<T> {
    pub fn entries(&self) -> Vec<Entry<T>>
    where
        T: Clone,
    {
        let (lineage, mut entries) = (self.remuda.lineage(), Vec::new());
        let is_erasing = |id: &Bytes32| self.remuda.member().is_some_and(|member| member.source.is_erasing(id));
        self.conversation.show(&mut |shown| {
            entries.extend(Entry::of(shown, &lineage).filter(|entry| !is_erasing(&entry.id)).map(Entry::unshared));
        });
        entries
    }

    pub fn skipped(&self) -> Vec<Skipped> {
        let (lineage, mut skipped) = (self.remuda.lineage(), Vec::new());
        self.conversation.show_skipped(&mut |it| skipped.push(Skipped::of(it, &lineage)));
        skipped
    }

    pub fn has_earlier(&self) -> bool {
        !self.starts_at_first && self.conversation.has_earlier()
    }

    /// Waits until the list has its changes, or cannot get them now.
    pub async fn until_settled(&self) -> Result<(), Failure> {
        let conversation = &self.conversation;
        let lacks_word = || !conversation.has_companion() && conversation.word() == Word::Delayed;
        let is_settled = || conversation.messages.is_caught_up() && lacks_word() || self.is_delayed();
        self.until(|| conversation.is_caught_up() || is_settled()).await
    }

    fn is_delayed(&self) -> bool {
        self.conversation.delay.borrow().is_some() || self.remuda.is_offline()
    }

    async fn until(&self, is_done: impl Fn() -> bool) -> Result<(), Failure> {
        let signal = &self.conversation.signal;
        while !is_done() {
            signal.check()?;
            select(signal.next(), self.remuda.connection_changed()).await;
        }
        Ok(())
    }

    /// Stores an edit or a reaction in the outbox.
    pub async fn change(&self, entry: &Entry<T>, payload: String) -> Result<Ticket, Failure> {
        self.check_lane(entry)?;
        if self.remuda.member().is_some_and(|it| !it.source.answer().grant.verbs.contains(Verb::Append)) {
            let meaning = "A viewer can neither edit nor react. Admit the user as an editor.";
            return Err(Failure::new("provider/verb-denied", Remedy::FixRequest, meaning));
        }
        if let Some(member) = self.remuda.member() {
            member.source.save_changed_lane(self.lane_id).await?;
        }
        self.append(companion_of(&self.lane_id), payload).await
    }

    pub async fn erase(&self, entry: &Entry<T>) -> Result<Erasure, Failure> {
        self.check_lane(entry)?;
        let source = &self.remuda.member().ok_or_else(erase_denied)?.source;
        let position = entry.position.as_deref().map(position::check).transpose()?.map(position::of_record);
        let erasure = source.erase(entry.lane_id, entry.id, position.map(str::to_owned)).await?;
        if let Err(failure) = self.conversation.read_outbox().await {
            self.remuda.link().report(failure);
        }
        Ok(erasure)
    }

    fn check_lane(&self, entry: &Entry<T>) -> Result<(), Failure> {
        let is_own = self.remuda.client().with_former_lanes(&[self.lane_id]).contains(&entry.lane_id);
        is_own.then_some(()).ok_or_else(|| Failure::argument("Pass a message of this lane."))
    }

    pub async fn append(&self, lane_id: Bytes32, payload: String) -> Result<Ticket, Failure> {
        let ticket = self.remuda.append(lane_id, payload).await?;
        // The shared listing of the outbox counts as current until the tab has taken the append's command.
        if self.remuda.ended().is_none() {
            self.remuda.outbox_changed().await;
        }
        if let Err(failure) = self.conversation.read_outbox().await {
            self.remuda.link().report(failure);
        }
        Ok(ticket)
    }

    /// The changes go first, because the outbox sends them as soon as their message has left it.
    pub async fn dismiss(&self, entry: &Entry<T>) -> Result<(), Failure> {
        self.conversation.read_outbox().await?;
        // The outbox has dropped an entry that the list lacks.
        let state = entry.record_id.map_or(State::Unsent, |_| State::Confirmed);
        let unlisted = Dismissed { state, message: Vec::new(), changes: Vec::new() };
        let listed =
            self.conversation.to_dismiss(&|line| line.record.message_id == entry.id && key_of(line) == entry.key);
        let Dismissed { state, message, changes } = listed.unwrap_or(unlisted);
        if state == State::Confirmed && changes.is_empty() {
            return Err(already_sent());
        }
        let (link, member) = (self.remuda.link(), self.remuda.member().map(Rc::as_ref));
        for number in &message {
            link.check_unsent(*number).await?;
        }
        for number in changes.into_iter().rev() {
            match link.dismiss(member, number).await {
                // A failed message does not hold its changes back, and must still be able to leave the list.
                Err(failure) if failure == already_sent() && matches!(state, State::Failed(_)) => {}
                outcome => outcome?,
            }
        }
        for number in message {
            link.dismiss(member, number).await?;
        }
        self.conversation.read_outbox().await
    }
}
