import type * as Y from "yjs";
import type { FirstContent } from "../first-reader/read.js";
import { findConflict } from "./conflicts.js";
import { Replica } from "./replica.js";

/**
 * The updates of the first reader's content. A replica of their own applies the client's limits to them.
 * Gives none, or throws, if the client would skip or refuse one, or would first move an edit of `view` to another id.
 */
export function firstUpdates({ snapshot, records }: FirstContent, hasAuthors: boolean, view: Y.Doc): Uint8Array[] {
  const replica = new Replica(view.gc);
  const covered = snapshot ? replica.hydrate(snapshot, null) : [];
  if (replica.admit(records)) return [];
  // A replica looks for conflicts in the records that have an author, whoever that is.
  const signed = hasAuthors ? ({ author: "any", authorship: "verified" } as const) : {};
  const { updates, malformed, excessive } = replica.add(records.map(([payload, atMs]) => [payload, atMs, signed]));
  const all = [...covered, ...updates];
  const hasSkipped = malformed + excessive > 0 || replica.lacksContent;
  return hasSkipped || (view.store.clients.size > 0 && all.some((it) => findConflict(view, it))) ? [] : all;
}
