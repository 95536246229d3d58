//! The owner's encrypted copies of author certificates. The provider cannot read them. `spec/AUTHORS.md` describes them.

use std::collections::BTreeMap;

use anyhow::Result;
use remuda_broker::table::{Raw, Table};
use remuda_store::Store;
use serde::Deserialize;

const CERTIFICATES: Table<String, Raw> = Table::new("certificates");
const ID_DIGITS: usize = 32;

/// The copies to store and to read, by id.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Request {
    put: BTreeMap<String, String>,
    get: Vec<String>,
}

impl Request {
    pub fn parse(body: &[u8]) -> Result<Self, String> {
        let request: Self = serde_json::from_slice(body)
            .map_err(|error| format!("Send JSON such as {{ \"put\": {{ ID: TEXT }}, \"get\": [ID] }}: {error}"))?;
        if request.put.keys().chain(&request.get).any(|id| id.len() != ID_DIGITS) {
            return Err(format!("A certificate's id has {ID_DIGITS} hexadecimal digits."));
        }
        Ok(request)
    }

    /// Returns the requested copies that exist.
    pub fn apply(self, store: &Store) -> Result<BTreeMap<String, String>> {
        if !self.put.is_empty() {
            store.write(|transaction| {
                for (id, copy) in &self.put {
                    CERTIFICATES.put(transaction, id.clone(), &Raw(copy.clone().into_bytes()));
                }
                anyhow::Ok(())
            })?;
        }
        let mut found = BTreeMap::new();
        for id in self.get {
            if let Some(Raw(copy)) = CERTIFICATES.get(store, id.clone())? {
                found.insert(id, String::from_utf8(copy)?);
            }
        }
        Ok(found)
    }
}
