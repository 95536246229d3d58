/** Operations on Yjs updates. */

import * as Y from "yjs";
import { capacity } from "../documents/capacity.js";
import { costOf } from "../documents/cost.js";
import { isMarked, MARK_CLIENT } from "./history-mark.js";

/** With fewer top-level types, Yjs finds their names quickly enough. */
const MANY_ROOTS = 64;

/** Applies updates in one remote transaction. Returns the malformed ones: any writer may append anything. */
export function applyAll(
  doc: Y.Doc,
  updates: Uint8Array[],
  origin?: unknown,
  applyOne = (update: Uint8Array): void => Y.applyUpdate(doc, update),
): Uint8Array[] {
  const malformed: Uint8Array[] = [];
  const apply = (): void => {
    for (const update of updates) {
      try {
        applyOne(update);
        dropOvertaken(doc);
      } catch {
        malformed.push(update);
      }
    }
    // Yjs collects garbage when the transaction ends.
    if (isMarked(doc)) doc.gc = false;
  };
  try {
    if (updates.length > 0) Y.transact(doc, apply, origin, false);
  } catch (thrown) {
    // Yjs exhausts the stack when it collects deeply nested types. The updates are applied by then.
    if (origin || !(thrown instanceof RangeError)) throw thrown;
    doc._transactionCleanups = [];
    return updates;
  }
  return malformed;
}

/**
 * Drops the waiting content whose clocks the document has got from another update. That content would hold back the
 * client's later edits, and `Y.encodeStateAsUpdate` would write it in place of the real one.
 */
function dropOvertaken(doc: Y.Doc): void {
  const { store } = doc;
  while (store.pendingStructs && [...waitingFrom(doc)].some(([client, clock]) => clock < Y.getState(store, client))) {
    const rest = Y.diffUpdateV2(store.pendingStructs.update, Y.encodeStateVector(doc));
    store.pendingStructs = null;
    Y.applyUpdateV2(doc, rest);
  }
}

const firstClocks = new WeakMap<Uint8Array, Map<number, number>>();

/** The first clock of each client's waiting content. */
function waitingFrom({ store }: Y.Doc): Map<number, number> {
  const update = store.pendingStructs?.update;
  if (update && !firstClocks.has(update)) firstClocks.set(update, Y.parseUpdateMetaV2(update).from);
  return (update && firstClocks.get(update)) ?? new Map();
}

/** Whether a member's update is within the limits, fits into this process and is well formed. */
export function isUpdate(bytes: Uint8Array): boolean {
  const { verdict, heapBytes } = costOf(bytes);
  return verdict === "within-limits" && heapBytes <= capacity() && isWellFormed(bytes);
}

/** Whether Yjs could have written it. Yjs applies some other updates halfway, or cannot encode the document afterwards. */
export function isWellFormed(bytes: Uint8Array): boolean {
  const isRange = (clock: number, length: number): boolean => length > 0 && clock + length < 2 ** 52;
  const isSound = (struct: Y.AbstractStruct): boolean => {
    const { id, length, origin, rightOrigin, parent } = struct as Y.Item;
    const isAhead = (other: unknown): boolean =>
      other instanceof Y.ID && other.client === id.client && other.clock >= id.clock;
    return isRange(id.clock, length) && !isAhead(origin) && !isAhead(rightOrigin) && !isAhead(parent);
  };
  try {
    const { structs, ds } = Y.decodeUpdate(bytes);
    return structs.every(isSound) && [...ds.clients.values()].flat().every(({ clock, len }) => isRange(clock, len));
  } catch {
    return false;
  }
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

export function isEqual(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && one.every((byte, index) => byte === other[index]);
}

/**
 * Gives the bytes of `Y.encodeStateAsUpdate` in linear time. Yjs searches all top-level types for the name of an item's parent.
 * It also accepts the name itself as the parent, so the items have that while they are encoded.
 */
export function encodeState(doc: Y.Doc, stateVector?: Uint8Array): Uint8Array {
  if (doc.share.size < MANY_ROOTS) return Y.encodeStateAsUpdate(doc, stateVector);
  const names = new Map<unknown, string>([...doc.share].map(([name, type]) => [type, name]));
  const namesRoot = (struct: Y.AbstractStruct): struct is Y.Item =>
    struct instanceof Y.Item && !struct.origin && !struct.rightOrigin && names.has(struct.parent);
  const items: { parent: unknown }[] = [...doc.store.clients.values()].flatMap((structs) => structs.filter(namesRoot));
  for (const item of items) item.parent = names.get(item.parent);
  try {
    return Y.encodeStateAsUpdate(doc, stateVector);
  } finally {
    for (const item of items) item.parent = doc.share.get(item.parent as string);
  }
}

/** `Y.mergeUpdates` takes quadratic time, so long lists are merged by halves. */
export function merge(updates: Uint8Array[]): Uint8Array {
  const half = updates.length >> 1;
  return Y.mergeUpdates(half < 16 ? updates : [merge(updates.slice(0, half)), merge(updates.slice(half))]);
}

/** Whether the document holds updates that wait for earlier ones. */
export function hasOrphans({ store }: Y.Doc): boolean {
  return store.pendingStructs !== null || store.pendingDs !== null;
}

/** The deletions that wait for content of a client. */
export function waitingDeletions({ store }: Y.Doc, client: number): { clock: number; len: number }[] {
  return (store.pendingDs && Y.decodeUpdateV2(store.pendingDs).ds.clients.get(client)) ?? [];
}

/** Whether content or deletions wait for clocks that a client has not used yet. */
export function waitsFor(doc: Y.Doc, client: number): boolean {
  return waitingFrom(doc).has(client) || waitingDeletions(doc, client).length > 0;
}
