import * as Y from "yjs";
import type { Checkpoint, PlaceKey } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { isDatedId } from "../common/message-id.js";
import { later } from "../common/place.js";
import { isTable, TABLE, tableEntry } from "../documents/author-table.js";
import { pack, unpack } from "../documents/content.js";
import { capacity, costOf, costOfContent, updatesOf } from "../documents/cost.js";
import { Coverage } from "../documents/coverage.js";
import { tooLargeError } from "../documents/error.js";
import { type Entry, encode, Joiner, UPDATE } from "../documents/message.js";
import { markEntries } from "../documents/proof-mark.js";
import { type Row, rowId } from "../documents/row-store.js";
import { Attribution } from "./attribution.js";
import { findConflict } from "./conflicts.js";
import { hasDeletedContent } from "./history-mark.js";
import { applyAll, isUpdate } from "./updates.js";

/** About what a row takes beside its entries. */
const ROW_BYTES = 500;
/** This entry records that a member accepted the loss of some history. No record has the time zero. */
export const GAP_ACCEPTED: Entry = [Uint8Array.of(255), 0];

/** Who signed the records of an update. */
interface Signed {
  /** The user who signed them all. */
  author: string | null;
  /** The last one. A reader that got the others from a snapshot knows only this. */
  last: Entry[2];
}

/** The verified content of a document (CIP-39 §15), and the rows that store it. */
export class Replica {
  rows: Row[] = [];
  readonly coverage = new Coverage();
  /** The last batch known to have records of the document. */
  last: PlaceKey = "";
  /** The place through which an imported subscription had the document; null if none was imported. */
  imported: PlaceKey | null = null;
  hasAcceptedGap = false;
  /** How often it was cleared. Places from before that mean nothing. */
  rollbacks = 0;
  readonly joiner = new Joiner();
  attribution = new Attribution();
  #doc: Y.Doc;
  /** Applied on first use, so that opening a document builds it only once. */
  readonly #deferred: Uint8Array[] = [];
  #isExposed = false;
  /** The objects that it has admitted since they were last counted. Yjs has merged or ignored many of them. */
  #objects = 0;

  /** `gc` is the application's choice. Without one, the replica follows the snapshots that it takes. */
  constructor(private readonly gc?: boolean) {
    this.#doc = new Y.Doc({ gc: gc ?? true });
  }

  get doc(): Y.Doc {
    applyAll(this.#doc, this.#deferred.splice(0));
    return this.#doc;
  }

  /** The document for a caller that may retain it. Nothing is deferred from now on. */
  expose(): Y.Doc {
    this.#isExposed = true;
    return this.doc;
  }

  get end(): Checkpoint | null {
    return this.coverage.end;
  }

  get place(): PlaceKey {
    return this.coverage.place;
  }

  /** Whether the content is exactly that of the records through `end`, and no later record is known. */
  get isExact(): boolean {
    return this.place >= this.last;
  }

  get storedBytes(): number {
    return this.rows.reduce((sum, { bytes }) => sum + bytes.length + ROW_BYTES, 0);
  }

  /** The place through which the rows have the content. It lags while the batches have no record of the document. */
  get storedPlace(): PlaceKey {
    return this.rows.reduce((place, { end }) => later(place, end?.place ?? ""), "");
  }

  /** Takes places that a row, a batch or the provider's index names. */
  note({ last = "", imported = null }: Pick<Row, "last" | "imported">): void {
    this.last = later(last, this.last);
    this.imported ??= imported;
  }

  /** Returns an error if this process lacks the memory for these records. They must then be neither taken nor skipped. */
  admit(entries: Entry[]): RemudaError | null {
    if (entries.length === 0) return null;
    const costs = updatesOf([...this.joiner.unfinished(), ...entries]).map(costOf);
    return this.#admit(costs.filter(Number.isFinite).reduce((sum, cost) => sum + cost, 0));
  }

  /** A snapshot mostly repeats the content that the replica has. */
  #admit(objects: number, isSnapshot = false): RemudaError | null {
    const room = capacity() - (isSnapshot ? 0 : objects);
    if (this.#objects > room) this.#objects = Math.min(this.#objects, costOf(Y.encodeStateAsUpdate(this.doc)));
    if (this.#objects > room || objects > capacity()) return tooLargeError("it does not fit into this process");
    this.#objects += objects;
    return null;
  }

  /** Takes stored rows and returns their updates. */
  restore(rows: Row[]): Uint8Array[] {
    const updates = this.#join(rows.flatMap(({ bytes }) => unpack(bytes)));
    for (const update of updates) this.#deferred.push(update);
    if (this.#isExposed) this.expose();
    for (const row of rows) {
      this.rows.push(row);
      this.note(row);
    }
    this.coverage.restore(rows);
    return updates;
  }

  /** Takes the content of a verified snapshot and returns its updates. The replica is then at most as proven as the snapshot. */
  hydrate(content: Uint8Array, end: Checkpoint | null): Uint8Array[] {
    const objects = costOfContent(content);
    const meaning = "A snapshot is malformed, or exceeds the limits of a document. A writer replaces it.";
    if (objects === Infinity) throw new RemudaError({ code: "decode/length-over-bound", remedy: "surface", meaning });
    const refusal = this.#admit(objects, true);
    if (refusal) throw refusal;
    if (end) this.coverage.addSnapshot(unpack(content), end);
    const updates = this.restore([{ ...this.#row(content), end }]);
    if (this.gc === undefined && updates.some((update) => isUpdate(update) && hasDeletedContent(update)))
      this.#doc.gc = false;
    return updates;
  }

  /** Takes verified entries. If they complete a batch, advance `coverage` first, so that their row has the new end. */
  add(entries: Entry[]): { updates: Uint8Array[]; malformed: number } {
    const [added, authors] = [new Attribution(), new Map<Uint8Array, Signed>()];
    const joined = this.#join(entries, authors);
    const conflicting = new Set<Uint8Array>();
    const claim = (update: Uint8Array): boolean => {
      const { author = null, last } = authors.get(update) ?? {};
      // Yjs would attach the rest of such an update to the other content. Its writer sends it again under a new id.
      if (last?.author && findConflict(this.#doc, update)) conflicting.add(update);
      // Writers of earlier releases did not leave an id that another user had.
      else added.merge(this.attribution.claim(this.#doc, update, author, isDatedId(last?.messageId ?? "")));
      return !conflicting.has(update);
    };
    // The batches after a snapshot wait with it, unless their authors must be matched with the content.
    const waits = this.#deferred.length > 0 && authors.size === 0;
    const wellFormed = joined.filter(isUpdate);
    if (waits) for (const update of wellFormed) this.#deferred.push(update);
    const failed = waits ? [] : applyAll(this.doc, wellFormed, null, authors.size > 0 ? claim : undefined);
    const updates = wellFormed.filter((update) => !conflicting.has(update));
    const malformed = joined.length - updates.length + failed.length;
    for (const [payload, , signed] of entries)
      if (payload[0] === TABLE && signed?.authorship === "owner") added.read(payload);
    this.attribution.merge(added.table());
    this.rows.push(this.#row(pack([...entries, ...tableOf(added)])));
    const largest = this.rows.reduce((most, { bytes }) => Math.max(most, bytes.length), 0);
    // The row has the skipped updates too, so it must not be read again.
    if (malformed > 0 || this.storedBytes > 1.5 * largest + 32_000) this.compact();
    return { updates, malformed };
  }

  /** Forgets everything, and returns the content as one update. */
  clear(): Uint8Array {
    const content = Y.encodeStateAsUpdate(this.doc);
    this.#doc = new Y.Doc({ gc: this.#doc.gc });
    this.attribution = new Attribution();
    this.rollbacks += 1;
    this.rows = [];
    this.last = this.imported = "";
    this.coverage.clear();
    return content;
  }

  /** The content of a snapshot. It includes the parts of updates that end after it, and says what is not proven. */
  encode(hasAcceptedGap = this.hasAcceptedGap): Uint8Array {
    const accepted = hasAcceptedGap ? [GAP_ACCEPTED] : [];
    const update = updateEntry(Y.encodeStateAsUpdate(this.doc));
    const marks = markEntries(this.coverage.mark);
    return pack([update, ...this.joiner.unfinished(), ...accepted, ...marks, ...tableOf(this.attribution)]);
  }

  /** Replaces all rows by one, unless it would take more than `share` of their bytes. */
  compact(share = Infinity): void {
    const bytes = this.encode();
    if (bytes.length + ROW_BYTES > share * this.storedBytes) return;
    this.rows = [this.#row(bytes, true)];
  }

  /** Puts the end and the mark into the rows. The content is encoded again only if a row has a mark to remove. */
  storeEnd(): void {
    if (this.rows.some(({ unproven }) => unproven)) this.compact();
    else this.rows = [...this.rows.filter(({ bytes }) => bytes.length > 0), this.#row(new Uint8Array())];
  }

  #row(bytes: Uint8Array, replacesAll = false): Row {
    const { last, imported } = this;
    return { id: rowId(), kind: "state", bytes, last, imported, ...this.coverage.store(replacesAll) };
  }

  /** `authors` receives the signer of each update that came from checked records. */
  #join(entries: Entry[], authors?: Map<Uint8Array, Signed>): Uint8Array[] {
    this.hasAcceptedGap ||= entries.some(([payload, atMs]) => atMs === 0 && payload[0] === GAP_ACCEPTED[0][0]);
    return entries.flatMap((entry) => {
      if (isTable(entry)) this.attribution.read(entry[0]);
      const update = this.joiner.take(...entry);
      if (update && entry[2]?.authorship) authors?.set(update, { author: this.joiner.author, last: entry[2] });
      return update ?? [];
    });
  }
}

function tableOf(attribution: Attribution): Entry[] {
  return attribution.isEmpty ? [] : [tableEntry(attribution.table())];
}

export function updateEntry(update: Uint8Array): Entry {
  return [encode(UPDATE, [], update), 0];
}
