//! A processor whose payloads name their own outcome.

use remuda_streaming::envelope::payload_of;
use remuda_streaming::{SequenceId, Topic, TopicKind};
use remuda_testkit::builder::rows::{group, topic};
use remuda_testkit::topics::{identity, place};
use remuda_topics::position::message::{MessageKind, NewMessage};
use remuda_topics::position::processor::{
    Applied, Attempt, Block, IdentityReference, Join, JoinAnchor, Outcome, Preparation, PrepareRefused, Prepared,
    Processor, RejectionReason,
};
use remuda_wire::preimage::keccak256;

/// What a payload says after its group: `r` is rejected, `i` needs the identity update at the place that follows, `x` removes us,
/// `j` joins the group whose number follows. Everything else is a message, and a second copy of one is rejected.
/// `I` is like `i`, with another inbox. `N` needs the inbox whose number is that place, and as a welcome joins that group.
/// `>` points to the welcome topic whose number follows, and `?` is unsupported.
#[derive(Clone, Copy, Debug)]
pub struct Letters;

impl Processor for Letters {
    fn process(&self, attempt: &Attempt<'_>) -> Outcome {
        let payload = payload_of(attempt.envelope).expect("a row of ours");
        let mut state = attempt.state.map(<[u8]>::to_vec).unwrap_or_default();
        let id = keccak256(&payload);
        let letters = payload.get(16..).unwrap_or(&payload);
        let applied = |state, removes_us, messages| {
            Outcome::Applied(Applied { state, epoch: 0, messages, removes_us, follow_up: None })
        };
        match letters {
            [b'r', ..] => return Outcome::Rejected(RejectionReason::Validation(1)),
            [b'x', ..] => return applied(state, true, Vec::new()),
            [b'j', number, ..] => {
                let (group, anchor) = (group(*number), JoinAnchor::InitialState);
                return Outcome::Joined(Join { group, anchor, epoch: 1, state, messages: Vec::new() });
            }
            [b'?'] => return Outcome::Blocked(Block::Unsupported),
            [b'>', _] => return Outcome::Blocked(Block::UnresolvedPointer),
            [b'N', number] => {
                let reference = IdentityReference { inbox: identity(*number), at: place((*number).into()) };
                if attempt.identity(&reference).is_none() {
                    return Outcome::Blocked(Block::Identity(reference));
                }
                if attempt.topic.kind() == TopicKind::Welcome {
                    let anchor = JoinAnchor::InitialState;
                    return Outcome::Joined(Join { group: group(*number), anchor, epoch: 1, state, messages: vec![] });
                }
            }
            [letter @ (b'i' | b'I'), at, ..] => {
                let inbox = topic(TopicKind::Identity, if *letter == b'i' { 9 } else { 7 });
                let at = SequenceId::new((*at).into()).expect("small");
                let reference = IdentityReference { inbox, at };
                if attempt.identity(&reference).is_none() {
                    return Outcome::Blocked(Block::Identity(reference));
                }
            }
            _ => {}
        }
        if attempt.topic.kind() == TopicKind::Identity {
            return applied(vec![1], false, Vec::new());
        }
        if state.chunks(32).any(|known| known == id.0) {
            return Outcome::Rejected(RejectionReason::Validation(2));
        }
        state.extend(id.0);
        let message = NewMessage {
            stable_id: id,
            kind: MessageKind::Application,
            group: attempt.topic,
            disappears_at_ms: None,
            content: letters.to_vec(),
        };
        applied(state, false, vec![message])
    }

    fn destination(&self, pointer: &Attempt<'_>) -> Option<Topic> {
        Some(topic(TopicKind::Welcome, *pointer.payload()?.last()?))
    }

    fn process_pointee(&self, _pointer: &Attempt<'_>, pointee: &Attempt<'_>) -> Outcome {
        self.process(pointee)
    }

    fn prepare(&self, preparation: &Preparation<'_>) -> Result<Prepared, PrepareRefused> {
        if preparation.content == b"never" {
            return Err(PrepareRefused);
        }
        let data = [preparation.group.identifier(), preparation.content].concat();
        Ok(Prepared { data, ..Prepared::default() })
    }
}
