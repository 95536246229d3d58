//! A stream's facts by its owner's word. A self-hosted provider is its own registry, so its chain reads must agree with them.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use remuda_wire::chain::{DeliveryClass, Purpose, StreamRecord};
use remuda_wire::{Bytes32, Remedy};

use crate::failure::Failure;

/// The part of an access answer that never changes while a client is open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnerFacts {
    /// The key that signs the stream's receipts.
    pub provider_key: Bytes32,
    /// The class of the main stream.
    pub delivery_class: DeliveryClass,
    /// The key that signs key batches. Only an encrypted stream has one.
    pub rotation_key: Option<Bytes32>,
    /// Every admin key that the stream has had. `None` if the owner does not know the earlier ones.
    pub admin_keys: Option<Vec<Bytes32>>,
}

impl OwnerFacts {
    /// Compares the record of a main stream, or of its key stream, with the facts.
    pub(crate) fn check(&self, stream: &StreamRecord) -> Result<(), Failure> {
        let agree = |field: &str, owners: String, claimed: String| {
            (owners == claimed).then_some(()).ok_or_else(|| registry_mismatch(field, &owners, &claimed))
        };
        agree("provider key", self.provider_key.to_string(), stream.provider_signing_key.0.to_string())?;
        if stream.purpose == Purpose::Key {
            return Ok(());
        }
        let class = |class| String::from(if class == DeliveryClass::Fast { "fast" } else { "standard" });
        agree("class", class(self.delivery_class), class(stream.delivery_class))?;
        agree("value of `encrypted`", self.rotation_key.is_some().to_string(), stream.encrypted.to_string())?;
        let key = |key: Option<Bytes32>| key.map_or_else(|| "none".into(), |key| key.to_string());
        agree("rotation key", key(self.rotation_key), key(stream.rotation_key.map(|key| key.0)))
    }
}

const MISMATCH: &str = "client/registry-mismatch";

/// The provider may correct its answer, so the client keeps asking.
pub(crate) fn registry_mismatch(field: &str, owners: &str, claimed: &str) -> Failure {
    let meaning = format!(
        "The stream's {field} is {owners} by its owner's word, but the provider says {claimed}. \
         Tell the provider's operator. After a restore, the owner must run `remuda stream recover`."
    );
    Failure::new(MISMATCH, Remedy::Retry, &meaning)
}

impl Failure {
    /// The provider lacks records that cannot have expired.
    pub(crate) fn unexplained_gap() -> Self {
        Self::new(
            "client/unexplained-gap",
            Remedy::Surface,
            "The provider withholds records that the stream's retention still covers. Tell its operator, and subscribe again later. `acceptGap()` continues without them, and `remuda stream accept-gap` does so for all readers.",
        )
    }

    pub(crate) fn is_registry_mismatch(&self) -> bool {
        self.code == MISMATCH
    }
}
