//! What an application does with envelopes: it applies them to its own state, inside the attempt (STR-070, STR-071).

use alloc::rc::Rc;
use alloc::vec::Vec;

use remuda_streaming::envelope::payload_of;
use remuda_streaming::publish::signed_group_envelope;
use remuda_streaming::{Bytes, SequenceId, Topic};
use remuda_wire::Bytes32;

use super::message::{MessageKind, NewMessage};
pub use super::row::RejectionReason;

/// An identity update that an envelope names: exactly this inbox at exactly this place (STR-076).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct IdentityReference {
    /// The inbox's identity topic.
    pub inbox: Topic,
    /// The update.
    pub at: SequenceId,
}

/// One envelope, and everything that may decide about it: the ordered prefix before it is in `state`.
#[derive(Clone, Copy, Debug)]
pub struct Attempt<'a> {
    /// Whose envelope.
    pub topic: Topic,
    /// Its place.
    pub sequence_id: SequenceId,
    /// The `ServerEnvelope`, as received.
    pub envelope: &'a [u8],
    /// The backend's hash of it.
    pub message_hash: &'a [u8; 32],
    /// The state after everything before it; of a welcome, the state that [`super::state::replace_state`] stored for its topic.
    pub state: Option<&'a [u8]>,
    /// The identity states that it asked for, by exact reference.
    pub identities: &'a [(IdentityReference, Vec<u8>)],
    /// Of an envelope that this client prepared itself: what was staged with it (STR-113).
    pub own: Option<&'a [u8]>,
}

impl Attempt<'_> {
    /// The envelope's inner bytes. For a group, they are the sender's [`Prepared::data`].
    pub fn payload(&self) -> Option<Bytes> {
        payload_of(self.envelope)
    }

    /// An application message whose id is the envelope's hash. Further messages of one envelope need other ids.
    pub const fn message(&self, content: Vec<u8>) -> NewMessage {
        let stable_id = Bytes32(*self.message_hash);
        NewMessage { stable_id, kind: MessageKind::Application, group: self.topic, disappears_at_ms: None, content }
    }

    /// The verified state of an inbox at exactly this update, when it was asked for and is there.
    pub fn identity(&self, reference: &IdentityReference) -> Option<&[u8]> {
        self.identities.iter().find(|(known, _)| known == reference).map(|(_, state)| state.as_slice())
    }
}

/// What applying an envelope of a group or identity makes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Applied {
    /// The state after it; of an identity, also the snapshot that references to this place get.
    pub state: Vec<u8>,
    /// The epoch of that state.
    pub epoch: u64,
    /// Messages that it makes deliverable (STR-103).
    pub messages: Vec<NewMessage>,
    /// It removes this installation from the group (STR-086).
    pub removes_us: bool,
    /// For our own envelope: replaces [`Prepared::follow_up`], so that welcomes can name the position of their commit.
    pub follow_up: Option<Vec<Vec<u8>>>,
}

/// Where a joined group begins (STR-083).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinAnchor {
    /// Behind this place of the group's topic; it is not 0.
    At(SequenceId),
    /// The group's initial state: the only case in which it is 0.
    InitialState,
}

impl JoinAnchor {
    pub(crate) const fn place(self) -> SequenceId {
        match self {
            Self::At(place) => place,
            Self::InitialState => SequenceId::BEGINNING,
        }
    }
}

/// What a valid welcome installs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Join {
    /// The group's topic.
    pub group: Topic,
    /// From the validated join metadata.
    pub anchor: JoinAnchor,
    /// The welcome's epoch.
    pub epoch: u64,
    /// The joined state.
    pub state: Vec<u8>,
    /// The join's transcript.
    pub messages: Vec<NewMessage>,
}

/// Why an envelope waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Block {
    /// It needs the state of an inbox at an exact place.
    Identity(IdentityReference),
    /// A welcome for an active group needs the group's prefix through its anchor first (STR-082).
    GroupPrefix {
        /// The group.
        group: Topic,
        /// The anchor.
        through: SequenceId,
    },
    /// State that is known to have been there is gone (STR-074).
    MissingState,
    /// It is of a version that is not supported here.
    Unsupported,
    /// A welcome pointer whose destination has nothing yet (STR-081). [`Processor::destination`] names that topic.
    UnresolvedPointer,
}

/// The processor's word. A rejection depends on the ordered prefix, the installed state and verified proofs alone, never
/// on time or on what was sent (STR-074).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// A group's or identity's envelope is applied.
    Applied(Applied),
    /// A welcome is valid.
    Joined(Join),
    /// Supported input that validation definitively rejects.
    Rejected(RejectionReason),
    /// A rejection that the group's state records. The epoch does not change.
    RejectedWithState(RejectionReason, Vec<u8>),
    /// Our own envelope is applied, but it was not the queued content. The send is prepared again.
    Interim(Applied),
    /// Valid or unsupported work that cannot go on.
    Blocked(Block),
    /// A transient failure.
    Retry,
}

/// A message that is to be sent, and the state that it is sent under.
#[derive(Clone, Copy, Debug)]
pub struct Preparation<'a> {
    /// To whom.
    pub group: Topic,
    /// The send's number in its group.
    pub number: u64,
    /// The group's epoch.
    pub epoch: u64,
    /// The group's state after everything that is processed or prepared.
    pub state: Option<&'a [u8]>,
    /// What the application wants to say.
    pub content: &'a [u8],
}

/// What a processor makes of a message: bytes that are published as they are until it is known what came of them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Prepared {
    /// The inner bytes: what the group gets.
    pub data: Vec<u8>,
    /// `GroupMessage.sender_hmac`.
    pub sender_hmac: Vec<u8>,
    /// `GroupMessage.should_push`.
    pub should_push: bool,
    /// `GroupMessage.signature`.
    pub signature: Vec<u8>,
    /// The group's state after preparing, such as an advanced ratchet. It commits with `data` and is never rolled back.
    pub state: Option<Vec<u8>>,
    /// Given back with [`Attempt::own`] when the message comes in order.
    pub staged: Vec<u8>,
    /// `ClientEnvelope`s that are published once it is applied: the welcomes of a commit.
    pub follow_up: Vec<Vec<u8>>,
}

impl Prepared {
    /// Whether it leaves nothing for the time when it comes back.
    #[doc(hidden)]
    pub fn is_self_contained(&self) -> bool {
        self.staged.is_empty() && self.follow_up.is_empty()
    }

    pub(crate) fn envelope(&self) -> Vec<u8> {
        signed_group_envelope(&self.data, &self.sender_hmac, self.should_push, &self.signature)
    }
}

/// The processor makes nothing of a message, and never will.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PrepareRefused;

/// Applies envelopes, and makes them. Synchronous: it waits for nothing, and what it computed is thrown away when the commit
/// fails.
pub trait Processor {
    /// Judges one envelope.
    fn process(&self, attempt: &Attempt<'_>) -> Outcome;

    /// Makes the one attempt of a message.
    ///
    /// Queued messages are prepared in a row and published together, each from the state that the one before it returned.
    /// A message with [`Prepared::staged`] or [`Prepared::follow_up`] is published alone, after the earlier ones came back.
    ///
    /// # Errors
    /// [`PrepareRefused`], which is what a processor says that only receives.
    fn prepare(&self, _preparation: &Preparation<'_>) -> Result<Prepared, PrepareRefused> {
        Err(PrepareRefused)
    }

    /// Whether other sends may be unconfirmed together with this one. A change of membership must be alone (STR-112).
    #[doc(hidden)]
    fn can_batch(&self, prepared: &Prepared) -> bool {
        prepared.is_self_contained()
    }

    /// As [`Self::prepare`], for a send after the first of a batch. `None` leaves it queued, so a failure is not final.
    #[doc(hidden)]
    fn prepare_ahead(&self, preparation: &Preparation<'_>) -> Option<Prepared> {
        self.prepare(preparation).ok()
    }

    /// Whether the processor rejects every replay, and every message of another epoch, as MLS does.
    ///
    /// The engine then encrypts a send only after processing the group through a fresh head, and drops an attempt whose epoch
    /// has ended. It also reads a topic again when the backend has lost rows of it.
    fn is_strict(&self) -> bool {
        false
    }

    /// Whether a send must wait. It is offered again after each change of the group.
    fn holds(&self, _preparation: &Preparation<'_>) -> bool {
        false
    }

    /// Judges a welcome for a group that has the state `stored`, and returns the state to install.
    /// `None` leaves the decision to the positions and epochs (STR-082).
    fn rejoin(&self, _join: &Join, _stored: &[u8]) -> Option<Result<Vec<u8>, RejectionReason>> {
        None
    }

    /// The topic that a welcome pointer points to. It is called directly after `process` returns [`Block::UnresolvedPointer`].
    ///
    /// The client queries that topic until it has an envelope or the welcome expires (STR-081). `None` queries nothing.
    fn destination(&self, _pointer: &Attempt<'_>) -> Option<Topic> {
        None
    }

    /// Judges a welcome pointer together with the first envelope of its destination. The outcome is the pointer's.
    ///
    /// Anyone may have published `pointee`, so authenticate it. Reject a pointee that is another pointer.
    fn process_pointee(&self, _pointer: &Attempt<'_>, _pointee: &Attempt<'_>) -> Outcome {
        Outcome::Blocked(Block::Unsupported)
    }
}

impl Processor for Rc<dyn Processor> {
    fn process(&self, attempt: &Attempt<'_>) -> Outcome {
        self.as_ref().process(attempt)
    }

    fn prepare(&self, preparation: &Preparation<'_>) -> Result<Prepared, PrepareRefused> {
        self.as_ref().prepare(preparation)
    }

    fn can_batch(&self, prepared: &Prepared) -> bool {
        self.as_ref().can_batch(prepared)
    }

    fn prepare_ahead(&self, preparation: &Preparation<'_>) -> Option<Prepared> {
        self.as_ref().prepare_ahead(preparation)
    }

    fn is_strict(&self) -> bool {
        self.as_ref().is_strict()
    }

    fn holds(&self, preparation: &Preparation<'_>) -> bool {
        self.as_ref().holds(preparation)
    }

    fn rejoin(&self, join: &Join, stored: &[u8]) -> Option<Result<Vec<u8>, RejectionReason>> {
        self.as_ref().rejoin(join, stored)
    }

    fn destination(&self, pointer: &Attempt<'_>) -> Option<Topic> {
        self.as_ref().destination(pointer)
    }

    fn process_pointee(&self, pointer: &Attempt<'_>, pointee: &Attempt<'_>) -> Outcome {
        self.as_ref().process_pointee(pointer, pointee)
    }
}
