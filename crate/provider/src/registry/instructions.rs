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

use super::{Entry, Registry, Status};
use crate::chain::{endpoints, key_stream_config, new_records, LocalChain};
use crate::problem::Problem;

const NO_RENT: &str = "This provider charges no rent, so it takes no price quotes, top-ups or settlements.";

/// A count is reused for this long, while it is further than [`CENSUS_MARGIN`] from the limit.
const CENSUS_MS: u64 = 5_000;
/// More than the other nodes of a cluster create in that time.
const CENSUS_MARGIN: usize = 1_000;

/// The number of active streams. Counting them reads the whole list.
#[derive(Debug, Default)]
pub(super) struct Census {
    active: usize,
    counted_at_ms: Option<u64>,
}

impl Registry {
    /// The stream that an instruction creates or changes.
    pub fn stream_of(&self, sender: &Address, action: &Action) -> Option<Bytes32> {
        let context = &self.identity.context;
        match action {
            Action::CreateStream(args) => {
                Some(stream_id(context.chain_id, &context.chain_instance_id, sender, args.owner_nonce))
            }
            Action::UpdateStream(args) => Some(args.stream_id),
            Action::ActivateKeyGeneration(args) => Some(args.receipt.main_stream_id),
            Action::CloseStream(args) => Some(args.stream_id),
            _ => None,
        }
    }

    pub(super) fn execute(&self, sender: Address, action: &Action) -> Result<(), Problem> {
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
            tracing::info!(
                stream = self.stream_of(&sender, action).map(tracing::field::display),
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
        let mut census = self.creating.lock().unwrap_or_else(PoisonError::into_inner);
        let _one_at_a_time = self.lock(&id);
        let exists = || {
            let message = format!("The stream {id} exists. Use another name or owner nonce.");
            Problem::new(StatusCode::CONFLICT, "stream-exists", message)
        };
        match self.index.status(&id)? {
            Some(Status::Deleted) => {
                let message = format!("The stream {id} was deleted. Use another name or owner nonce.");
                return Err(Problem::new(StatusCode::CONFLICT, "stream-deleted", message));
            }
            Some(Status::Active | Status::Closed) => return Err(exists()),
            // The account "owner" has the stream of the root store, if there is one.
            None if owner == self.identity.address("owner") => return Err(exists()),
            None => self.check_limit(&mut census)?,
        }
        let is_new = self.store(&id, &records)?;
        census.active += 1;
        drop(census);
        if !self.is_shared {
            self.start(&id);
        }
        if !is_new {
            return Err(exists());
        }
        tracing::info!(stream = %id, "the stream was created");
        match self.find(&id) {
            Some(Entry::Quarantined { .. }) => Err(Problem::quarantined()),
            _ => Ok(()),
        }
    }

    fn check_limit(&self, census: &mut Census) -> Result<(), Problem> {
        let (limit, now_ms) = (self.options.max_streams, self.options.clock.steady_ms());
        let is_recent = census.counted_at_ms.is_some_and(|at_ms| now_ms.abs_diff(at_ms) < CENSUS_MS);
        if !is_recent || census.active + CENSUS_MARGIN >= limit {
            let active = self.index.all()?.into_values().filter(|status| *status == Status::Active).count();
            *census = Census { active, counted_at_ms: Some(now_ms) };
        }
        if census.active >= limit {
            let message = format!("The limit is {limit} open streams. Close one, or raise --max-streams.");
            return Err(Problem::new(StatusCode::CONFLICT, "too-many-streams", message));
        }
        Ok(())
    }

    /// Stores and lists a stream. Returns false if an interrupted creation or another node had stored it.
    fn store(&self, id: &Bytes32, records: &Records) -> anyhow::Result<bool> {
        let store = Store::new(self.options.catalog.open_or_create(&id.to_string())?);
        let is_new = LocalChain::stored(&store)?.is_none();
        if is_new {
            LocalChain::create(&store, 1, records)?;
        }
        store.close()?;
        self.index.advance(id, Status::Active)?;
        Ok(is_new)
    }

    fn change(
        &self,
        sender: Address,
        id: &Bytes32,
        edit: impl FnOnce(&mut Records) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let _one_at_a_time = self.lock(id);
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
        let after = serving.stream.chain.records();
        log_change(&before.stream, &after.stream);
        // The change is durable, so a failure here must not be reported as its failure. The next start lists the stream.
        if after.stream.status != StreamStatus::Active {
            self.safeguards.forget(id);
            if let Err(error) = self.index.advance(id, Status::Closed) {
                tracing::warn!(stream = %id, "the closed stream still counts against --max-streams: {error:#}");
            }
        }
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
