//! The files of one audit, and the comparison of any two. File 0 is the audited export, and a higher number is earlier.

use std::collections::BTreeMap;

use remuda_wire::Bytes32;
use serde_json::Value;

use super::forks::Forks;
use super::{copy, stream, Difference, ErasedSince, Export, Obstacle, Outcome};
use crate::export::damage::Damage;
use crate::export::earlier::Earlier;
use crate::export::erasures::Erasures;
use crate::export::format::Fault;
use crate::export::ledger::Ledger;
use crate::export::reader::{Output, Reader};

#[derive(Debug, Default)]
pub struct Files {
    /// For an export and its copy: the later id of each earlier lane whose id can be derived.
    pub copied_lanes: BTreeMap<(usize, usize), BTreeMap<Bytes32, Bytes32>>,
    audited: Ledger,
    earlier: Vec<(Earlier, Ledger)>,
    forks: Forks,
}

/// A file that has been read to its end.
#[derive(Clone, Copy, Debug)]
pub(super) struct File<'a> {
    pub number: usize,
    pub damage: Option<Damage>,
    /// `None` for a recording.
    pub reader: Option<&'a Reader>,
    pub ledger: &'a Ledger,
}

impl<'a> File<'a> {
    pub fn export(self) -> Option<Export<'a>> {
        Some(Export { history: self.reader?.history.as_ref()?, ledger: self.ledger })
    }

    /// Whether this is an intact export whose records do not reach a signed end. Anyone can shorten and reseal a file.
    pub fn is_unended(self) -> bool {
        self.damage.is_none() && self.export().is_some_and(|it| it.history.end_ms().is_none())
    }

    /// Why this file may fail to continue another, whatever the log is.
    pub fn flaw(self) -> Option<Obstacle> {
        match self.damage {
            Some(Damage::Failed(Fault::TRUST)) => Some(Obstacle::Untrusted),
            Some(_) => Some(Obstacle::Damaged),
            None => self.is_unended().then_some(Obstacle::Unended),
        }
    }

    /// Whether this is an export of a copy of the other export's stream.
    pub fn is_copy_of(self, other: Self) -> bool {
        self.export().zip(other.export()).is_some_and(|(own, other)| own.history.header.succeeds(&other.history.header))
    }
}

impl Files {
    pub fn add_audited(&mut self, reader: &Reader, output: &mut Output) {
        self.audited.add(output);
        if let Some(history) = &reader.history {
            self.forks.add(&history.header, &output.signed);
        }
    }

    /// Begins a file that is earlier than all exports so far.
    pub fn begin(&mut self, audited: &Reader, is_export: bool) {
        let mut orders = Erasures::default();
        if is_export {
            let intact = self.all(audited).into_iter().filter(|file| file.damage.is_none());
            intact.filter_map(|file| file.reader).for_each(|reader| orders.extend(&reader.erasures));
        }
        self.earlier.push((Earlier::new(is_export, orders), Ledger::default()));
    }

    /// Takes the next bytes of the earlier file, or `None` at its end.
    pub fn push(&mut self, audited: &Reader, chunk: Option<&[u8]>) -> Result<Output, Fault> {
        let (file, ledger) = self.earlier.last_mut().ok_or(Fault::MALFORMED)?;
        let later = audited.history.as_ref().map(|history| &history.header);
        let mut output = file.push(later, chunk);
        ledger.add(&mut output);
        if let Some(header) = file.history().map(|history| &history.header).or(later) {
            self.forks.add(header, &output.signed);
        }
        Ok(output)
    }

    /// The numbers of each export and each whole copy of its stream, with the erasures of that copy.
    pub fn copies(&self, audited: &Reader) -> Vec<(usize, usize, Value)> {
        let files = self.all(audited);
        let mut pairs = Vec::new();
        for later in files.iter().filter(|file| file.export().is_some_and(|it| it.history.has_all_copies())) {
            for earlier in files.iter().skip(later.number + 1).filter(|earlier| later.is_copy_of(**earlier)) {
                pairs.extend(later.reader.map(|reader| (earlier.number, later.number, reader.erasures.to_json())));
            }
        }
        pairs
    }

    pub(super) fn all<'a>(&'a self, audited: &'a Reader) -> Vec<File<'a>> {
        let first = File { number: 0, damage: audited.damage(), reader: Some(audited), ledger: &self.audited };
        let earlier = self.earlier.iter().zip(1..).map(|((file, ledger), number)| {
            let reader = match file {
                Earlier::Export(reader) => Some(reader),
                Earlier::Recording(..) => None,
            };
            File { number, damage: file.damage(), reader, ledger }
        });
        [first].into_iter().chain(earlier).collect()
    }

    /// `erased` gets the originals that the erasures of a copy explain.
    pub(super) fn compare(&self, earlier: File<'_>, later: File<'_>, erased: &mut ErasedSince) -> Outcome {
        let fork = self.forks.between(earlier.ledger, later.ledger);
        let are_intact = earlier.damage.is_none() && later.damage.is_none();
        // A fork needs only two signatures, so a damaged file and a pair of recordings can show one too.
        let unreadable = |obstacle| match fork {
            Some(_) => Outcome::Differs(Difference { fork, has_damage: !are_intact, ..Difference::default() }),
            None => Outcome::Incomparable(obstacle),
        };
        let Some((new, reader)) = later.export().zip(later.reader).filter(|_| are_intact) else {
            return unreadable(if are_intact { Obstacle::NothingShared } else { Obstacle::Damaged });
        };
        let (source, _) = &self.earlier[earlier.number - 1];
        if let Some(obstacle) = source.obstacle(&new.history.header).filter(|_| fork.is_none()) {
            return Outcome::Incomparable(obstacle);
        }
        match earlier.export() {
            Some(old) if later.is_copy_of(earlier) => {
                let no_lanes = BTreeMap::new();
                let lanes = self.copied_lanes.get(&(earlier.number, later.number)).unwrap_or(&no_lanes);
                copy::compare(old, new, lanes, &reader.erasures, erased)
            }
            Some(old) => stream::compare_exports(old, new, fork),
            None => stream::compare_recording(earlier.ledger, new, fork),
        }
    }
}
