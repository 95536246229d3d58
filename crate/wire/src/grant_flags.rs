//! Remuda's flags in a grant's nonce, which CIP-39 leaves opaque (`spec/ROUTES.md`).

/// Starts a nonce whose next byte holds the flags. A 12-byte member tag follows that.
pub const PREFIX: &[u8; 7] = b"remuda\x01";
/// `LANE_ADMIN` does not include closing lanes.
pub const NO_CLOSING: u8 = 1;
/// The owner has issued the grant to itself.
pub const OWNER: u8 = 2;
/// Another client on the owner's server holds the grant.
pub const SERVER: u8 = 4;
/// The stream's readers refuse unsigned records.
pub const NEEDS_SIGNATURES: u8 = 8;
/// The holder gets the edits that an old snapshot covers.
pub const OLD_EDITS: u8 = 16;

/// The flags of a grant's nonce. Another issuer's nonce has none.
pub fn of(nonce: &crate::Bytes32) -> u8 {
    nonce.0.strip_prefix(PREFIX).and_then(<[u8]>::first).copied().unwrap_or(0)
}
