/**
 * Content that the application's document shows, and that this device must never send.
 * That is the first reader's text until the client has verified it too, and lost records of former writers.
 * Yjs cannot take content back, so refused content stays in view until the document is opened anew.
 */
import * as Y from "yjs";
import { type Row, rowId } from "../documents/row-store.js";
import { findConflict } from "./conflicts.js";
import { footprintOf, mergeFootprints } from "./footprint.js";
import type { Replica } from "./replica.js";
import { divide, MissingContent } from "./rewrite.js";
import { contains, encodeCollected, encodeState, hasOrphans, isEqual, merge } from "./updates.js";

interface Item {
  row: Row;
  /** `waiting` content builds on updates that the stream lacks. `dismissed` content is refused without an error. */
  state: "unjudged" | "waiting" | "refused" | "dismissed";
  needsStoring: boolean;
}

/** An editor may give its document to a second provider, which takes the content for the user's own. */
const byView = new WeakMap<Y.Doc, Map<string, Unaccepted>>();

export class Unaccepted {
  #items: Item[] = [];
  /** Whether an edit was sent with another position than the view has for it. */
  #hasMovedEdits = false;
  /** The edits that have no ties to the content that is refused so far. */
  #detached = new WeakSet<Uint8Array>();

  get isEmpty(): boolean {
    return this.#items.length === 0 && !this.#hasMovedEdits;
  }

  /** Whether the view differs from the stream's document. */
  get hasRefused(): boolean {
    return this.#hasMovedEdits || this.#in("refused", "dismissed").length > 0;
  }

  get needsReport(): boolean {
    return this.#in("refused").length > 0 || (this.#hasMovedEdits && this.#in("dismissed").length === 0);
  }

  get updates(): Uint8Array[] {
    return this.#items.map(({ row }) => row.bytes);
  }

  get rows(): Row[] {
    return this.#items.filter(({ needsStoring }) => needsStoring).map(({ row }) => row);
  }

  /** Takes over from an earlier provider of the same view and room. Returns the view's other content, if it has any. */
  attach(view: Y.Doc, room: string): Uint8Array | null {
    const rooms = byView.get(view) ?? new Map<string, Unaccepted>();
    const inherited = rooms.get(room)?.updates ?? [];
    byView.set(view, rooms.set(room, this));
    if (view.store.clients.size === 0) return null;
    for (const update of inherited) this.add(update);
    return this.removeFrom(encodeCollected(view));
  }

  /** For an update that was encoded from the view. */
  removeFrom(update: Uint8Array): Uint8Array {
    return this.#items.length === 0 ? update : divide(update, footprintOf(merge(this.updates)), new Y.Doc()).rest;
  }

  /** Lost content stays stored until the user gives it up, because this may be its only copy. */
  add(bytes: Uint8Array, isLost = false): void {
    const row: Row = { id: rowId(), kind: "edit", bytes, origin: isLost ? "unaccepted-lost" : "unaccepted" };
    this.#items.push({ row, state: "unjudged", needsStoring: isLost });
  }

  restore(row: Row): void {
    this.#items.push({ row, state: "unjudged", needsStoring: true });
  }

  /** An own edit is invisible without the text that it builds on, so that is stored with it. Returns the new rows. */
  storeDependencies(): Row[] {
    const unstored = this.#in("unjudged").filter(({ needsStoring }) => !needsStoring);
    for (const item of unstored) item.needsStoring = true;
    return unstored.map(({ row }) => row);
  }

  /** The client usually verifies the very updates that the first reader has shown, in their order. Returns the others. */
  accept(verified: Uint8Array[]): Uint8Array[] {
    return verified.filter((update) => {
      const isShown = this.#items[0] && isEqual(this.#items[0].row.bytes, update);
      if (isShown) this.#items.shift();
      return !isShown;
    });
  }

  /** Compares with a replica that has caught up. Returns whether anything has changed. */
  judge(replica: Replica): boolean {
    const { length } = this.#items;
    const isAccepted = (bytes: Uint8Array): boolean =>
      contains(replica.doc, bytes) && !findConflict(replica.doc, bytes);
    this.#items = this.#items.filter(({ row }) => !isAccepted(row.bytes));
    const unjudged = this.#in("unjudged");
    if (unjudged.length > 0) this.#detached = new WeakSet();
    for (const item of unjudged) {
      item.state = waitsIn(replica.doc, item.row.bytes) ? "waiting" : "refused";
      item.needsStoring = item.row.origin === "unaccepted-lost";
    }
    return this.#items.length < length || unjudged.length > 0;
  }

  /** Returns the edit without its ties to refused content, so that other readers can apply it. */
  detach(edit: Uint8Array, replica: Replica): Uint8Array {
    const refused = this.#in("refused", "dismissed");
    if (refused.length === 0 || this.#detached.has(edit)) return edit;
    const missing = new MissingContent(merge(refused.map(({ row }) => row.bytes)), replica.doc);
    const update = missing.detach(edit);
    this.#detached.add(update);
    this.#hasMovedEdits ||= update !== edit;
    return update;
  }

  clear(): void {
    this.#items = [];
    this.#hasMovedEdits = false;
  }

  dismiss(): void {
    this.#hasMovedEdits = false;
    for (const item of this.#in("refused")) {
      item.state = "dismissed";
      item.needsStoring = false;
    }
  }

  #in(...states: Item["state"][]): Item[] {
    return this.#items.filter(({ state }) => states.includes(state));
  }
}

/** Whether the document has the update among those that wait for missing ones. */
function waitsIn(doc: Y.Doc, update: Uint8Array): boolean {
  if (!hasOrphans(doc) || findConflict(doc, update)) return false;
  const known = footprintOf(encodeState(doc));
  const both = mergeFootprints([known, footprintOf(update)]);
  return isEqual(known.inserted, both.inserted) && isEqual(known.deleted, both.deleted);
}
