//! `remuda-testkit`: what tests share. Nothing shipped depends on it.

#[cfg(feature = "full")]
pub mod audit_text;
#[cfg(feature = "full")]
pub mod bench;
pub mod builder;
pub mod edge_signature;
#[cfg(feature = "full")]
pub mod evidence_audit;
#[cfg(feature = "full")]
pub mod feed_scene;
#[cfg(feature = "full")]
pub mod fuzz;
#[cfg(feature = "full")]
pub mod honest;
pub mod isolation;
pub mod random;
#[cfg(feature = "full")]
pub mod samples;
#[cfg(feature = "topics")]
pub mod topics;
pub mod vector;
#[cfg(feature = "full")]
pub mod verdict_table;
