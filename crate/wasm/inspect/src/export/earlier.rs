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
use super::damage::Damage;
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

/// Only the objects that the audited file's provider has signed count, so a recording needs no audit of its own here.
#[derive(Debug, Default)]
pub struct Recording {
    stream_id: Option<Bytes32>,
    signed: Vec<AuthenticatedObject>,
    has_other_signer: bool,
    is_damaged: bool,
}

impl Recording {
    fn read(&mut self, signer: Option<(&Header, &OneKey)>, part: Part<'_>) {
        let objects = match part {
            Part::Head { head, .. } => {
                self.stream_id = Some(head.stream_id);
                return;
            }
            Part::Item { content, .. } => provider_objects(&content),
        };
        let Some((later, key)) = signer else { return };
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
    /// `later` has the orders of the later files.
    pub fn new(is_export: bool, later: Erasures) -> Self {
        if is_export {
            Self::Export(Reader::before(later))
        } else {
            Self::Recording(Cutter::whole(), Recording::default())
        }
    }

    /// Takes the next bytes, or `None` at the end. A recording gives no objects without the `later` file's header.
    pub fn push(&mut self, later: Option<&Header>, chunk: Option<&[u8]>) -> Output {
        match self {
            Self::Export(reader) => reader.push(chunk.unwrap_or_default()),
            Self::Recording(cutter, recording) => {
                let key = later.map(|later| OneKey(PublicKey::parse(&later.provider_key)));
                let mut read = |part: Part<'_>| recording.read(later.zip(key.as_ref()), part);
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

    /// Call it after the last byte.
    pub fn damage(&self) -> Option<Damage> {
        match self {
            Self::Export(reader) => reader.damage(),
            Self::Recording(_, Recording { stream_id: Some(_), is_damaged: false, .. }) => None,
            Self::Recording(..) => Some(Damage::Unreadable),
        }
    }

    /// Why a file with this header cannot continue this one, whatever the records of both are.
    pub fn obstacle(&self, later: &Header) -> Option<Obstacle> {
        match self {
            Self::Export(Reader { history: Some(History { header, .. }), .. }) => {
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
            Self::Recording(_, Recording { stream_id: Some(id), has_other_signer, .. }) => {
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
        let damaged = self.earlier.damage().map(|_| Obstacle::Damaged);
        if let Some(obstacle) = damaged.or_else(|| self.earlier.obstacle(&self.header)) {
            return Err(Fault(obstacle.name()));
        }
        // No single start follows the last receipts of several lanes.
        if self.earlier.history().is_some_and(|it| it.header.chained_lanes().is_some()) {
            self.last.remove(&None);
        }
        Ok(take(&mut self.last))
    }

    fn read(&mut self, chunk: Option<&[u8]>) {
        let Output { signed, .. } = self.earlier.push(Some(&self.header), chunk);
        if self.earlier.history().is_some_and(|it| !it.header.has_signer_of(&self.header)) {
            return;
        }
        for object in signed {
            let Some((receipt, boundary)) = Receipt::of(&object).zip(self.header.boundary(&object)) else { continue };
            let known = self.last.get(&boundary.chain).and_then(Receipt::of);
            let is_end = self.earlier.history().is_some_and(|it| it.is_end(&receipt));
            if !is_end && known.is_none_or(|known| known.after < receipt.after) {
                self.last.insert(boundary.chain, *object);
            }
        }
    }
}
