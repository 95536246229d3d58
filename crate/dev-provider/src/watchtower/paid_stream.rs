//! The Stream Key Manager's records of one paid stream: wrapped content keys, access windows and seal requests.

use std::collections::BTreeMap;

use ark_bls12_381::G2Affine;
use remuda_provider::feeds::call::{limit, nullable, require, Account, Args, Call, Outcome, Refusal};
use remuda_provider::identity::CHAIN_ID;
use remuda_watchtower::cbor::{map, Map, Value};
use remuda_watchtower::mirror::ContentKeyIdentity;
use remuda_watchtower::recovery::{point, EPHEMERAL_U_BYTES, NONCE_BYTES, WRAPPED_DEK_VERSION};
use remuda_watchtower::StreamId;
use remuda_wire::preimage::keccak256;

use super::committee::{Committee, SealRequest};
use super::key_manager::KeyManager;

const MAX_EPOCHS_PER_ACQUIRE: u64 = 256;
const MAX_PROTOCOL_FEE_BPS: u64 = 5_000;
const DEFAULT_KEY_EPOCH_BLOCKS: u64 = 600;
const CONTENT_CIPHER: &str = "XCHACHA20_POLY1305";
const SYSTEM_TREASURY: Account = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 8];

#[derive(Debug)]
pub(super) struct PaidStream {
    id: StreamId,
    fee_per_key_epoch: u64,
    protocol_fee_bps: u64,
    treasury: Account,
    key_epoch_blocks: u64,
    min_purchase_epochs: u64,
    /// Every generation of each epoch, oldest first.
    wrapped: BTreeMap<u64, Vec<WrappedKey>>,
    active_until: BTreeMap<Account, u64>,
    /// By beneficiary, account key and epoch.
    requests: BTreeMap<(Account, u64, u64), SealRequest>,
}

#[derive(Debug)]
struct WrappedKey {
    generation: u64,
    committee_epoch: u64,
    block: u64,
    wrapped_dek: Map,
}

fn mismatch(epoch: u64, found: u64, current: u64) -> Refusal {
    Refusal::new("COMMITTEE_EPOCH_MISMATCH").with("epoch", epoch).with("found", found).with("current", current)
}

impl PaidStream {
    pub fn new(id: StreamId, config: &Args) -> Outcome<Self> {
        config.one_of("content_cipher", &[CONTENT_CIPHER])?;
        let bps = |value: &Value| value.as_u64().filter(|bps| *bps <= MAX_PROTOCOL_FEE_BPS);
        Ok(Self {
            id,
            fee_per_key_epoch: config.positive("fee_per_key_epoch_cby")?,
            protocol_fee_bps: config.get("protocol_fee_bps", bps)?,
            treasury: config.fixed("publisher_treasury")?,
            key_epoch_blocks: config.optional("key_epoch_blocks", Args::positive)?.unwrap_or(DEFAULT_KEY_EPOCH_BLOCKS),
            min_purchase_epochs: config.optional("min_purchase_epochs", Args::positive)?.unwrap_or(1),
            wrapped: BTreeMap::new(),
            active_until: BTreeMap::new(),
            requests: BTreeMap::new(),
        })
    }

    /// `PaidStreamConfig`.
    pub fn config(&self) -> Map {
        map([
            ("fee_per_key_epoch_cby", self.fee_per_key_epoch.into()),
            ("protocol_fee_bps", self.protocol_fee_bps.into()),
            ("publisher_treasury", self.treasury.as_slice().into()),
            ("key_epoch_blocks", self.key_epoch_blocks.into()),
            ("content_cipher", CONTENT_CIPHER.into()),
            ("min_purchase_epochs", self.min_purchase_epochs.into()),
        ])
    }

    pub const fn key_epoch(&self, block: u64) -> u64 {
        block / self.key_epoch_blocks
    }

    fn identity(&self, key_epoch: u64, generation: u64) -> ContentKeyIdentity {
        ContentKeyIdentity { chain_id: CHAIN_ID, stream_id: self.id.clone(), key_epoch, generation }
    }

    fn latest(&self, key_epoch: u64) -> Option<&WrappedKey> {
        self.wrapped.get(&key_epoch)?.last()
    }

    /// The identity of an epoch's next wrapping.
    pub fn next_identity(&self, key_epoch: u64) -> ContentKeyIdentity {
        self.identity(key_epoch, self.latest(key_epoch).map_or(1, |key| key.generation + 1))
    }

    pub fn is_wrapped_for(&self, key_epoch: u64, committee: &Committee) -> bool {
        self.latest(key_epoch).is_some_and(|key| key.committee_epoch == committee.epoch())
    }

    pub fn register_content_keys(&mut self, call: &mut Call, committee: &Committee) -> Outcome {
        if call.args.optional("committee_override_hash", Args::fixed::<32>)?.is_some() {
            return Err(Refusal::argument("committee_override_hash"));
        }
        let committee_epoch = call.args.u64("committee_epoch")?;
        let mut keys = BTreeMap::new();
        for entry in call.args.get("entries", |entries| entries.clone().into_array())? {
            let entry = Args(entry.into_map().ok_or_else(|| Refusal::argument("entries"))?);
            let (epoch, wrapped) = (entry.u64("key_epoch")?, entry.nested("wrapped_dek")?);
            if committee_epoch != committee.epoch() {
                return Err(mismatch(epoch, committee_epoch, committee.epoch()));
            }
            let identity = self.next_identity(epoch);
            let ephemeral = check_shape(&wrapped)?;
            if wrapped.get("aad", Value::as_bytes)? != [committee.base_aad(&identity).as_slice(), &ephemeral].concat() {
                return Err(Refusal::new("INVALID_WRAPPED_DEK_AAD").with("epoch", epoch));
            }
            let generation = identity.generation;
            keys.insert(epoch, WrappedKey { generation, committee_epoch, block: call.block, wrapped_dek: wrapped.0 });
        }
        for (epoch, key) in keys {
            call.emit("WrappedContentKeyRegistered", self.describe(epoch, &key));
            self.wrapped.entry(epoch).or_default().push(key);
        }
        Ok(Map::default())
    }

    fn describe(&self, key_epoch: u64, key: &WrappedKey) -> Map {
        map([
            ("stream_id", self.id.to_value()),
            ("key_epoch", key_epoch.into()),
            ("generation", key.generation.into()),
            ("committee_epoch", key.committee_epoch.into()),
            ("wrap_block_height", key.block.into()),
            ("committee_override_hash", Value::Null),
        ])
    }

    /// `WrappedContentKey`.
    fn row(&self, key_epoch: u64, key: &WrappedKey) -> Value {
        let mut row = self.describe(key_epoch, key);
        row.insert("wrapped_dek".into(), key.wrapped_dek.clone().into());
        row.into()
    }

    /// `get_content_keys`: the wrapped keys of `limit` consecutive epochs.
    pub fn content_keys(&self, args: &Args) -> Outcome {
        let (from, count) = (args.u64("from_key_epoch")?, args.u64("limit")?);
        limit(count)?;
        let keys =
            (from..=from.saturating_add(count - 1)).filter_map(|epoch| Some(self.row(epoch, self.latest(epoch)?)));
        Ok(map([("keys", Value::Array(keys.collect()))]))
    }

    /// `get_access`.
    pub fn access(&self, account: &Account) -> Map {
        map([("active_until_key_epoch", nullable(self.active_until.get(account).copied()))])
    }

    /// `get_seal_request`.
    pub fn seal_request(&self, args: &Args, block: u64, committee: &Committee) -> Outcome {
        let request = self.requests.get(&(args.fixed("account")?, args.u64("account_key_id")?, args.u64("key_epoch")?));
        let answer = request.map(|request| {
            let ContentKeyIdentity { key_epoch, generation, .. } = request.identity;
            let key = self.wrapped.get(&key_epoch).into_iter().flatten().find(|key| key.generation == generation);
            let mut answer = committee.deliver(request, block);
            answer.insert("wrapped_key".into(), nullable(key.map(|key| self.row(key_epoch, key))));
            answer
        });
        Ok(map([("request", nullable(answer))]))
    }

    pub fn requests_mut(&mut self) -> impl Iterator<Item = &mut SealRequest> {
        self.requests.values_mut()
    }

    pub fn acquire_epoch_access(
        &mut self,
        call: &mut Call,
        manager: &mut KeyManager,
        committee: &Committee,
    ) -> Outcome {
        let args = &call.args;
        let (beneficiary, payer): (Account, Account) =
            (args.fixed("beneficiary_account")?, args.fixed("payer_account")?);
        let (target, key_id) = (args.u64("target_key_epoch")?, args.u64("account_key_id")?);
        require(payer == call.sender, "UNAUTHORIZED")?;
        let recipient = manager.active_key(&beneficiary, key_id)?;
        let current = self.key_epoch(call.block);
        let ahead = target.checked_sub(current).ok_or_else(|| Refusal::new("INVALID_TARGET_KEY_EPOCH"))?;
        if ahead >= MAX_EPOCHS_PER_ACQUIRE {
            let refusal = Refusal::new("ACQUIRE_RANGE_TOO_LARGE").with("requested", ahead.saturating_add(1));
            return Err(refusal.with("max", MAX_EPOCHS_PER_ACQUIRE));
        }
        let needed =
            self.to_deliver((current..=target).map(|epoch| (beneficiary, key_id, epoch)), call.block, committee)?;

        let paid_until = self.active_until.get(&beneficiary).copied();
        let from = paid_until.map_or(current, |epoch| epoch + 1);
        let charged = (target + 1).saturating_sub(from);
        require(charged == 0 || charged >= self.min_purchase_epochs, "MIN_PURCHASE_NOT_MET")?;
        let (amount, fee) = self.price(charged).ok_or_else(|| Refusal::new("INSUFFICIENT_CBY_BALANCE"))?;
        manager.pay(payer, [(self.treasury, amount), (SYSTEM_TREASURY, fee)])?;
        let active_until = target.max(paid_until.unwrap_or(0));
        self.active_until.insert(beneficiary, active_until);

        let parties = map([("stream_id", self.id.to_value()), ("beneficiary_account", beneficiary.as_slice().into())]);
        let with_parties = |fields: Map| Map::new(parties.entries().iter().cloned().chain(fields.into_entries()));
        let mut receipt = with_parties(map([
            ("payer_account", payer.as_slice().into()),
            ("from_key_epoch", from.into()),
            ("to_key_epoch", target.into()),
            ("epochs_charged", charged.into()),
            ("publisher_amount_cby", amount.into()),
            ("protocol_fee_cby", fee.into()),
            ("total_amount_cby", (amount + fee).into()),
        ]));
        if charged > 0 {
            call.emit("EpochAccessPurchased", receipt.clone());
        } else {
            let window = map([("target_key_epoch", target.into()), ("active_until_key_epoch", active_until.into())]);
            call.emit("EpochAccessIdempotent", with_parties(window));
        }

        let describe = |request: &SealRequest| {
            with_parties(map([
                ("seal_request_id", request.id.0.as_slice().into()),
                ("account_key_id", key_id.into()),
                ("key_epoch", request.identity.key_epoch.into()),
                ("generation", request.identity.generation.into()),
            ]))
        };
        let mut minted = Vec::new();
        for identity in needed {
            let (epoch, generation) = (identity.key_epoch, identity.generation);
            let unique = [&identity.to_bytes()[..], &beneficiary, &key_id.to_be_bytes(), &call.block.to_be_bytes()];
            let id = keccak256(&unique.concat());
            let request = committee.request(id, identity, recipient, call.block);
            let emitted = describe(&request);
            let replaced = self.requests.insert((beneficiary, key_id, epoch), request);
            if let Some(expired) = replaced.filter(|old| old.is_expired(call.block)) {
                let mut event = describe(&expired);
                event.insert("expired_at_block".into(), expired.expires_at().into());
                call.emit("SealRequestExpired", event);
            }
            call.emit("SealRequestEmitted", emitted);
            let id = id.0.as_slice().into();
            minted.push(
                map([("epoch", epoch.into()), ("seal_request_id", id), ("generation", generation.into())]).into(),
            );
        }
        receipt.insert("seal_requests_minted".into(), Value::Array(minted));
        Ok(receipt)
    }

    /// Steps 6 and 7: the identities that need a new request. Each must be wrapped for the current committee.
    fn to_deliver(
        &self,
        requests: impl Iterator<Item = (Account, u64, u64)>,
        block: u64,
        committee: &Committee,
    ) -> Outcome<Vec<ContentKeyIdentity>> {
        let (mut needed, mut missing, mut stale) = (Vec::new(), Vec::new(), None);
        for name @ (_, _, epoch) in requests {
            let Some(key) = self.latest(epoch) else {
                missing.push(epoch.into());
                continue;
            };
            let is_usable = |it: &SealRequest| !it.is_expired(block) && it.identity.generation == key.generation;
            if self.requests.get(&name).is_some_and(is_usable) {
                continue;
            }
            if key.committee_epoch != committee.epoch() {
                stale.get_or_insert_with(|| mismatch(epoch, key.committee_epoch, committee.epoch()));
            }
            needed.push(self.identity(epoch, key.generation));
        }
        if !missing.is_empty() {
            return Err(Refusal::new("EPOCHS_NOT_WRAPPED").with("missing_epochs", Value::Array(missing)));
        }
        stale.map_or(Ok(needed), Err)
    }

    /// The publisher's amount and the protocol fee. `None` if no balance could cover them.
    fn price(&self, epochs: u64) -> Option<(u64, u64)> {
        let amount = epochs.checked_mul(self.fee_per_key_epoch)?;
        Some((amount, u64::try_from(u128::from(amount) * u128::from(self.protocol_fee_bps) / 10_000).ok()?))
    }
}

/// Checks a `WrappedDek`, and returns its `ephemeral_u`.
fn check_shape(wrapped: &Args) -> Outcome<[u8; EPHEMERAL_U_BYTES]> {
    wrapped.get("version", |version| version.as_u64().filter(|version| *version == u64::from(WRAPPED_DEK_VERSION)))?;
    wrapped.get("ciphertext", |bytes| bytes.as_bytes().filter(|bytes| !bytes.is_empty()))?;
    wrapped.fixed::<NONCE_BYTES>("nonce")?;
    let ephemeral = wrapped.fixed("ephemeral_u")?;
    point::<G2Affine>(&ephemeral).map(|_| ephemeral).map_err(|_| Refusal::argument("ephemeral_u"))
}
