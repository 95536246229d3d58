//! Passes a client's events to JavaScript.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

use js_sys::{Array, Function};
use remuda::{Client, Command, Notice};
use remuda_client::{Decision, Engine, Event, GroupNews, TailKey};
use remuda_position::PositionKey;
use vecmap::VecSet;
use wasm_bindgen::JsValue;

use crate::object::Builder;
use crate::subscriptions::Subscriptions;
use crate::{archive, group, to_js};

pub struct Observer {
    on_event: Function,
    subscriptions: RefCell<Subscriptions>,
    pub emits_batches: Cell<bool>,
    pub tails: RefCell<VecSet<TailKey>>,
    /// Who waits for the end of a recording, or for the beginning of the next one.
    pub recordings: RefCell<VecDeque<Function>>,
}

impl Observer {
    pub fn new(on_event: Function) -> Self {
        Self {
            on_event,
            subscriptions: RefCell::default(),
            emits_batches: Cell::default(),
            tails: RefCell::default(),
            recordings: RefCell::default(),
        }
    }

    pub fn notify(&self, client: &Client, notice: Notice<'_>) {
        match notice {
            Notice::Stream(engine, event) => self.observe(client, engine, event),
            Notice::Key(event) => self.tell(&to_js::member_key(event)),
            Notice::KeyFailure(key, failure) => {
                self.tell(&to_js::failure(key, failure, client.take_key_evidence().as_deref()))
            }
        }
    }

    fn observe(&self, client: &Client, engine: &Engine, event: &Event) {
        match event {
            // A page that waits to verify a document learns from this status that the stream's keys are known.
            Event::StatusChanged | Event::ChainRead => {
                let subscriptions = self.subscriptions.borrow_mut().of(engine);
                let status = to_js::status(engine, &subscriptions, client.store.health());
                self.tell(&Builder::new().with("type", "status").with_value("status", &status).build());
            }
            Event::Hydrated { outcome: Ok(hydrated), .. } => self.tell_committed(hydrated.key, hydrated.last_item),
            Event::Group { key, news } => news.iter().for_each(|one| self.tell_group(client, *key, one, news)),
            // The status that follows has the position.
            Event::Batch { batch, .. } if batch.records == 0 => {}
            Event::Batch { key, last_item, .. }
            | Event::Segment { key, last_item, .. }
            | Event::DeadLetters { key, last_item }
            | Event::Transition { key, last_item, .. }
            | Event::Gap { key, last_item } => self.tell_committed(*key, *last_item),
            Event::Failure { key, failure } => {
                self.tell(&to_js::failure(*key, failure, engine.evidence(*key, failure)))
            }
            Event::Floor { key, floor } => self.tell(&archive::floor(*key, *floor)),
            Event::Followed { key, batch } => self.tell(&archive::followed(*key, batch, client.keyring().as_deref())),
            Event::Painted { key, record } if record.payload.is_content(&record.header) => {
                let keyring = client.keyring();
                self.tell(&to_js::painted(*key, record, keyring.as_deref()));
            }
            Event::Recorded(recording) => {
                if let Some(resolve) = self.recordings.borrow_mut().pop_front() {
                    let ended = recording.as_ref().map_or(JsValue::NULL, to_js::recording);
                    // The settling functions of a promise do not throw.
                    drop(resolve.call1(&JsValue::UNDEFINED, &ended));
                }
            }
            Event::Void(entries) => {
                let keyring = client.keyring();
                let appends: Array =
                    entries.iter().map(|it| to_js::outbox_entry(it, keyring.as_deref()).build()).collect();
                self.tell(&Builder::new().with("type", "void").with_value("appends", &appends).build());
            }
            _ => {}
        }
        if matches!(event, Event::Batch { .. } | Event::Signed { .. }) && !self.emits_batches.get() {
            return;
        }
        if let Some(event) = to_js::event(event) {
            self.tell(&event);
        }
    }

    fn tell_group(&self, client: &Client, key: PositionKey, news: &GroupNews, batch: &[GroupNews]) {
        match news {
            GroupNews::Leased(record) => {
                let Some(lease) = &record.lease else { return };
                let keyring = client.keyring();
                let opened = keyring.as_ref().map(|keyring| keyring.open(&record.header, &record.payload));
                // Never acknowledged by anyone: it is decided before the application hears of it.
                let decided = opened.as_ref().and_then(Decision::of_payload);
                if let Some(decision) = decided {
                    let id = client.command_id();
                    client.commands.send(Command::Decide(id, key, lease.reference.lease_id, decision));
                }
                // A suspended process reads a lease together with its end.
                let lease_id = Some(lease.reference.lease_id);
                let has_ended = batch.iter().any(|it| matches!(it, GroupNews::State(it) if it.lease_id == lease_id));
                self.tell(&group::delivery(key, record, lease, has_ended, decided, keyring.as_deref()));
            }
            GroupNews::State(state) => {
                let object = Builder::new().with("type", "delivery-state").with("key", &key.0);
                self.tell(&group::state_members(object, state).build());
            }
            GroupNews::Config(config) => {
                let config = config.as_ref().map(|config| group::config_members(Builder::new(), config).build());
                self.tell(&Builder::new().with("type", "group").with("key", &key.0).with("config", &config).build());
            }
            GroupNews::Decided { .. } => {}
        }
    }

    fn tell_committed(&self, key: PositionKey, last_item: u64) {
        let wake = Builder::new().with("type", "committed").with("key", &key.0).with("lastItem", &last_item);
        self.tell(&wake.build());
    }

    fn tell(&self, event: &JsValue) {
        // An observer that throws is its own fault: the engine goes on.
        drop(self.on_event.call1(&JsValue::UNDEFINED, event));
    }
}
