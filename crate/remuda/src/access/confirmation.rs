//! Whether an open connection knows who is signed in. Until it does, its appends are held and it opens no session.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};

use futures_channel::oneshot;
use futures_util::future::Shared;
use futures_util::FutureExt;
use remuda_position::outbox::hold::Hold;
use remuda_web::clock::{now_ms, sleep_until};

use super::answer::Answer;
use super::held::{contest, has_abandoned, settle_closed_pages, HeldPage};
use super::start_plan::Plan;
use super::{stored, Member, Source, DATABASE};
use crate::turns::Turns;
use crate::{Client, Failure};

/// How often a tab looks for the appends of closed pages.
const CLOSED_PAGES_MS: u64 = 20_000;

pub struct Confirmation {
    /// Present while this page holds its appends.
    page: RefCell<Option<Rc<HeldPage>>>,
    /// Present until the endpoint has confirmed the user of the start.
    on_confirmed: RefCell<Option<oneshot::Sender<()>>>,
    confirmed: Shared<oneshot::Receiver<()>>,
    /// One change of `page` runs at a time.
    changes: Turns,
    /// Whether this page has asked about the appends that are set aside.
    has_asked: Cell<bool>,
    pub member: RefCell<Weak<Member>>,
}

impl Confirmation {
    pub fn new(plan: Plan) -> Self {
        let (sender, confirmed) = oneshot::channel();
        let confirmation = Self {
            page: RefCell::default(),
            on_confirmed: RefCell::new(Some(sender)),
            confirmed: confirmed.shared(),
            changes: Turns::default(),
            has_asked: Cell::new(false),
            member: RefCell::default(),
        };
        if plan != Plan::Unconfirmed {
            confirmation.allow_sessions();
        }
        confirmation
    }

    /// Resolves once the device may use its grant.
    pub fn allows_sessions(&self) -> Shared<oneshot::Receiver<()>> {
        self.confirmed.clone()
    }

    fn allow_sessions(&self) {
        if let Some(sender) = self.on_confirmed.take() {
            // `confirmed` is its receiver, and lives as long.
            let (Ok(()) | Err(())) = sender.send(());
        }
    }
}

impl Source {
    /// The hold of a new append. Drop the second value once the append is stored.
    pub async fn hold(&self) -> Result<(Hold, Option<oneshot::Sender<()>>), Failure> {
        let page = self.confirmation.page.borrow().clone();
        let Some((page, notes)) = page.zip(self.notes.get()) else { return Ok((Hold::Behind, None)) };
        let (hold, writing) = page.hold(notes).await?;
        Ok((hold, Some(writing)))
    }

    pub(super) fn is_holding(&self) -> bool {
        self.confirmation.page.borrow().is_some()
    }

    /// `None` while the page knows its user. Otherwise it says whether the page follows a 401.
    pub(super) fn held_after_refusal(&self) -> Option<bool> {
        self.confirmation.page.borrow().as_ref().filter(|_| !self.knows_user()).map(|page| page.follows_refusal.get())
    }

    /// Holds every later append. `is_refused` says that the page itself has got a 401.
    pub(super) async fn hold_appends(&self, is_refused: bool) -> Result<(), Failure> {
        let _turn = self.confirmation.changes.take().await;
        let Some(notes) = self.notes.get().filter(|_| !self.is_holding()) else { return Ok(()) };
        let answer = self.answer();
        let follows_refusal = is_refused || answer.device.is_signed_out;
        let page = HeldPage::open(notes, &answer, self.knows_user(), follows_refusal).await?;
        self.confirmation.page.replace(Some(Rc::new(page)));
        Ok(())
    }

    /// Marks the page's later appends as made after a 401.
    pub(super) fn note_refusal(&self) {
        if let Some(page) = &*self.confirmation.page.borrow() {
            page.note_refusal();
        }
    }

    /// Judges the held appends by a fresh answer for this connection's user.
    pub(super) async fn confirm(&self, answer: &Answer) -> Result<(), Failure> {
        let _turn = self.confirmation.changes.take().await;
        let Some((member, client)) = self.member_and_client() else { return Ok(()) };
        self.settle_closed_pages(answer).await;
        let Some(page) = self.confirmation.page.borrow().clone() else { return Ok(()) };
        page.claim(&member, &client, answer).await?;
        self.confirmation.page.take();
        if let Err(failure) = page.release(&member, &client).await {
            // The renewal repeats this step.
            self.confirmation.page.replace(Some(page));
            return Err(failure);
        }
        self.confirmation.allow_sessions();
        Ok(())
    }

    /// Appends that cannot be judged now are reported, and stay held.
    pub(super) async fn settle_closed_pages(&self, answer: &Answer) {
        let Some((member, client)) = self.member_and_client() else { return };
        let with_set_aside = !self.confirmation.has_asked.replace(true);
        self.report(settle_closed_pages(&member, &client, answer, with_set_aside).await);
    }

    /// A tab may close before it can judge its appends. They block their lanes until a renewal in another tab does.
    pub(super) async fn watch_closed_pages(self: Rc<Self>) {
        loop {
            sleep_until(now_ms() + CLOSED_PAGES_MS).await;
            if !self.is_holding() && self.has_abandoned_appends().await {
                Rc::clone(&self).renew_and_offer().await;
            }
        }
    }

    async fn has_abandoned_appends(&self) -> bool {
        let Ok(client) = self.link().client() else { return false };
        has_abandoned(&client).await.inspect_err(|error| self.link().report(error.clone().into())).unwrap_or(false)
    }

    /// The endpoint names another user. No offline start may show this one's data to them, or send their appends.
    pub(super) async fn yield_to(&self, other: &str) -> Result<(), Failure> {
        let _turn = self.confirmation.changes.take().await;
        let (Some(notes), Some((member, client))) = (self.notes.get(), self.member_and_client()) else { return Ok(()) };
        if !self.is_user_given {
            stored::set_last_user(DATABASE, other).await?;
        }
        contest(notes).await?;
        let Some(page) = self.confirmation.page.borrow().clone() else { return Ok(()) };
        page.set_aside(&member, &client).await
    }

    /// An endpoint that names no user has only one.
    pub(super) fn knows_user(&self) -> bool {
        self.is_user_given || self.answer().named_user.is_none()
    }

    /// `None` once the connection has ended.
    fn member_and_client(&self) -> Option<(Rc<Member>, Rc<Client>)> {
        self.confirmation.member.borrow().upgrade().zip(self.link().client().ok())
    }
}
