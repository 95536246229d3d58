//! The owner's encrypted copies of author certificates. The provider cannot read them. `spec/AUTHORS.md` describes them.

use std::collections::BTreeMap;

use anyhow::Result;
use remuda_broker::table::{Raw, Table};
use remuda_store::Store;
use serde::{Deserialize, Serialize};

const CERTIFICATES: Table<String, Raw> = Table::new("certificates");
const ID_DIGITS: usize = 32;
/// A copy lists every lane that its device could ever write, in 134 digits each.
pub(super) const MAX_BODY_BYTES: usize = 7 << 20;

/// The copies to store and to read, by id.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Request {
    put: BTreeMap<String, String>,
    get: Vec<String>,
}

/// The requested copies that exist, by id.
#[derive(Default, Serialize)]
pub(super) struct Answer {
    #[serde(flatten)]
    copies: BTreeMap<String, String>,
    /// The ids that were not read, because the answer had reached [`MAX_BODY_BYTES`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unread: Vec<String>,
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

    pub fn apply(self, store: &Store) -> Result<Answer> {
        if !self.put.is_empty() {
            store.write(|transaction| {
                for (id, copy) in &self.put {
                    CERTIFICATES.put(transaction, id.clone(), &Raw(copy.clone().into_bytes()));
                }
                anyhow::Ok(())
            })?;
        }
        let (mut answer, mut bytes) = (Answer::default(), 0);
        for id in self.get {
            if bytes >= MAX_BODY_BYTES {
                answer.unread.push(id);
            } else if let Some(Raw(copy)) = CERTIFICATES.get(store, id.clone())? {
                bytes += copy.len();
                answer.copies.insert(id, String::from_utf8(copy)?);
            }
        }
        Ok(answer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_answer_names_the_copies_that_it_lacks() {
        let (store, ids) = (Store::in_memory(), ["a", "b", "c"].map(|digit| digit.repeat(ID_DIGITS)));
        let put = ids.iter().map(|id| (id.clone(), "0".repeat(MAX_BODY_BYTES / 2))).collect();
        let answer = Request { put, get: ids.to_vec() }.apply(&store).unwrap();
        assert_eq!((answer.copies.len(), answer.unread), (2, vec![ids[2].clone()]));
    }
}
