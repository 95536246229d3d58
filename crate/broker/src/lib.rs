//! The CIP-39 rules of one stream. The caller supplies the store, clock, signer and chain as an [`env::Env`].
//!
//! | Modules, lowest first | Job |
//! |---|---|
//! | [`clock`], [`signer`], [`chain`], [`table`], [`mod@env`] | The caller's parts, and typed rows |
//! | [`grant`], [`quota`], `expiry`, [`unpublished`] | Access, budgets, the age of rows and the lanes that have changed |
//! | `uptime`, [`safeguards`] | Steps of the clock, and streams that need a recovery |
//! | [`batch`], [`batches`], [`epoch`], [`broker`] | Fast batches, checkpoints and epochs (§12) |
//! | [`lane_book`], [`log`], [`groups`], [`key_stream`] | Lanes, standard records, groups and key batches (§8, §9, §11) |
//! | [`documents`], `floor` | Snapshots, archived records and fast retention (§15) |
//! | [`files`], [`presence`] | The file store (§10), and the relay of peers' states |
//! | [`erasure`] | The owner's orders, and the payloads that they erase |
//! | [`inbox`] | Unread counts and read marks |
//! | [`summary`], [`range`], [`claim`] | The owner's summary, range reads, and signed claims about heads |
//! | [`subscription`], [`session`], [`exchange`] | Requests and deliveries over either transport (§13), and maintenance |

pub mod batch;
pub mod batches;
pub mod broker;
pub mod chain;
pub mod claim;
pub mod clock;
mod deleted_files;
mod deliver;
pub mod documents;
pub mod env;
pub mod epoch;
pub mod erasure;
pub mod exchange;
mod expiry;
pub mod files;
mod floor;
pub mod grant;
pub mod groups;
pub mod inbox;
pub mod key_stream;
pub mod lane_book;
mod lane_index;
mod lane_map;
pub mod log;
mod opened;
pub mod outbox;
pub mod pipeline;
pub mod presence;
pub mod quota;
pub mod range;
pub mod record;
pub mod refusal;
mod retries;
pub mod safeguards;
pub mod session;
pub mod signal;
pub mod signer;
pub mod slots;
mod statements;
pub mod subscription;
pub mod summary;
pub mod table;
pub mod unpublished;
mod upgrade;
mod uptime;
