//! Signs the appends of a client of an access endpoint.

use std::rc::Rc;

use ed25519_dalek::{Signer, SigningKey};
use remuda_verify::authors::{signed_payload, Binding, Certificate};
use remuda_wire::{Bytes32, Signature};

use super::member::parse_issued;
use crate::access::Source;
use crate::Failure;

pub(crate) struct Authors {
    source: Rc<Source>,
    stream_id: Bytes32,
    holder: SigningKey,
}

impl Authors {
    /// `None` for a stream without authors.
    pub fn of(source: &Rc<Source>, stream_id: Bytes32, holder: &SigningKey) -> Result<Option<Self>, Failure> {
        if source.authors().is_null() {
            return Ok(None);
        }
        super::member::parse_answer(&source.authors())?;
        Ok(Some(Self { source: Rc::clone(source), stream_id, holder: holder.clone() }))
    }

    pub fn own(&self) -> Result<Certificate, Failure> {
        Ok(parse_issued(&self.source.authors()["certificates"][0])?.certificate)
    }

    pub fn sign(&self, lane_id: Bytes32, message_id: Bytes32, content: &[u8]) -> Result<Vec<u8>, Failure> {
        let own = self.own()?.id(&self.stream_id);
        let sign = |message: &[u8]| Signature(self.holder.sign(message).to_bytes());
        Ok(signed_payload(&self.stream_id, &Binding { lane_id, message_id }, own, content, sign))
    }
}
