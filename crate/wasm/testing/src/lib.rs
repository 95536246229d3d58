//! The dev provider in memory, for tests of pages: HTTP requests and WebSocket frames in, answers out. Routes and rules are
//! those of the process, and so are its arguments.

mod clock;
mod disk;
mod provider;
mod web_socket;

pub use provider::{Answer, Provider};
pub use web_socket::Connection;
