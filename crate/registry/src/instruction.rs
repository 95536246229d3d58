//! The nine chain instructions (§5). The sender of the enclosing transaction is not part of them.

use remuda_wire::bound::MAX_PROVIDER_ENDPOINTS;
use remuda_wire::chain::{BaseRateAdmission, DeliveryClass, ProviderEndpoint, ProviderStatus, StreamConfig};
use remuda_wire::key::SigningPublicKey;
use remuda_wire::key_batch::KeyBatchReceipt;
use remuda_wire::price::PriceQuote;
use remuda_wire::{object, union, Address, Bytes32, List, VersionOne};

object! {
    /// `CbqsInstructionV1`.
    pub struct Instruction {
        version: VersionOne,
        action: Action,
    }
}

object! {
    /// `RegisterProviderArgsV1`.
    pub struct RegisterProvider {
        signing_key: SigningPublicKey,
        endpoints: List<ProviderEndpoint, MAX_PROVIDER_ENDPOINTS>,
        quote_key: SigningPublicKey,
        base_rate_admission: BaseRateAdmission,
        metadata_hash: Bytes32,
    }
}

object! {
    /// `UpdateProviderArgsV1`.
    pub struct UpdateProvider {
        endpoints: Option<List<ProviderEndpoint, MAX_PROVIDER_ENDPOINTS>>,
        signing_key: Option<SigningPublicKey>,
        quote_key: Option<SigningPublicKey>,
        base_rate_admission: Option<BaseRateAdmission>,
        metadata_hash: Option<Bytes32>,
    }
}

object! {
    /// `SetProviderStatusArgsV1`.
    pub struct SetProviderStatus {
        status: ProviderStatus,
    }
}

object! {
    /// `CreateStreamArgsV1`.
    pub struct CreateStream {
        owner_nonce: u64,
        initial_escrow: u128,
        admin_key: SigningPublicKey,
        rotation_key: Option<SigningPublicKey>,
        delivery_class: DeliveryClass,
        encrypted: bool,
        provider: Address,
        config: StreamConfig,
        price_quote: Option<PriceQuote>,
    }
}

object! {
    /// `UpdateStreamArgsV1`.
    pub struct UpdateStream {
        stream_id: Bytes32,
        config: Option<StreamConfig>,
        admin_key: Option<SigningPublicKey>,
        rotation_key: RotationKeyUpdate,
        price_quote: Option<PriceQuote>,
        bump_authorization_generation: bool,
    }
}

object! {
    /// `TopUpStreamArgsV1`.
    pub struct TopUpStream {
        stream_id: Bytes32,
        amount: u128,
    }
}

object! {
    /// `SettleStreamRentArgsV1` and `CloseStreamArgsV1`.
    pub struct StreamRef {
        stream_id: Bytes32,
    }
}

object! {
    /// `ActivateKeyGenerationArgsV1`.
    pub struct ActivateKeyGeneration {
        receipt: KeyBatchReceipt,
        bump_authorization_generation: bool,
    }
}

union! {
    /// `RotationKeyUpdateV1`.
    pub enum RotationKeyUpdate: u8 { Keep = 0, Set(key: SigningPublicKey) = 1, Clear = 2, }
}

union! {
    /// The action of an instruction, with its arguments.
    pub enum Action: u8 {
        RegisterProvider(args: RegisterProvider) = 1,
        UpdateProvider(args: UpdateProvider) = 2,
        SetProviderStatus(args: SetProviderStatus) = 3,
        CreateStream(args: CreateStream) = 4,
        UpdateStream(args: UpdateStream) = 5,
        TopUpStream(args: TopUpStream) = 6,
        SettleStreamRent(args: StreamRef) = 7,
        CloseStream(args: StreamRef) = 8,
        ActivateKeyGeneration(args: ActivateKeyGeneration) = 9,
    }
}
