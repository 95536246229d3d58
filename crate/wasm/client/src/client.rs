//! `Client`: one stream of one provider, with its database.

use std::cell::RefCell;
use std::rc::Rc;

use js_sys::{Array, JsString, Uint8Array};
use remuda::authors::Patience;
use remuda::messages::Lineage;
use remuda::{Command, Outcome};
use remuda_client::{CommandId, Failure, GroupId, Start, SubscriptionSpec, TailKey};
use remuda_position::{Boundary, Fence, PositionKey, Store};
use remuda_web::clock::random_bytes;
use remuda_wire::preimage::lane_id;
use remuda_wire::request::{
    CloseLaneRequest, CreateGroupRequest, CreateLaneRequest, DeleteGroupRequest, ListLanesRequest, RedriveRequest,
    RequestBody, UpdateGroupRequest,
};
use remuda_wire::{Bytes32, Canonical};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::config::{config, configure, key_batch};
use crate::object::{Builder, ToJs};
use crate::observer::Observer;
use crate::options::{asked_for, data_key, digest, function, optional_text, text, AskedFor};
use crate::thrown::{bad_argument, store_error, thrown};
use crate::{archive, group, options, page, snapshots, to_js};

/// One stream of one provider, with its database. Methods take `&self`, so that calls may overlap.
#[wasm_bindgen]
pub struct Client(pub(crate) Rc<remuda::Client>, Rc<Observer>, pub(crate) RefCell<Rc<Lineage>>);

#[wasm_bindgen(wasm_bindgen_futures = crate::promise)]
impl Client {
    /// Opens the database; does not touch the network.
    ///
    /// # Errors
    /// Throws by code: `misuse/argument`, a `decode/…` of context or grant, a `store/…`.
    pub async fn open(options: JsValue) -> Result<Client, JsValue> {
        let observer = Rc::new(Observer::new(function(&options, "onEvent")?));
        let observing = Rc::clone(&observer);
        let _session = remuda_wasm_js::source::session(&options)?;
        let client = remuda::Client::open(config(&options)?, move |client, notice| observing.notify(client, notice));
        let client = client.await.map_err(|failure| thrown(&failure))?;
        configure(&client, &options);
        let lineage = Rc::new(Lineage::first(client.stream_id));
        Ok(Self(client, observer, RefCell::new(lineage)))
    }

    /// Takes the data keys that were kept, by this database's owner or by another life of this tab.
    ///
    /// # Errors
    /// Throws a `store/…`.
    #[wasm_bindgen(js_name = restoreKeys)]
    pub async fn restore_keys(&self) -> Result<(), JsValue> {
        self.0.restore_keys().await.map_err(|failure| thrown(&failure))
    }

    /// Replaces the grant, also before the client runs.
    ///
    /// # Errors
    /// Throws a `decode/…`, or a `misuse/…` for a grant of another stream or holder.
    #[wasm_bindgen(js_name = offerGrant)]
    pub fn offer_grant(&self, grant: &js_sys::Uint8Array) -> Result<(), JsValue> {
        self.0.offer_grant(options::object(&grant.to_vec())?).map_err(|failure| thrown(&failure))
    }

    /// Reads and sends nothing until the client has another grant, also before it runs.
    #[wasm_bindgen(js_name = suspendGrant)]
    pub fn suspend_grant(&self) {
        self.send(Command::SuspendGrant);
    }

    /// Whether this tab has sent an append since the last call.
    #[wasm_bindgen(js_name = takeHasWritten)]
    pub fn take_has_written(&self) -> bool {
        self.0.has_written.take()
    }

    /// Takes the `facts` of a later answer of the access endpoint.
    #[wasm_bindgen(js_name = noteExpiry)]
    pub fn note_expiry(&self, facts: &JsValue) {
        crate::config::note_expiry(&self.0, facts);
    }

    /// Fences off the stream's previous leader. Returns the fence for [`Client::run`].
    ///
    /// # Errors
    /// Throws a `store/…`.
    pub async fn claim(&self) -> Result<u64, JsValue> {
        self.0.store.take_fence().await.map(|fence| fence.0).map_err(|error| store_error(&error))
    }

    /// Drives the network until [`Client::close`]. Once per client.
    ///
    /// # Errors
    /// Throws `misuse/already-started`.
    pub async fn run(&self, fence: u64) -> Result<(), JsValue> {
        self.0.run(Fence(fence)).await.map_err(|failure| thrown(&failure))
    }

    /// The key that [`Client::subscribe`] returns, without subscribing.
    ///
    /// # Errors
    /// As [`Client::subscribe`].
    pub fn key(&self, spec: &JsValue) -> Result<JsString, JsValue> {
        Ok(id_text(match asked_for(spec)? {
            AskedFor::Subscription(lanes) => self.position_key(&lanes, spec)?.0,
            AskedFor::Tail(scope) => TailKey::derive(&self.0.context, &self.0.stream_id, &scope).0,
        }))
    }

    /// Subscribes and returns the key of its position, or begins a tail and returns its key. The owner opens it once connected.
    ///
    /// # Errors
    /// Throws `misuse/argument`, `admission/verification-mode`, `admission/proof-scope-too-wide`.
    pub fn subscribe(&self, spec: &JsValue) -> Result<JsString, JsValue> {
        let (context, stream_id) = (&self.0.context, &self.0.stream_id);
        match asked_for(spec)? {
            AskedFor::Subscription(lanes) => {
                let key = self.position_key(&lanes, spec)?;
                match (options::claimed_scope(spec, &lanes)?, options::start(spec)?) {
                    (Some(scope), start) => self.0.commands.subscribe_claimed(scope, start.unwrap_or(Start::Now)),
                    (None, Some(start)) => self.send(Command::SubscribeFrom(lanes, start)),
                    (None, None) => self.send(Command::Subscribe(lanes)),
                }
                self.0.commands.allow_leap(key, options::optional(spec, "mayLeap").is_some());
                Ok(id_text(key.0))
            }
            AskedFor::Tail(scope) => {
                let key = TailKey::derive(context, stream_id, &scope);
                self.1.tails.borrow_mut().insert(key);
                self.send(Command::Tail(scope));
                Ok(id_text(key.0))
            }
        }
    }

    /// Ends a subscription or a tail. What is durable stays.
    ///
    /// # Errors
    /// Throws `misuse/argument`.
    pub fn unsubscribe(&self, key: &str) -> Result<(), JsValue> {
        let key = digest(key, "key")?;
        let is_tail = self.1.tails.borrow_mut().remove(&TailKey(key));
        let command = if is_tail { Command::EndTail(TailKey(key)) } else { Command::Unsubscribe(PositionKey(key)) };
        self.0.commands.send(command);
        Ok(())
    }

    /// Begins a recording of what a subscription is sent, of at most `max_bytes`. Resolves to the recording that it replaces, or null,
    /// once it has begun: failures that are told later are of what is recorded.
    ///
    /// # Errors
    /// Throws `misuse/argument`.
    #[wasm_bindgen(js_name = startRecording)]
    pub async fn start_recording(&self, key: String, max_bytes: u32) -> Result<JsValue, JsValue> {
        let max_bytes = usize::try_from(max_bytes).unwrap_or(usize::MAX);
        let key = PositionKey(digest(&key, "key")?);
        self.recorded(Command::StartRecording(key, max_bytes)).await
    }

    /// Ends the recording: `{ file, items, isComplete }`, or null when there is none.
    ///
    /// # Errors
    /// Never: a client that was closed answers no more.
    #[wasm_bindgen(js_name = stopRecording)]
    pub async fn stop_recording(&self) -> Result<JsValue, JsValue> {
        self.recorded(Command::StopRecording).await
    }

    /// Committed items above `after_item` with their authors, ascending; about `max_bytes` of them, at least one where there is one.
    ///
    /// # Errors
    /// Throws `misuse/argument`, a `store/…`.
    pub async fn read(&self, key: String, after_item: u64, max_bytes: usize) -> Result<Array, JsValue> {
        let key = PositionKey(digest(&key, "key")?);
        let page = self.0.read(key, after_item, max_bytes).await.map_err(|failure| thrown(&failure))?;
        let items = self.0.open_page(key, after_item, page, Patience::WhileOnline).await;
        let items = items.map_err(|failure| thrown(&failure))?;
        Ok(page::pack(items, &self.0))
    }

    /// The durable boundary of a position; null before there is one.
    ///
    /// # Errors
    /// Throws `misuse/argument`, a `store/…`.
    pub async fn boundary(&self, key: String) -> Result<JsValue, JsValue> {
        let key = PositionKey(digest(&key, "key")?);
        let stored = self.0.store.load(key).await.map_err(|error| store_error(&error))?;
        Ok(stored.map_or(JsValue::NULL, |stored| to_js::boundary(&Boundary::stored(key, stored))))
    }

    /// Sends a record once, in the session that is open, and keeps nothing of it; resolves with `{ brokerEpoch, sequence }`, as what the
    /// provider took it. With `series`, the provider may store it only after the record that it names.
    ///
    /// # Errors
    /// Throws `misuse/argument`; an `encryption/…`; `client/no-session`; a `provider/…`; `command/outcome-unknown`.
    #[wasm_bindgen(js_name = send)]
    pub async fn send_once(&self, record: JsValue) -> Result<JsValue, JsValue> {
        let request = self.0.seal(options::append(&record)?).map_err(|failure| thrown(&failure))?;
        self.0.has_written.set(true);
        let Some(position) = options::position(&record)? else { return self.ask(RequestBody::Append(request)).await };
        outcome(&self.0.call_with(|id| self.0.commands.append_in_series(id, request, position)).await)
    }

    /// The id of the lane that is created with this nonce.
    ///
    /// # Errors
    /// Throws `misuse/argument`.
    #[wasm_bindgen(js_name = laneId)]
    pub fn lane_id(&self, lane_nonce: &str) -> Result<JsString, JsValue> {
        Ok(id_text(lane_id(&self.0.stream_id, &digest(lane_nonce, "laneNonce")?)))
    }

    /// The id of the lane with this name. The first append that finds the lane missing creates it.
    #[wasm_bindgen(js_name = namedLane)]
    pub fn named_lane(&self, name: &str) -> Option<JsString> {
        self.0.named_lane(name).map(id_text)
    }

    /// The id of the group with this name. Undefined if the text is no name.
    #[wasm_bindgen(js_name = namedGroup)]
    pub fn named_group(&self, name: &str) -> Option<JsString> {
        remuda::digest_of_name(name).map(id_text)
    }

    /// Tells the owner that the outbox has more.
    pub fn enqueued(&self) {
        self.0.commands.send(Command::Enqueued);
    }

    /// Sends a void entry again, as the same bytes. By the owner.
    pub fn resend(&self, entry: u64) {
        self.0.commands.send(Command::Resend(entry));
    }

    /// Forgets a failed entry that was seen, or a void one that is not to be sent again. By the owner.
    pub fn dismiss(&self, entry: u64) {
        self.0.commands.send(Command::Dismiss(entry));
    }

    /// Creates a lane. Its id derives from `laneNonce`, random when absent: the same nonce is the same lane.
    ///
    /// # Errors
    /// Throws `misuse/argument`; a `provider/…`; `command/outcome-unknown`.
    #[wasm_bindgen(js_name = createLane)]
    pub async fn create_lane(&self, lane: JsValue) -> Result<JsValue, JsValue> {
        let lane_nonce = match optional_text(&lane, "laneNonce")? {
            Some(nonce) => digest(&nonce, "laneNonce")?,
            None => Bytes32(random_bytes().map_err(|_| bad_argument("without randomness a `laneNonce` is needed"))?),
        };
        let metadata_hash = match optional_text(&lane, "metadataHash")? {
            Some(hash) => digest(&hash, "metadataHash")?,
            None => Bytes32::ZERO,
        };
        let request = CreateLaneRequest { stream_id: self.0.stream_id, lane_nonce, metadata_hash };
        self.ask(RequestBody::CreateLane(request)).await
    }

    /// Closes a lane for good.
    ///
    /// # Errors
    /// Throws `misuse/argument`; a `provider/…`; `command/outcome-unknown`.
    #[wasm_bindgen(js_name = closeLane)]
    pub async fn close_lane(&self, lane: String) -> Result<JsValue, JsValue> {
        let lane_id = digest(&lane, "lane")?;
        self.ask(RequestBody::CloseLane(CloseLaneRequest { stream_id: self.0.stream_id, lane_id })).await
    }

    /// One page of lanes above `after`, at most `limit`.
    ///
    /// # Errors
    /// Throws `misuse/argument`; a `provider/…`; `command/outcome-unknown`.
    #[wasm_bindgen(js_name = listLanes)]
    pub async fn list_lanes(&self, after: Option<String>, limit: u32) -> Result<JsValue, JsValue> {
        let after_lane_id = after.map(|after| digest(&after, "after")).transpose()?;
        let request = ListLanesRequest { stream_id: self.0.stream_id, after_lane_id, limit };
        self.ask(RequestBody::ListLanes(request)).await
    }

    /// Leases `count` more records of a group. `last` is the last lease that the caller has seen, or empty.
    ///
    /// # Errors
    /// Throws `misuse/argument`.
    pub fn demand(&self, key: &str, count: u32, last: &str) -> Result<(), JsValue> {
        let last = (!last.is_empty()).then(|| digest(last, "last")).transpose()?;
        self.0.commands.send(Command::Demand(PositionKey(digest(key, "key")?), count, last));
        Ok(())
    }

    /// Decides what becomes of a lease; resolves with the state that it led to, once the group's chain shows it.
    ///
    /// # Errors
    /// Throws `misuse/argument`; `group/lease-over`, `group/decision-outstanding`; a `provider/…`; `command/outcome-unknown`.
    pub async fn decide(&self, key: String, lease: String, decision: JsValue) -> Result<JsValue, JsValue> {
        let (key, lease_id) = (PositionKey(digest(&key, "key")?), digest(&lease, "lease")?);
        let decision = options::decision(&decision)?;
        self.settled(|id| Command::Decide(id, key, lease_id, decision)).await
    }

    /// Creates a group. The same configuration again is the same group; a group that was deleted is never created again.
    /// With `refusesRepeats`, no other group of the lane may have finished a job.
    ///
    /// # Errors
    /// Throws `misuse/argument`; a `provider/…`; `command/outcome-unknown`.
    #[wasm_bindgen(js_name = createGroup)]
    pub async fn create_group(&self, config: JsValue) -> Result<JsValue, JsValue> {
        let revision =
            options::optional(&config, "refusesRepeats").map_or(0, |_| remuda_wire::group_revision::NO_REPEATS);
        let config = group::config(&config, self.dead_letter_ttl_ms(&config).await?)?;
        let request = RequestBody::CreateGroup(CreateGroupRequest { stream_id: self.0.stream_id, config });
        outcome(&self.0.call_with(|id| self.0.commands.change_group(id, request, revision)).await)
    }

    /// Replaces what can change of a group. With a `revision`, it does so only while the group has that one.
    ///
    /// # Errors
    /// Throws `misuse/argument`; a `provider/…`; `command/outcome-unknown`.
    #[wasm_bindgen(js_name = updateGroup)]
    pub async fn update_group(&self, config: JsValue) -> Result<JsValue, JsValue> {
        let GroupId { lane_id, group_id } = options::group(&config)?;
        let revision = options::optional(&config, "revision").map(|_| options::unsigned(&config, "revision"));
        let revision = revision.transpose()?.unwrap_or(0);
        let config = group::mutable_config(&config, self.dead_letter_ttl_ms(&config).await?)?;
        let request =
            RequestBody::UpdateGroup(UpdateGroupRequest { stream_id: self.0.stream_id, lane_id, group_id, config });
        outcome(&self.0.call_with(|id| self.0.commands.change_group(id, request, revision)).await)
    }

    /// Deletes a group for good.
    ///
    /// # Errors
    /// Throws `misuse/argument`; a `provider/…`; `command/outcome-unknown`.
    #[wasm_bindgen(js_name = deleteGroup)]
    pub async fn delete_group(&self, named: JsValue) -> Result<JsValue, JsValue> {
        let GroupId { lane_id, group_id } = options::group(&named)?;
        let request = DeleteGroupRequest { stream_id: self.0.stream_id, lane_id, group_id };
        self.ask(RequestBody::DeleteGroup(request)).await
    }

    /// Brings a record back whose cycle is over: `{ lane, group, sequence, cycle }`.
    ///
    /// # Errors
    /// Throws `misuse/argument`; a `provider/…`; `command/outcome-unknown`.
    pub async fn redrive(&self, over: JsValue) -> Result<JsValue, JsValue> {
        let GroupId { lane_id, group_id } = options::group(&over)?;
        let record_id = group::record_id(options::unsigned(&over, "sequence")?);
        let terminal_cycle_id = digest(&text(&over, "cycle")?, "cycle")?;
        let stream_id = self.0.stream_id;
        let request = RedriveRequest { stream_id, lane_id, group_id, record_id, terminal_cycle_id };
        self.ask(RequestBody::Redrive(request)).await
    }

    /// Keeps the data key of a generation: records of it that are stored already can be read from now on.
    ///
    /// # Errors
    /// Throws `misuse/argument` for a key of another length, or of a stream that is not expected to be encrypted;
    /// `encryption/generation-conflict` when the generation has another key.
    #[wasm_bindgen(js_name = addDataKey)]
    pub fn add_data_key(&self, generation: u64, key: &Uint8Array) -> Result<(), JsValue> {
        self.0.add_data_key(generation, data_key(key)?).map_err(|failure| thrown(&failure))
    }

    /// Publishes a key batch `{ generation, recipients, dataKey, sign }` on the key stream, however long it takes, and gives its receipt: what
    /// the owner activates a next generation with. By the owner of the connection.
    ///
    /// # Errors
    /// Throws `misuse/argument`; `encryption/membership-unknown`, another `encryption/…`; a `provider/…`; a `verify/…` of what it answered.
    #[wasm_bindgen(js_name = publishKeyBatch)]
    pub async fn publish_key_batch(&self, batch: JsValue) -> Result<JsValue, JsValue> {
        let (batch, after) = key_batch(&batch)?;
        let receipt = self.0.publish_key_batch_after(batch, after).await.map_err(|failure| thrown(&failure))?;
        Ok(receipt.to_bytes()[..].to_js())
    }

    /// Starts the events `batch` and `signed`. A catch-up has thousands of them.
    #[wasm_bindgen(js_name = emitBatches)]
    pub fn emit_batches(&self) {
        self.1.emits_batches.set(true);
    }

    /// The browser's word on the network: `true` tries again at once.
    pub fn online(&self, is_online: bool) {
        if is_online {
            self.0.online();
        }
    }

    /// Closes for good; [`Client::run`] resolves.
    pub fn close(&self) {
        self.0.close();
    }

    /// Closes the database too, so that no call in progress starts another transaction.
    pub fn end(&self) {
        self.0.close();
        self.0.store.close();
    }
}

impl Client {
    pub(crate) fn position_key(&self, lanes: &SubscriptionSpec, spec: &JsValue) -> Result<PositionKey, JsValue> {
        let key = lanes.key(&self.0.context, &self.0.stream_id);
        let key = options::start(spec)?.map_or(key, |start| start.key(lanes, key));
        Ok(if options::claimed_scope(spec, lanes)?.is_some() { key.claimed() } else { key })
    }

    pub(crate) fn send(&self, command: Command) {
        self.0.commands.send(command);
    }

    /// Sends a command under an id of its own, and waits until that is settled.
    pub(crate) async fn settled(&self, command: impl FnOnce(CommandId) -> Command) -> Result<JsValue, JsValue> {
        outcome(&self.0.call(command).await)
    }

    /// Asks the provider for one thing, and waits until that is settled.
    async fn ask(&self, request: RequestBody) -> Result<JsValue, JsValue> {
        self.settled(|id| Command::Request(id, Box::new(request))).await
    }

    /// Sends a command that begins or ends a recording, and waits until the one before it has ended.
    async fn recorded(&self, command: Command) -> Result<JsValue, JsValue> {
        let ended = js_sys::Promise::new(&mut |resolve, _| self.1.recordings.borrow_mut().push_back(resolve));
        self.send(command);
        wasm_bindgen_futures::JsFuture::from(ended).await
    }
}

fn outcome(outcome: &Result<Outcome, Failure>) -> Result<JsValue, JsValue> {
    match outcome.as_ref().map_err(thrown)? {
        Outcome::Request(outcome) => to_js::command_outcome(outcome),
        Outcome::Hydrated(outcome) => snapshots::hydrated(outcome),
        Outcome::Archive(outcome) => archive::settled(outcome),
        Outcome::Range(_) => Ok(JsValue::UNDEFINED),
        Outcome::Drafted(outcome) => snapshots::drafted(outcome),
        Outcome::Decided(state) => Ok(group::state_members(Builder::new(), state.as_ref().map_err(thrown)?).build()),
    }
}

/// A `JsString` needs no glue of its own, unlike a `String`.
fn id_text(id: Bytes32) -> JsString {
    id.to_string().into()
}
