//! IndexedDB, through the `idb` crate. `pkg/docs/reference/storage.md` describes its behaviour.

mod backends;
mod cache;
mod deadline;
mod history;
mod notes;
mod object_store;
mod ordered;
mod outbox;
mod ranges;
mod schema;
mod sessions;
mod shared_read;
mod sign_out;
mod store;
mod transaction;
mod users;
mod wrapping;

pub use notes::Notes;
pub(crate) use outbox::IdbOutboxes;
pub use sessions::Sessions;
pub use sign_out::SignOut;
pub use store::IdbStore;
