import type * as Y from "yjs";
import { updatesOf } from "../documents/content.js";
import { Meter } from "../documents/meter.js";
import type { FirstContent } from "../first-reader/read.js";
import { findConflict } from "./conflicts.js";
import { Replica } from "./replica.js";

/**
 * The updates of the first reader's content. A replica of their own applies the client's limits to them.
 * Gives none, or throws, if the client would skip or refuse one, or would first move an edit of `view` to another id.
 */
export function firstUpdates({ snapshot, records }: FirstContent, hasAuthors: boolean, view: Y.Doc): Uint8Array[] {
  const replica = new Replica(view.gc);
  const meter = new Meter();
  const covered = snapshot ? replica.hydrate(snapshot, null, meter) : [];
  if (replica.admit(records)) return [];
  // Updates conflict only if they share a clock. To look for that, a replica must build a second document.
  const mayConflict = hasAuthors && !meter.areAscending(updatesOf([...replica.joiner.unfinished(), ...records]));
  // It looks in the records that have an author, whoever that is.
  const signed = mayConflict ? ({ author: "any", authorship: "verified" } as const) : {};
  const { updates, malformed, excessive } = replica.add(records.map(([payload, atMs]) => [payload, atMs, signed]));
  const all = [...covered, ...updates];
  const hasSkipped = malformed + excessive > 0 || replica.lacksContent;
  return hasSkipped || (view.store.clients.size > 0 && all.some((it) => findConflict(view, it))) ? [] : all;
}
