//! The JavaScript shape of each chain object. `pkg/src/admin/base/types.ts` declares the same shapes.

use js_sys::{Array, Reflect, Uint8Array};
use remuda_registry::instruction::*;
use remuda_wasm_js::object::Builder;
use remuda_wasm_js::options::{object, optional, text, unprefixed};
use remuda_wire::bound::MAX_LANE_IDS_PER_GRANT;
use remuda_wire::chain::*;
use remuda_wire::context::{FinalizedView, SigningContext};
use remuda_wire::grant::{StreamGrant, Verb, Verbs};
use remuda_wire::key_batch::KeyBatchReceipt;
use remuda_wire::price::{BaseRateClass, PriceQuote};
use remuda_wire::scope::{GroupScope, LaneScope, LaneSet};
use remuda_wire::{Bytes32, Canonical, List, ProviderEpoch, Signature, VersionOne};
use wasm_bindgen::{JsCast, JsValue, UnwrapThrowExt};

use crate::convert::{camel_case, convert, expected, field, string, Convert, Thrown};

/// Structs as objects with camel-case fields. The fields after `;` are not shown, and take the given value.
macro_rules! objects {
    ($($ty:ident { $($field:ident),+ $(; $($hidden:ident: $constant:expr),+)? })+) => {$(
        convert!($ty: |it| Builder::new()$(.with_value(&camel_case(stringify!($field)), &it.$field.to_js()))+.build(), |value, name| {
            if !value.is_object() {
                return Err(expected(name, "an object"));
            }
            Ok(Self { $($field: field(value, stringify!($field))?,)+ $($($hidden: $constant,)+)? })
        });
    )+};
}

/// Enums as strings.
macro_rules! names {
    ($($ty:ident { $($variant:ident = $text:literal),+ })+) => {$(
        convert!($ty: |it| match it { $(Self::$variant => $text,)+ }, |value, name| match value.as_string().as_deref() {
            $(Some($text) => Ok(Self::$variant),)+
            _ => Err(expected(name, concat!("one of ", stringify!($($text),+)))),
        });
    )+};
}

/// An action as its arguments plus `type`.
macro_rules! actions {
    ($($variant:ident),+) => {
        convert!(Action: |it| {
            let (name, args) = match it { $(Self::$variant(args) => (stringify!($variant), args.to_js()),)+ };
            Reflect::set(&args, &"type".into(), &name.into()).unwrap_throw();
            args
        }, |value, name| match text(value, "type")?.as_str() {
            $(stringify!($variant) => Convert::from_js(value, name).map(Self::$variant),)+
            _ => Err(expected("type", concat!("one of ", stringify!($($variant),+)))),
        });
    };
}

actions! {
    RegisterProvider, UpdateProvider, SetProviderStatus, CreateStream, UpdateStream, TopUpStream, SettleStreamRent,
    CloseStream, ActivateKeyGeneration
}

names! {
    Purpose { Main = "main", Key = "key" }
    DeliveryClass { Standard = "standard", Fast = "fast" }
    StreamStatus { Active = "active", Suspended = "suspended", Closed = "closed", DataExpired = "data-expired" }
    ProviderStatus { Active = "active", Draining = "draining", Deregistered = "deregistered" }
    EndpointTransport { WebSocketTls = "web-socket", Https = "long-poll" }
    Verb {
        Append = "APPEND", Consume = "CONSUME", Acknowledge = "ACKNOWLEDGE", Replay = "REPLAY",
        GroupAdmin = "GROUP_ADMIN", Redrive = "REDRIVE", LaneAdmin = "LANE_ADMIN"
    }
}

objects! {
    ProviderQuoteBasis { quote_digest }
    GovernanceBaseBasis { schedule_version, schedule_digest }
    FinalizedView { chain_instance_id, height, block_hash }
    StreamConfig {
        retention_ms, retained_bytes_limit, max_message_bytes, max_append_bytes_per_sec, max_delivered_bytes_per_sec,
        max_lanes, idempotency_horizon_ms, default_visibility_ms, max_visibility_ms, default_max_attempts,
        fast_batch_max_ms, fast_batch_max_records
    }
    StreamRecord {
        chain_instance_id, stream_id, purpose, owner, owner_nonce, admin_key, rotation_key, delivery_class, encrypted,
        linked_stream_id, provider, provider_signing_key, authorization_generation, encryption_generation,
        pricing_generation, status, config, pricing_basis, rate_per_block, escrow_balance, last_settled_block,
        suspended_at_block, suspension_grace_deadline_block, created_at_block; version: VersionOne, provider_epoch:
        ProviderEpoch
    }
    BaseRateAdmission {
        accepts_new, max_active_streams, max_total_retained_bytes, max_total_append_bytes_per_sec,
        max_total_delivered_bytes_per_sec
    }
    BaseRateReservationTotals { reserved_streams, retained_bytes, append_bytes_per_sec, delivered_bytes_per_sec }
    ProviderEndpoint { transport, uri }
    ProviderRecord {
        chain_instance_id, provider, signing_key, endpoints, quote_key, base_rate_admission, base_rate_reserved,
        live_assigned_streams, status, metadata_hash, registered_block; version: VersionOne
    }
    BrokerState { view, effective_rent_height, stream, provider; version: VersionOne }
    BaseRateClass {
        retained_unit_bytes, retained_unit_rate_per_block, throughput_unit_bytes_per_sec,
        throughput_unit_rate_per_block, delivered_unit_bytes_per_sec, delivered_unit_rate_per_block
    }
    StreamGrant {
        context, stream_id, authorization_generation, grant_nonce, holder_signing_key, holder_hpke_key, verbs,
        lane_scope, group_scope, not_before_ms, expires_at_ms, max_message_bytes, max_append_bytes_per_sec,
        max_in_flight, max_lane_creates_per_min; signature: Signature::ZERO
    }
    RegisterProvider { signing_key, endpoints, quote_key, base_rate_admission, metadata_hash }
    UpdateProvider { endpoints, signing_key, quote_key, base_rate_admission, metadata_hash }
    SetProviderStatus { status }
    CreateStream {
        owner_nonce, initial_escrow, admin_key, rotation_key, delivery_class, encrypted, provider, config, price_quote
    }
    UpdateStream { stream_id, config, admin_key, rotation_key, price_quote, bump_authorization_generation }
    TopUpStream { stream_id, amount }
    StreamRef { stream_id }
    ActivateKeyGeneration { receipt, bump_authorization_generation }
}

// Objects that somebody else signed stay canonical bytes.
convert!(PriceQuote, KeyBatchReceipt: |it| Uint8Array::from(&it.to_bytes()[..]), |value, name| decode(value, name));

convert!(SigningContext: |it| hex::encode(it.to_bytes()), |value, name| {
    object(&hex::decode(unprefixed(&string(value, name)?)).map_err(|_| expected(name, "hexadecimal"))?)
});

convert!(PricingBasis: |it| match it {
    Self::ProviderQuote(quote) => quote.to_js(),
    Self::GovernanceBase(base) => base.to_js(),
}, |value, name| match optional(value, "quoteDigest") {
    Some(_) => Convert::from_js(value, name).map(Self::ProviderQuote),
    None => Convert::from_js(value, name).map(Self::GovernanceBase),
});

convert!(RotationKeyUpdate: |it| match it {
    Self::Keep => "keep".into(),
    Self::Clear => "clear".into(),
    Self::Set(key) => key.to_js(),
}, |value, name| match value.as_string().as_deref() {
    Some("keep") => Ok(Self::Keep),
    Some("clear") => Ok(Self::Clear),
    _ => Ok(Option::from_js(value, name)?.map_or(Self::Keep, Self::Set)),
});

convert!(Verbs: |it| Verb::ALL.iter().filter(|verb| it.contains(**verb)).map(Verb::to_js).collect::<Array>(), |value, name| {
    Ok(Self::of(&List::<Verb, 64>::from_js(value, name)?))
});

convert!(LaneScope: |it| it.lanes().map_or("all".into(), |lanes| {
    JsValue::from(lanes.iter().map(Bytes32::to_js).collect::<Array>())
}), |value, name| {
    if value == "all" {
        return Ok(Self::Any);
    }
    match LaneSet::new(List::<Bytes32, MAX_LANE_IDS_PER_GRANT>::from_js(value, name)?.into_vec()) {
        Ok(Some(lanes)) if lanes.len() == 1 => Ok(Self::Exact(lanes[0])),
        Ok(Some(lanes)) => Ok(Self::Set(lanes)),
        _ => Err(expected("lanes", "\"all\" or a list of at least one lane")),
    }
});

convert!(GroupScope: |it| match it {
    Self::Any => "all".into(),
    Self::Exact(group) => group.to_js(),
}, |value, name| if value == "all" { Ok(Self::Any) } else { Bytes32::from_js(value, name).map(Self::Exact) });

/// Decodes a `Uint8Array`. The largest object, a grant of 16,384 lanes, is below 1 MiB.
pub fn decode<T: Canonical>(value: &JsValue, name: &str) -> Thrown<T> {
    let bytes = value.dyn_ref::<Uint8Array>().filter(|bytes| bytes.length() <= 1 << 20);
    object(&bytes.ok_or_else(|| expected(name, "a Uint8Array of at most 1 MiB"))?.to_vec())
}
