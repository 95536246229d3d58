//! `remuda-topics`: topics and feeds, without a socket, a disk or a clock. `remuda-web` drives both.
//!
//! # A topic's message
//!
//! ```text
//! backend ──▶ receiver ──receive──▶ pending row ──process──▶ message ──deliver──▶ application
//!                        moves F                  moves P              moves D
//! ```
//! 1. The application follows a topic, and [`position::interest`] stores that.
//! 2. The [`engine`] gives the followed topics to the [`receiver`], which asks for the rows after the stored position F.
//! 3. [`position::receipt`] stores those rows and moves F.
//! 4. [`position::processing`] gives each row to the application's processor, stores the result and moves P.
//! 5. [`position::consumer`] hands a message to the application. The next pull acknowledges it and moves D.
//!
//! A send goes the other way. [`position::sending`] stores it, and the engine publishes it. It is delivered when the backend
//! returns it as a row.
//!
//! # A feed's item
//!
//! Watchtower feeds and BPS broadcasts are verified by their own crates. Their driver opens a [`feed::Ledger`], resumes from
//! its cursor, and stores each verified batch together with the next cursor. The application reads the stored items.
//!
//! # What they share
//!
//! Both keep their rows in one [`position::store::TopicStore`], under the keys of [`position::key`].
//! A position moves only with its rows, in one transaction. That transaction first compares the rows that it was planned from.
//! A restarted tab therefore resumes from the store, and one of two competing writers is refused.
//!
//! From the CBQS client, this crate takes only the types of errors and the rules of retention.
#![no_std]
extern crate alloc;

pub mod engine;
mod failure;
pub mod feed;
pub mod position;
pub mod receiver;
