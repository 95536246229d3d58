//! Holds a request of the inbox until it has news (`spec/CONVERSATIONS.md`).

use std::time::Duration;

use remuda_wire::grant::Verb;

use super::wait::Wait;
use super::Exchange;
use crate::documents::Denied;
use crate::grant::{check_standing, AdmittedGrant};
use crate::inbox::poll::{Answer, Poll, Request, Stream};

const MAX_WAIT_MS: u64 = 20_000;

impl Exchange {
    /// Answers at once if the request names a lane or a mark. It also answers when the provider closes.
    ///
    /// # Errors
    /// For a malformed request, a grant without CONSUME and REPLAY, a grant that ends meanwhile, or too many held requests.
    pub async fn inbox(&self, caller: &AdmittedGrant, poll: &Poll) -> Result<Answer, Denied> {
        if ![Verb::Consume, Verb::Replay].into_iter().all(|verb| caller.grant.verbs.contains(verb)) {
            return Err(Denied::Forbidden("the grant needs CONSUME and REPLAY".into()));
        }
        let slot = self.inbox_polls.of(caller.member()).try_acquire_owned();
        let _slot = slot.map_err(|_| Denied::Full("this member holds too many requests of the inbox".into()))?;
        let (env, mut wait) = (&*self.env, Wait::new(self));
        let recent = if self.is_fast() { &self.broker.unpublished } else { &self.log.unpublished };
        let stream = Stream { env, recent, opened_at: self.opened_at };
        let mut request = env.clock.write_here(|| Request::start(stream, caller, poll))?;
        let end_ms = env.clock.steady_ms() + if poll.is_question() { 0 } else { poll.wait_ms.min(MAX_WAIT_MS) };
        loop {
            let is_closing = wait.mark();
            let standing = check_standing(&caller.grant, &env.stream(), env.now_ms());
            standing.map_err(|refusal| Denied::GrantEnded(refusal.message))?;
            let answer = env.clock.write_here(|| request.look())?;
            let left_ms = end_ms.saturating_sub(env.clock.steady_ms());
            if !answer.is_empty() || left_ms == 0 || is_closing {
                return Ok(answer);
            }
            wait.change(Duration::from_millis(left_ms)).await;
        }
    }
}
