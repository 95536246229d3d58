//! Publishing a key batch (§9.3): composed and sealed here, signed by whoever holds the rotation key, sent until it is durable.

use std::cell::{Cell, RefCell};

use futures_channel::oneshot;
use remuda_client::member_keys::{KeyBatchDraft, MemberKeys, UploadStep};
use remuda_client::{CommandId, CommandOutcome, Connection, Failure};
use remuda_verify::key_batch::KeyBatchPosition;
use remuda_verify::secret::SecretBytes;
use remuda_web::clock::{now_ms, random_bytes, sleep_until};
use remuda_web::driver::{Command, Commands};
use remuda_wire::key::HpkePublicKey;
use remuda_wire::key_batch::KeyBatchReceipt;
use remuda_wire::{Bytes32, Remedy};
use vecmap::VecMap;

use crate::config::Signer;

/// The digest of the last batch, and the earlier recipients of the generation.
pub type KeyTail = (Bytes32, Vec<HpkePublicKey>);

/// A data key to distribute to members (§9.3).
pub struct KeyBatch {
    /// The active generation to add members, or the next one to replace them.
    pub generation: u64,
    /// The members' public keys.
    pub recipients: Vec<HpkePublicKey>,
    /// The data key of the generation.
    pub data_key: SecretBytes,
    /// The stream's rotation key.
    pub sign: Signer,
}

/// How long an upload waits after an answer that asks for the same again.
const PAUSE_MS: u64 = 500;
/// How often an upload looks whether the session has opened.
const SESSION_POLL_MS: u64 = 20;
/// How many times a durable upload looks whether the client has read its batch: five seconds.
const READ_BACK_POLLS: u32 = 250;

/// The requests of uploads that are not settled.
#[derive(Default)]
pub struct Uploads {
    pending: RefCell<VecMap<CommandId, oneshot::Sender<CommandOutcome>>>,
    next: Cell<u64>,
    is_open: Cell<bool>,
    is_closed: Cell<bool>,
}

impl Uploads {
    /// How the engine of the key stream stands to its provider now.
    pub fn connected(&self, connection: &Connection) {
        self.is_open.set(matches!(connection, Connection::Open { .. }));
        self.is_closed.set(matches!(connection, Connection::Closed));
    }

    /// A request was settled.
    pub fn settled(&self, id: CommandId, outcome: CommandOutcome) {
        if let Some(asker) = self.pending.borrow_mut().remove(&id) {
            // Whoever asked may be gone.
            drop(asker.send(outcome));
        }
    }

    async fn ask(&self, commands: &Commands, request: remuda_wire::request::RequestBody) -> CommandOutcome {
        let id = CommandId(self.next.get());
        self.next.set(id.0 + 1);
        let (asker, settled) = oneshot::channel();
        self.pending.borrow_mut().insert(id, asker);
        commands.send(Command::Request(id, Box::new(request)));
        settled.await.unwrap_or(CommandOutcome::Unknown)
    }

    /// Publishes a batch and returns its receipt.
    ///
    /// # Errors
    /// `misuse/argument`, `encryption/membership-unknown`, those of [`KeyBatchDraft`], what the provider refused it with, and
    /// `command/outcome-unknown` when the client was closed meanwhile.
    pub async fn publish(
        &self,
        keys: &RefCell<MemberKeys>,
        commands: &Commands,
        KeyBatch { generation, recipients, data_key, sign }: KeyBatch,
        after: Option<KeyTail>,
    ) -> Result<KeyBatchReceipt, Failure> {
        let draft =
            compose(&position(&keys.borrow(), generation, after.as_ref())?, generation, &recipients, &data_key)?;
        let refused = || Failure::argument("`rotationKey` did not sign. Pass an Ed25519 private key.");
        let signature = sign.call(draft.digest()).await.ok_or_else(refused)?;
        let (digest, mut polls) = (draft.digest(), 0);
        let mut upload = {
            let keys = keys.borrow();
            let position = position(&keys, generation, after.as_ref())?;
            draft.sign(signature, &position)?
        };
        let receipt = loop {
            if self.is_closed.get() {
                return Err(Failure::outcome_unknown());
            }
            if self.is_open.get() {
                let outcome = self.ask(commands, upload.request()).await;
                let is_accepted = matches!(outcome, CommandOutcome::Accepted(_));
                match upload.handle(&outcome) {
                    UploadStep::Send if is_accepted => continue,
                    UploadStep::Send => {}
                    UploadStep::Durable(receipt) => break KeyBatchReceipt::clone(&receipt),
                    UploadStep::Failed(failure) => return Err(failure),
                }
            }
            sleep_until(now_ms().saturating_add(if self.is_open.get() { PAUSE_MS } else { SESSION_POLL_MS })).await;
        };
        // The next batch continues the last one that this client has read from the key stream.
        let is_unread = || keys.borrow().position(generation).is_some_and(|read| read.batch_tail != Some(digest));
        while after.is_none() && polls < READ_BACK_POLLS && self.is_open.get() && is_unread() {
            polls += 1;
            sleep_until(now_ms().saturating_add(SESSION_POLL_MS)).await;
        }
        Ok(receipt)
    }
}

fn position<'a>(
    keys: &'a MemberKeys,
    generation: u64,
    after: Option<&'a KeyTail>,
) -> Result<KeyBatchPosition<'a>, Failure> {
    let read = keys.position(generation).ok_or_else(membership_unknown)?;
    Ok(match after {
        Some((digest, members)) => KeyBatchPosition { batch_tail: Some(*digest), members, ..read },
        None => read,
    })
}

fn compose(
    position: &KeyBatchPosition<'_>,
    generation: u64,
    recipients: &[HpkePublicKey],
    data_key: &SecretBytes,
) -> Result<KeyBatchDraft, Failure> {
    let mut has_randomness = true;
    let fresh = || {
        SecretBytes::filled(|bytes| match random_bytes() {
            Ok(random) => *bytes = random,
            Err(_) => has_randomness = false,
        })
    };
    let draft = KeyBatchDraft::compose(position, generation, recipients, data_key, now_ms(), fresh);
    has_randomness.then_some(draft?).ok_or_else(|| Failure::argument("encryption needs `crypto.getRandomValues`"))
}

fn membership_unknown() -> Failure {
    Failure {
        code: "encryption/membership-unknown".into(),
        remedy: Remedy::Retry,
        rule: "CIP-39 §9.3".into(),
        meaning:
            "This generation's members are not known yet. Try again once connected, or publish the next generation."
                .into(),
    }
}
