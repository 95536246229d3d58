//! Asks the provider's inbox route again and again (`spec/CONVERSATIONS.md`). Its answers are not signed.

use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{select, Either};
use remuda_web::locks::{try_lock, Lock};
use remuda_web::network::Pause;
use remuda_wire::range::StreamPoint;
use remuda_wire::Remedy;
use serde::{Deserialize, Serialize};

use crate::access::Source;
use crate::lists::Signal;
use crate::store_request::store_failure;
use crate::{Connection, Failure, Remuda};

/// The most lanes, and the most marks, of one request.
pub const MAX_LANES: usize = 1_024;
const WAIT_MS: u64 = 20_000;
/// Changes within this pause travel together.
const PACE_MS: u64 = 50;
/// A browser has six connections to a host, so all tabs together leave only this many requests open.
const HELD_POLLS: usize = 3;
/// The pause of a poll that may not be held.
const INTERVAL_MS: u64 = 2_000;
/// The application hears of this failure in a row.
const REPORTED_ATTEMPT: u32 = 4;

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Question {
    pub lanes: Vec<String>,
    /// A lane and a place.
    pub marks: Vec<(String, String)>,
    pub since: Option<String>,
    pub counts: bool,
    pub wait_ms: u64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct News {
    pub cursor: String,
    pub is_reset: bool,
    pub rows: Vec<LaneState>,
    pub begun: Vec<String>,
}

/// The provider's word on a lane. Each point follows a place of the answer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LaneState {
    pub lane: String,
    pub unread: u64,
    #[serde(with = "place")]
    pub mark: StreamPoint,
    #[serde(with = "place")]
    pub end: StreamPoint,
    #[serde(with = "place")]
    pub companion_end: StreamPoint,
}

mod place {
    use remuda_verify::authors::point_after;
    use remuda_wire::range::StreamPoint;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    pub fn serialize<S: Serializer>(point: &StreamPoint, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&crate::authors::place_before(*point))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<StreamPoint, D::Error> {
        point_after(&String::deserialize(deserializer)?).ok_or_else(|| D::Error::custom("a place is malformed"))
    }
}

pub trait Asker {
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

    async fn repeat(&self, asker: &impl Asker) -> Result<(), Failure> {
        let (mut failures, mut is_first) = (0, true);
        loop {
            let mut woken = select(self.questions.next(), self.remuda.connection_changed());
            if self.remuda.is_offline() {
                woken.await;
                continue;
            }
            let mut question = asker.question();
            // A prompt answer comes soon, so a new question waits for it.
            let is_prompt = is_first || failures > 0 || !question.lanes.is_empty() || !question.marks.is_empty();
            let mut pause_ms = PACE_MS;
            let answer = if is_prompt {
                self.ask(&question).await
            } else {
                let slot = free_slot().await;
                (question.wait_ms, pause_ms) = if slot.is_some() { (WAIT_MS, PACE_MS) } else { (0, INTERVAL_MS) };
                let Either::Left((answer, _)) = select(pin!(self.ask(&question)), &mut woken).await else { continue };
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

    async fn ask(&self, question: &Question) -> Result<News, Failure> {
        let malformed = |error| store_failure(&format!("the inbox: {error}"));
        let content = serde_json::to_vec(question).map_err(malformed)?;
        serde_json::from_slice(&self.source.post(self.remuda.client(), "inbox", content).await?).map_err(malformed)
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
