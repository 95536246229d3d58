//! Executes the instructions of stream owners (§5). Each is checked completely before anything is stored.

use std::sync::PoisonError;

use axum::http::StatusCode;
use remuda_registry::config::validate;
use remuda_registry::instruction::{Action, ActivateKeyGeneration, CreateStream, RotationKeyUpdate, UpdateStream};
use remuda_verify::signature::PublicKey;
use remuda_wire::chain::{StreamRecord, StreamStatus};
use remuda_wire::preimage::stream_id;
use remuda_wire::{Address, Bytes32, Signed};

use remuda_broker::chain::{Chain, Records};
use remuda_store::Store;

use super::{ids, Entry, Registry, DELETED};
use crate::chain::{endpoints, key_stream_config, new_records, LocalChain};
use crate::problem::Problem;

const NO_RENT: &str = "This provider charges no rent, so it takes no price quotes, top-ups or settlements.";

impl Registry {
    pub(super) fn execute(&self, sender: Address, action: &Action) -> Result<(), Problem> {
        let _one_at_a_time = self.executing.lock().unwrap_or_else(PoisonError::into_inner);
        let executed = match action {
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
        };
        executed.inspect_err(|problem| {
            let context = &self.identity.context;
            let stream = match action {
                Action::CreateStream(args) => {
                    Some(stream_id(context.chain_id, &context.chain_instance_id, &sender, args.owner_nonce))
                }
                Action::UpdateStream(args) => Some(args.stream_id),
                Action::ActivateKeyGeneration(args) => Some(args.receipt.main_stream_id),
                Action::CloseStream(args) => Some(args.stream_id),
                _ => None,
            };
            tracing::info!(
                stream = stream.map(tracing::field::display),
                code = problem.code,
                "refused an instruction: {}",
                problem.message
            );
        })
    }

    fn create(&self, owner: Address, args: &CreateStream) -> Result<(), Problem> {
        let context = &self.identity.context;
        let id = stream_id(context.chain_id, &context.chain_instance_id, &owner, args.owner_nonce);
        let endpoints = endpoints(&self.address_of(&id))?;
        let records = new_records(&self.identity, endpoints, owner, args);
        require(args.price_quote.is_none(), NO_RENT)?;
        require(
            args.provider == records.provider.provider,
            "`provider` must be the address that GET /registry gives.",
        )?;
        check(&records.stream)?;
        if ids(&*self.root, &DELETED)?.contains(&id) {
            let message = format!("The stream {id} was deleted. Use another name or owner nonce.");
            return Err(Problem::new(StatusCode::CONFLICT, "stream-deleted", message));
        }
        if self.find(&id).is_none() {
            self.adopt(&id)?;
        }
        // The account "owner" has the stream of the root store, if there is one.
        if self.find(&id).is_some() || owner == self.identity.address("owner") {
            let message = format!("The stream {id} exists. Use another name or owner nonce.");
            return Err(Problem::new(StatusCode::CONFLICT, "stream-exists", message));
        }
        let sites = self.serving();
        let open =
            sites.iter().filter(|(_, serving)| serving.stream.chain.records().stream.status == StreamStatus::Active);
        if open.count() >= self.options.max_streams {
            let message =
                format!("The limit is {} open streams. Close one, or raise --max-streams.", self.options.max_streams);
            return Err(Problem::new(StatusCode::CONFLICT, "too-many-streams", message));
        }
        // A crash before the stream is listed leaves a database that the next start adopts.
        let store = || {
            let store = Store::new(self.options.catalog.create(&id.to_string())?);
            LocalChain::create(&store, 1, &records)?;
            store.close()?;
            self.adopt(&id)
        };
        store()?;
        tracing::info!(stream = %id, "the stream was created");
        match self.find(&id) {
            Some(Entry::Serving(_)) => Ok(()),
            _ => Err(Problem::quarantined()),
        }
    }

    fn change(
        &self,
        sender: Address,
        id: &Bytes32,
        edit: impl FnOnce(&mut Records) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let Entry::Serving(serving) = self.find(id).ok_or_else(|| Problem::no_stream(id))? else {
            return Err(Problem::quarantined());
        };
        let before = serving.stream.chain.records();
        let mut records = Records::clone(&before);
        if records.stream.owner != sender {
            return Err(Problem::new(StatusCode::FORBIDDEN, "not-owner", "Only the stream's owner may change it."));
        }
        require(records.stream.stream_id == *id, "This is a key stream. Name its main stream.")?;
        require(records.stream.status == StreamStatus::Active, "The stream is closed. Create a new one.")?;
        edit(&mut records)?;
        check(&records.stream)?;
        serving.stream.chain.change(|stored| *stored = records)?;
        serving.stream.exchange.env.signal.raise();
        log_change(&before.stream, &serving.stream.chain.records().stream);
        Ok(())
    }
}

fn log_change(before: &StreamRecord, after: &StreamRecord) {
    let changes = [
        (before.status != after.status, "the stream was closed"),
        (before.config != after.config, "the configuration was changed"),
        (before.admin_key != after.admin_key, "the admin key was replaced"),
        (before.rotation_key != after.rotation_key, "the rotation key was replaced"),
        (before.encryption_generation != after.encryption_generation, "the data key was rotated"),
        (
            before.authorization_generation != after.authorization_generation,
            "all grants were revoked, as for a member's removal",
        ),
    ];
    for (_, change) in changes.into_iter().filter(|(has_changed, _)| *has_changed) {
        tracing::info!(stream = %after.stream_id, "{change}");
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
