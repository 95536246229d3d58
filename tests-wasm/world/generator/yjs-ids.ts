/** The Yjs ids of an edit, and those that it builds on. The model must not use the package's own rule for this. */
import type { AbstractStruct, ID } from "yjs";
import { despiteListeners } from "./listeners.js";
import type { Visit } from "./visit.js";

export type IdRange = Pick<AbstractStruct, "id" | "length">;

export function includes({ id, length }: IdRange, { client, clock }: ID): boolean {
  return id.client === client && id.clock <= clock && clock < id.clock + length;
}

/** Makes a change in the page, and returns the ids that it has used. */
export function insertedBy({ tab, page }: Visit, change: () => unknown): IdRange {
  const { Y } = tab.imports;
  const { store, clientID } = page.doc;
  const clock = Y.getState(store, clientID);
  despiteListeners(change);
  return { id: Y.createID(clientID, clock), length: Y.getState(store, clientID) - clock };
}

/** The ids that a waiting edit needs, also through other waiting content. There are none if the edit does not wait. */
export function missingBases({ tab, page }: Visit, edit: IdRange): ID[] {
  const store = page?.doc.store;
  if (!store?.pendingStructs) return [];
  const { Y } = tab.imports;
  const waiting = Y.decodeUpdateV2(store.pendingStructs.update).structs.filter((it) => !(it instanceof Y.Skip));
  const needed = new Set(waiting.filter((struct) => includes(struct, edit.id)));
  const missing: ID[] = [];
  for (const struct of needed) {
    const previous = Y.createID(struct.id.client, struct.id.clock - 1);
    const neighbours = struct instanceof Y.Item ? [struct.origin, struct.rightOrigin] : [];
    for (const id of [previous, ...neighbours]) {
      if (!id || id.clock < Y.getState(store, id.client)) continue;
      const base = waiting.find((it) => includes(it, id));
      if (base) needed.add(base);
      else missing.push(id);
    }
  }
  return missing;
}
