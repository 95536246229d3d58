/** Operations on Yjs updates. */

import * as Y from "yjs";
import { fitsHeap } from "../documents/capacity.js";
import { costOf } from "../documents/cost.js";
import * as rules from "../documents/update-rules.js";
import { hasDeletedContent, MARK_CLIENT } from "./history-mark.js";
import * as YJS from "./library.js";

export { isEqual } from "../common/equal-bytes.js";
export { hasOrphans } from "../documents/update-rules.js";
export const applyAll = rules.applyAll.bind(null, YJS);
export const encodeState = rules.encodeState.bind(null, YJS);
export const isWellFormed = rules.isWellFormed.bind(null, YJS);

/** Whether a member's update is within the limits, fits into this process and is well formed. */
export function isUpdate(bytes: Uint8Array): boolean {
  const { verdict, heapBytes } = costOf(bytes);
  return verdict === "within-limits" && fitsHeap(heapBytes) && isWellFormed(bytes);
}

/** The whole state of `doc`, without the deleted content that only an undo manager keeps there. */
export function encodeCollected(doc: Y.Doc): Uint8Array {
  const state = encodeState(doc);
  if (!doc.gc || !hasDeletedContent(state)) return state;
  const copy = new Y.Doc({ gcFilter: doc.gcFilter });
  const failed = applyAll(copy, [state]);
  // Yjs cannot collect very deeply nested types. The state is then complete, but keeps that content.
  return failed.length > 0 ? state : encodeState(copy);
}

/** A struct that a document lacked of an update. A large unsaved edit is then not decoded again for each batch. */
const lacked = new WeakMap<Uint8Array, Pick<Y.AbstractStruct, "id" | "length">>();

/** Whether `update` would change no content. `Y.snapshotContainsUpdate` would cost a pass over the whole document. */
export function contains({ store }: Y.Doc, update: Uint8Array): boolean {
  const isMissing = ({ id, length }: Pick<Y.AbstractStruct, "id" | "length">): boolean =>
    id.client !== MARK_CLIENT && id.clock + length > Y.getState(store, id.client);
  const earlier = lacked.get(update);
  if (earlier && isMissing(earlier)) return false;
  const { structs, ds } = Y.decodeUpdate(update);
  const missing = structs.find(isMissing);
  if (missing) {
    lacked.set(update, { id: missing.id, length: missing.length });
    return false;
  }
  ds.clients.delete(MARK_CLIENT);
  for (const [client, ranges] of ds.clients) {
    for (const { clock, len } of ranges) {
      if (clock + len > Y.getState(store, client)) return false;
      for (let next = clock; next < clock + len; ) {
        const item = Y.getItem(store, Y.createID(client, next));
        if (!item.deleted) return false;
        next = item.id.clock + item.length;
      }
    }
  }
  return true;
}

/** `Y.mergeUpdates` takes quadratic time, so long lists are merged by halves. */
export function merge(updates: Uint8Array[]): Uint8Array {
  const half = updates.length >> 1;
  return Y.mergeUpdates(half < 16 ? updates : [merge(updates.slice(0, half)), merge(updates.slice(half))]);
}

/** The deletions that wait for content of a client. */
export function waitingDeletions({ store }: Y.Doc, client: number): { clock: number; len: number }[] {
  return (store.pendingDs && Y.decodeUpdateV2(store.pendingDs).ds.clients.get(client)) ?? [];
}

/** Whether content or deletions wait for clocks that a client has not used yet. */
export function waitsFor(doc: Y.Doc, client: number): boolean {
  return rules.waitingFrom(YJS, doc).has(client) || waitingDeletions(doc, client).length > 0;
}
