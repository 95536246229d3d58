use ed25519_dalek::SigningKey;
use remuda_broker::batches;
use remuda_broker::documents::hiding::Sight;
use remuda_broker::documents::{files, heads, history, Denied};
use remuda_broker::grant::AdmittedGrant;
use remuda_broker::signer::sign;
use remuda_wire::archive::SnapshotFile;
use remuda_wire::grant::Verb;
use remuda_wire::preimage::keccak256;
use remuda_wire::snapshot::{SnapshotCoverage, SnapshotManifest, SnapshotScope};
use remuda_wire::{Bytes, Bytes32, Canonical, Signature, Signed, VersionOne};
use tokio::time::{sleep, Duration};

use crate::world::{record, World};

/// A writer of one document.
pub struct Author<'a> {
    world: &'a World,
    id: Bytes32,
    lane: Bytes32,
    key: SigningKey,
    pub admitted: AdmittedGrant,
}

impl<'a> Author<'a> {
    pub fn new(world: &'a World, id: Bytes32, lane: Bytes32, seed: u8) -> Self {
        let (key, exchange) = (SigningKey::from_bytes(&[seed; 32]), world.exchange(id));
        let admitted = world.admit(id, seed, &[Verb::Append]);
        let query = format!(r#"{{"lanes":[],"documents":["{lane}"]}}"#);
        assert!(heads::read(&exchange.broker, &admitted, query.as_bytes(), |_| Ok(None)).is_ok());
        Self { world, id, lane, key, admitted }
    }

    /// Appends a record, and publishes a snapshot of `bytes` that covers it.
    pub async fn publish(&self, bytes: usize) -> Result<(), Denied> {
        let exchange = self.world.exchange(self.id);
        exchange.write(record(&self.id, &self.lane, self.world.clock.now_ms())).await.unwrap();
        sleep(Duration::from_millis(150)).await;
        let head = exchange.broker.head().borrow().clone();
        let (epoch, last) = (head.epoch, head.next_sequence - 1);
        let receipt = batches::checkpoint_covering(&*exchange.env.store, epoch, last).unwrap().unwrap();
        let content = vec![7; bytes];
        let mut manifest = SnapshotManifest {
            context: receipt.context,
            stream_id: self.id,
            scope: SnapshotScope::Lane(self.lane),
            snapshot_hash: keccak256(&content),
            cbfs_reference: Bytes::new(vec![0]).unwrap(),
            covered_through: SnapshotCoverage::CheckpointReceiptDigest(receipt.digest()),
            encryption_generation: 0,
            provider_anchor: receipt.digest(),
            application_signature: Signature::ZERO,
        };
        manifest.application_signature = sign(&self.key, &manifest);
        let file = SnapshotFile {
            version: VersionOne,
            receipt,
            grant: self.admitted.grant.clone(),
            content: Bytes::new(content).unwrap(),
            manifest,
        };
        files::put(&exchange.env, &self.admitted, self.lane, &file.to_bytes())
    }

    /// The numbers of the stored snapshots, and how many batches can be read.
    pub fn stored(&self) -> (Vec<u64>, usize) {
        let exchange = self.world.exchange(self.id);
        let versions = files::versions(&exchange.env, self.lane).unwrap();
        let numbers =
            versions["versions"].as_array().unwrap().iter().map(|version| version["number"].as_u64().unwrap());
        (
            numbers.collect(),
            history::page(&exchange.broker, Sight::of(&self.admitted.grant), self.lane, None).unwrap().batches.len(),
        )
    }
}
