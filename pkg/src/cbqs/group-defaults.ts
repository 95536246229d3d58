import type { GroupSettings } from "./group-types.js";

/** The settings that `createGroup` uses unless it is given others. A null `deadLetterTtlMs` means the stream's retention. */
export const DEFAULT_GROUP: Omit<GroupSettings, "deadLetterTtlMs"> & { deadLetterTtlMs: null } = {
  mode: "concurrent",
  visibilityTimeoutMs: 30_000n,
  maxVisibilityMs: 900_000n,
  maxInFlight: 64,
  maxAttempts: 10,
  recordDeadlineMs: BigInt(Number.MAX_SAFE_INTEGER),
  deadLetterTtlMs: null,
  retentionPinUntilMs: 0n,
};
