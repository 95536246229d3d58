//! Takes an entry out of the outbox. Only the leader can do that, and it may have begun to send the entry.

use remuda_position::outbox::hold::{Action, HeldEntry, Hold};
use remuda_position::outbox::{OutboxEntry, OutboxState};
use remuda_wire::Remedy;

use super::{succession, Member};
use crate::connection::link::Link;
use crate::lists::own::Row;
use crate::succession::Verdict;
use crate::{Command, Failure};

impl Link {
    /// Deletes the outbox's entry with this number, and waits until it can never be sent.
    /// It fails if the provider may have the record.
    pub(crate) async fn dismiss(&self, member: Option<&Member>, number: u64) -> Result<(), Failure> {
        let client = &self.client()?;
        let verdict_on = |held: &HeldEntry| {
            let action = (held.entry.number == number).then_some(Action::Discard);
            Verdict { action, found: None }
        };
        loop {
            let changed = self.outbox_changed();
            let Some((hold, _)) = self.check_unsent(number).await? else { return Ok(()) };
            match member.filter(|_| hold.is_some()) {
                Some(member) => succession::decide(member, client, &verdict_on).await?,
                None => client.commands.send(Command::Dismiss(number)),
            }
            changed.await;
        }
    }

    /// The entry with this number, unless it is dismissed. It fails if the provider may have the record.
    pub(crate) async fn check_unsent(&self, number: u64) -> Result<Option<Row>, Failure> {
        let client = self.client()?;
        let listed = client.outbox()?.list(&client.store.outboxes(false)?, number.saturating_sub(1), 1).await?;
        let Some((hold, entry)) = listed.into_iter().find(|(_, entry)| entry.number == number) else {
            return Ok(None);
        };
        if is_withdrawn(&entry) {
            return Ok(None);
        }
        let is_sent = matches!(entry.state, OutboxState::Sent | OutboxState::Provisional(_) | OutboxState::Durable(_));
        if is_sent || hold == Some(Hold::Uncertain) {
            return Err(already_sent());
        }
        Ok(Some((hold, entry)))
    }
}

/// The leader deletes a withdrawn entry later, and tells nobody.
pub fn is_withdrawn(entry: &OutboxEntry) -> bool {
    matches!(&entry.state, OutboxState::Failed(it) if *it.code == *Failure::withdrawn_append().code)
}

pub(crate) fn already_sent() -> Failure {
    let meaning = "The append has left this device, so it cannot be taken back. Wait for its outcome. \
                   The owner can erase a stored message.";
    Failure::new("client/already-sent", Remedy::Surface, meaning)
}
