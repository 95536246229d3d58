//! A client's certificates. It fetches each one once, and again if its rights may have changed.

use std::cell::{Cell, RefCell};

use remuda_verify::authors::{AuthorVerifier, CertificateId};
use remuda_verify::sorted::SortedMap;
use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;

use super::{invalid_certificate, AuthorsAnswer, Endpoint, Issued, Known, Patience, Reach};
use crate::turns::Turns;
use crate::Failure;

/// The most certificates that one request may ask for.
pub const MAX_LOOKUP: usize = 64;
/// A certificate that the endpoint lacks is asked for again after this long, because its device may have returned.
const UNKNOWN_MS: u64 = 5_000;
const MAX_ENTRIES: usize = 20_000;

/// The result of looking for a certificate.
pub enum Lookup {
    Found(Issued),
    /// The endpoint has none with this id.
    Unknown,
    /// The endpoint could not be asked.
    Unchecked,
}

#[derive(Default)]
struct Entry {
    known: Option<Known>,
    /// When the endpoint last lacked it.
    lacked_at_ms: Option<u64>,
}

/// A certificate that must have all rights through a point.
type Wanted = (CertificateId, StreamPoint);

pub struct Directory {
    pub endpoint: Box<dyn Endpoint>,
    stream_id: Bytes32,
    entries: RefCell<SortedMap<CertificateId, Entry>>,
    /// The certificates of the lookups that wait for their turn. The running one asks for them too.
    waiting: RefCell<Vec<Wanted>>,
    turns: Turns,
    /// The certificates that one request asks for. Large ones may not arrive in time together, so a failure halves it.
    batch: Cell<usize>,
}

impl Directory {
    pub fn new(stream_id: Bytes32, endpoint: Box<dyn Endpoint>) -> Self {
        Self {
            endpoint,
            stream_id,
            entries: RefCell::new(SortedMap::new()),
            waiting: RefCell::default(),
            turns: Turns::default(),
            batch: Cell::new(MAX_LOOKUP),
        }
    }

    /// One result for each id. A certificate that is found has all its rights through `through`.
    pub async fn find(
        &self,
        current: &AuthorsAnswer,
        ids: &[CertificateId],
        through: StreamPoint,
        patience: Patience,
    ) -> Vec<Lookup> {
        let wanted: Vec<Wanted> = ids.iter().map(|id| (*id, through)).collect();
        let look_up = || wanted.iter().map(|it| self.look_up(it)).collect::<Vec<_>>();
        let mut failures = 0;
        while wanted.iter().any(|it| self.is_missing(it, current)) {
            let Err(failure) = self.load(current, &wanted).await else { break };
            let waits = match (self.endpoint.reach(), patience) {
                (Reach::Ended, _) | (Reach::Offline, Patience::WhileOnline) => false,
                (Reach::Offline, Patience::ForMissing) => look_up().iter().any(|it| matches!(it, Lookup::Unchecked)),
                (Reach::Online, _) | (Reach::Offline, Patience::Always) => true,
            };
            if !waits {
                break;
            }
            self.endpoint.report(failure);
            self.endpoint.pause(failures).await;
            failures += 1;
        }
        look_up()
    }

    fn look_up(&self, (id, through): &Wanted) -> Lookup {
        let entries = self.entries.borrow();
        let Some(Entry { known, lacked_at_ms }) = entries.get(id) else { return Lookup::Unchecked };
        // A removal holds until the endpoint says that the member is back.
        let holds = |known: &&Known| {
            known.issued.certificate.until.is_some() || known.checked >= *through || lacked_at_ms.is_some()
        };
        match known.as_ref().filter(holds) {
            Some(known) => Lookup::Found(known.issued.clone()),
            None if lacked_at_ms.is_some() => Lookup::Unknown,
            None => Lookup::Unchecked,
        }
    }

    fn is_missing(&self, (id, through): &Wanted, current: &AuthorsAnswer) -> bool {
        let entries = self.entries.borrow();
        let Some(Entry { known, lacked_at_ms }) = entries.get(id) else { return true };
        let is_current = known.as_ref().is_some_and(|it| it.revision >= current.revision && it.checked >= *through);
        !is_current && lacked_at_ms.is_none_or(|at_ms| self.endpoint.now_ms().abs_diff(at_ms) > UNKNOWN_MS)
    }

    /// The ids of the missing certificates, each once.
    fn missing(&self, wanted: &[Wanted], current: &AuthorsAnswer) -> Vec<CertificateId> {
        let mut ids = Vec::new();
        for it in wanted {
            if !ids.contains(&it.0) && self.is_missing(it, current) {
                ids.push(it.0);
            }
        }
        ids
    }

    /// Looks in the current answer, in the store, and then at the endpoint.
    async fn load(&self, current: &AuthorsAnswer, own: &[Wanted]) -> Result<(), Failure> {
        self.waiting.borrow_mut().extend(own);
        let _turn = self.turns.take().await;
        if self.entries.borrow().len() > MAX_ENTRIES {
            self.entries.replace(SortedMap::new());
        }
        let mut wanted = own.to_vec();
        wanted.append(&mut self.waiting.take());
        self.take(current, current, &self.missing(&wanted, current), StreamPoint::START);
        self.load_stored(&self.missing(&wanted, current)).await;
        // The request starts after the device has seen each of these points.
        let through = wanted.iter().map(|(_, through)| *through).fold(StreamPoint::START, Ord::max);
        let mut rest = &self.missing(&wanted, current)[..];
        while !rest.is_empty() {
            let (asked, later) = rest.split_at(rest.len().min(self.batch.get()));
            let answer = self.endpoint.ask(asked).await.inspect_err(|_| self.batch.set(asked.len().div_ceil(2)))?;
            let Some(answer) = answer else { break };
            self.batch.set(MAX_LOOKUP.min(2 * self.batch.get()));
            let found = self.take(current, &answer, asked, through);
            for id in asked {
                let lacked_at_ms = (!found.contains(id)).then(|| self.endpoint.now_ms());
                self.entries.borrow_mut().get_or_insert_with(*id, Entry::default).lacked_at_ms = lacked_at_ms;
            }
            rest = later;
        }
        Ok(())
    }

    /// The endpoint has the certificates that a failing store does not give.
    async fn load_stored(&self, ids: &[CertificateId]) {
        if ids.is_empty() {
            return;
        }
        let stored = match self.endpoint.load(ids).await {
            Ok(stored) => stored,
            Err(failure) => return self.endpoint.report(failure),
        };
        let mut entries = self.entries.borrow_mut();
        for known in stored {
            let entry = entries.get_or_insert_with(known.issued.certificate.id(&self.stream_id), Entry::default);
            if entry.known.as_ref().is_none_or(|earlier| known.revision >= earlier.revision) {
                entry.known = Some(known);
            }
        }
    }

    /// Verifies and stores those certificates of `answer` that are among `wanted`. Returns their ids.
    fn take(
        &self,
        current: &AuthorsAnswer,
        answer: &AuthorsAnswer,
        wanted: &[CertificateId],
        through: StreamPoint,
    ) -> Vec<CertificateId> {
        let (mut found, mut verified) = (Vec::new(), Vec::new());
        for issued in &answer.certificates {
            let id = issued.certificate.id(&self.stream_id);
            if !wanted.contains(&id) {
                continue;
            }
            let earlier =
                self.entries.borrow().get(&id).and_then(|it| it.known.as_ref()).map(|it| (it.revision, it.checked));
            let (revision, checked) = earlier.unwrap_or((0, StreamPoint::START));
            if earlier.is_none() || revision < answer.revision || through > StreamPoint::START {
                let mut verifier = AuthorVerifier::new(self.stream_id, current.authority);
                if verifier.admit(vec![issued.certificate.clone()]).is_err() {
                    self.endpoint.report(invalid_certificate());
                    continue;
                }
                let (revision, checked) = (revision.max(answer.revision), checked.max(through));
                let known = Known { issued: issued.clone(), revision, checked };
                verified.push((id, known.clone()));
                self.entries.borrow_mut().get_or_insert_with(id, Entry::default).known = Some(known);
            }
            found.push(id);
        }
        if !verified.is_empty() {
            self.endpoint.store(&verified);
        }
        found
    }
}
