//! Gives `rust-audit.spec.ts` the module `remuda::audit`.

use remuda::audit::{Unproven, Verifier};
use remuda::wire::{Bytes32, Canonical};
use remuda::{Failure, Receipt, Remuda};
use wasm_bindgen::prelude::wasm_bindgen;

use crate::{code, App};

/// The receipt of an own append.
#[wasm_bindgen]
pub struct Sent(Receipt);

#[wasm_bindgen]
impl Sent {
    /// The signed object.
    pub fn bytes(&self) -> Vec<u8> {
        self.0.bytes.clone()
    }

    /// Its digest.
    pub fn evidence(&self) -> String {
        self.0.evidence.to_string()
    }
}

/// A document's stored snapshot.
#[wasm_bindgen(getter_with_clone)]
pub struct Stored {
    /// The manifest.
    pub manifest: Vec<u8>,
    /// Its receipt.
    pub receipt: Vec<u8>,
    /// The hashed bytes.
    pub content: Vec<u8>,
    /// The manifest's signer, or nothing.
    pub signer: Vec<u8>,
}

#[wasm_bindgen]
impl App {
    /// Appends, and returns the receipt.
    pub async fn send(&self, lane: &str, text: &str) -> Result<Sent, String> {
        let ticket = self.0.append(self.0.lane(lane), text).await.map_err(code)?;
        ticket.durable().await.map(Sent).map_err(code)
    }

    /// Fetches the receipt of a record again.
    pub async fn receipt(&self, lane: &str, sent: &Sent) -> Result<Vec<u8>, String> {
        self.0.receipt(self.0.lane(lane), sent.0.record_id).await.map_err(code)
    }

    /// Fetches a lane's proof for the batch of a record.
    #[wasm_bindgen(js_name = laneProof)]
    pub async fn lane_proof(&self, lane: &str, sent: &Sent) -> Result<Vec<u8>, String> {
        self.0.lane_proof(self.0.lane(lane), sent.0.record_id).await.map_err(code)
    }

    /// Fetches a document's snapshot.
    pub async fn snapshot(&self, document: &str) -> Result<Option<Stored>, String> {
        let snapshot = self.0.snapshot(self.0.document_lane(document)).await.map_err(code)?;
        Ok(snapshot.map(|it| Stored {
            manifest: it.manifest,
            receipt: it.receipt,
            content: it.content,
            signer: it.signer.map(|key| key.to_bytes()).unwrap_or_default(),
        }))
    }

    /// The connection's verifier.
    pub async fn verifier(&self) -> Result<Checker, String> {
        self.0.verifier().await.map(Checker).map_err(code)
    }

    /// Runs the manual's checks, and returns the number of the lane's records in the batch.
    #[wasm_bindgen(js_name = checkAsManual)]
    pub async fn check_as_manual(&self) -> Result<u32, String> {
        check(&self.0).await.map_err(code)
    }
}

async fn check(remuda: &Remuda) -> Result<u32, Failure> {
    let lane = remuda.lane("orders");
    let receipt = remuda.append(lane, "Buy 10").await?.durable().await?;
    let frame = remuda.lane_proof(lane, receipt.record_id).await?;

    let verifier = remuda.verifier().await?;
    let verdict = verifier.receipt(&receipt)?;
    let records = verifier.lane_proof(&frame)?.count(lane)?;
    if let Some(snapshot) = remuda.snapshot(remuda.document_lane("notes")).await? {
        verifier.anchor(&snapshot.manifest, &snapshot.receipt)?;
    }

    assert!(verdict.covers(receipt.record_id));
    Ok(records)
}

/// A verifier.
#[wasm_bindgen]
pub struct Checker(Verifier);

#[wasm_bindgen]
impl Checker {
    /// Needs no connection.
    pub fn pinned(provider_key: &str, stream_id: &str) -> Result<Checker, String> {
        Verifier::pinned(provider_key, stream_id).map(Self).map_err(code)
    }

    /// The provider key and the stream id.
    pub fn pins(&self) -> Vec<String> {
        vec![self.0.provider_key().to_string(), self.0.stream_id().to_string()]
    }

    /// The digest of a true receipt.
    pub fn receipt(&self, bytes: &[u8]) -> Result<String, String> {
        Ok(self.0.receipt(bytes).map_err(code)?.digest.to_string())
    }

    /// The number of records of each proven lane.
    #[wasm_bindgen(js_name = laneProof)]
    pub fn lane_proof(&self, bytes: &[u8]) -> Result<Vec<u32>, String> {
        let proof = self.0.lane_proof(bytes).map_err(code)?;
        proof.lanes.keys().map(|lane| proof.count(*lane).map_err(code)).collect()
    }

    /// The limits of an anchor's check.
    pub fn anchor(&self, manifest: &[u8], receipt: &[u8]) -> Result<String, String> {
        Ok(names(&self.0.anchor(manifest, receipt).map_err(code)?.unproven))
    }

    /// The limits of a whole snapshot's check.
    pub fn snapshot(&self, manifest: &[u8], receipt: &[u8], content: &[u8], signer: &[u8]) -> Result<String, String> {
        let signer = Bytes32::from_bytes(signer).map_err(|error| error.to_string())?;
        Ok(names(&self.0.snapshot(manifest, receipt, content, signer).map_err(code)?.unproven))
    }
}

fn names(unproven: &[Unproven]) -> String {
    format!("{unproven:?}")
}
