/** The options for a wiki's retention and disk budget. */

/** @import { ConfigChanges, StreamAdmin } from "remuda/admin" */

const DAY_MS = 86_400_000;
const GIB = 2 ** 30;

/**
 * The stream settings that the flags name. An omitted flag leaves its setting as it is.
 * @type {(flags: { "retention-days"?: string, "budget-gib"?: string }) => ConfigChanges}
 */
export function storageSettings({ "retention-days": days, "budget-gib": gib }) {
  /** @type {ConfigChanges} */
  const settings = {};
  if (days !== undefined) {
    const retentionMs = days === "forever" ? Number.MAX_SAFE_INTEGER : Math.round(Number(days) * DAY_MS);
    if (!Number.isSafeInteger(retentionMs) || retentionMs < DAY_MS)
      throw new Error(`--retention-days must be a number of at least 1, or "forever", not "${days}".`);
    settings.retentionMs = retentionMs;
  }
  if (gib !== undefined) {
    const bytes = Math.round(Number(gib) * GIB);
    if (!Number.isSafeInteger(bytes) || Number(gib) < 0.1)
      throw new Error(`--budget-gib must be a number of at least 0.1, not "${gib}".`);
    settings.retainedBytesLimit = bytes;
  }
  return settings;
}

/**
 * The stream keeps its settings through later starts.
 * @type {(stream: StreamAdmin, settings: ConfigChanges) => Promise<void>}
 */
export async function applyStorage(stream, settings) {
  if (Object.keys(settings).length > 0) await stream.configure(settings);
}
