//! Frees the shares of members whom the owner has removed.

use std::collections::BTreeSet;

use anyhow::Result;

use super::Exchange;
use crate::files;
use crate::quota::{self, Member};

impl Exchange {
    /// Replaces the list of removed members. It blocks on the store, and can be repeated.
    ///
    /// Their presence, leases and unfinished uploads end. Their other data stays, but leaves room for the others.
    /// The list refuses nobody: the owner has voided their grants already, which also ends their sessions.
    ///
    /// # Errors
    /// When the store fails.
    pub fn set_removed(&self, mut members: BTreeSet<Member>) -> Result<()> {
        members.remove(&Member::NOBODY);
        self.presence.dismiss_members(&self.env, &members);
        self.groups.end_leases(&members)?;
        files::delete_uploads(&self.env, &members)?;
        self.env.store.write(|transaction| quota::set_removed(transaction, members.into_iter()))
    }
}
