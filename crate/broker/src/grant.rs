//! Whether a grant is good here and now (§7), in the order of the document.

use remuda_verify::signature::PublicKey;
use remuda_wire::chain::{StreamRecord, StreamStatus};
use remuda_wire::context::SigningContext;
use remuda_wire::grant::StreamGrant;
use remuda_wire::grant_flags;
use remuda_wire::{Bytes32, Signed};

use crate::quota::Member;
use crate::refusal::{Code, Refusal};

/// `cbqs.max_clock_skew_ms`, default.
pub const MAX_CLOCK_SKEW_MS: u64 = 60_000;
/// `cbqs.max_grant_ttl_ms`, default.
pub const MAX_GRANT_TTL_MS: u64 = 86_400_000;
/// `cbqs.max_lane_creates_per_min`, default.
const MAX_LANE_CREATES_PER_MIN: u32 = 256;
/// `cbqs.max_lane_ids_per_grant`, default.
const MAX_LANE_IDS_PER_GRANT: usize = 4_096;

/// A grant that was admitted: its id and its holder's key, parsed.
#[derive(Clone, Debug)]
pub struct AdmittedGrant {
    /// `grant_id`.
    pub id: Bytes32,
    /// The grant.
    pub grant: StreamGrant,
    /// The holder.
    pub holder: PublicKey,
}

impl AdmittedGrant {
    fn has_caveats(&self) -> bool {
        self.grant.grant_nonce.0.starts_with(grant_flags::PREFIX)
    }

    fn has_flag(&self, flags: u8) -> bool {
        grant_flags::of(&self.grant.grant_nonce) & flags != 0
    }

    /// Whether `LANE_ADMIN` includes closing lanes.
    pub fn may_close_lanes(&self) -> bool {
        !self.has_flag(grant_flags::NO_CLOSING)
    }

    /// Whether the owner issued the grant to itself. It then has no member's share, and may move groups.
    pub fn is_owner(&self) -> bool {
        self.has_flag(grant_flags::OWNER)
    }

    /// Whether a client on the owner's server holds the grant. Members leave no room for it.
    pub(crate) fn is_of_server(&self) -> bool {
        self.has_flag(grant_flags::OWNER | grant_flags::SERVER)
    }

    /// The member that the issuer named, or else the holder key.
    pub fn member(&self) -> Member {
        let tagged = Member::at(&self.grant.grant_nonce, grant_flags::PREFIX.len() + 1);
        if self.is_owner() {
            Member::NOBODY
        } else if self.has_caveats() && tagged != Member::NOBODY {
            tagged
        } else {
            Member::at(&self.grant.holder_signing_key.0, 0)
        }
    }
}

/// The delivery rates that stand for a link to a successor (`spec/REDIRECTIONS.md`).
const LINK_RATES: std::ops::Range<u64> = (1 << 40) + 1..1 << 41;

/// Admits a grant of this stream.
///
/// # Errors
/// 3938, 3900, 3906, 3904, 3907 or 3901, the first that applies.
pub fn admit(
    grant: StreamGrant,
    context: &SigningContext,
    stream: &StreamRecord,
    now_ms: u64,
) -> Result<AdmittedGrant, Refusal> {
    check_context(&grant.context, context)?;
    if grant.stream_id != stream.stream_id {
        return Err(Refusal::new(Code::StreamNotFound, "no such stream here"));
    }
    let id = grant.digest();
    let admin = PublicKey::from_signing_key(&stream.admin_key);
    if admin.is_none_or(|admin| admin.verify_digest(&grant, &id).is_err()) {
        return Err(Refusal::new(Code::InvalidGrant, "the admin key did not sign this grant"));
    }
    let holder = PublicKey::from_signing_key(&grant.holder_signing_key)
        .ok_or_else(|| Refusal::new(Code::InvalidGrant, "the holder key is no canonical point"))?;
    check_standing(&grant, stream, now_ms)?;
    if now_ms.saturating_add(MAX_CLOCK_SKEW_MS) < grant.not_before_ms {
        return Err(Refusal::new(Code::InvalidGrant, "the grant is not valid yet"));
    }
    check_bounds(&grant)?;
    if stream.encrypted && grant.holder_hpke_key.is_none() {
        return Err(Refusal::new(Code::InvalidGrant, "a grant of an encrypted stream binds an HPKE key"));
    }
    Ok(AdmittedGrant { id, grant, holder })
}

/// What can change while a session lives: generation, time and status.
///
/// # Errors
/// 3904, 3907, 3901.
pub fn check_standing(grant: &StreamGrant, stream: &StreamRecord, now_ms: u64) -> Result<(), Refusal> {
    if grant.authorization_generation != stream.authorization_generation {
        return Err(Refusal::new(
            Code::AuthorizationGenerationStale,
            "the grant is of another authorization generation",
        ));
    }
    if now_ms > grant.expires_at_ms.saturating_add(MAX_CLOCK_SKEW_MS) {
        return Err(Refusal::new(Code::GrantExpired, "the grant has expired"));
    }
    match stream.status {
        StreamStatus::Active | StreamStatus::Suspended => Ok(()),
        // A restore can give a grant of the lost history this generation. Its holder must ask the owner for the successor.
        StreamStatus::Closed if LINK_RATES.contains(&stream.config.max_delivered_bytes_per_sec) => {
            Err(Refusal::new(Code::AuthorizationGenerationStale, "a recovery has replaced the stream"))
        }
        StreamStatus::Closed | StreamStatus::DataExpired => {
            Err(Refusal::new(Code::StreamNotActive, "the stream is closed"))
        }
    }
}

/// The chain is ours.
///
/// # Errors
/// 3938.
pub fn check_context(given: &SigningContext, ours: &SigningContext) -> Result<(), Refusal> {
    if given == ours {
        Ok(())
    } else {
        Err(Refusal::new(Code::ChainInstanceMismatch, "signed for another chain"))
    }
}

fn check_bounds(grant: &StreamGrant) -> Result<(), Refusal> {
    let lifetime = grant.expires_at_ms.saturating_sub(grant.not_before_ms);
    let lanes = grant.lane_scope.lanes().map_or(0, <[_]>::len);
    let within = lifetime <= MAX_GRANT_TTL_MS
        && grant.max_lane_creates_per_min <= MAX_LANE_CREATES_PER_MIN
        && lanes <= MAX_LANE_IDS_PER_GRANT;
    if within {
        Ok(())
    } else {
        Err(Refusal::new(Code::InvalidGrant, "the grant exceeds a protocol bound"))
    }
}
