/**
 * Two writers under one Yjs id. Yjs keeps whichever content arrives first, and silently ignores the other.
 * These functions find such a conflict, and move the later content to an unused id.
 */
import * as Y from "yjs";
import * as rules from "../documents/find-conflict.js";
import { encodeRanges, type Range } from "./footprint.js";
import * as YJS from "./library.js";
import { encodeStruct } from "./rewrite.js";
import { merge } from "./updates.js";

export const findConflict = rules.findConflict.bind(null, YJS);

/** Gives the clocks of one client, starting at `from`, to the client `to`. */
export class Move {
  constructor(
    readonly from: Y.ID,
    readonly to: number,
  ) {}

  /** Returns `update` itself if it has none of these ids. */
  update(update: Uint8Array): Uint8Array {
    const { structs, ds } = Y.decodeUpdate(update);
    const [{ from, to }, parts] = [this, [] as Uint8Array[]];
    let isChanged = false;
    const deletions: Range[] = [];
    for (const struct of structs) {
      if (struct instanceof Y.Skip) continue;
      const { client, clock } = struct.id;
      const isMoved = client === from.client && clock + struct.length > from.clock;
      // The document has the part before `from`.
      const offset = isMoved ? Math.max(0, from.clock - clock) : 0;
      isChanged = this.#relink(struct) || isMoved || isChanged;
      parts.push(encodeStruct(struct, offset, this.#id(Y.createID(client, clock + offset))));
    }
    for (const [client, ranges] of ds.clients) {
      for (const { clock, len } of ranges) {
        const kept = client === from.client ? Math.max(0, Math.min(len, from.clock - clock)) : len;
        if (kept > 0) deletions.push([client, clock, clock + kept]);
        if (kept < len) deletions.push([to, clock + kept - from.clock, clock + len - from.clock]);
        isChanged ||= kept < len;
      }
    }
    return isChanged ? merge([...parts, encodeRanges(deletions)]) : update;
  }

  /** Changes the ids in place, so that editors keep their text and their bindings. */
  document(doc: Y.Doc, origin: unknown): void {
    const [{ clients }, { from, to }] = [doc.store, this];
    const move = (transaction: Y.Transaction): void => {
      const structs = clients.get(from.client) as (Y.Item | Y.GC)[];
      const moved = structs.splice(structs.indexOf(Y.getItemCleanStart(transaction, from)));
      for (const struct of moved) struct.id = this.#id(struct.id);
      clients.set(to, moved);
      if (structs.length === 0) clients.delete(from.client);
      transaction.beforeState.set(from.client, from.clock);
      for (const all of clients.values()) for (const struct of all) this.#relink(struct);
    };
    if (doc.clientID === from.client) doc.clientID = new Y.Doc().clientID;
    Y.transact(doc, move, origin, false);
  }

  #id(id: Y.ID): Y.ID {
    const { client, clock } = this.from;
    return id.client === client && id.clock >= clock ? Y.createID(this.to, id.clock - clock) : id;
  }

  /** Returns whether the struct referred to a moved id. */
  #relink(struct: Y.Item | Y.GC): boolean {
    let isChanged = false;
    for (const name of ["origin", "rightOrigin", "parent"] as const) {
      const id = (struct as Y.Item)[name];
      if (!(id instanceof Y.ID) || this.#id(id) === id) continue;
      (struct as Y.Item)[name] = this.#id(id);
      isChanged = true;
    }
    return isChanged;
  }
}
