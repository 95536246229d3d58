//! Follows the provider's list of erasure orders, for the stored lanes that no tab reads (`spec/ERASURE.md`).

use std::collections::BTreeSet;
use std::rc::Rc;

use remuda_position::StoreError;
use remuda_web::network::Pause;
use remuda_wire::companion::is_companion;
use remuda_wire::erasure::{Target, MAX_PAGE_ORDERS};
use remuda_wire::{object, Bytes32, Canonical};

use super::Source;
use crate::store_request::store_failure;
use crate::{closed, Command, Failure, Outcome};

const CURSOR: &[u8] = b"erasures/";
/// The pause between attempts stops growing after this many, at about four minutes.
const MAX_DOUBLINGS: u32 = 9;

object! {
    /// Everything that the first `listed` orders name is erased.
    #[derive(Copy)]
    pub struct Cursor {
        /// The id of the last of them.
        last: Bytes32,
        listed: u64,
        /// The owner's number of orders when the list last had them all.
        announced: u64,
    }
}

const START: Cursor = Cursor { last: Bytes32::ZERO, listed: 0, announced: 0 };

impl Source {
    /// The leading tab reads the list whenever the owner's number of orders has changed.
    pub(super) async fn watch_orders(self: Rc<Self>) {
        // A client without stored data needs only the orders that come later.
        let in_memory = Cursor { announced: self.answer().erasures(), ..START };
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
        let Some(authority) = answer.authority.filter(|_| announced > 0) else { return Ok(()) };
        let key = [CURSOR, &answer.stream_id().0].concat();
        let stored = match *known {
            Some(cursor) => cursor,
            None => self.load_cursor(&key).await?,
        };
        *known = Some(stored);
        if stored.announced == announced {
            return Ok(());
        }
        // A restored provider gets its orders again, perhaps fewer and in another sequence.
        let start = if announced < stored.announced { START } else { stored };
        let mut lanes = BTreeSet::new();
        let mut cursor = self.apply_announced(start, announced, &authority, &mut lanes).await?;
        for lane_id in lanes {
            let source = Rc::clone(self);
            self.link().spawn(async move { source.report(source.erase_late_changes(lane_id).await) });
        }
        cursor.announced = announced;
        if let Some(notes) = self.notes.get() {
            notes.write([(key, Some(cursor.to_bytes()))]).await?;
        }
        *known = Some(cursor);
        Ok(())
    }

    /// Applies the orders at once and in this tab, through the number that the endpoint has given with an erasure.
    pub(super) async fn apply_orders_through(&self, announced: u64) -> Result<(), Failure> {
        let answer = self.answer();
        let authority = answer.authority.ok_or_else(|| super::invalid("authority"))?;
        let stored = self.load_cursor(&[CURSOR, &answer.stream_id().0].concat()).await?;
        let start = if announced < stored.announced { START } else { stored };
        self.apply_announced(start, announced, &authority, &mut BTreeSet::new()).await.map(drop)
    }

    /// Adds the lanes whose messages the orders erase to `lanes`.
    async fn apply_announced(
        &self,
        start: Cursor,
        announced: u64,
        authority: &Bytes32,
        lanes: &mut BTreeSet<Bytes32>,
    ) -> Result<Cursor, Failure> {
        let mut cursor = self.apply_orders_after(start, authority, lanes).await?;
        if cursor.listed < announced {
            cursor = self.apply_orders_after(START, authority, lanes).await?;
        }
        if cursor.listed < announced {
            return Err(store_failure(&format!(
                "it lists {} of the owner's {announced} erasure orders",
                cursor.listed
            )));
        }
        Ok(cursor)
    }

    async fn load_cursor(&self, key: &[u8]) -> Result<Cursor, StoreError> {
        let Some(notes) = self.notes.get() else { return Ok(START) };
        let Some(bytes) = notes.list(key).await?.pop() else { return Ok(START) };
        Cursor::from_bytes(&bytes).map_err(|_| StoreError::Corrupt)
    }

    /// Returns the cursor at the end of the list.
    async fn apply_orders_after(
        &self,
        mut cursor: Cursor,
        authority: &Bytes32,
        lanes: &mut BTreeSet<Bytes32>,
    ) -> Result<Cursor, Failure> {
        let (link, mut passed) = (self.link(), BTreeSet::new());
        let client = link.client()?;
        while passed.insert(cursor.last) {
            let Outcome::Archive(archive) = client.call(Command::Permit).await? else { return Err(closed()) };
            let page = client.post_to_store(&*archive?, "erasures", cursor.last.to_bytes(), link.provider_ms()).await?;
            let orders = client.apply_orders(&page, authority).await?;
            for order in orders.iter() {
                cursor.last = order.id();
                cursor.listed += 1;
                let erases_messages = matches!(order.target, Target::Records(_)) && !is_companion(&order.lane_id);
                lanes.extend(erases_messages.then_some(order.lane_id));
            }
            if orders.len() < MAX_PAGE_ORDERS {
                return Ok(cursor);
            }
        }
        Err(store_failure("its list of erasure orders repeats itself"))
    }
}
