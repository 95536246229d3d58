//! The backend of the streaming document, asked as a page asks it, in virtual time.

mod faults;
mod journal;
mod reader;
mod streams;
mod unary;
