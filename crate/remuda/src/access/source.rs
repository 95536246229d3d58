//! The latest answer of an access endpoint, and the clients that are opened with it.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;
use std::future::Future;
use std::rc::Rc;

use ed25519_dalek::Signer;
use futures_util::FutureExt;
use remuda_web::clock::{date_ms, now_ms};
use remuda_web::dial::{Endpoint, Transport};
use remuda_web::driver::Command;
use remuda_web::Notes;
use remuda_wire::{Bytes32, Signature};
use serde_json::Value;
use web_sys::Url;

use super::answer::{invalid, Answer, DataKey};
use super::confirmation::Confirmation;
use super::renewal::Membership;
use super::request::Route;
use super::start_plan::Plan;
use super::visit::Visits;
use super::{stored, succession, Member, DATABASE};
use crate::authors::Authors;
use crate::connection::link::Link;
use crate::connection::progress::Waiters;
use crate::{
    Addresses, Callback, ChainNodes, Client, Config, Credentials, Failure, Keyring, PlainLoopback, Remuda, StalePolicy,
    Storage, VoidPolicy,
};

/// The application's choices of how to reach the provider.
pub struct Reach {
    pub plain: PlainLoopback,
    pub transport: Option<Transport>,
    pub provider_key: Option<Bytes32>,
}

pub struct Source {
    pub(super) route: Route,
    reach: Reach,
    pub(super) storage: Storage,
    /// Whether the application has chosen the storage, and so the user.
    pub(super) is_user_given: bool,
    /// The latest answer that the client has adopted.
    pub(super) latest: RefCell<Rc<Answer>>,
    /// The tasks that wait for the next one.
    pub(super) answers: RefCell<Waiters>,
    pub(super) link: RefCell<Link>,
    /// Empty with [`Storage::Memory`].
    pub(super) notes: OnceCell<Notes>,
    saved_lanes: RefCell<BTreeSet<Bytes32>>,
    /// The ids of the messages whose erasure this tab has begun. Its lists leave them out.
    pub(super) erasing: RefCell<BTreeSet<Bytes32>>,
    pub(super) erasing_waiters: RefCell<Waiters>,
    pub(super) confirmation: Confirmation,
    pub(super) membership: Membership,
}

impl Source {
    /// `storage` is the application's own choice.
    pub(super) fn new(
        route: Route,
        (answer, plan): (Answer, Plan),
        reach: Reach,
        storage: Option<Storage>,
    ) -> Rc<Self> {
        let default = || Storage::Durable { database: DATABASE.into(), user: answer.user().into(), may_adopt: false };
        Rc::new(Self {
            route,
            reach,
            is_user_given: storage.is_some(),
            storage: storage.unwrap_or_else(default),
            latest: RefCell::new(Rc::new(answer)),
            answers: RefCell::default(),
            link: RefCell::default(),
            notes: OnceCell::new(),
            saved_lanes: RefCell::default(),
            erasing: RefCell::default(),
            erasing_waiters: RefCell::default(),
            confirmation: Confirmation::new(plan),
            membership: Membership::default(),
        })
    }

    /// `None` with [`Storage::Memory`].
    pub(super) fn visits(&self) -> Option<Visits<'_>> {
        self.notes.get().map(|notes| Visits { notes, route: &self.route })
    }

    pub fn answer(&self) -> Rc<Answer> {
        Rc::clone(&self.latest.borrow())
    }

    /// Resolves once the endpoint has given another such answer after this call.
    pub fn next_answer(&self) -> impl Future<Output = ()> + Unpin + use<> {
        self.answers.borrow_mut().next()
    }

    pub fn authors(&self) -> Value {
        self.answer().authors.clone()
    }

    /// The application's connection.
    pub fn link(&self) -> Link {
        self.link.borrow().clone()
    }

    /// Opens the application's connection with the first answer.
    pub(super) async fn start(self: &Rc<Self>) -> Result<Remuda, Failure> {
        let answer = self.answer();
        let authors = Authors::of(self, answer.stream_id(), &self.route.keys.holder)?;
        let lineage = answer.lineage().await?;
        if let Storage::Durable { database, user, .. } = &self.storage {
            let notes = Notes::open(database, user).await?;
            stored::save_answer(&notes, &answer).await?;
            self.route.keys.retain().await?;
            self.notes.get_or_init(|| notes);
        }
        let remuda = self.open().await?;
        self.link.replace(remuda.link());
        let member = Rc::new(Member::new(Rc::clone(self), authors, succession::has_formers(self).await?, lineage));
        remuda.admit(Rc::clone(&member));
        self.confirmation.member.replace(Rc::downgrade(&member));
        succession::join(&remuda, &member).await?;
        Ok(remuda)
    }

    /// Opens a client with the latest answer.
    async fn open(self: &Rc<Self>) -> Result<Remuda, Failure> {
        let answer = self.answer();
        let provider_key = self.reach.provider_key.unwrap_or(answer.provider_key);
        let owner_facts = answer.facts.as_ref().map(|facts| facts.fixed.clone());
        let addresses = self.addresses(&answer)?.over(self.reach.transport).with_device_ahead(answer.device.ahead_ms);
        let (holder, allows_sessions) = (self.route.keys.holder.clone(), self.confirmation.allows_sessions());
        let sign = move |digest: Bytes32| {
            let signature = Signature(holder.sign(&digest.0).to_bytes());
            allows_sessions.clone().map(move |allowed| allowed.is_ok().then_some(signature))
        };
        let renewing = Rc::clone(self);
        let config = Config {
            context: answer.grant.context,
            stream_id: answer.stream_id(),
            addresses: addresses.pinned(Some(provider_key)).trusting(owner_facts).with_authority(answer.authority),
            credentials: Credentials {
                grant: answer.grant.clone(),
                sign: Callback::new(sign),
                renew_grant: Some(Callback::new(move |()| Rc::clone(&renewing).renew())),
            },
            storage: self.storage.clone(),
            keyring: answer.data_keys.is_some().then(Keyring::default),
            key_stream: None,
            void_appends: VoidPolicy::Resend,
            stale_appends: StalePolicy::Reseal,
        };
        let remuda = Remuda::open_stored(config, answer.class).await?;
        apply(remuda.client(), &answer)?;
        if let Some(facts) = answer.facts.as_ref().filter(|facts| facts.has_predecessors) {
            remuda.client().commands.send(Command::RequirePredecessors(facts.undated_floor));
        }
        Ok(remuda)
    }

    /// Stores the lanes that the application has named since the last call.
    pub(super) async fn save_lanes(&self, client: &Client) -> Result<(), Failure> {
        let Some(notes) = self.notes.get() else { return Ok(()) };
        if client.named_lanes.borrow().len() > self.saved_lanes.borrow().len() {
            let new: Vec<_> = client.named_lanes.borrow().difference(&self.saved_lanes.borrow()).copied().collect();
            self.link.borrow().client()?;
            stored::save_lanes(notes, &new).await?;
            self.saved_lanes.borrow_mut().extend(new);
        }
        Ok(())
    }

    /// Call it before an edit or a reaction is stored.
    pub async fn save_changed_lane(&self, lane_id: Bytes32) -> Result<(), Failure> {
        let Some(notes) = self.notes.get() else { return Ok(()) };
        self.link.borrow().client()?;
        Ok(stored::save_changed_lane(notes, lane_id).await?)
    }

    fn addresses(&self, answer: &Answer) -> Result<Addresses, Failure> {
        let plain = self.reach.plain;
        let resolve = |name: &str, given: &str| -> Result<String, Failure> {
            let url = Url::new_with_base(given, &self.route.url.href()).map_err(|_| invalid(name))?.href();
            Endpoint::admit(&url, Transport::LongPoll, plain).map_err(|_| invalid(name))?;
            Ok(url)
        };
        let nodes = ChainNodes::new(vec![resolve("node", &answer.node)?], None).ok_or_else(|| invalid("node"))?;
        let mut endpoints = Vec::new();
        if let Some(given) = answer.endpoint.as_ref().filter(|_| plain == PlainLoopback::Allow) {
            let endpoint = resolve("endpoint", given)?;
            endpoints = vec![endpoint.replacen("http", "ws", 1), endpoint];
        }
        Ok(Addresses::new(nodes, endpoints, plain).map_err(|_| invalid("endpoint"))?.reading_early(true))
    }
}

/// Gives a client the data keys and the facts of an answer.
pub fn apply(client: &Client, answer: &Answer) -> Result<(), Failure> {
    for DataKey { generation, key } in answer.keys() {
        client.add_data_key(*generation, key.clone())?;
    }
    let facts = answer.facts.as_ref();
    client.note_expiry(
        facts.and_then(|it| it.expired_before_ms),
        facts.and_then(|it| it.accepted_floor.as_deref()),
        facts.and_then(|it| it.retained_from.as_deref()),
    );
    // The offset was measured against the device's date, which may have been set since this page began.
    let set_by_ms = date_ms(now_ms()).checked_signed_diff(now_ms()).unwrap_or(0);
    client.owner_offset_ms.set(answer.device.owner_offset_ms.map(|offset_ms| offset_ms.saturating_add(set_by_ms)));
    Ok(())
}
