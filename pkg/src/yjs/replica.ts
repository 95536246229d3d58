import * as Y from "yjs";
import type { Checkpoint, PlaceKey } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { isDatedId } from "../common/message-id.js";
import { later } from "../common/place.js";
import { isTable, TABLE, tableEntry } from "../documents/author-table.js";
import { pack, unpack } from "../documents/content.js";
import { Coverage } from "../documents/coverage.js";
import { Fold, GAP_ACCEPTED, type Signed } from "../documents/fold.js";
import type { HeapBudget } from "../documents/heap-budget.js";
import type { LeftOut } from "../documents/left-out.js";
import { type Entry, encode, type Joiner, UPDATE } from "../documents/message.js";
import type { Meter } from "../documents/meter.js";
import { markEntries } from "../documents/proof-mark.js";
import { type Row, rowId, type Signers } from "../documents/row-store.js";
import { Attribution } from "./attribution.js";
import { mergeSigners, type Range, SignerLog } from "./footprint.js";
import { hasDeletedContent } from "./history-mark.js";
import * as YJS from "./library.js";
import { encodeState, isUpdate } from "./updates.js";

/** About what a row takes beside its entries. */
const ROW_BYTES = 500;

/** The verified content of a document (CIP-39 §15), and the rows that store it. */
export class Replica {
  rows: Row[] = [];
  readonly coverage = new Coverage();
  /** The last batch known to have records of the document. */
  last: PlaceKey = "";
  /** The last batch whose records it may have taken before those of an earlier one. */
  ahead: PlaceKey = "";
  /** The place through which an imported subscription had the document; null if none was imported. */
  imported: PlaceKey | null = null;
  /** How often it was cleared. Places from before that mean nothing. */
  rollbacks = 0;
  readonly joiner: Joiner;
  readonly leftOut: LeftOut;
  readonly heap: HeapBudget;
  attribution = new Attribution();
  #doc: Y.Doc;
  readonly #fold: Fold;
  #isExposed = false;

  /**
   * `gc` is the application's choice. Without one, the replica follows the snapshots that it takes.
   * `copies` is the number of Yjs documents in this process that get its content.
   */
  constructor(
    private readonly gc?: boolean,
    copies = 2,
  ) {
    // Some package managers only warn of a peer that is too old.
    if (!Y.getItemCleanStart) throw RemudaError.client("client/invalid-argument", "install yjs 13.6.23 or later");
    this.#doc = new Y.Doc({ gc: gc ?? true });
    this.#fold = new Fold(YJS, () => this.#doc, copies);
    this.joiner = this.#fold.joiner;
    this.leftOut = this.#fold.leftOut;
    this.heap = this.#fold.heap;
  }

  get doc(): Y.Doc {
    return this.#fold.doc;
  }

  get hasAcceptedGap(): boolean {
    return this.#fold.hasAcceptedGap;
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

  /** Whether it has left out an update for its size, and no member has accepted that. */
  get lacksContent(): boolean {
    return this.leftOut.unmarkedClients(() => this.doc).length > 0;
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

  noteAhead(place: PlaceKey): void {
    this.ahead = later(place, this.ahead);
  }

  /** Returns an error if this process lacks the memory for these records. They must then be neither taken nor skipped. */
  admit(entries: Entry[]): RemudaError | null {
    return this.#fold.admit(entries);
  }

  /** Takes stored rows and returns their updates. */
  restore(rows: Row[]): Uint8Array[] {
    const entries = rows.flatMap(({ bytes }) => unpack(bytes));
    this.#readTables(entries);
    const updates = this.#fold.restore(entries);
    if (this.#isExposed) this.expose();
    for (const row of rows) {
      this.rows.push(row);
      this.note(row);
    }
    this.coverage.restore(rows);
    return updates;
  }

  /** Takes the content of a verified snapshot and returns its updates. The replica is then at most as proven as the snapshot. */
  hydrate(content: Uint8Array, end: Checkpoint | null, meter?: Meter): Uint8Array[] {
    const refusal = this.#fold.admitSnapshot(content, meter);
    if (refusal) throw refusal;
    if (end) this.coverage.addSnapshot(unpack(content), end);
    const updates = this.restore([{ ...this.#row(content), end }]);
    if (this.gc === undefined && updates.some((update) => isUpdate(update) && hasDeletedContent(update)))
      this.#doc.gc = false;
    return updates;
  }

  /** Takes verified entries. If they complete a batch, advance `coverage` first, so that their row has the new end. */
  add(entries: Entry[]): { updates: Uint8Array[]; malformed: number; excessive: number } {
    const added = new Attribution();
    const log = new SignerLog(this.#doc);
    const claim = (update: Uint8Array, { author, last }: Signed): void => {
      // Writers of earlier releases did not leave an id that another user had.
      const table = this.attribution.claim(this.#doc, update, author, isDatedId(last?.messageId ?? ""));
      added.merge(table);
      const inserted = table.claims.map(([client, from, to]): Range => [client, from, to]);
      if (last?.signer) log.apply(last.signer, update, inserted);
      else Y.applyUpdate(this.#doc, update);
    };
    this.#readTables(entries);
    const { updates, malformed, excessive, hasUnapplied } = this.#fold.add(entries, claim);
    for (const [payload, , signed] of entries)
      if (payload[0] === TABLE && signed?.authorship === "owner") added.read(payload);
    this.attribution.merge(added.table());
    this.rows.push({ ...this.#row(pack([...entries, ...tableOf(added)])), signers: log.signers });
    const largest = this.rows.reduce((most, { bytes }) => Math.max(most, bytes.length), 0);
    // The row has the skipped updates too, so it must not be read again.
    if (hasUnapplied || this.storedBytes > 1.5 * largest + 32_000) this.compact();
    return { updates, malformed, excessive };
  }

  /** Forgets all content that it has applied, and returns that as one update. */
  clear(): { bytes: Uint8Array; signers: Signers | undefined } {
    const content = { bytes: encodeState(this.doc), signers: this.#signers };
    this.#doc = new Y.Doc({ gc: this.#doc.gc });
    this.attribution = new Attribution();
    this.rollbacks += 1;
    this.rows = [];
    this.last = this.ahead = this.imported = "";
    this.coverage.clear();
    if (this.lacksContent) this.compact();
    return content;
  }

  /** The content of a snapshot. It includes the parts of updates that end after it, and says what is not proven. */
  encode(hasAcceptedGap = this.hasAcceptedGap): Uint8Array {
    const accepted = hasAcceptedGap ? [GAP_ACCEPTED] : [];
    const update = updateEntry(encodeState(this.doc));
    const marks = markEntries(this.coverage.mark);
    const unapplied = [...this.joiner.unfinished(), ...this.leftOut.entries];
    return pack([update, ...unapplied, ...accepted, ...marks, ...tableOf(this.attribution)]);
  }

  /** Replaces all rows by one, unless it would take more than `share` of their bytes. */
  compact(share = Infinity): void {
    const bytes = this.encode();
    if (bytes.length + ROW_BYTES > share * this.storedBytes) return;
    this.rows = [{ ...this.#row(bytes, true), signers: this.#signers }];
  }

  /** Puts the end and the mark into the rows. The content is encoded again only if a row has a mark to remove. */
  storeEnd(): void {
    if (this.rows.some(({ unproven }) => unproven)) this.compact();
    else this.rows = [...this.rows.filter(({ bytes }) => bytes.length > 0), this.#row(new Uint8Array())];
  }

  get #signers(): Signers | undefined {
    return mergeSigners(this.rows.map(({ signers }) => signers));
  }

  #row(bytes: Uint8Array, replacesAll = false): Row {
    const { last, imported } = this;
    return { id: rowId(), kind: "state", bytes, last, imported, ...this.coverage.store(replacesAll) };
  }

  #readTables(entries: Entry[]): void {
    for (const entry of entries) if (isTable(entry)) this.attribution.read(entry[0]);
  }
}

function tableOf(attribution: Attribution): Entry[] {
  return attribution.isEmpty ? [] : [tableEntry(attribution.table())];
}

export function updateEntry(update: Uint8Array): Entry {
  return [encode(UPDATE, [], update), 0];
}
