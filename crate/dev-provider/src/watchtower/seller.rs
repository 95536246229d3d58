//! The publisher of the demo's paid feed. It uses the same transactions as any other publisher.

use std::collections::BTreeMap;

use remuda_provider::feeds::call::Account;
use remuda_watchtower::cbor::{map, Value};
use remuda_watchtower::publisher::Draft;
use remuda_watchtower::StreamId;
use remuda_wire::preimage::keccak256;

use super::author::Author;
use super::chain::{paid, Chain};

const OWNER: Account = [0xde; 20];
/// How many epochs are on sale, the current one included.
const EPOCHS_ON_SALE: u64 = 3;

/// The id differs between data folders, because a browser stores a feed's keys and position under it.
pub(super) fn stream_name(chain: &Chain) -> String {
    format!("paid-{}", &keccak256(&chain.seed.0).to_string()[..12])
}

/// Creates the feed, wraps the keys that are on sale, and publishes `text`. Without one, an empty epoch gets a greeting.
pub(super) fn sell(chain: &mut Chain, name: &str, text: Option<String>) -> anyhow::Result<()> {
    let (mut author, first_key) = Author::new(chain.seed, StreamId::Text(name.into()))?;
    if chain.stream(name).is_err() {
        let config = map([
            ("fee_per_key_epoch_cby", 40.into()),
            ("protocol_fee_bps", 250.into()),
            ("publisher_treasury", OWNER.as_slice().into()),
            ("content_cipher", "XCHACHA20_POLY1305".into()),
        ]);
        let args = map([
            ("stream_id", name.into()),
            ("initial_publisher_key", first_key.pubkey.0.as_slice().into()),
            ("access_mode", "SUBSCRIBER_PAID".into()),
            ("paid_stream_config", config.into()),
        ]);
        chain.submit(name, "init", OWNER, &args.to_bytes())?;
    }
    let current = paid(chain.stream(name)?)?.key_epoch(chain.block());
    wrap_ahead(chain, name, &author, current)?;

    let is_empty = chain.last_message(name)?.is_none_or(|message| message.key_epoch != Some(current));
    let Some(text) = text.or_else(|| is_empty.then(|| format!("For the buyers of epoch {current}"))) else {
        return Ok(());
    };
    author.resume(chain.stream(name)?.feed.head_sequence())?;
    let draft = Draft {
        timestamp_unix_ms: chain.clock.now_ms(),
        kind: "note".into(),
        content_type: Some("text/plain".into()),
        tags: BTreeMap::new(),
        payload: text.into(),
    };
    chain.submit(name, "publish", OWNER, &author.write(draft, Some(current))?.to_value().to_bytes())?;
    Ok(())
}

fn wrap_ahead(chain: &mut Chain, name: &str, author: &Author, current: u64) -> anyhow::Result<()> {
    let (stream, committee) = (paid(chain.stream(name)?)?, chain.committee());
    let mut entries = Vec::new();
    for epoch in (current..current + EPOCHS_ON_SALE).filter(|epoch| !stream.is_wrapped_for(*epoch, committee)) {
        let identity = stream.next_identity(epoch);
        let key = author.content_key(epoch);
        let wrapped = committee.wrap(&identity.to_bytes(), &committee.base_aad(&identity), key.expose())?;
        entries.push(map([("key_epoch", epoch.into()), ("wrapped_dek", wrapped.into())]).into());
    }
    if !entries.is_empty() {
        let args = map([("entries", Value::Array(entries)), ("committee_epoch", committee.epoch().into())]);
        chain.submit(name, "register_content_keys", OWNER, &args.to_bytes())?;
    }
    Ok(())
}
