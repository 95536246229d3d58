//! A processor for groups without encryption.

use super::{Applied, Attempt, Outcome, Preparation, PrepareRefused, Prepared, Processor, RejectionReason, TopicKind};
use crate::random;

/// A backend stores equal envelopes once, so each message needs bytes of its own.
const NONCE_BYTES: usize = 16;

/// Delivers each envelope of a group as one message. The backend and all its users can read and forge these.
///
/// An envelope holds the group's 16-byte id, 16 random bytes and the content. Any other is rejected with reason 0.
#[derive(Clone, Copy, Debug, Default)]
pub struct Plaintext;

impl Plaintext {
    /// The content of an envelope in this format, for a processor that adds its own rules.
    pub fn content(attempt: &Attempt<'_>) -> Option<Vec<u8>> {
        let payload = attempt.payload().filter(|_| attempt.topic.kind() == TopicKind::Group)?;
        let after_id = payload.strip_prefix(attempt.topic.identifier())?;
        after_id.get(NONCE_BYTES..).map(Vec::from)
    }
}

impl Processor for Plaintext {
    fn process(&self, attempt: &Attempt<'_>) -> Outcome {
        let Some(content) = Self::content(attempt) else { return Outcome::Rejected(RejectionReason::Validation(0)) };
        let state = attempt.state.unwrap_or_default().to_vec();
        Outcome::Applied(Applied { state, messages: vec![attempt.message(content)], ..Applied::default() })
    }

    fn prepare(&self, preparation: &Preparation<'_>) -> Result<Prepared, PrepareRefused> {
        let id = preparation.group.identifier();
        // The backend reads the topic from the first 16 bytes, so a longer id would reach another group.
        if id.len() != TopicKind::Group.identifier_bytes() {
            return Err(PrepareRefused);
        }
        let nonce = random::<NONCE_BYTES>().map_err(|_| PrepareRefused)?;
        Ok(Prepared { data: [id, &nonce, preparation.content].concat(), ..Prepared::default() })
    }
}
