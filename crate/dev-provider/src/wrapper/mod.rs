//! A stream as its clients meet it: the honest broker behind a wrapper that applies faults and lies.

mod page;
mod peer;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Result;
use futures_util::future::BoxFuture;
use remuda_broker::documents::Denied;
use remuda_broker::exchange::{Connection, Ended, Exchange};
use remuda_broker::grant::AdmittedGrant;
use remuda_broker::range;
use remuda_provider::stream::{Endpoint, Frames, Link};
use remuda_wire::chain::BrokerState;
use remuda_wire::frame::{ClientFrame, ClientMessage, ServerFrame, ServerFrameBatch, ServerMessage};
use remuda_wire::grant::StreamGrant;
use remuda_wire::range::{RangePage, RangeQuery};
use remuda_wire::{Bytes32, Signed};

use self::peer::Peer;
use crate::lie::Part;
use crate::served::Served;

/// Beyond this many grants or long-poll sessions, the wrapper forgets them and is honest to their holders.
const MAX_REMEMBERED: usize = 16_384;

/// Serves one stream.
#[derive(Debug)]
pub struct Wrapper {
    served: Served,
    /// grant id -> holder key
    holders: Mutex<HashMap<Bytes32, Bytes32>>,
    /// The long-poll sessions, by id.
    peers: Mutex<HashMap<Bytes32, Arc<Mutex<Peer>>>>,
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn bounded<T>(map: &Mutex<HashMap<Bytes32, T>>) -> std::sync::MutexGuard<'_, HashMap<Bytes32, T>> {
    let mut map = lock(map);
    if map.len() > MAX_REMEMBERED {
        map.clear();
    }
    map
}

impl Wrapper {
    /// Wraps a stream.
    pub fn new(served: Served) -> Self {
        Self { served, holders: Mutex::default(), peers: Mutex::default() }
    }

    pub(crate) const fn served(&self) -> &Served {
        &self.served
    }

    /// Notes who a frame is from and what it subscribes to. Returns the refusal if one is ordered for it.
    fn observe(&self, peer: &mut Peer, frame: &ClientFrame) -> Option<ServerMessage> {
        match &frame.0 {
            ClientMessage::OpenSession(open) => {
                bounded(&self.holders).insert(open.grant.digest(), open.grant.holder_signing_key.0);
            }
            ClientMessage::CompleteSession(complete) => {
                peer.add_session(complete.proof.session_id, *lock(&self.holders).get(&complete.proof.grant_id)?);
            }
            ClientMessage::Request(request) => {
                if let Err(refusal) = self.served.faults.check() {
                    return Some(refusal.frame(request.request_id));
                }
                self.served.note_chain_use();
                peer.note(request);
            }
        }
        None
    }

    async fn after(&self, frame: &ClientFrame) -> Result<()> {
        match &frame.0 {
            ClientMessage::Request(request) if matches!(request.body, remuda_wire::request::RequestBody::Append(_)) => {
                self.served.write_decoy().await
            }
            _ => Ok(()),
        }
    }

    async fn poll(&self, frames: Vec<ClientFrame>) -> Result<Vec<u8>> {
        self.served.delay().await;
        let session = match frames.first().map(|frame| &frame.0) {
            None | Some(ClientMessage::OpenSession(_)) => Bytes32::ZERO,
            Some(ClientMessage::CompleteSession(complete)) => complete.proof.session_id,
            Some(ClientMessage::Request(request)) => request.proof.session_id,
        };
        let peer = Arc::clone(bounded(&self.peers).entry(session).or_default());
        let (mut messages, mut passed) = (Vec::new(), Vec::new());
        for frame in frames {
            match self.observe(&mut lock(&peer), &frame) {
                Some(refusal) => messages.push(refusal),
                None => passed.push(frame),
            }
        }
        if !passed.is_empty() {
            let honest = self.served.exchange.answer(passed.clone()).await?;
            let is_honest = self.served.is_honest();
            if is_honest && messages.is_empty() {
                return Ok(honest);
            }
            let mut honest = ServerFrameBatch::from_bytes(&honest)?.0.into_iter().map(|frame| frame.0);
            if is_honest {
                messages.extend(honest);
            } else {
                // The answers come first, in the order of their requests.
                for frame in &passed {
                    self.after(frame).await?;
                    messages.extend(lock(&peer).bend(&self.served, Some(frame), honest.next().into_iter())?);
                }
                messages.extend(lock(&peer).bend(&self.served, None, honest)?);
            }
        }
        Ok(ServerFrameBatch(messages.into_iter().map(ServerFrame).collect()).to_bytes())
    }
}

impl Endpoint for Wrapper {
    fn exchange(&self) -> &Arc<Exchange> {
        &self.served.exchange
    }

    fn broker_state(&self, stream_id: &Bytes32, block: Option<&Bytes32>) -> Result<Option<BrokerState>> {
        self.served.broker_state(stream_id, block)
    }

    fn answer(&self, frames: Vec<ClientFrame>) -> BoxFuture<'_, Result<Vec<u8>>> {
        Box::pin(self.poll(frames))
    }

    fn range(&self, grant: &StreamGrant, query: &RangeQuery, may_skip: bool) -> Result<Option<RangePage>, Denied> {
        let Served { liar, keys, exchange, .. } = &self.served;
        if self.served.lacks_ranges {
            return Ok(None);
        }
        let mut page = range::read(exchange, grant, query, may_skip)?;
        if liar.lies().iter().any(|lie| lie.part() != Part::Range) {
            page::bend(&self.served, &grant.holder_signing_key.0, query, &mut page)?;
        } else if !liar.lies().is_empty() {
            liar.bend_page(&mut page, keys)?;
        }
        Ok(Some(page))
    }

    fn connect(&self) -> Box<dyn Link + '_> {
        let (honest, cuts) = (Connection::new(&self.served.exchange), self.served.faults.cuts());
        Box::new(WrappedLink { wrapper: self, honest, peer: Peer::default(), cuts })
    }
}

struct WrappedLink<'a> {
    wrapper: &'a Wrapper,
    honest: Connection<'a>,
    peer: Peer,
    /// Changes when the connection is to be cut.
    cuts: tokio::sync::watch::Receiver<()>,
}

impl WrappedLink<'_> {
    async fn receive(&mut self, messages: &[Vec<u8>]) -> Result<Result<Frames, Ended>> {
        let served = &self.wrapper.served;
        let Ok(frames) = messages.iter().map(|message| ClientFrame::from_bytes(message)).collect::<Result<Vec<_>, _>>()
        else {
            return self.honest.take(messages).await;
        };
        if served.faults.delay().is_zero() && served.is_honest() {
            let (mut sent, mut passed) = (Vec::new(), Vec::new());
            for frame in frames {
                match self.wrapper.observe(&mut self.peer, &frame) {
                    Some(refusal) => {
                        sent.extend(self.honest.receive(std::mem::take(&mut passed)).await?);
                        sent.push(ServerFrame(refusal).to_bytes());
                    }
                    None => passed.push(frame),
                }
            }
            sent.extend(self.honest.receive(passed).await?);
            return Ok(Ok(sent));
        }
        let mut sent = Vec::new();
        for frame in frames {
            served.delay().await;
            if let Some(refusal) = self.wrapper.observe(&mut self.peer, &frame) {
                sent.push(ServerFrame(refusal).to_bytes());
                continue;
            }
            let honest = self.honest.receive(vec![frame.clone()]).await?;
            self.wrapper.after(&frame).await?;
            sent.extend(self.bend(Some(&frame), honest)?);
        }
        Ok(Ok(sent))
    }

    async fn push(&mut self) -> Result<Frames> {
        loop {
            let honest = tokio::select! {
                biased;
                _ = self.cuts.changed() => Vec::new(),
                honest = self.honest.ready() => honest?,
            };
            let is_over = honest.is_empty();
            let frames = self.bend(None, honest)?;
            if is_over || !frames.is_empty() {
                return Ok(frames);
            }
        }
    }

    fn bend(&mut self, request: Option<&ClientFrame>, honest: Frames) -> Result<Frames> {
        if self.wrapper.served.liar.lies().is_empty() {
            return Ok(honest);
        }
        let messages = honest.iter().map(|bytes| Ok(ServerFrame::from_bytes(bytes)?.0)).collect::<Result<Vec<_>>>()?;
        let bent = self.peer.bend(&self.wrapper.served, request, messages.into_iter())?;
        Ok(bent.into_iter().map(|message| ServerFrame(message).to_bytes()).collect())
    }
}

impl Link for WrappedLink<'_> {
    fn take<'a>(&'a mut self, messages: &'a [Vec<u8>]) -> BoxFuture<'a, Result<Result<Frames, Ended>>> {
        Box::pin(self.receive(messages))
    }

    fn ready(&mut self) -> BoxFuture<'_, Result<Frames>> {
        Box::pin(self.push())
    }

    fn caller(&self) -> Option<&AdmittedGrant> {
        self.honest.caller()
    }
}
