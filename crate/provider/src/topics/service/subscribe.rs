//! Static streams (STR-050 to STR-053). A frame is read only when the connection can take it (STR-030).

use std::time::Duration;

use futures_util::stream::{self, BoxStream, StreamExt};
use remuda_streaming::bound::MAX_STATIC_TOPICS;
use remuda_streaming::proto::subscribe_static_response::Response;
use remuda_streaming::proto::{self, SubscribeStaticRequest, SubscribeStaticResponse};
use remuda_streaming::Topic;
use tonic::Status;

use super::{judge_topics, Service};
use crate::topics::heads::Watch;
use crate::topics::log::wire_topic;
use crate::topics::status;
use crate::topics::turns::Turns;

/// The responses of one subscription. Dropping them ends it.
pub type Responses = BoxStream<'static, Result<SubscribeStaticResponse, Status>>;

impl Service {
    /// Captures the targets now. The responses are `Started`, the history, and then news and keepalives.
    ///
    /// # Errors
    /// INVALID_ARGUMENT for a malformed request.
    pub fn subscribe(&self, request: &SubscribeStaticRequest) -> Result<Responses, Status> {
        self.require_running()?;
        let topics = judge_topics(&request.topics, MAX_STATIC_TOPICS)?;
        // The watch comes first, so a publish after a head was read is not missed.
        let watch = self.log.heads.watch(topics.iter().map(|(topic, _)| *topic).collect());
        let target = |(topic, _): &(Topic, u64)| proto::CatchupTarget {
            topic: Some(wire_topic(topic)),
            through_sequence_id: self.log.heads.id(topic),
        };
        let started =
            proto::Started { keepalive_interval_ms: self.keepalive_ms, targets: topics.iter().map(target).collect() };
        let subscription = Subscription { service: self.clone(), watch, turns: Turns::new(&topics) };
        let rest = stream::try_unfold(subscription, async |mut subscription| {
            Ok(Some((subscription.next().await?, subscription)))
        });
        let responses = stream::iter([Ok(Response::Started(started))]).chain(rest);
        Ok(responses.map(|next| next.map(|response| SubscribeStaticResponse { response: Some(response) })).boxed())
    }
}

struct Subscription {
    service: Service,
    watch: Watch,
    turns: Turns,
}

impl Subscription {
    async fn next(&mut self) -> Result<Response, Status> {
        let (clock, mut stop) = (self.service.log.clock.clone(), self.service.stop.clone());
        let mut keepalive = std::pin::pin!(clock.sleep(Duration::from_millis(self.service.keepalive_ms.into())));
        loop {
            self.turns.notify(self.watch.take());
            if self.turns.has_ready() {
                let mut turns = std::mem::take(&mut self.turns);
                let (envelopes, turns) = self.service.blocking(move |log| Ok((turns.next_frame(log)?, turns))).await?;
                self.turns = turns;
                if !envelopes.is_empty() {
                    return Ok(Response::Messages(proto::Messages { envelopes }));
                }
                continue;
            }
            tokio::select! {
                _ = stop.wait_for(|stop| *stop) => return Err(status::stopping()),
                () = self.watch.changed() => {}
                () = &mut keepalive => return Ok(Response::Keepalive(proto::Keepalive {})),
            }
        }
    }
}
