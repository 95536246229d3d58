//! Unread counts, read marks, and the lanes that have changed (`spec/CONVERSATIONS.md`). Nothing here is signed.
//!
//! An append writes nothing for the inbox. A request numbers the new messages of its lanes, and moves their senders' marks.
//!
//! | Module, lowest first | Job |
//! |---|---|
//! | `records` | One lane's records, on both classes |
//! | [`marks`] | Each member's mark in each lane |
//! | `numbers` | The number of each message in its lane, from which the counts follow |
//! | [`poll`] | The request of a client |
//! | [`routes`] | The requests that need no count |

pub mod marks;
mod numbers;
pub mod poll;
mod records;
pub mod routes;
