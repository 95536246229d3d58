/**
 * The rules by which every reader applies updates: a client's replica, and the audit of an export.
 * Yjs is an argument, because `remuda/inspect` must load without it.
 */
import type * as Y from "yjs";
import { costOf } from "./cost.js";

/** The parts of Yjs that these rules use. Passing the whole module would keep a bundler from dropping the others. */
export type Yjs = Pick<
  typeof Y,
  | "ContentAny"
  | "ContentDeleted"
  | "ContentString"
  | "ID"
  | "Item"
  | "UpdateEncoderV1"
  | "applyUpdate"
  | "applyUpdateV2"
  | "compareIDs"
  | "createID"
  | "decodeUpdate"
  | "diffUpdateV2"
  | "encodeStateAsUpdate"
  | "encodeStateVector"
  | "getItem"
  | "getState"
  | "parseUpdateMetaV2"
  | "transact"
>;

/** The client whose one struct says that a document keeps deleted content. */
export const MARK_CLIENT = 0x72_6d_67_63;

/** With fewer top-level types, Yjs finds their names quickly enough. */
const MANY_ROOTS = 64;

export function isMarked({ store }: Y.Doc): boolean {
  return store.clients.has(MARK_CLIENT);
}

/** Finds the updates that a reader may apply, and those above the limits. The others are malformed. */
export function screen(yjs: Yjs, updates: Uint8Array[]): { wellFormed: Uint8Array[]; tooLarge: Uint8Array[] } {
  const verdicts = updates.map((update) => costOf(update).verdict);
  return {
    wellFormed: updates.filter((update, index) => verdicts[index] === "within-limits" && isWellFormed(yjs, update)),
    tooLarge: updates.filter((_, index) => verdicts[index] === "excessive"),
  };
}

/** Applies updates in one remote transaction. Returns the malformed ones: any writer may append anything. */
export function applyAll(
  yjs: Yjs,
  doc: Y.Doc,
  updates: Uint8Array[],
  origin?: unknown,
  applyOne = (update: Uint8Array): void => yjs.applyUpdate(doc, update),
): Uint8Array[] {
  const malformed: Uint8Array[] = [];
  const apply = (): void => {
    for (const update of updates) {
      try {
        applyOne(update);
        dropOvertaken(yjs, doc);
      } catch {
        malformed.push(update);
      }
    }
    // Yjs collects garbage when the transaction ends.
    if (isMarked(doc)) doc.gc = false;
  };
  try {
    if (updates.length > 0) yjs.transact(doc, apply, origin, false);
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
function dropOvertaken(yjs: Yjs, doc: Y.Doc): void {
  const { store } = doc;
  while (
    store.pendingStructs &&
    [...waitingFrom(yjs, doc)].some(([client, clock]) => clock < yjs.getState(store, client))
  ) {
    const rest = yjs.diffUpdateV2(store.pendingStructs.update, yjs.encodeStateVector(doc));
    store.pendingStructs = null;
    yjs.applyUpdateV2(doc, rest);
  }
}

const firstClocks = new WeakMap<Uint8Array, Map<number, number>>();

/** The first clock of each client's waiting content. */
export function waitingFrom(yjs: Yjs, { store }: Y.Doc): Map<number, number> {
  const update = store.pendingStructs?.update;
  if (update && !firstClocks.has(update)) firstClocks.set(update, yjs.parseUpdateMetaV2(update).from);
  return (update && firstClocks.get(update)) ?? new Map();
}

/** Whether Yjs could have written it. Yjs applies some other updates halfway, or cannot encode the document afterwards. */
export function isWellFormed(yjs: Yjs, bytes: Uint8Array): boolean {
  const isRange = (clock: number, length: number): boolean => length > 0 && clock + length < 2 ** 52;
  const isSound = (struct: Y.AbstractStruct): boolean => {
    const { id, length, origin, rightOrigin, parent } = struct as Y.Item;
    const isAhead = (other: unknown): boolean =>
      other instanceof yjs.ID && other.client === id.client && other.clock >= id.clock;
    return isRange(id.clock, length) && !isAhead(origin) && !isAhead(rightOrigin) && !isAhead(parent);
  };
  try {
    const { structs, ds } = yjs.decodeUpdate(bytes);
    return structs.every(isSound) && [...ds.clients.values()].flat().every(({ clock, len }) => isRange(clock, len));
  } catch {
    return false;
  }
}

/**
 * Gives the bytes of `Y.encodeStateAsUpdate` in linear time. Yjs searches all top-level types for the name of an item's parent.
 * It also accepts the name itself as the parent, so the items have that while they are encoded.
 */
export function encodeState(yjs: Yjs, doc: Y.Doc, stateVector?: Uint8Array): Uint8Array {
  if (doc.share.size < MANY_ROOTS) return yjs.encodeStateAsUpdate(doc, stateVector);
  const names = new Map<unknown, string>([...doc.share].map(([name, type]) => [type, name]));
  const namesRoot = (struct: Y.AbstractStruct): struct is Y.Item =>
    struct instanceof yjs.Item && !struct.origin && !struct.rightOrigin && names.has(struct.parent);
  const items: { parent: unknown }[] = [...doc.store.clients.values()].flatMap((structs) => structs.filter(namesRoot));
  for (const item of items) item.parent = names.get(item.parent);
  try {
    return yjs.encodeStateAsUpdate(doc, stateVector);
  } finally {
    for (const item of items) item.parent = doc.share.get(item.parent as string);
  }
}

/** Whether the document holds updates that wait for earlier ones. */
export function hasOrphans({ store }: Y.Doc): boolean {
  return store.pendingStructs !== null || store.pendingDs !== null;
}
