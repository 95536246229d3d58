/** Moves the stored copies and the snapshots of idle documents along with their stream, because each proof starts there. */
import { placeKey, recordsBetween } from "../common/place.js";
import { Alarm } from "../common/scheduling.js";
import type { Link, Links } from "./link.js";

const QUIET_MS = 3_000;
/** A stream that is never quiet gets its upkeep this often. */
const LATEST_MS = 60_000;
/** At most this many rows are written for each record of the stream. */
const ROWS_PER_RECORD = 32;
/** A snapshot is renewed only if the stream has this many records after it, and more if the documents are many or large. */
const MIN_RECORDS = 512;

/** Lives as long as one connection. */
export class Upkeep {
  readonly #quiet: Alarm;
  readonly #deadline: Alarm;

  constructor(
    private readonly hub: Links,
    signal: AbortSignal,
  ) {
    this.#quiet = new Alarm(signal, this.#run);
    this.#deadline = new Alarm(signal, this.#run);
    hub.remuda.addEventListener("followed", () => hub.usesOutline && this.wake(), { signal });
  }

  /** The stream has grown, or a document has opened. */
  wake(): void {
    this.#quiet.postpone(QUIET_MS);
    this.#deadline.within(LATEST_MS);
  }

  readonly #run = (): void => {
    this.#deadline.cancel();
    const all = [...this.hub.attached];
    const links = all.filter(({ document, replica }) => document.isSynced && !replica.coverage.needsProof);
    for (const { replica, journal } of links) {
      if (ROWS_PER_RECORD * recordsBetween(replica.storedPlace, replica.place) < all.length) continue;
      replica.storeEnd();
      journal.save();
    }
    // The members who lengthen the stream pay for its snapshots.
    if (this.hub.canAppend && all.some(({ document }) => document.hasEdited)) renewSnapshots(links);
  };
}

/** A newcomer's proof then costs about a sixth of the snapshots, and renewing them about 400 bytes for each record. */
function renewSnapshots(links: Link[]): void {
  const limit = links.reduce((sum, { replica }) => sum + 1 + replica.storedBytes / 1_000, MIN_RECORDS);
  for (const { replica, publisher } of links) {
    if (!replica.end || !publisher.covered || recordsBetween(publisher.covered, replica.place) < limit) continue;
    // Another writer's recent snapshot is as good.
    publisher.renew(placeKey(replica.end.brokerEpoch, Math.max(0, Number(replica.end.sequence) - MIN_RECORDS / 2)));
  }
}
