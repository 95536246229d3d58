//! The interface that a storage engine implements.

use std::fmt::Debug;
use std::sync::Arc;

use crate::error::Result;
use crate::read::{Read, Row};
use crate::write_set::WriteSet;

/// One ordered map with a single writer. Reads may run during a commit.
///
/// The writer prepares each write set from its own reads, so an engine needs no interactive transactions.
/// Every method returns an error when the storage fails.
pub trait Engine: Read + Debug + Send + Sync {
    /// Applies all changes atomically, and returns once they survive a power loss.
    ///
    /// After an error, reads show none of the changes. A crash before the next commit may still reveal all of them, but
    /// never a part.
    fn commit(&self, writes: &WriteSet) -> Result<()>;

    /// Does deferred work, and recovers from a failure whose cause is gone. The owner calls it regularly.
    fn maintain(&self) -> Result<()>;

    /// Passes all rows of one instant to `sink`, in bounded pages. Commits continue meanwhile.
    fn export(&self, sink: &mut dyn FnMut(Vec<Row>) -> Result<()>) -> Result<()>;

    /// Removes the remains of the values that were deleted or replaced before the call. Commits continue meanwhile.
    fn erase(&self) -> Result<()>;

    /// Whether the storage's files keep such remains even after [`Self::erase`], for a time that nobody can state.
    fn keeps_remains(&self) -> bool {
        false
    }

    /// The space that the engine occupies, in bytes.
    fn stored_bytes(&self) -> Result<u64>;

    /// How the storage lost commits that it had confirmed, if it is known to have. It does not change while the engine is open.
    ///
    /// The rows are consistent, but older than others have seen. The writer must sign nothing in the place of the lost ones.
    fn loss(&self) -> Option<&str> {
        None
    }

    /// Releases the storage, so that it can be opened again.
    fn close(&self) -> Result<()>;
}

/// The engines of one provider: a root and one per stream.
///
/// The root has the empty name. Other names consist of lowercase letters and digits. Every method returns an error when the storage
/// fails.
pub trait Catalog: Debug + Send + Sync {
    /// Opens an engine, or returns `None` if it is missing. Each name may be open once at a time.
    fn open(&self, name: &str) -> Result<Option<Arc<dyn Engine>>>;

    /// Opens an engine for reading while another process may write it. Returns `None` if it is missing, and always for
    /// storage that processes cannot share.
    fn view(&self, _name: &str) -> Result<Option<Arc<dyn Engine>>> {
        Ok(None)
    }

    /// Creates an empty engine under a name that [`Self::open`] found missing.
    fn create(&self, name: &str) -> Result<Arc<dyn Engine>>;

    /// Opens an engine, and creates it if it is missing.
    fn open_or_create(&self, name: &str) -> Result<Arc<dyn Engine>> {
        self.open(name)?.map_or_else(|| self.create(name), Ok)
    }

    /// Deletes a closed engine other than the root, with all its data. A missing one is no error.
    fn remove(&self, name: &str) -> Result<()>;

    /// The names other than the root, including those that cannot be opened.
    fn names(&self) -> Result<Vec<String>>;
}
