//! The decisions of a member's open client, without I/O. The crate and the npm package both run them.
//!
//! A client starts with one answer of its access endpoint. Its [`Machine`] then says when to ask again, and what each
//! reply leads to: a new grant, a pause, a hold on the page's changes, or the end.
//! [`evidence`] says whose the held changes are, and [`order_list`] follows the provider's erasure orders.
//!
//! A driver gives the machine one [`Input`] at a time, and performs the outputs in their order.
//! If one of an answer's outputs fails, the driver drops the rest, and gives [`Input::Failed`] for the same request.
//! The drivers are `access/renewal.rs`, and `pkg/src/cbqs/page/membership.ts` with `pkg/src/access/membership/renewal.ts`.

pub mod evidence;
mod input;
mod machine;
pub mod order_list;
mod output;
#[cfg(test)]
mod tests;

pub use self::input::{Clocks, Connection, Fault, Input, Purpose, Situation, Timer};
pub use self::machine::Machine;
pub use self::output::{Output, Refusal};
