//! Executes the instructions of stream owners (§5). Each is checked completely before anything is stored.

use std::sync::PoisonError;

use axum::http::StatusCode;
use remuda_registry::config::validate;
use remuda_registry::instruction::{Action, ActivateKeyGeneration, CreateStream, RotationKeyUpdate, UpdateStream};
use remuda_verify::signature::PublicKey;
use remuda_wire::chain::{StreamRecord, StreamStatus};
use remuda_wire::preimage::stream_id;
use remuda_wire::{Address, Bytes32, Signed};

use super::{Problem, Registry, STREAMS};
use crate::chain::{endpoints, key_stream_config, signing_context, Chain, Records};

const NO_RENT: &str = "This provider charges no rent, so it takes no price quotes, top-ups or settlements.";

impl Registry {
    pub(super) fn execute(&self, sender: Address, action: &Action) -> Result<(), Problem> {
        let _one_at_a_time = self.executing.lock().unwrap_or_else(PoisonError::into_inner);
        match action {
            Action::CreateStream(args) => self.create(sender, args),
            Action::UpdateStream(args) => self.change(sender, &args.stream_id, |records| update(records, args)),
            Action::ActivateKeyGeneration(args) => {
                self.change(sender, &args.receipt.main_stream_id, |records| activate(records, args))
            }
            Action::CloseStream(args) => self.change(sender, &args.stream_id, |records| {
                records.both(|stream| (stream.status, stream.escrow_balance) = (StreamStatus::Closed, 0));
                Ok(())
            }),
            Action::TopUpStream(_) | Action::SettleStreamRent(_) => Err(Problem::invalid(NO_RENT)),
            Action::RegisterProvider(_) | Action::UpdateProvider(_) | Action::SetProviderStatus(_) => {
                Err(Problem::invalid("This registry has one provider. Configure it on its command line."))
            }
        }
    }

    fn create(&self, owner: Address, args: &CreateStream) -> Result<(), Problem> {
        let context = signing_context(&self.keys);
        let id = stream_id(context.chain_id, &context.chain_instance_id, &owner, args.owner_nonce);
        let endpoints = endpoints(&format!("https://{}/cbqs", self.address_of(&id)))?;
        let records = Records::new(&context, &self.keys, endpoints, owner, args);
        require(args.price_quote.is_none(), NO_RENT)?;
        require(
            args.provider == records.provider.provider,
            "`provider` must be the address that GET /registry gives.",
        )?;
        check(&records.stream)?;
        if self.find(&id).is_some() || owner == self.keys.address("owner") {
            let message = format!("The stream {id} exists. Use another name or owner nonce.");
            return Err(Problem::new(StatusCode::CONFLICT, "stream-exists", message));
        }
        let sites = self.sites();
        let open = sites.iter().filter(|site| site.exchange.broker.chain.stream().status == StreamStatus::Active);
        if open.count() >= self.options.max_streams {
            let message =
                format!("The limit is {} open streams. Close one, or raise --max-streams.", self.options.max_streams);
            return Err(Problem::new(StatusCode::CONFLICT, "too-many-streams", message));
        }
        // The stream exists once it is listed. A crash before that leaves a database that a retry overwrites.
        let store = self.store_of(&id)?;
        Chain::create(&store, &records)?;
        let listed = self.root.meta(STREAMS)?.unwrap_or_default();
        if !listed.chunks(32).any(|other| other == id.0) {
            self.root.put_meta(STREAMS, &[&listed[..], &id.0].concat())?;
        }
        Ok(self.start(&id, store)?)
    }

    fn change(
        &self,
        sender: Address,
        id: &Bytes32,
        edit: impl FnOnce(&mut Records) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let unknown = || Problem::new(StatusCode::NOT_FOUND, "no-stream", format!("There is no stream {id} here."));
        let site = self.find(id).ok_or_else(unknown)?.site;
        let mut records = Records::clone(&site.exchange.broker.chain.records());
        if records.stream.owner != sender {
            return Err(Problem::new(StatusCode::FORBIDDEN, "not-owner", "Only the stream's owner may change it."));
        }
        require(records.stream.stream_id == *id, "This is a key stream. Name its main stream.")?;
        require(records.stream.status == StreamStatus::Active, "The stream is closed. Create a new one.")?;
        edit(&mut records)?;
        check(&records.stream)?;
        site.exchange.broker.chain.change(|stored| *stored = records)?;
        site.exchange.signal.raise();
        Ok(())
    }
}

fn require(condition: bool, message: &str) -> Result<(), Problem> {
    condition.then_some(()).ok_or_else(|| Problem::invalid(message))
}

fn check(stream: &StreamRecord) -> Result<(), Problem> {
    require(
        stream.encrypted == stream.rotation_key.is_some(),
        "A stream has a `rotationKey` exactly if it is encrypted.",
    )?;
    let mut keys = stream.rotation_key.iter().chain([&stream.admin_key]);
    let are_points = keys.all(|key| PublicKey::from_signing_key(key).is_some());
    require(are_points, "`adminKey` and `rotationKey` must be Ed25519 public keys.")?;
    validate(&stream.config, stream.delivery_class).map_err(Problem::invalid)
}

fn update(records: &mut Records, args: &UpdateStream) -> Result<(), Problem> {
    let voids_grants = args.bump_authorization_generation || args.admin_key.is_some();
    require(args.price_quote.is_none(), NO_RENT)?;
    let has_effect = voids_grants || args.config.is_some() || args.rotation_key != RotationKeyUpdate::Keep;
    require(has_effect, "The update changes nothing. Set at least one field.")?;
    if let Some(config) = &args.config {
        let [before, after] = [&records.stream.config, config]
            .map(|it| (it.retained_bytes_limit, it.max_append_bytes_per_sec, it.max_delivered_bytes_per_sec));
        records.both(|stream| {
            stream.pricing_generation += u64::from(before != after);
            stream.config = key_stream_config(config);
        });
        records.stream.config = config.clone();
    }
    records.both(|stream| {
        stream.admin_key = args.admin_key.unwrap_or(stream.admin_key);
        stream.authorization_generation += u64::from(voids_grants);
        match args.rotation_key {
            RotationKeyUpdate::Keep => {}
            RotationKeyUpdate::Set(key) => stream.rotation_key = Some(key),
            RotationKeyUpdate::Clear => stream.rotation_key = None,
        }
    });
    Ok(())
}

fn activate(records: &mut Records, args: &ActivateKeyGeneration) -> Result<(), Problem> {
    let (receipt, stream) = (&args.receipt, &mut records.stream);
    let provider = PublicKey::from_signing_key(&stream.provider_signing_key);
    let is_signed = provider.is_some_and(|key| key.verify_digest(receipt, &receipt.digest()).is_ok());
    require(is_signed, "This provider did not sign the key batch receipt.")?;
    stream.encryption_generation += 1;
    let stale = format!("The receipt must be for key generation {}.", stream.encryption_generation);
    require(receipt.encryption_generation == stream.encryption_generation, &stale)?;
    records.both(|stream| stream.authorization_generation += u64::from(args.bump_authorization_generation));
    Ok(())
}
