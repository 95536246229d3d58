/** A misspelt name would export as a verified lane without entries, and its auditor would not notice. */
import type { Remuda } from "../../cbqs/page/remuda.js";
import { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import { type LaneNames, shownLane } from "./lane-names.js";

const DEFAULT_LANE = "0".repeat(64);
const SHOWN_NAMES = 10;
/** A closed stream is still exported, but opens no session in which its lanes could be listed. Its export then decides alone. */
const CLOSED = ["provider/stream-not-active", "provider/stream-suspended"];

/** What the exported records show. */
export interface LaneUse {
  /** The lanes with an entry. */
  exported: ReadonlySet<string>;
  /** The lanes that are proven never to have had a record. */
  neverUsed: readonly string[];
}

/** Throws if a chosen lane has never had a record, or was never created. */
export async function refuseUnused(
  remuda: Remuda,
  chosen: LaneNames,
  { exported, neverUsed }: LaneUse,
  signal: AbortSignal | undefined,
): Promise<void> {
  const unused = new Map([...chosen].filter(([lane]) => lane !== DEFAULT_LANE && !exported.has(lane)));
  if (unused.size === 0) return;
  try {
    // The provider's list is unsigned, so it can only refuse an export.
    for await (const { lane } of remuda.lanes(signal && { signal })) {
      if (!neverUsed.includes(lane)) unused.delete(lane);
      if (unused.size === 0) return;
    }
  } catch (thrown) {
    if (!hasCode(RemudaError.from(thrown), CLOSED)) throw thrown;
  }
  const names = [...unused.values()].slice(0, SHOWN_NAMES).map(shownLane);
  const more = unused.size > SHOWN_NAMES ? `, and ${unused.size - SHOWN_NAMES} more` : "";
  throw new RemudaError({
    code: "client/invalid-argument",
    remedy: "fix-request",
    meaning:
      "The export names a lane or document without any record. Check its name, which is case-sensitive. " +
      "A document's name belongs in `documents`. " +
      "To export it as empty, pass `allowUnused: true`, or --allow-unused.",
    details: names.join(", ") + more,
  });
}
