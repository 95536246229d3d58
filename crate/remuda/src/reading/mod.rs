//! Reads stored items as an application gets them: decrypted, with their authors, and with their repeats marked.

mod before;
mod recall;
mod valid_blocks;

use std::cell::{OnceCell, RefCell};
use std::rc::Rc;

use remuda_client::{Keyring, OpenedPayload};
use remuda_position::{ItemAssurance, PositionKey, StoredItem};
use remuda_verify::authors::{Binding, Carrier, Envelope, Subject};
use remuda_wire::range::StreamPoint;
use remuda_wire::record::{RecordHeader, RecordKind};

pub use self::before::{Before, Lack, Preceding};
use self::recall::Recall;
use crate::authors::{AuthorChecker, Case, Endpoint, Patience, Verdict};
use crate::lists::own::OwnMessages;
use crate::messages::repeats::{fingerprint, Repeats};
use crate::{Client, Failure};

/// A read of a few items loads this much for each. If they are larger, it returns fewer.
const USUAL_ITEM_BYTES: usize = 1024;

/// A stored item, and the results of reading it.
#[derive(Clone, Debug)]
pub struct ReadItem {
    /// Its number in its subscription.
    pub number: u64,
    /// The item as stored.
    pub stored: StoredItem,
    /// [`OpenedPayload::Clear`] unless it is a record of an encrypted stream.
    pub opened: OpenedPayload,
    /// Present for a readable application record of a stream with authors.
    pub verdict: Option<Verdict>,
    /// With its message id, this tells a readable application record from others.
    pub fingerprint: u32,
    /// Whether an earlier record has brought the same message.
    pub is_repeat: bool,
}

impl ReadItem {
    /// The header and the stored payload of a record that is neither erased nor an order.
    pub fn record(&self) -> Option<(&RecordHeader, &[u8])> {
        record_of(&self.stored)
    }

    /// The payload without its encryption and signature. `None` if it cannot be decrypted, or the item is no record.
    pub fn content(&self) -> Option<&[u8]> {
        let plaintext = self.plaintext()?;
        let envelope = self.verdict.as_ref().and_then(|_| Envelope::parse(plaintext));
        Some(envelope.map_or(plaintext, |it| it.content))
    }

    /// The payload with its signature.
    pub fn plaintext(&self) -> Option<&[u8]> {
        match &self.opened {
            OpenedPayload::Clear => Some(self.record()?.1),
            OpenedPayload::Opened(plaintext) => Some(plaintext),
            OpenedPayload::Sealed | OpenedPayload::Unreadable(_) => None,
        }
    }

    /// Whether the device lacked its certificate, and could not reach the endpoint.
    pub(crate) fn is_unchecked(&self) -> bool {
        self.verdict.as_ref().is_some_and(|verdict| verdict.authorship.is_none())
    }

    /// The point after a record, also after an erased one and an order.
    pub fn end(&self) -> Option<StreamPoint> {
        Some(StreamPoint::before(self.stored.record()?.0).next())
    }

    /// Whether it counts among the latest records.
    pub(crate) fn takes_place(&self) -> bool {
        self.end().is_some() && !self.is_repeat
    }

    /// Whether a member or the owner has appended it, also if it is erased.
    pub(crate) fn is_appended(&self) -> bool {
        self.stored.record().is_some_and(|(_, _, header, _)| header.kind == RecordKind::Application)
    }

    /// `None` unless it is a readable application record.
    pub(crate) fn subject(&self) -> Option<Subject<'_>> {
        let (header, _) = self.record().filter(|(header, _)| header.kind == RecordKind::Application)?;
        let binding = Binding { lane_id: header.lane_id, message_id: header.client_message_id };
        Some(Subject { binding, carrier: Carrier::Record, end: self.end()?, payload: self.plaintext()? })
    }
}

fn record_of(item: &StoredItem) -> Option<(&RecordHeader, &[u8])> {
    let (_, _, header, payload) = item.record()?;
    (payload.order().is_none() && item.assurance != ItemAssurance::Order).then_some((header, payload))
}

/// The knowledge that all readers of one client share.
#[derive(Default)]
pub(crate) struct Reading {
    authors: OnceCell<Rc<AuthorChecker>>,
    recall: RefCell<Recall>,
    repeats: RefCell<Repeats>,
    pub own: OwnMessages,
}

impl Client {
    /// Checks the authors of every later [`Self::open_page`]. A second call changes nothing.
    #[doc(hidden)]
    pub fn check_authors(&self, endpoint: Box<dyn Endpoint>) {
        self.reading.authors.get_or_init(|| Rc::new(AuthorChecker::new(self.stream_id, endpoint)));
    }

    /// Present after [`Self::check_authors`].
    #[doc(hidden)]
    pub fn authors(&self) -> Option<&Rc<AuthorChecker>> {
        self.reading.authors.get()
    }

    /// As [`Self::read`], with at most `max_items` items.
    #[doc(hidden)]
    pub async fn read_at_most(
        &self,
        key: PositionKey,
        after: u64,
        max_bytes: usize,
        max_items: usize,
    ) -> Result<Vec<(u64, StoredItem)>, Failure> {
        let mut page = self.read(key, after, max_bytes.min(max_items.saturating_mul(USUAL_ITEM_BYTES))).await?;
        page.truncate(max_items);
        Ok(page)
    }

    /// Decrypts and judges the page that was read after the item `after`.
    #[doc(hidden)]
    pub async fn open_page(
        &self,
        key: PositionKey,
        after: u64,
        mut page: Vec<(u64, StoredItem)>,
        patience: Patience,
    ) -> Result<Vec<ReadItem>, Failure> {
        let Some((last, _)) = page.last() else { return Ok(Vec::new()) };
        self.recall(key, after).await?;
        let (last, mut originals) = (*last, self.recalled_originals(key, &page).await?);
        let count = originals.len();
        originals.append(&mut page);
        let mut items = self.open_items(key, originals, patience).await?;
        let page = items.split_off(count);
        let mut recall = self.reading.recall.borrow_mut();
        items.iter().for_each(|original| recall.forget(key, original));
        recall.cover(key, after, last);
        Ok(page)
    }

    /// Decrypts and judges items of the subscription `key`. An item that is not stored has the number 0.
    pub(crate) async fn open_items(
        &self,
        key: PositionKey,
        page: Vec<(u64, StoredItem)>,
        patience: Patience,
    ) -> Result<Vec<ReadItem>, Failure> {
        let mut items = open(page, self.keyring().as_deref());
        self.judge(key, &mut items, patience).await?;
        let mut repeats = self.reading.repeats.borrow_mut();
        for item in &mut items {
            item.fingerprint = item.content().map_or(0, fingerprint);
            item.is_repeat = repeats.is_repeat(item);
        }
        Ok(items)
    }

    async fn judge(&self, key: PositionKey, items: &mut [ReadItem], patience: Patience) -> Result<(), Failure> {
        let Some(authors) = self.authors() else { return Ok(()) };
        let mut numbers = Vec::new();
        let mut cases = Vec::new();
        for item in &*items {
            if let Some(subject) = item.subject() {
                numbers.push(item.number);
                cases.push(Case::new(subject));
            }
        }
        if cases.is_empty() {
            return Ok(());
        }
        // It is taken after the read, so that it is as new as the grant under which the records came.
        let current = authors.endpoint().current().await?;
        let blocks = valid_blocks::whole_blocks(items, &numbers, &cases, &current.authority);
        let unknown = self.trust_valid_blocks(key, blocks, &mut cases).await?;
        authors.judge_cases(&current, &mut cases, &[], patience).await;
        self.store_valid_blocks(key, &unknown, &cases, authors);
        let verdicts: Vec<_> = cases.into_iter().map(|case| case.verdict).collect();
        for (item, verdict) in items.iter_mut().filter(|item| item.subject().is_some()).zip(verdicts) {
            item.verdict = Some(verdict);
        }
        Ok(())
    }
}

fn open(page: Vec<(u64, StoredItem)>, keyring: Option<&Keyring>) -> Vec<ReadItem> {
    let sealed: Vec<_> = page.iter().filter_map(|(_, item)| record_of(item)).collect();
    let opened: Vec<_> = keyring.map(|keyring| keyring.open_all(&sealed).collect()).unwrap_or_default();
    let mut opened = opened.into_iter();
    let read = |(number, stored): (u64, StoredItem)| {
        let opened = record_of(&stored).and_then(|_| opened.next()).unwrap_or(OpenedPayload::Clear);
        ReadItem { number, stored, opened, verdict: None, fingerprint: 0, is_repeat: false }
    };
    page.into_iter().map(read).collect()
}
