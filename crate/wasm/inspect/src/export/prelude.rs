//! The edits of documents from before an export's period. They are verified as the period's records are.

use remuda_wire::Bytes32;

use super::format::{Fault, PreludeLanes, Tag};
use super::history::History;

/// The prelude that is being read.
#[derive(Debug)]
struct Open {
    history: History,
    section: Option<u8>,
    /// The digest of the period's start, with which the prelude must stop.
    end: Bytes32,
}

#[derive(Debug, Default)]
pub struct Preludes {
    closed: Vec<History>,
    open: Option<Open>,
}

impl Preludes {
    pub fn begin(&mut self, period: &History, lanes: &PreludeLanes) -> Result<(), Fault> {
        let end = period.start_digest().filter(|_| period.coverage.has_start()).ok_or(Fault::MALFORMED)?;
        let is_repeated = self.all().iter().any(|other| lanes.iter().any(|it| other.header.scope.contains(it)));
        Fault::MALFORMED.unless(!is_repeated)?;
        let mut history = History::new(period.header.of_prelude(lanes)?);
        // A snapshot of the period can stand for the edits that have expired.
        history.checkpoints.clone_from(&period.checkpoints);
        self.open = Some(Open { history, section: None, end });
        Ok(())
    }

    /// Returns whether a frame belongs to the open prelude. Any other frame but a certificate ends that prelude.
    pub fn enter(&mut self, tag: Tag) -> Result<bool, Fault> {
        let is_inner =
            matches!(tag, Tag::Start | Tag::Record | Tag::Checkpoint | Tag::Transition | Tag::Snapshot | Tag::Archived);
        if let Some(mut ended) = self.open.take_if(|_| !is_inner && tag != Tag::Certificate) {
            Fault::UNLINKED.unless(ended.history.stops_at(ended.end))?;
            ended.history.checkpoints.clear();
            self.closed.push(ended.history);
        }
        let Some(open) = self.open.as_mut().filter(|_| is_inner) else { return Ok(false) };
        Fault::MALFORMED.unless(tag.section() >= open.section)?;
        open.section = tag.section();
        // The period's start names all these objects by digest, so no comparison needs them.
        open.history.signed.clear();
        Ok(true)
    }

    pub fn current(&mut self) -> Option<&mut History> {
        self.open.as_mut().map(|open| &mut open.history)
    }

    pub fn all(&self) -> Vec<&History> {
        self.closed.iter().chain(self.open.as_ref().map(|open| &open.history)).collect()
    }
}
