/**
 * The updates that a replica has not applied, because they exceed the limits of a document. They may be honest.
 * Its rows and snapshots therefore carry their bytes, so that the content outlives its records.
 */
import type * as Y from "yjs";
import { isEqual } from "../common/equal-bytes.js";
import { leftOutEntry } from "./content.js";
import type { Entry } from "./message.js";

export class LeftOut {
  /** By the hash of their bytes. */
  readonly #updates = new Map<number, Uint8Array[]>();

  get entries(): Entry[] {
    return [...this.#updates.values()].flat().map(leftOutEntry);
  }

  get size(): number {
    return [...this.#updates.values()].flat().length;
  }

  /** Returns whether the update is new. */
  add(update: Uint8Array): boolean {
    const key = hash(update);
    const known = this.#updates.get(key) ?? [];
    if (known.some((other) => isEqual(other, update))) return false;
    this.#updates.set(key, [...known, update]);
    return true;
  }

  /**
   * The client of the mark for each update whose absence no member has accepted.
   * A mark is an edit, so it reaches every reader.
   * `doc` is a function because a replica builds its document on first use.
   */
  unmarkedClients(doc: () => Y.Doc): number[] {
    return [...this.#updates.keys()].filter((client) => !doc().store.clients.has(client));
  }
}

/** FNV-1a. */
function hash(bytes: Uint8Array): number {
  return bytes.reduce((sum, byte) => Math.imul(sum ^ byte, 0x01000193), 0x811c9dc5) >>> 0;
}
