import * as Y from "yjs";
import type { Place } from "../cbqs/snapshots.js";
import type { DurablePlace } from "./types.js";

/** What others wrote and a document shows before anything proves it. */
export class Painted {
  #updates: { place: Place; update: Uint8Array }[] = [];

  get isEmpty(): boolean {
    return this.#updates.length === 0;
  }

  add(place: Place, update: Uint8Array): void {
    this.#updates.push({ place, update });
  }

  /** Takes out what the verified document has by now. False when it lacks what it should have at `place`: no proof of that will come. */
  prove(verified: Y.Doc, place: DurablePlace): boolean {
    const passed = this.#updates.filter((painted) => isAtLeast(place, painted.place));
    if (passed.length === 0) return true;
    const isProven = Y.snapshotContainsUpdate(Y.snapshot(verified), Y.mergeUpdates(passed.map(({ update }) => update)));
    if (isProven) this.#updates = this.#updates.filter((painted) => !passed.includes(painted));
    return isProven;
  }
}

export function isAtLeast(durable: DurablePlace, place: Place): boolean {
  const epoch = place.brokerEpoch ?? 0n;
  return durable.brokerEpoch > epoch || (durable.brokerEpoch === epoch && (durable.sequence ?? -1n) >= place.sequence);
}
