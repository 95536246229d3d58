//! What a test or a demo may have happen on the chain: each is one more finalized block.

use clap::ValueEnum;
use remuda_wire::chain::{StreamRecord, StreamStatus};
use serde::Deserialize;

use remuda_broker::chain::{Chain, Records};
use remuda_provider::chain::LocalChain;
use remuda_provider::identity::public_key;

use crate::keys::DevKeys;

/// `cbqs.suspend_grace_blocks`, default.
const SUSPEND_GRACE_BLOCKS: u64 = 604_800;

/// A change of the records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Operation {
    /// Nothing but a block.
    Advance,
    /// The next admin key signs grants: every older one is void.
    RotateAdmin,
    /// The provider record names another signing key; a stream keeps the one that it was created with (§4.1).
    RotateProvider,
    /// Every grant issued before is void.
    BumpAuthorization,
    /// The next encryption generation is active, and every grant issued before is void (§9.4).
    ActivateGeneration,
    /// The owner sets another rotation key: it signs the key batches from here on.
    SetRotationKey,
    /// The escrow is used up.
    Suspend,
    /// Rent was paid again.
    Resume,
    /// The owner closed the stream.
    Close,
    /// The grace of a suspended stream is over.
    Expire,
}

impl Operation {
    /// Whether it changes the owner's keys or grants. On an application's stream, only that application can do so.
    pub const fn needs_owner(self) -> bool {
        matches!(self, Self::RotateAdmin | Self::BumpAuthorization | Self::ActivateGeneration | Self::SetRotationKey)
    }
}

/// Finalizes one more block with this change.
pub(crate) fn perform(chain: &LocalChain, operation: Operation, keys: &DevKeys) -> anyhow::Result<()> {
    chain.change(|records| apply(records, operation, keys, chain.view().height.saturating_add(1)))
}

fn apply(records: &mut Records, operation: Operation, keys: &DevKeys, height: u64) {
    let bump = |stream: &mut StreamRecord| {
        stream.authorization_generation = stream.authorization_generation.saturating_add(1);
    };
    match operation {
        Operation::Advance => {}
        Operation::RotateAdmin => {
            records.admin_number = records.admin_number.saturating_add(1);
            let admin_key = public_key(&keys.admin(records.admin_number));
            records.both(|stream| {
                stream.admin_key = admin_key;
                bump(stream);
            });
        }
        Operation::RotateProvider => records.provider.signing_key = public_key(&keys.stranger),
        Operation::BumpAuthorization => records.both(bump),
        Operation::ActivateGeneration => {
            records.stream.encryption_generation = records.stream.encryption_generation.saturating_add(1);
            records.both(bump);
        }
        Operation::SetRotationKey => {
            let next = keys.rotation_number(&records.stream).map(|number| number.saturating_add(1));
            let rotation_key = next.map(|number| public_key(&keys.rotation(number)));
            records.both(|stream| stream.rotation_key = rotation_key);
        }
        Operation::Suspend => records.both(|stream| {
            stream.status = StreamStatus::Suspended;
            stream.suspended_at_block = Some(height);
            stream.suspension_grace_deadline_block = Some(height.saturating_add(SUSPEND_GRACE_BLOCKS));
        }),
        Operation::Resume => records.both(|stream| end_suspension(stream, StreamStatus::Active)),
        Operation::Close => records.both(|stream| end_suspension(stream, StreamStatus::Closed)),
        Operation::Expire => records.both(|stream| {
            end_suspension(stream, StreamStatus::DataExpired);
            stream.escrow_balance = 0;
        }),
    }
}

fn end_suspension(stream: &mut StreamRecord, status: StreamStatus) {
    stream.status = status;
    (stream.suspended_at_block, stream.suspension_grace_deadline_block) = (None, None);
}
