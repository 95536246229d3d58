//! Opening the root store, and the marks that stop two providers from serving one history.

use anyhow::{bail, ensure, Context, Result};
use remuda_broker::table::Cell;
use remuda_store::{Catalog, Store};
use remuda_wire::Bytes32;

use crate::identity::{public_key, Identity, SEED};

/// Set in the root of a provider that has an operator token.
const HOSTED: Cell<bool> = Cell::new("hosted");
/// The public key of the provider that a shared root belongs to.
const PROVIDER_KEY: Cell<Bytes32> = Cell::new("provider-key");
/// A random id in the roots of both sides, while a data folder is imported. Serving the folder removes its copy.
pub(crate) const IMPORT: Cell<Bytes32> = Cell::new("import");
/// Set in a data folder whose import is complete.
pub(crate) const MOVED: Cell<bool> = Cell::new("moved");

/// Opens the root of a data folder. A new root gets a new key, so it is created only where no stream exists.
pub(crate) fn open_own(catalog: &dyn Catalog) -> Result<Store> {
    const LOST: &str =
        "The root database, provider.redb, holds the key of the existing streams. Restore it from a backup";
    let is_new = catalog.names()?.is_empty();
    let root = match catalog.open("") {
        Ok(Some(engine)) => Store::new(engine),
        Ok(None) if is_new => Store::new(catalog.create("")?),
        Ok(None) => bail!("{LOST}: it is missing or empty"),
        Err(error @ remuda_store::Error::Damaged(_)) => return Err(error).context(LOST),
        Err(error) => return Err(error).context("cannot open the data folder"),
    };
    ensure!(is_new || SEED.get(&root)?.is_some(), "{LOST}: it has no key");
    Ok(root)
}

/// Records that a data folder is served, or refuses that.
pub(super) fn claim_own(root: &Store, has_token: bool) -> Result<()> {
    root.write(|transaction| {
        ensure!(
            MOVED.get(transaction)?.is_none(),
            "This data folder was imported into PostgreSQL, and serving it would fork its streams. Use --database."
        );
        if has_token {
            HOSTED.put(transaction, &true);
        }
        ensure!(
            has_token || HOSTED.get(transaction)?.is_none(),
            "This data folder belongs to `host`, and demo mode would open it to anyone. Use another --data."
        );
        if IMPORT.get(transaction)?.is_some() {
            IMPORT.delete(transaction);
        }
        Ok(())
    })
}

/// Opens a root that nodes share. The first node's key is the only one that it accepts.
pub(crate) fn open_shared(catalog: &dyn Catalog, identity: &Identity) -> Result<Store> {
    let root = Store::new(catalog.open_or_create("")?);
    let key = public_key(&identity.key).0;
    root.write(|transaction| {
        match PROVIDER_KEY.get(transaction)? {
            Some(stored) => ensure!(
                stored == key,
                "The database belongs to the provider with the public key {stored}, and this node has {key}. \
                 Give every node the same key."
            ),
            None => {
                PROVIDER_KEY.put(transaction, &key);
                HOSTED.put(transaction, &true);
            }
        }
        Ok(())
    })?;
    Ok(root)
}
