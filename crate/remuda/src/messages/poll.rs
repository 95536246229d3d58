//! Asks the provider's inbox route again and again (`spec/CONVERSATIONS.md`). Its answers are not signed.

use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{select, Either};
use remuda_web::locks::{try_lock, Lock};
use remuda_web::network::Pause;
use remuda_wire::Remedy;

use super::poll_json;
use crate::access::Source;
use crate::inbox::{News, Question};
use crate::lists::Signal;
use crate::{Connection, Failure, Remuda};

const WAIT_MS: u64 = 20_000;
/// Changes within this pause travel together.
const PACE_MS: u64 = 50;
/// A browser has six connections to a host, so all tabs together leave only this many requests open.
const HELD_POLLS: usize = 3;
/// The pause of a poll that may not be held.
const INTERVAL_MS: u64 = 2_000;
/// The application hears of this failure in a row.
const REPORTED_ATTEMPT: u32 = 4;

pub trait Asker {
    /// Whether it wants the states of lanes. An answer otherwise names only companions.
    const COUNTS: bool;

    fn question(&self) -> Question;
    async fn take(&self, news: News, question: &Question) -> Result<(), Failure>;
    /// Takes the failure of a request. The poll repeats a refused one only with a new question or connection.
    fn miss(&self, failure: Failure) -> Result<(), Failure>;
}

pub struct Poll {
    remuda: Remuda,
    pub source: Rc<Source>,
    /// Raise it when the asker has a new question.
    pub questions: Signal,
}

impl Poll {
    /// `None` without an access endpoint.
    pub fn new(remuda: &Remuda) -> Option<Self> {
        let source = Rc::clone(&remuda.member()?.source);
        Some(Self { remuda: remuda.clone(), source, questions: Signal::default() })
    }

    /// Runs until the asker fails or the connection ends.
    pub async fn run(&self, asker: &impl Asker) -> Result<(), Failure> {
        select(pin!(self.repeat(asker)), pin!(self.remuda.until_ended())).await.factor_first().0
    }

    async fn repeat<A: Asker>(&self, asker: &A) -> Result<(), Failure> {
        let (mut failures, mut is_first) = (0, true);
        loop {
            let mut woken = select(self.questions.next(), self.remuda.connection_changed());
            if self.remuda.is_offline() {
                woken.await;
                continue;
            }
            let question = asker.question();
            let ask = |wait_ms| self.ask(poll_json::request(&question, A::COUNTS, wait_ms));
            // A prompt answer comes soon, so a new question waits for it.
            let is_prompt = is_first || failures > 0 || !question.lanes.is_empty() || !question.marks.is_empty();
            let mut pause_ms = PACE_MS;
            let answer = if is_prompt {
                ask(0).await
            } else {
                let slot = free_slot().await;
                let wait_ms;
                (wait_ms, pause_ms) = if slot.is_some() { (WAIT_MS, PACE_MS) } else { (0, INTERVAL_MS) };
                let Either::Left((answer, _)) = select(pin!(ask(wait_ms)), &mut woken).await else { continue };
                answer
            };
            let pause = match answer {
                Ok(news) => {
                    (failures, is_first) = (0, false);
                    asker.take(news, &question).await?;
                    Pause::new(pause_ms)
                }
                Err(failure) if failure.remedy == Remedy::Retry => {
                    failures += 1;
                    if failures == REPORTED_ATTEMPT && self.remuda.status().connection == Connection::Open {
                        self.remuda.link().report(failure.clone());
                    }
                    asker.miss(failure)?;
                    Pause::after(failures - 1)
                }
                Err(refusal) => {
                    asker.miss(refusal)?;
                    woken.await;
                    continue;
                }
            };
            select(pin!(pause.wait()), woken).await;
        }
    }

    async fn ask(&self, request: Vec<u8>) -> Result<News, Failure> {
        poll_json::news(&self.source.post(self.remuda.client(), "inbox", request).await?)
    }
}

/// The right to leave a request open. A browser that denies locks cannot count them, so it gives none.
async fn free_slot() -> Option<Lock> {
    for slot in 0..HELD_POLLS {
        if let Some(lock) = try_lock(&format!("remuda/held-poll/{slot}")).await.ok()? {
            return Some(lock);
        }
    }
    None
}
