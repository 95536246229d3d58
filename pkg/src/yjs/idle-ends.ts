/** Moves the stored copies of many idle documents along with their stream. A reload then proves nothing a second time. */
import { recordsBetween } from "../common/place.js";
import { Alarm } from "../common/scheduling.js";
import type { Links } from "./link.js";

const QUIET_MS = 3_000;
/** At most this many rows are written for each record of the stream. */
const ROWS_PER_RECORD = 32;

/** Lives as long as one connection. */
export class IdleEnds {
  constructor(hub: Links, signal: AbortSignal) {
    const quiet = new Alarm(signal, () => store(hub));
    hub.remuda.addEventListener("followed", () => quiet.postpone(QUIET_MS), { signal });
  }
}

function store({ attached }: Links): void {
  for (const { document, replica, journal } of attached) {
    if (!document.isSynced || replica.coverage.needsProof) continue;
    if (ROWS_PER_RECORD * recordsBetween(replica.storedPlace, replica.place) < attached.size) continue;
    replica.storeEnd();
    journal.save();
  }
}
