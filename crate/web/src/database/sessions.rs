//! A handle belongs to one session of its user, and writes nothing once that session has a tombstone.
//!
//! `spec/MECHANISMS.md` has the rule. `pkg/src/runtime/sign-out/records.ts` writes the same keys for the package.

use std::cell::RefCell;
use std::rc::{Rc, Weak};

use remuda_position::StoreError;

use super::schema::{META, ORDERED, OUTBOX, POSITIONS};
use super::transaction::Mode;
use super::users::prefix;
use super::IdbStore;

/// Every write starts with one of these. Each has its own tombstones, so the check makes no write wait for another.
pub(super) const GUARDED: [&str; 4] = [META, POSITIONS, OUTBOX, ORDERED];

thread_local! {
    static ALIVE: RefCell<Vec<Weak<Known>>> = const { RefCell::new(Vec::new()) };
}

/// A text key, so it lies outside every range of rows.
pub(super) fn tombstone(session: &str) -> String {
    ["ended/", session].concat()
}

/// Names a user in a text key.
pub(super) fn user_id(user: &str) -> String {
    hex::encode(prefix(user))
}

/// A user's sessions are numbered, and the first without a tombstone is open.
pub(super) fn open_session(user: &str, tombstones: &[String]) -> String {
    let user = user_id(user);
    let start = tombstone(&user);
    let ended = tombstones.iter().filter(|key| key.starts_with(&start)).count();
    format!("{user}/{ended}")
}

enum Source {
    /// The tombstones at a start, which may not know its user yet.
    Stored(Vec<String>),
    /// The package decides on its sessions itself.
    Given { user: String, session: String },
}

struct Known {
    database: String,
    source: Source,
}

impl Known {
    fn session_of(&self, name: &str) -> Option<String> {
        match &self.source {
            Source::Stored(tombstones) => Some(open_session(name, tombstones)),
            Source::Given { user, session } => (user == name).then(|| session.clone()),
        }
    }
}

/// The sessions that were open when a client began to start.
///
/// While it lives, the handles that this thread opens belong to those sessions. A start that was frozen during a sign-out
/// therefore stores nothing afterwards.
pub struct Sessions(Rc<Known>);

impl Sessions {
    /// Finishes the interrupted sign-outs of a database, and reads its sessions.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn read(database: &str) -> Result<Self, StoreError> {
        let tombstones = IdbStore::open(database).await?.settled_tombstones(database).await?;
        Ok(Self::enter(database, Source::Stored(tombstones)))
    }

    /// One user's session, which the caller has joined.
    pub fn given(database: &str, user: &str, session: String) -> Self {
        Self::enter(database, Source::Given { user: user.into(), session })
    }

    /// The id of this user's session.
    pub fn of(&self, user: &str) -> Option<String> {
        self.0.session_of(user)
    }

    /// Whether this user has signed out since.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn has_ended(&self, user: &str) -> Result<bool, StoreError> {
        let Some(session) = self.of(user) else { return Ok(false) };
        let database = &self.0.database;
        let tombstones = IdbStore::open(database).await?.settled_tombstones(database).await?;
        Ok(tombstones.contains(&tombstone(&session)))
    }

    fn enter(database: &str, source: Source) -> Self {
        let known = Rc::new(Known { database: database.into(), source });
        ALIVE.with_borrow_mut(|alive| {
            alive.retain(|it| it.strong_count() > 0);
            alive.push(Rc::downgrade(&known));
        });
        Self(known)
    }
}

impl IdbStore {
    /// Opens a database for one user, in the session of the newest [`Sessions`] or else in the open one.
    pub(super) async fn open_as(database: &str, user: &str) -> Result<Self, StoreError> {
        let known = ALIVE.with_borrow(|alive| {
            let newest_first = alive.iter().rev().filter_map(Weak::upgrade);
            newest_first.filter(|it| it.database == database).find_map(|it| it.session_of(user))
        });
        let mut store = Self::open(database).await?;
        let session = match known {
            Some(session) => session,
            None => open_session(user, &store.settled_tombstones(database).await?),
        };
        store.remove_leftovers(user).await?;
        store.session = Some(session);
        Ok(store)
    }

    /// The id of the session that this handle belongs to.
    pub fn session(&self) -> Option<&str> {
        self.session.as_deref()
    }

    async fn settled_tombstones(&self, database: &str) -> Result<Vec<String>, StoreError> {
        self.finish_sign_outs(database).await?;
        let transaction = self.begin(&[META], Mode::Read)?;
        transaction.store(META)?.names(&tombstone("")).await
    }
}
