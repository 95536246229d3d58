//! `--import`: moves a data folder into PostgreSQL.
//!
//! ```text
//! mark both sides with one id ──▶ copy and compare each store ──▶ retire the folder ──▶ unmark the database
//! ```
//! Nodes refuse a marked database, and a provider refuses a retired folder. So the two never serve one history together.

use std::path::Path;
use std::sync::Arc;

use anyhow::{bail, ensure, Context, Result};
use remuda_broker::signer::random32;
use remuda_broker::table::Table;
use remuda_store::embedded::{stored_file, DataFolder, Directory};
use remuda_store::{Catalog, Engine, Store};
use remuda_wire::Bytes32;
use sha2::{Digest, Sha256};

use super::services::STORED;
use super::{backups, key};
use crate::chain::LocalChain;
use crate::http::bytes32;
use crate::identity::{Identity, SEED};
use crate::registry::on_demand::schedule;
use crate::registry::root::{self, IMPORT, MOVED};
use crate::registry::{Index, Status};

/// The name of each complete store -> the import that copied it
const COPIED: Table<String, Bytes32> = Table::new("imported");

/// Copies what an earlier attempt has not. It writes the folder's key to `key_file`, unless that exists.
pub(super) fn run(path: &Path, key_file: Option<&Path>, database: &dyn Catalog) -> Result<()> {
    ensure!(
        stored_file(&path.join("provider.redb"))?.try_exists()?,
        "{} is not a data folder: it has no provider.redb.",
        path.display()
    );
    backups::mark_if_backup(path)?;
    let folder = DataFolder::new(Directory::new(path));
    let source = Arc::new(root::open_own(&folder)?);
    let seed = SEED.get(&*source)?.context("the data folder has no key")?;
    match (key::read(key_file)?, key_file) {
        (Some(given), _) => {
            ensure!(given == seed, "The key is not the data folder's. Name a new file with --key-file.")
        }
        (None, Some(file)) => key::write(file, &seed)?,
        (None, None) => bail!("Pass --key-file. The folder's key is written there, and every node needs it."),
    }
    let target = Arc::new(root::open_shared(database, &Identity::from_seed(seed))?);
    if IMPORT.get(&*target)?.is_none()
        && !(database.names()?.is_empty() && Index::open(Arc::clone(&target))?.all()?.is_empty())
    {
        ensure!(MOVED.get(&*source)?.is_some(), "The database has streams already. Import into an empty one.");
        println!("The database has been imported into already. Nothing was copied.");
        return Ok(source.close()?);
    }
    if MOVED.get(&*source)?.is_some() && IMPORT.get(&*target)?.is_none() {
        tracing::warn!(
            "This folder was imported before. If that database was served, stop its nodes for good, and recover every stream."
        );
    }
    let id = source.write(|transaction| {
        let id = IMPORT.get(transaction)?.map_or_else(random32, Ok)?;
        IMPORT.put(transaction, &id);
        anyhow::Ok(id)
    })?;
    target.write(|transaction| {
        IMPORT.put(transaction, &id);
        anyhow::Ok(())
    })?;
    Import { folder: &folder, database, target: &target, id }.copy_all(&Index::open(Arc::clone(&source))?)?;
    source.write(|transaction| {
        MOVED.put(transaction, &true);
        anyhow::Ok(())
    })?;
    target.write(|transaction| {
        IMPORT.delete(transaction);
        anyhow::Ok(())
    })?;
    println!("The import is complete. Start the nodes with --database and this key.");
    Ok(source.close()?)
}

struct Import<'a> {
    folder: &'a dyn Catalog,
    database: &'a dyn Catalog,
    /// The database's root.
    target: &'a Arc<Store>,
    /// It changes if the folder was served since the last attempt.
    id: Bytes32,
}

impl Import<'_> {
    fn copy_all(&self, listed: &Index) -> Result<()> {
        let (index, mut statuses, stored) =
            (Index::open(Arc::clone(self.target))?, listed.all()?, self.folder.names()?);
        for id in stored.iter().filter_map(|name| bytes32(name).ok()) {
            if !statuses.contains_key(&id) && self.has_stream(&id)? {
                statuses.insert(id, Status::Active);
            }
        }
        for (done, (id, status)) in statuses.iter().enumerate() {
            if *status == Status::Deleted {
                self.database.remove(&id.to_string())?;
            } else {
                let advice = "was not imported. If it is damaged, start the provider on the folder and delete it";
                self.copy(&id.to_string()).with_context(|| format!("The stream {id} {advice}"))?;
                // A node then stores its report, and maintains it.
                self.target.write(|transaction| schedule(transaction, id, 0))?;
            }
            index.advance(id, *status)?;
            println!("{} of {}: stream {id}", done + 1, statuses.len());
        }
        for name in STORED.into_iter().filter(|name| stored.iter().any(|stored| stored == name)) {
            self.copy(name).with_context(|| format!("The {name} were not imported"))?;
        }
        Ok(())
    }

    /// False for what an interrupted creation left.
    fn has_stream(&self, id: &Bytes32) -> Result<bool> {
        let Some(store) = self.folder.open(&id.to_string())?.map(Store::new) else { return Ok(false) };
        let has_stream = LocalChain::stored(&store)?.is_some();
        store.close()?;
        Ok(has_stream)
    }

    fn copy(&self, name: &str) -> Result<()> {
        if COPIED.get(&**self.target, name.to_owned())? == Some(self.id) {
            return Ok(());
        }
        let source = self.folder.open(name)?.context("its database is missing or empty")?;
        self.database.remove(name)?;
        let copy = self.database.create(name)?;
        source.export(&mut |rows| copy.commit(&rows.into_iter().collect()))?;
        ensure!(digest(&*source)? == digest(&*copy)?, "the copy differs from the original");
        source.close().and(copy.close())?;
        self.target.write(|transaction| {
            COPIED.put(transaction, name.to_owned(), &self.id);
            Ok(())
        })
    }
}

/// Of all rows, in any order.
fn digest(engine: &dyn Engine) -> Result<[u8; 32]> {
    let mut sum = [0; 32];
    engine.export(&mut |rows| {
        for (key, value) in rows {
            let row =
                Sha256::new().chain_update(key.len().to_be_bytes()).chain_update(key).chain_update(value).finalize();
            sum.iter_mut().zip(row).for_each(|(sum, byte)| *sum ^= byte);
        }
        Ok(())
    })?;
    Ok(sum)
}
