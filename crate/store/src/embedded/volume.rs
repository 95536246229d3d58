//! The file operations that the embedded engine needs. A process, Node and the fault tests each supply them.

use std::fmt::Debug;
use std::io::Result;
use std::sync::Arc;

/// An open file. Every method returns the error of the file system.
pub trait File: Debug + Send + Sync {
    /// The length in bytes.
    fn size(&self) -> Result<u64>;
    /// Fills `out`, or fails if the file ends before.
    fn read_at(&self, offset: u64, out: &mut [u8]) -> Result<()>;
    /// Writes all of `data`, and extends the file if necessary.
    fn write_at(&self, offset: u64, data: &[u8]) -> Result<()>;
    /// Truncates the file, or extends it with zeros.
    fn resize(&self, size: u64) -> Result<()>;
    /// Makes all earlier writes durable.
    fn sync(&self) -> Result<()>;
}

/// A folder tree with relative, slash-separated paths. A change to a folder is durable when its call returns.
/// Every method returns the error of the file system.
pub trait Volume: Debug + Send + Sync {
    /// Opens a file for this process alone. A missing file and its folders are created, private to the user.
    fn open(&self, path: &str) -> Result<Arc<dyn File>>;
    /// The length of a file, or zero if it is missing.
    fn size(&self, path: &str) -> Result<u64>;
    /// Replaces `to` atomically. Both paths are in one folder.
    fn rename(&self, from: &str, to: &str) -> Result<()>;
    /// Deletes a file, or a folder with its contents. A missing one is no error.
    fn remove(&self, path: &str) -> Result<()>;
    /// The names of a folder's subfolders. A missing folder has none.
    fn list(&self, path: &str) -> Result<Vec<String>>;
}
