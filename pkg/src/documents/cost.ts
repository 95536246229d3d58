/**
 * Any member can write an update or a snapshot, and a few compressed bytes can stand for millions of objects.
 * Yjs allocates them all before it can refuse any, so a reader measures the content first.
 */
import { entriesOf, updatesOf } from "./content.js";
import { type ClockOf, type Cost, Meter } from "./meter.js";

/** `clockOf` describes the document that is to get the update. */
export function costOf(update: Uint8Array, clockOf?: ClockOf): Cost {
  return new Meter(clockOf).measure([update]);
}

/** The same for the content of a snapshot. The caller may continue with its `meter`. */
export function costOfContent(content: Uint8Array, meter: Meter = new Meter()): Cost {
  const entries = entriesOf(content);
  return entries ? meter.measure(updatesOf(entries)) : { verdict: "malformed", heapBytes: 0, repeatedBytes: 0 };
}
