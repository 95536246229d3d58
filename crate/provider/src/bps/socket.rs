//! The three kinds of socket in front of the broker: the direct frames, and the two bridges of a node.

use std::sync::atomic::{AtomicU64, Ordering};

use remuda_bps::message::{Ack, Join, Status};
use remuda_bps::topic::{session_topic, KIND_AUTH, KIND_DATA};
use remuda_bps::{Broadcast, Cohort};
use remuda_wire::Bytes32;

use super::broker::{Broker, Joined, Violation};
use super::peer::{End, Peer, BROKER_GONE, EXHAUSTED, INVALID_CHUNK, INVALID_MESSAGE};

static CONNECTIONS: AtomicU64 = AtomicU64::new(0);

/// What the broker says to a peer. The defaults pass it on unchanged.
pub trait Relay: Send + Sync {
    /// The messages that a subscriber gets for an update.
    fn deliver(&self, _cohort: &Cohort, broadcast: Broadcast) -> Vec<Broadcast> {
        vec![broadcast]
    }

    /// The topic and the broker that the offer of the publish bridge is made for.
    fn offer(&self, topic: Bytes32, broker: Bytes32) -> (Bytes32, Bytes32) {
        (topic, broker)
    }
}

/// The framing of a socket.
#[derive(Clone, Copy)]
pub(super) enum Route {
    /// `Join`, `Ack`, then `Broadcast` in the direction of the stream's role.
    Direct,
    /// The subscribe bridge, with the last index that the peer has.
    Subscribe(Join, Option<u64>),
    /// The publish bridge of the broker with this overlay address.
    Publish(Join, Bytes32),
}

/// A joined stream, which leaves the broker when it is dropped.
struct Member<'a> {
    broker: &'a Broker,
    joined: Joined,
}

impl Drop for Member<'_> {
    fn drop(&mut self) {
        self.broker.leave(self.joined.stream);
    }
}

/// Serves a peer until either side ends the stream.
pub(super) async fn converse(broker: &Broker, relay: &dyn Relay, route: Route, peer: &mut Peer<'_>) -> Result<(), End> {
    let (cohort, mut member) = join(broker, relay, route, peer).await?;
    loop {
        let due = peer.due();
        tokio::select! {
            message = peer.socket.recv() => {
                let Some(bytes) = peer.handle(message).await? else { continue };
                let broadcast = route.decode(&bytes, &member.joined).ok_or(INVALID_MESSAGE)?;
                broker.receive(member.joined.stream, &broadcast).map_err(end_of)?;
                // A publisher's backlog must not fill the subscribers' queues before their tasks have run.
                tokio::task::yield_now().await;
            }
            broadcast = member.joined.broadcasts.recv() => {
                let broadcast = broadcast.ok_or(BROKER_GONE)?;
                if matches!(route, Route::Subscribe(_, Some(cursor)) if broadcast.index <= cursor) {
                    continue;
                }
                for delivered in relay.deliver(&cohort, broadcast) {
                    peer.send(route.encode(&delivered)).await?;
                }
            }
            () = tokio::time::sleep_until(due) => peer.tick().await?,
        }
    }
}

/// Joins the peer's cohort, and sends the `Ack` or the offer.
async fn join<'a>(
    broker: &'a Broker,
    relay: &dyn Relay,
    route: Route,
    peer: &mut Peer<'_>,
) -> Result<(Cohort, Member<'a>), End> {
    let join = match route {
        Route::Direct => Join::from_bytes(&peer.first().await?).map_err(|_| Status::Rejected),
        Route::Subscribe(join, _) | Route::Publish(join, _) => Ok(join),
    };
    let connection = CONNECTIONS.fetch_add(1, Ordering::Relaxed);
    let joined = join.and_then(|join| Ok((join.cohort, Member { broker, joined: broker.join(connection, &join)? })));
    match (route, &joined) {
        (Route::Direct, Ok((_, member))) => {
            peer.send(Ack { status: Status::Ok, challenge: member.joined.challenge.0.into() }.to_bytes()).await?;
        }
        (Route::Direct, Err(status)) => peer.send(Ack { status: *status, challenge: Vec::new() }.to_bytes()).await?,
        (Route::Publish(_, overlay), Ok((cohort, member))) => {
            let (topic, overlay) = relay.offer(cohort.topic, overlay);
            peer.send(offer(&topic, &overlay, &member.joined.challenge)).await?;
        }
        (Route::Publish(..) | Route::Subscribe(..), _) => {}
    }
    joined.map_err(|_| EXHAUSTED)
}

fn offer(topic: &Bytes32, broker: &Bytes32, challenge: &Bytes32) -> String {
    let [data, auth] = [KIND_DATA, KIND_AUTH].map(|kind| session_topic(topic, kind, challenge));
    serde_json::json!({
        "type": "challenge",
        "challenge": challenge.to_string(),
        "broker": broker.to_string(),
        "dataTopic": data.to_string(),
        "authTopic": auth.to_string(),
    })
    .to_string()
}

const fn end_of(violation: Violation) -> End {
    match violation {
        Violation::InvalidSoc => INVALID_CHUNK,
        Violation::WrongStream => INVALID_MESSAGE,
        Violation::Gone => BROKER_GONE,
    }
}

impl Route {
    fn decode(self, bytes: &[u8], joined: &Joined) -> Option<Broadcast> {
        match self {
            Self::Direct => Broadcast::from_bytes(bytes).ok(),
            Self::Subscribe(..) => None,
            // kind(1) || index(8, big-endian) || soc
            Self::Publish(..) => {
                let (kind, rest) = bytes.split_first()?;
                let (index, soc) = rest.split_first_chunk()?;
                let (challenge, index) = (joined.challenge.0.into(), u64::from_be_bytes(*index));
                Some(Broadcast { soc: soc.into(), kind: (*kind).into(), challenge, index })
            }
        }
    }

    fn encode(self, broadcast: &Broadcast) -> Vec<u8> {
        match self {
            Self::Direct => broadcast.to_bytes(),
            Self::Subscribe(..) | Self::Publish(..) => {
                [&broadcast.challenge[..], &broadcast.index.to_be_bytes(), &broadcast.soc].concat()
            }
        }
    }
}
