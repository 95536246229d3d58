//! The accounts of the Stream Key Manager: their X25519 keys and their balances.

use std::collections::BTreeMap;

use remuda_provider::feeds::call::{require, Account, Call, Outcome, Refusal};
use remuda_watchtower::cbor::{map, Map, Value};
use remuda_wire::Bytes32;

const MAX_ACCOUNT_KEYS_PER_ACCOUNT: usize = 8;
/// Every account starts with this much CBY wei.
const INITIAL_BALANCE: u64 = 1_000_000;

#[derive(Debug, Default)]
pub(super) struct KeyManager {
    keys: BTreeMap<Account, Vec<AccountKey>>,
    balances: BTreeMap<Account, u64>,
}

#[derive(Debug)]
struct AccountKey {
    id: u64,
    public_key: Bytes32,
    registered_at: u64,
    is_active: bool,
}

impl AccountKey {
    fn to_map(&self, account: &Account) -> Map {
        map([
            ("account", account.as_slice().into()),
            ("account_key_id", self.id.into()),
            ("scheme", "X25519".into()),
            ("public_key", self.public_key.0.as_slice().into()),
            ("status", if self.is_active { "ACTIVE" } else { "REVOKED" }.into()),
            ("registered_at", self.registered_at.into()),
        ])
    }
}

impl KeyManager {
    pub fn register_account_key(&mut self, call: &mut Call) -> Outcome {
        let account = call.args.fixed("account")?;
        require(account == call.sender, "UNAUTHORIZED")?;
        let public_key = call.args.one_of("scheme", &["X25519"]).and(call.args.fixed("public_key"));
        let public_key = Bytes32(public_key.map_err(|_| Refusal::new("INVALID_ACCOUNT_KEY"))?);
        let keys = self.keys.entry(account).or_default();
        let active = keys.iter().filter(|key| key.is_active).count();
        require(active < MAX_ACCOUNT_KEYS_PER_ACCOUNT, "ACCOUNT_KEY_LIMIT_REACHED")?;
        let id = keys.last().map_or(1, |key| key.id + 1);
        let key = AccountKey { id, public_key, registered_at: call.block, is_active: true };
        let registration = key.to_map(&account);
        keys.push(key);
        let event = map([
            ("account", account.as_slice().into()),
            ("account_key_id", id.into()),
            ("scheme", "X25519".into()),
            ("block_height", call.block.into()),
        ]);
        call.emit("AccountKeyRegistered", event);
        Ok(registration)
    }

    pub fn revoke_account_key(&mut self, call: &mut Call) -> Outcome {
        let (account, id) = (call.args.fixed("account")?, call.args.u64("account_key_id")?);
        require(account == call.sender, "UNAUTHORIZED")?;
        self.active_key(&account, id)?;
        for key in self.keys.entry(account).or_default().iter_mut().filter(|key| key.id == id) {
            key.is_active = false;
        }
        let event = map([
            ("account", account.as_slice().into()),
            ("account_key_id", id.into()),
            ("block_height", call.block.into()),
        ]);
        call.emit("AccountKeyRevoked", event);
        Ok(Map::default())
    }

    pub fn active_key(&self, account: &Account, id: u64) -> Outcome<Bytes32> {
        let key = self.keys_of(account).find(|key| key.id == id).ok_or_else(|| Refusal::new("INVALID_ACCOUNT_KEY"))?;
        require(key.is_active, "KEY_REVOKED").map(|()| key.public_key)
    }

    /// `get_account_keys`.
    pub fn account_keys(&self, account: &Account) -> Map {
        map([("keys", Value::Array(self.keys_of(account).map(|key| key.to_map(account).into()).collect()))])
    }

    fn keys_of(&self, account: &Account) -> impl Iterator<Item = &AccountKey> {
        self.keys.get(account).into_iter().flatten()
    }

    pub fn balance(&self, account: &Account) -> u64 {
        self.balances.get(account).copied().unwrap_or(INITIAL_BALANCE)
    }

    /// Makes all the payments, or none.
    pub fn pay(&mut self, payer: Account, payments: [(Account, u64); 2]) -> Outcome<()> {
        let rest = payments.iter().try_fold(self.balance(&payer), |rest, (_, amount)| rest.checked_sub(*amount));
        self.balances.insert(payer, rest.ok_or_else(|| Refusal::new("INSUFFICIENT_CBY_BALANCE"))?);
        for (payee, amount) in payments {
            self.balances.insert(payee, self.balance(&payee).saturating_add(amount));
        }
        Ok(())
    }
}
