//! Connecting through an access endpoint, which answers a holder key with the stream's details and a grant.
//!
//! `connect` starts a connection with the answer that `first_answer` gets, and `renewal` then drives [`crate::membership`].
//! `request` asks the endpoint, and `rules` judges its replies. `confirmation` holds appends while the user is unknown.

mod answer;
mod confirmation;
mod connect;
mod data_loss;
mod device_keys;
mod dismiss;
mod erase;
mod erase_requests;
mod first_answer;
mod forget;
mod halt;
mod held;
mod marks;
mod member;
mod orders;
mod originals;
mod packed_places;
mod page;
mod provider_request;
mod refused;
mod renewal;
mod request;
pub mod rules;
mod sign_in;
mod sign_out;
mod source;
mod start_plan;
mod stored;
mod succession;
mod visit;

pub(crate) use self::answer::{decode, invalid, text};
pub use self::connect::{connect, Access, DATABASE};
pub(crate) use self::dismiss::already_sent;
pub(crate) use self::erase::denied as erase_denied;
pub use self::erase::Erasure;
pub(crate) use self::member::Member;
pub use self::sign_out::sign_out;
pub(crate) use self::sign_out::SignOuts;
pub(crate) use self::source::Source;
