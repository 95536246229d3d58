//! Edits and reactions, and their effect on messages (`spec/CONVERSATIONS.md`). It does no I/O.

use remuda_verify::sorted::SortedMap;
use remuda_wire::Bytes32;

use super::list::{Key, Line};
use crate::messages::{Reaction, State};

/// A record of a companion lane.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub message_id: Bytes32,
    /// Any member can use an id, so the author is part of a message's name. `None` is the owner.
    pub author: Option<String>,
    pub content: Content,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    /// The line's data replaces that of the message.
    Edit,
    /// The application's parser refuses its data. Readers skip it, as they would such a message.
    RefusedEdit,
    Reaction {
        reaction: String,
        is_on: bool,
    },
}

impl Change {
    /// `None` if the text is not the id of any message.
    pub fn new(id: &str, author: Option<String>, content: Content) -> Option<Box<Self>> {
        let message_id = crate::parse_id(id).filter(|parsed| parsed.to_string() == id)?;
        Some(Box::new(Self { message_id, author, content }))
    }
}

/// Only its author edits a message, and only a member reacts.
fn allowed<T>(line: &Line<T>) -> Option<&Change> {
    line.change.as_deref().filter(|change| match change.content {
        Content::Reaction { .. } => line.signer.author.is_some(),
        _ => line.signer.is_known() && line.signer.author == change.author,
    })
}

/// A message with its changes.
pub struct Shown<'a, T> {
    pub line: &'a Line<T>,
    /// The last edit that the parser accepts.
    pub edit: Option<&'a Line<T>>,
    pub reactions: Vec<Reaction>,
    /// The message or the change that is not confirmed. A failure comes first, because it needs the user.
    pub open: Option<&'a Line<T>>,
}

/// The changes that count, by message id and in their order.
pub struct Changes<'a, T>(SortedMap<Bytes32, Vec<&'a Line<T>>>);

impl<T> Default for Changes<'_, T> {
    fn default() -> Self {
        Self(SortedMap::new())
    }
}

impl<'a, T> Changes<'a, T> {
    pub fn new(all: impl Iterator<Item = &'a Line<T>>) -> Self {
        let mut by_message = SortedMap::<_, Vec<_>>::new();
        for line in all {
            if let Some(change) = allowed(line) {
                by_message.get_or_insert_with(change.message_id, Vec::new).push(line);
            }
        }
        Self(by_message)
    }

    /// The last change for a message id that the lane has.
    pub fn last_confirmed(&self, message_id: &Bytes32) -> Option<&'a Line<T>> {
        self.0.get(message_id)?.iter().rfind(|line| line.state == State::Confirmed).copied()
    }

    fn of(&self, message: &Line<T>) -> Vec<&'a Line<T>> {
        let is_own = |line: &&Line<T>| line.change.as_ref().is_some_and(|it| it.author == message.signer.author);
        let all = self.0.get(&message.record.message_id).filter(|_| message.signer.is_known());
        all.into_iter().flatten().copied().filter(is_own).collect()
    }

    pub fn apply(&self, line: &'a Line<T>) -> Shown<'a, T> {
        let changes = self.of(line);
        let edit = changes.iter().rfind(|it| it.change.as_ref().is_some_and(|it| it.content == Content::Edit));
        let all = || std::iter::once(line).chain(changes.iter().copied());
        let open = all().find(|it| is_failed(&it.state)).or_else(|| all().find(|it| it.state == State::Unsent));
        Shown { line, edit: edit.copied(), reactions: reactions_of(&changes), open }
    }

    /// The part of the outbox that dismissing a message takes back.
    pub fn to_dismiss(&self, message: &Line<T>) -> Dismissal {
        let changes = self.of(message);
        let only_failed = !is_failed(&message.state) && changes.iter().any(|change| is_failed(&change.state));
        let goes = |state: &State| if only_failed { is_failed(state) } else { *state != State::Confirmed };
        let changes = changes.iter().filter(|change| goes(&change.state)).map(|change| change.key());
        Dismissal { changes: changes.collect(), has_message: goes(&message.state) }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub struct Dismissal {
    pub changes: Vec<Key>,
    /// Whether the message itself goes.
    pub has_message: bool,
}

const fn is_failed(state: &State) -> bool {
    matches!(state, State::Failed(_))
}

/// In the order in which they came.
fn reactions_of<T>(changes: &[&Line<T>]) -> Vec<Reaction> {
    let mut present = Vec::<Reaction>::new();
    for line in changes {
        let content = line.change.as_ref().map(|change| &change.content);
        let (Some(Content::Reaction { reaction, is_on }), Some(user)) = (content, &line.signer.author) else {
            continue;
        };
        let at = present.iter().position(|it| it.reaction == *reaction).unwrap_or_else(|| {
            present.push(Reaction { reaction: reaction.clone(), users: Vec::new() });
            present.len() - 1
        });
        let users = &mut present[at].users;
        if !is_on {
            users.retain(|other| other != user);
        } else if !users.contains(user) {
            users.push(user.clone());
        }
        if users.is_empty() {
            present.remove(at);
        }
    }
    present
}
