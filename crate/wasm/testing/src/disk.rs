//! A data folder whose files Node opens. They are the same as the native provider's.

use std::io;
use std::sync::Arc;

use remuda_store::embedded::{self, Volume};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::{JsCast, JsValue};

#[wasm_bindgen]
extern "C" {
    /// `DataFolder` of `pkg/src/dev/data-folder.ts`.
    #[derive(Debug)]
    pub type Folder;
    #[wasm_bindgen(method, catch)]
    fn open(this: &Folder, path: &str) -> Result<File, JsValue>;
    #[wasm_bindgen(method, catch, js_name = size)]
    fn size_of(this: &Folder, path: &str) -> Result<u64, JsValue>;
    #[wasm_bindgen(method, catch)]
    fn rename(this: &Folder, from: &str, to: &str) -> Result<(), JsValue>;
    #[wasm_bindgen(method, catch)]
    fn remove(this: &Folder, path: &str) -> Result<(), JsValue>;
    #[wasm_bindgen(method, catch)]
    fn list(this: &Folder, path: &str) -> Result<Vec<String>, JsValue>;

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
    #[wasm_bindgen(method)]
    fn close(this: &File);
}

fn io_error(thrown: JsValue) -> io::Error {
    io::Error::other(String::from(thrown.unchecked_into::<js_sys::Error>().message()))
}

#[derive(Debug)]
struct OpenFile(File);

impl Drop for OpenFile {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl embedded::File for OpenFile {
    fn size(&self) -> io::Result<u64> {
        self.0.size().map_err(io_error)
    }

    fn read_at(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.0.read_at(offset, out).map_err(io_error)
    }

    fn write_at(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.0.write_at(offset, data).map_err(io_error)
    }

    fn resize(&self, size: u64) -> io::Result<()> {
        self.0.resize(size).map_err(io_error)
    }

    fn sync(&self) -> io::Result<()> {
        self.0.sync().map_err(io_error)
    }
}

impl Volume for Folder {
    fn open(&self, path: &str) -> io::Result<Arc<dyn embedded::File>> {
        Ok(Arc::new(OpenFile(Self::open(self, path).map_err(io_error)?)))
    }

    fn size(&self, path: &str) -> io::Result<u64> {
        self.size_of(path).map_err(io_error)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        Self::rename(self, from, to).map_err(io_error)
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        Self::remove(self, path).map_err(io_error)
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        Self::list(self, path).map_err(io_error)
    }
}
