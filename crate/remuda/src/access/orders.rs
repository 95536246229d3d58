//! Fetches and applies the provider's list of erasure orders, as [`order_list`] says.

use std::collections::BTreeSet;
use std::rc::Rc;

use remuda_position::StoreError;
use remuda_web::network::Pause;
use remuda_wire::companion::is_companion;
use remuda_wire::erasure::Target;
use remuda_wire::{Bytes32, Canonical};

use super::Source;
use crate::membership::order_list::{self, Cursor, Next, Occasion, Page, Reading};
use crate::store_request::store_failure;
use crate::{closed, Command, Failure, Outcome};

const CURSOR: &[u8] = b"erasures/";
/// The pause between attempts stops growing after this many, at about four minutes.
const MAX_DOUBLINGS: u32 = 9;

impl Source {
    /// The leading tab reads the list whenever the owner's number of orders has changed.
    pub(super) async fn watch_orders(self: Rc<Self>) {
        // A client without stored data needs only the orders that come later.
        let in_memory = Cursor { announced: self.answer().erasures(), ..Cursor::START };
        let (mut cursor, mut failures) = (self.notes.get().is_none().then_some(in_memory), 0);
        loop {
            self.link().until_leading().await;
            let answered = self.answers.borrow_mut().next();
            let Err(failure) = self.apply_new_orders(&mut cursor).await else {
                failures = 0;
                answered.await;
                continue;
            };
            // The connection reports its own outage.
            if self.link().is_open() {
                self.link().report(failure);
            }
            Pause::after(failures.min(MAX_DOUBLINGS)).wait().await;
            failures += 1;
        }
    }

    async fn apply_new_orders(self: &Rc<Self>, known: &mut Option<Cursor>) -> Result<(), Failure> {
        let answer = self.answer();
        let announced = answer.erasures();
        if answer.authority.is_none() || announced == 0 {
            return Ok(());
        }
        let stored = match *known {
            Some(cursor) => cursor,
            None => self.load_cursor().await?,
        };
        *known = Some(stored);
        let mut lanes = BTreeSet::new();
        let cursor = self.read_list(Reading { stored, announced, occasion: Occasion::Answer }, &mut lanes).await?;
        for lane_id in lanes {
            let source = Rc::clone(self);
            self.link().spawn(async move { source.report(source.erase_late_changes(lane_id).await) });
        }
        let Some(cursor) = cursor else { return Ok(()) };
        if let Some(notes) = self.notes.get() {
            notes.write([(self.cursor_key(), Some(cursor.to_bytes()))]).await?;
        }
        *known = Some(cursor);
        Ok(())
    }

    /// Applies the orders at once and in this tab, through the number that the endpoint has given with an erasure.
    pub(super) async fn apply_orders_through(&self, announced: u64) -> Result<(), Failure> {
        let reading = Reading { stored: self.load_cursor().await?, announced, occasion: Occasion::Erasure };
        self.read_list(reading, &mut BTreeSet::new()).await.map(drop)
    }

    /// Returns the last cursor, and adds the lanes whose messages the orders erase to `lanes`.
    /// It stores no cursor on its way, because the late changes of those lanes are not erased yet.
    async fn read_list(&self, reading: Reading, lanes: &mut BTreeSet<Bytes32>) -> Result<Option<Cursor>, Failure> {
        let mut pages = Vec::new();
        loop {
            match order_list::next(reading, &pages) {
                Next::Fetch(_, after) => pages.push(self.apply_page(after, lanes).await?),
                Next::Done(cursor) => return Ok(cursor),
                Next::Failed(cause) => return Err(store_failure(&cause)),
            }
        }
    }

    async fn apply_page(&self, after: Bytes32, lanes: &mut BTreeSet<Bytes32>) -> Result<Page, Failure> {
        let authority = self.answer().authority.ok_or_else(|| super::invalid("authority"))?;
        let link = self.link();
        let client = link.client()?;
        let Outcome::Archive(archive) = client.call(Command::Permit).await? else { return Err(closed()) };
        let page = client.post_to_store(&*archive?, "erasures", after.to_bytes(), link.provider_ms()).await?;
        let orders = client.apply_orders(&page, &authority).await?;
        self.erase_originals(&orders).await?;
        let mut page = Page { last: None, count: 0, is_applied: true };
        for order in orders.iter() {
            page.last = Some(order.id());
            page.count += 1;
            let erases_messages = matches!(order.target, Target::Records(_)) && !is_companion(&order.lane_id);
            lanes.extend(erases_messages.then_some(order.lane_id));
        }
        Ok(page)
    }

    async fn load_cursor(&self) -> Result<Cursor, StoreError> {
        let Some(notes) = self.notes.get() else { return Ok(Cursor::START) };
        let Some(bytes) = notes.list(&self.cursor_key()).await?.pop() else { return Ok(Cursor::START) };
        Cursor::from_bytes(&bytes).map_err(|_| StoreError::Corrupt)
    }

    fn cursor_key(&self) -> Vec<u8> {
        [CURSOR, &self.answer().stream_id().0].concat()
    }
}
