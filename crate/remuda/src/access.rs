//! Connecting through an access endpoint, which answers a holder key with the stream's details and a grant.
//!
//! `connect` starts a connection, `request` asks the endpoint, `answer` parses, and `renewal` keeps the grant current.

mod answer;
mod connect;
mod device_keys;
mod member;
mod renewal;
mod request;
pub mod rules;
mod sign_out;
mod source;
mod stored;
mod succession;

pub(crate) use self::answer::{decode, invalid, text};
pub use self::connect::{connect, Access, DATABASE};
pub(crate) use self::member::Member;
pub use self::sign_out::sign_out;
pub(crate) use self::sign_out::SignOuts;
pub(crate) use self::source::Source;
