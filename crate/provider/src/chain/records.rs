//! The records of a new stream, its key stream and its provider.

use remuda_registry::instruction::CreateStream;
use remuda_wire::bound::MAX_PROVIDER_ENDPOINTS;
use remuda_wire::chain::{
    BaseRateAdmission, BaseRateReservationTotals, DeliveryClass, EndpointTransport, PricingBasis, ProviderEndpoint,
    ProviderQuoteBasis, ProviderRecord, ProviderStatus, Purpose, StreamConfig, StreamRecord, StreamStatus,
};
use remuda_wire::preimage::{keccak256, key_stream_id, stream_id};
use remuda_wire::{Address, Bytes32, List, ProviderEpoch, Text, VersionOne};

use remuda_broker::chain::Records;

use crate::identity::{public_key, Identity};

type Endpoints = List<ProviderEndpoint, MAX_PROVIDER_ENDPOINTS>;

/// The records of a new stream, which pays no rent.
pub fn new_records(identity: &Identity, endpoints: Endpoints, owner: Address, args: &CreateStream) -> Records {
    let stream = main_stream(identity, owner, args);
    let key_stream = args.encrypted.then(|| StreamRecord {
        stream_id: key_stream_id(&stream.stream_id),
        purpose: Purpose::Key,
        delivery_class: DeliveryClass::Standard,
        encrypted: false,
        linked_stream_id: Some(stream.stream_id),
        rate_per_block: 0,
        escrow_balance: 0,
        config: key_stream_config(&args.config),
        ..stream.clone()
    });
    Records { stream, key_stream, provider: provider_record(identity, endpoints), admin_number: 0 }
}

fn main_stream(identity @ Identity { context, .. }: &Identity, owner: Address, args: &CreateStream) -> StreamRecord {
    let (instance, owner_nonce) = (context.chain_instance_id, args.owner_nonce);
    let stream_id = stream_id(context.chain_id, &instance, &owner, owner_nonce);
    StreamRecord {
        version: VersionOne,
        chain_instance_id: instance,
        stream_id,
        purpose: Purpose::Main,
        owner,
        owner_nonce,
        admin_key: args.admin_key,
        rotation_key: args.rotation_key,
        delivery_class: args.delivery_class,
        encrypted: args.encrypted,
        linked_stream_id: args.encrypted.then(|| key_stream_id(&stream_id)),
        provider: identity.account(),
        provider_epoch: ProviderEpoch,
        provider_signing_key: public_key(&identity.key),
        authorization_generation: 1,
        encryption_generation: 0,
        pricing_generation: 1,
        status: StreamStatus::Active,
        config: args.config.clone(),
        pricing_basis: PricingBasis::ProviderQuote(ProviderQuoteBasis { quote_digest: keccak256(b"remuda-dev-quote") }),
        rate_per_block: 0,
        escrow_balance: args.initial_escrow,
        last_settled_block: 1,
        suspended_at_block: None,
        suspension_grace_deadline_block: None,
        created_at_block: 1,
    }
}

/// A key stream retains its batches at least as long as its main stream retains records (§4.2).
pub fn key_stream_config(main: &StreamConfig) -> StreamConfig {
    let config = standard_config();
    StreamConfig { retention_ms: config.retention_ms.max(main.retention_ms), ..config }
}

/// Both transports at one address: a chain record can only hold TLS endpoints.
///
/// # Errors
/// For an address longer than an endpoint may be.
pub fn endpoints(address: &str) -> anyhow::Result<Endpoints> {
    let endpoint = |transport, uri: String| anyhow::Ok(ProviderEndpoint { transport, uri: Text::new(uri)? });
    let web_socket = endpoint(EndpointTransport::WebSocketTls, format!("wss://{address}/cbqs"))?;
    Ok(List::new(vec![web_socket, endpoint(EndpointTransport::Https, format!("https://{address}/cbqs"))?])?)
}

fn provider_record(identity @ Identity { context, .. }: &Identity, endpoints: Endpoints) -> ProviderRecord {
    ProviderRecord {
        version: VersionOne,
        chain_instance_id: context.chain_instance_id,
        provider: identity.account(),
        signing_key: public_key(&identity.key),
        endpoints,
        quote_key: public_key(&identity.key),
        base_rate_admission: BaseRateAdmission {
            accepts_new: false,
            max_active_streams: 0,
            max_total_retained_bytes: 0,
            max_total_append_bytes_per_sec: 0,
            max_total_delivered_bytes_per_sec: 0,
        },
        base_rate_reserved: BaseRateReservationTotals {
            reserved_streams: 0,
            retained_bytes: 0,
            append_bytes_per_sec: 0,
            delivered_bytes_per_sec: 0,
        },
        live_assigned_streams: 1,
        status: ProviderStatus::Active,
        metadata_hash: Bytes32::ZERO,
        registered_block: 1,
    }
}

/// A standard stream with a week of retention.
pub const fn standard_config() -> StreamConfig {
    StreamConfig {
        retention_ms: 604_800_000,
        retained_bytes_limit: 1 << 30,
        max_message_bytes: 262_144,
        max_append_bytes_per_sec: 64 << 20,
        max_delivered_bytes_per_sec: 256 << 20,
        max_lanes: 16_384,
        idempotency_horizon_ms: 86_400_000,
        default_visibility_ms: 30_000,
        max_visibility_ms: 900_000,
        default_max_attempts: 10,
        fast_batch_max_ms: 0,
        fast_batch_max_records: 0,
    }
}
