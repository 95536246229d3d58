//! What a tab appends, and the disk under its outbox.

use remuda_client::{Append, Failure, Repeat, RepeatVerdict};
use remuda_position::outbox::rows::Address;
use remuda_position::outbox::writes::NewEntry;
use remuda_position::outbox::{AppendOrder, DurableAppend, OutboxState, OutboxWrite};
use remuda_position::{Store, StoreError};
use remuda_wire::preimage::keccak256;
use remuda_wire::range::StreamPoint;
use remuda_wire::record::{FastRecordId, RecordId, StandardRecordId};
use remuda_wire::request::AppendRequest;
use remuda_wire::{Bytes, Bytes24, Bytes32, ProviderEpoch, Remedy};

use super::world::{now, Input, World};

impl World {
    /// Appends by a tab: the request is sealed, and in the database when this returns. Gives the number of its entry.
    pub fn append(&mut self, client: usize, lane_id: Bytes32) -> u64 {
        let number = self.next_number();
        let payload = Bytes::new(format!("record {number}").into_bytes()).expect("short");
        let append = Append {
            lane_id,
            client_message_id: keccak256(&number.to_be_bytes()),
            client_created_at_ms: self.clients[client].provider_ms(self.now_ms()),
            expires_at_ms: 0,
            payload,
        };
        self.enqueue(client, append)
    }

    /// The same with what the application says of it.
    pub fn enqueue(&mut self, client: usize, append: Append) -> u64 {
        let mut nonce = Bytes24::ZERO;
        nonce.0.copy_from_slice(&append.client_message_id.0[..24]);
        let request = append.into_request(self.stream_id);
        let request = match &self.keyring {
            None => request,
            Some(keyring) => keyring.seal(request, nonce).expect("a key"),
        };
        let mut appends = vec![NewEntry::new(request.clone(), self.order)];
        if let Some(clearance) = self.with_engine(client, |engine, now_ms| engine.clearance(&appends, now_ms)) {
            appends[0].is_cleared = clearance.fence == self.store.fence();
            appends[0].after = clearance.after;
        }
        let outbox = Address::new(self.outbox, self.stream_id);
        let added = now(outbox.add(&self.store, appends)).expect("a store").remove(0).expect("room");
        let entry = added.number;
        if self.order == AppendOrder::Unordered {
            self.unordered.push(entry);
        }
        self.appended.insert(entry, request);
        if self.crash_here() {
            self.crash(client);
        } else {
            self.with_engine(client, |engine, _| {
                engine.handle_cleared(added.is_sent.then_some(entry).as_slice());
                engine.handle_enqueued();
            });
        }
        entry
    }

    /// What the database holds of an entry; `None` once it is forgotten.
    pub fn state(&self, entry: u64) -> Option<OutboxState> {
        let page = now(self.store.outbox_after(self.outbox, entry - 1, 1)).expect("a store in memory");
        page.into_iter().find(|found| found.number == entry).map(|found| found.state)
    }

    /// Whether an entry has its outcome.
    pub fn has_ended(&self, entry: u64) -> bool {
        self.state(entry).is_none_or(|state| state.is_ended())
    }

    /// The transaction of a write of the outbox.
    pub fn settle(&mut self, client: usize, write: &OutboxWrite) {
        if self.crash_here() {
            self.crash(client);
            return;
        }
        if self.random.chance(self.weather.abort) {
            self.later(client, Input::Settled(Err(StoreError::Aborted)));
            return;
        }
        let mut result = now(self.store.settle(write));
        if self.crash_here() {
            self.crash(client);
            return;
        }
        if self.random.chance(self.weather.ambiguous) {
            result = Err(StoreError::Aborted);
        }
        self.later(client, Input::Settled(result));
    }

    /// Believes the place of an original, and verifies nothing. Two entries with one id always differ in their content here.
    pub fn judge_repeat(&mut self, client: usize, Repeat { number, request, original }: &Repeat) {
        let StreamPoint { broker_epoch, next_sequence: sequence } = original.at;
        let (record_id, evidence) = if self.provider.is_fast() {
            let id = FastRecordId { provider_epoch: ProviderEpoch, broker_epoch, sequence };
            (RecordId::Fast(id), Some(Bytes32::ZERO))
        } else {
            let id = StandardRecordId { provider_epoch: ProviderEpoch, sequence };
            (RecordId::Standard(id), self.provider.receipt_of(sequence))
        };
        let mut others = self.appended.iter().filter(|(other, _)| *other != number);
        let verdict = if others.any(|(_, it)| it.client_message_id == request.client_message_id) {
            RepeatVerdict::Failed(Failure::new("provider/idempotency-conflict", Remedy::FixRequest, ""))
        } else if let Some(evidence) = evidence {
            RepeatVerdict::Stored { durable: DurableAppend { record_id, evidence }, has_same_bytes: true }
        } else {
            RepeatVerdict::Postponed(Failure::new("transport/offline", Remedy::Retry, ""))
        };
        self.later(client, Input::Repeated(*number, Box::new(verdict)));
    }

    /// Seals anew what there is a key for, as a page does.
    pub fn reseal(&mut self, client: usize, appends: &[(u64, AppendRequest)]) {
        let active = self.clients[client].engine.stream().expect("it was read").encryption_generation;
        for (number, append) in appends {
            let mut nonce = Bytes24::ZERO;
            nonce.0[..8].copy_from_slice(&self.random.next().to_be_bytes());
            let keyring = self.keyring.as_mut().expect("an encrypted stream");
            keyring.set_active(active);
            match keyring.reseal(append, nonce) {
                Ok(sealed) => self.later(client, Input::Resealed(*number, Box::new(sealed))),
                Err(failure) => assert!(failure.is_no_key(), "{failure:?}"),
            }
        }
    }
}
