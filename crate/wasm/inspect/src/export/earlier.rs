//! Reads a file that an auditor has kept: an export or a recording.

use std::collections::BTreeMap;
use std::mem::take;

use remuda_verify::authentic::{Authority, OneKey};
use remuda_verify::evidence::AuthenticatedObject;
use remuda_verify::signature::PublicKey;
use remuda_wire::audit::HeldObject;
use remuda_wire::Bytes32;
use wasm_bindgen::prelude::wasm_bindgen;

use super::comparison::Obstacle;
use super::erasures::Erasures;
use super::format::{Chain, Fault, Header};
use super::history::History;
use super::ledger::Receipt;
use super::reader::{Output, Reader};
use crate::cut::{Cutter, Part};
use crate::objects::provider_objects;

#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "one at a time")]
pub enum Earlier {
    Export(Reader),
    Recording(Cutter, Recording),
}

/// Only the objects that the later file's provider has signed count, so a recording needs no audit of its own here.
#[derive(Debug, Default)]
pub struct Recording {
    stream_id: Option<Bytes32>,
    signed: Vec<AuthenticatedObject>,
    has_other_signer: bool,
    is_damaged: bool,
}

impl Recording {
    fn read(&mut self, later: &Header, key: &OneKey, part: Part<'_>) {
        let objects = match part {
            Part::Head { head, .. } => {
                self.stream_id = Some(head.stream_id);
                return;
            }
            Part::Item { content, .. } => provider_objects(&content),
        };
        let authority = Authority { context: &later.context, stream_id: &later.stream_id, keys: key };
        for object in objects.into_iter().filter(|it| *it.signed().stream_id() == later.stream_id) {
            match authority.authenticate_held(object) {
                Ok(authentic) => self.signed.push(authentic),
                Err(_) => self.has_other_signer = true,
            }
        }
    }
}

impl Earlier {
    /// `later` has the orders of the audited file.
    pub fn new(is_export: bool, later: Erasures) -> Self {
        if is_export {
            Self::Export(Reader::before(later))
        } else {
            Self::Recording(Cutter::whole(), Recording::default())
        }
    }

    /// Takes the next bytes, or `None` at the end. The output has only signed objects of the later file's signer.
    pub fn push(&mut self, later: &Header, chunk: Option<&[u8]>) -> Output {
        match self {
            Self::Export(reader) => {
                let mut output = reader.push(chunk.unwrap_or_default());
                if !reader.history.as_ref().is_some_and(|it| it.header.has_signer_of(later)) {
                    output.signed.clear();
                }
                output
            }
            Self::Recording(cutter, recording) => {
                let key = OneKey(PublicKey::parse(&later.provider_key));
                let mut read = |part: Part<'_>| recording.read(later, &key, part);
                match chunk {
                    Some(chunk) => cutter.push(chunk, &mut read),
                    None => recording.is_damaged = cutter.finish(&mut read).is_some(),
                }
                Output { signed: take(&mut recording.signed), ..Output::default() }
            }
        }
    }

    /// `None` for a recording.
    pub const fn history(&self) -> Option<&History> {
        match self {
            Self::Export(reader) => reader.history.as_ref(),
            Self::Recording(..) => None,
        }
    }

    /// Why a file with this header cannot continue this one, whatever its records are.
    pub fn obstacle(&self, later: &Header) -> Option<Obstacle> {
        match self {
            Self::Export(Reader { history: Some(History { header, .. }), seal: Some(_), fault: None, .. }) => {
                if later.has_signer_of(header) || later.succeeds(header) {
                    None
                } else if header.succeeds(later) {
                    Some(Obstacle::EndsEarlier)
                } else if header.stream_id == later.stream_id {
                    Some(Obstacle::OtherSigner)
                } else {
                    Some(Obstacle::OtherStream)
                }
            }
            Self::Recording(_, Recording { stream_id: Some(id), is_damaged: false, has_other_signer, .. }) => {
                if *id == later.stream_id {
                    has_other_signer.then_some(Obstacle::OtherSigner)
                } else if later.terms.predecessors().contains(id) {
                    Some(Obstacle::RecordedOriginal)
                } else {
                    Some(Obstacle::OtherStream)
                }
            }
            _ => Some(Obstacle::Damaged),
        }
    }
}

/// Finds where an earlier file ends, so that an export can start there.
#[wasm_bindgen]
#[derive(Debug)]
pub struct Resumption {
    header: Header,
    earlier: Earlier,
    last: BTreeMap<Chain, HeldObject>,
}

#[wasm_bindgen]
impl Resumption {
    /// `header` is the JSON of the new export's header.
    #[wasm_bindgen(constructor)]
    pub fn new(header: &str, is_export: bool) -> Result<Self, Fault> {
        let earlier = Earlier::new(is_export, Erasures::default());
        Ok(Self { header: Header::from_text(header)?, earlier, last: BTreeMap::new() })
    }

    /// Takes the next bytes of the earlier file.
    pub fn push(&mut self, chunk: &[u8]) {
        self.read(Some(chunk));
    }
}

impl Resumption {
    /// The start of each chain. A copy has none, because the auditor must compare all its entries.
    pub(super) fn finish(&mut self) -> Result<BTreeMap<Chain, HeldObject>, Fault> {
        self.read(None);
        if let Some(obstacle) = self.earlier.obstacle(&self.header) {
            return Err(Fault(obstacle.name()));
        }
        // No single start follows the last receipts of several lanes.
        if self.earlier.history().is_some_and(|it| it.header.chained_lanes().is_some()) {
            self.last.remove(&None);
        }
        Ok(take(&mut self.last))
    }

    fn read(&mut self, chunk: Option<&[u8]>) {
        for object in self.earlier.push(&self.header, chunk).signed {
            let Some((receipt, boundary)) = Receipt::of(&object).zip(self.header.boundary(&object)) else { continue };
            let known = self.last.get(&boundary.chain).and_then(Receipt::of);
            let is_end = self.earlier.history().is_some_and(|it| it.is_end(&receipt));
            if !is_end && known.is_none_or(|known| known.after < receipt.after) {
                self.last.insert(boundary.chain, *object);
            }
        }
    }
}
