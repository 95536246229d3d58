// Written by `cargo xtask codegen` from crate/wire/src/bound.rs. Do not edit.

/** `cbqs.max_provider_endpoints`, Maximum. */
export const MAX_PROVIDER_ENDPOINTS = 8;

/** `cbqs.max_provider_endpoint_uri_bytes`. */
export const MAX_PROVIDER_ENDPOINT_URI_BYTES = 2_048;

/** `cbqs.max_inline_message_bytes`, Maximum: a record payload. */
export const MAX_INLINE_MESSAGE_BYTES = 1_048_576;

/** `cbqs.max_lane_ids_per_grant`, Maximum: also of subscription sets (§13.2). */
export const MAX_LANE_IDS_PER_GRANT = 16_384;

/** `cbqs.max_proof_lanes_per_subscription`. */
export const MAX_PROOF_LANES_PER_SUBSCRIPTION = 512;

/** `cbqs.max_key_envelopes_per_batch`. */
export const MAX_KEY_ENVELOPES_PER_BATCH = 65_536;

/** `cbqs.max_key_envelopes_per_chunk`. */
export const MAX_KEY_ENVELOPES_PER_CHUNK = 1_024;

/** `cbqs.max_wire_frame_bytes`: one client or server frame. */
export const MAX_WIRE_FRAME_BYTES = 5_242_880;

/** `cbqs.max_server_frames_per_batch`: frames of one long-poll response. */
export const MAX_SERVER_FRAMES_PER_BATCH = 256;

/** `cbqs.max_error_message_bytes`. */
export const MAX_ERROR_MESSAGE_BYTES = 2_048;

/** `cbqs.max_error_details_bytes`. */
export const MAX_ERROR_DETAILS_BYTES = 16_384;

/** `cbqs.max_lane_list_page`, Maximum. */
export const MAX_LANE_LIST_PAGE = 1_024;

/** `cbqs.max_lane_creates_per_min`, Maximum. */
export const MAX_LANE_CREATES_PER_MIN = 4_096;

/** `cbqs.max_grant_ttl_ms`, Maximum. */
export const MAX_GRANT_TTL_MS = 604_800_000n;

/** `cbqs.max_clock_skew_ms`, Maximum. */
export const MAX_CLOCK_SKEW_MS = 300_000n;

/** `cbqs.standard.max_attempts`, Maximum. */
export const MAX_ATTEMPTS = 100;

/** §6 `CBQS_MIN_RATE_PER_BLOCK`, in wei: no main stream accrues zero rent. */
export const MIN_RATE_PER_BLOCK = 8_000n;

/** `cbqs.fast.batch_max_records`, Maximum, and the bound of `record_count` in §12.2. */
export const MAX_BATCH_RECORDS = 65_536n;

/** §4.2's cross-field constant: payload bytes of one fast batch. */
export const MAX_BATCH_PAYLOAD_BYTES = 268_435_456n;

/** Depth of the sparse lane map, and so the most siblings of one proof (§12.2). */
export const MAX_PROOF_SIBLINGS = 256;

/** §9.3: 32-byte encapsulated key, 32-byte data key, 16-byte tag. */
export const HPKE_CIPHERTEXT_BYTES = 80;

/** `RESOLUTIONS.md` §10: `cbfs_reference`. */
export const MAX_CBFS_REFERENCE_BYTES = 4_096;

/** `RESOLUTIONS.md` §10: chain reads of an audit file. */
export const MAX_AUDIT_CHAIN_READS = 65_536;

/** `RESOLUTIONS.md` §10: bytes of one snapshot in an audit file. */
export const MAX_AUDIT_SNAPSHOT_BYTES = 268_435_456;

/** `ERASURE.md`: the records or files of one order. Each erased record carries its order. */
export const MAX_ERASURE_TARGETS = 32;
