//! The provider's databases: in files that Node opens, or in memory. The files are the same as the native provider's.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use redb::StorageBackend;
use remuda_dev_provider::store::Store;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::{JsCast, JsValue};

#[wasm_bindgen]
extern "C" {
    /// `DataFolder` of `pkg/src/dev/data-folder.ts`.
    pub type Folder;
    #[wasm_bindgen(method, catch)]
    fn open(this: &Folder, subfolder: &str) -> Result<File, JsValue>;

    #[derive(Debug)]
    type File;
    #[wasm_bindgen(method, catch)]
    fn size(this: &File) -> Result<u64, JsValue>;
    #[wasm_bindgen(method, catch, js_name = readAt)]
    fn read_at(this: &File, offset: u64, out: &mut [u8]) -> Result<(), JsValue>;
    #[wasm_bindgen(method, catch, js_name = writeAt)]
    fn write_at(this: &File, offset: u64, data: &[u8]) -> Result<(), JsValue>;
    #[wasm_bindgen(method, catch)]
    fn resize(this: &File, size: u64) -> Result<(), JsValue>;
    #[wasm_bindgen(method, catch)]
    fn sync(this: &File) -> Result<(), JsValue>;
}

fn io_error(thrown: JsValue) -> io::Error {
    io::Error::other(String::from(thrown.unchecked_into::<js_sys::Error>().message()))
}

impl StorageBackend for File {
    fn len(&self) -> io::Result<u64> {
        self.size().map_err(io_error)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.read_at(offset, out).map_err(io_error)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.resize(len).map_err(io_error)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.sync().map_err(io_error)
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.write_at(offset, data).map_err(io_error)
    }
}

/// Every database of one provider. They stay open over its simulated restarts.
pub struct Disk {
    folder: Option<Folder>,
    stores: Mutex<BTreeMap<String, Arc<Store>>>,
}

impl Disk {
    pub fn new(folder: Option<Folder>) -> Self {
        Self { folder, stores: Mutex::default() }
    }

    pub fn open(&self, subfolder: &str) -> anyhow::Result<Arc<Store>> {
        let mut stores = self.stores.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(store) = stores.get(subfolder) {
            return Ok(Arc::clone(store));
        }
        let store = Arc::new(match &self.folder {
            Some(folder) => Store::on(folder.open(subfolder).map_err(io_error)?)?,
            None => Store::in_memory()?,
        });
        stores.insert(subfolder.to_owned(), Arc::clone(&store));
        Ok(store)
    }
}
