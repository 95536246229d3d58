//! What judges the frames of one open subscription, by the class of its stream.

use alloc::rc::Rc;

use remuda_position::{Boundary, DeadLetters, DeliveredRecord};
use remuda_verify::fast::{FastSubscription, FastSubscriptionConfig, Verification};
use remuda_verify::group::{DeadLetterSubscription, GroupSubscription};
use remuda_verify::record_shape::StreamShape;
use remuda_verify::standard::{StandardReplayConfig, StandardSubscription};
use remuda_wire::chain::Purpose;
use remuda_wire::context::SigningContext;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::record::RecordKind;
use remuda_wire::verdict::Refusal;
use remuda_wire::Bytes32;

use crate::group::Consumer;
use crate::key_book::KeyBook;
use crate::subscription::SubscriptionSpec;

/// What a verifier must know of its stream.
#[derive(Clone, Debug)]
pub(crate) struct StreamFacts {
    pub(crate) context: SigningContext,
    pub(crate) stream_id: Bytes32,
    pub(crate) encrypted: bool,
    pub(crate) purpose: Purpose,
    /// The key that signs erasure orders.
    pub(crate) authority: Option<Bytes32>,
    /// Whose leases they are.
    pub(crate) holder_signing_key_id: Bytes32,
}

impl StreamFacts {
    /// What its records look like.
    pub(crate) const fn shape(&self) -> StreamShape {
        StreamShape { encrypted: self.encrypted, purpose: self.purpose, authority: self.authority }
    }
}

/// Dead letters as they come.
#[derive(Debug)]
pub(crate) struct LetterReader {
    pub(crate) judge: DeadLetterSubscription,
    /// Those that are to become durable.
    pub(crate) letters: DeadLetters,
    /// Behind which receipt of the group it was opened: there its updates go on, which are for whoever follows the group.
    pub(crate) after_group_receipt: Option<Bytes32>,
}

/// The verifier of one subscription.
#[derive(Debug)]
#[allow(clippy::large_enum_variant)] // One for each open subscription.
pub(crate) enum Verifier {
    /// Batches under checkpoints.
    Fast(FastSubscription<DeliveredRecord>),
    /// Records with receipts.
    Standard(StandardSubscription<DeliveredRecord>),
    /// The receipts of a group.
    Group(GroupSubscription),
    /// Dead letters of a group that is followed beside.
    DeadLetters(LetterReader),
}

impl Verifier {
    /// A verifier that goes on from `boundary`.
    pub(crate) fn new(
        spec: &SubscriptionSpec,
        stream: &StreamFacts,
        subscription_id: Bytes32,
        boundary: &Boundary,
        consumer: &mut Consumer,
        after_group_receipt: Option<Bytes32>,
    ) -> Self {
        let StreamFacts { context, stream_id, encrypted, authority, .. } = stream.clone();
        let fast = |verification| {
            let context = context.clone();
            let config =
                FastSubscriptionConfig { context, stream_id, encrypted, authority, subscription_id, verification };
            Self::Fast(FastSubscription::new(config, boundary.resume_state()))
        };
        match spec {
            SubscriptionSpec::ScopedProofs(_) => fast(Verification::ScopedProofs(spec.scope())),
            SubscriptionSpec::FullStream => fast(Verification::FullStream),
            SubscriptionSpec::StandardReplay(scope) => {
                let (shape, scope) = (stream.shape(), scope.clone());
                let config =
                    StandardReplayConfig { context: context.clone(), stream_id, shape, subscription_id, scope };
                Self::Standard(StandardSubscription::new(config, boundary.receipt_chain_state()))
            }
            SubscriptionSpec::Group(group) => Self::Group(consumer.open(*group, stream, subscription_id, boundary)),
            SubscriptionSpec::DeadLetters(group) => Self::DeadLetters(LetterReader {
                judge: group.letter_subscription(stream, subscription_id),
                letters: DeadLetters::default(),
                after_group_receipt,
            }),
        }
    }

    /// Takes a record, to be kept once its evidence is whole.
    ///
    /// # Errors
    /// Those of [`FastSubscription::handle_delivery`] or [`StandardSubscription::handle_delivery`].
    pub(crate) fn handle_delivery(&mut self, delivery: &Rc<RecordDelivery>, keys: &KeyBook) -> Result<(), Refusal> {
        let receipt = delivery.append_receipt.as_ref().filter(|_| delivery.header.kind == RecordKind::KeyBatchHeader);
        let rotation_key = receipt.and_then(|receipt| keys.rotation_key_at(&receipt.served_at));
        let kept = DeliveredRecord::new(Rc::clone(delivery))
            .signed_under(rotation_key)
            .under_authority(keys.authority.as_ref());
        match self {
            Self::Fast(verifier) => verifier.handle_delivery(delivery, kept),
            Self::Standard(verifier) => verifier.handle_delivery(delivery, kept, keys),
            Self::Group(verifier) => verifier.handle_delivery(delivery, keys).map(|_| ()),
            Self::DeadLetters(reader) => reader.judge.handle_delivery(delivery, keys).map(|_| ()),
        }
    }

    /// Records whose evidence is not whole yet.
    pub(crate) fn waiting(&self) -> usize {
        match self {
            Self::Fast(verifier) => verifier.waiting(),
            Self::Standard(verifier) => verifier.waiting(),
            // Each is judged as it comes.
            Self::Group(_) => 0,
            Self::DeadLetters(reader) => reader.letters.len(),
        }
    }
}
