import * as Y from "yjs";
import type { Batch, Checkpoint, Claimed, LaneCoverage, PlaceKey, Point } from "../cbqs/store/types.js";
import { isDatedId } from "../common/message-id.js";
import { later } from "../common/place.js";
import { isTable, TABLE, tableEntry } from "../documents/author-table.js";
import { pack, unpack } from "../documents/content.js";
import { coverageOf } from "../documents/coverage.js";
import { type Entry, encode, Joiner, UPDATE } from "../documents/message.js";
import {
  markEntries,
  PROVEN,
  type ProofState,
  placeOf,
  pointOf,
  readMarks,
  UNPROVEN,
  weaker,
} from "../documents/proof-mark.js";
import { type Row, rowId } from "../documents/row-store.js";
import { Attribution } from "./attribution.js";
import { findConflict } from "./conflicts.js";
import { hasDeletedContent } from "./history-mark.js";
import type { Completeness } from "./types.js";
import { applyAll, isUpdate } from "./updates.js";

/** About what a row takes beside its entries. */
const ROW_BYTES = 500;
/** A longer claim is about many documents, and would be repeated in the rows of each. It stays in memory. */
const MAX_STORED_CLAIM = 4_096;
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
  /** The content is complete through this checkpoint. */
  end: Checkpoint | null = null;
  /** The last batch known to have records of the document. */
  last: PlaceKey = "";
  /** The place through which an imported subscription had the document; null if none was imported. */
  imported: PlaceKey | null = null;
  hasAcceptedGap = false;
  /** Whether batches that this replica took from the provider's index have expired before it could prove them. */
  hasFailedToProve = false;
  /** How often it was cleared. Places from before that mean nothing. */
  rollbacks = 0;
  /** Rises when it is cleared, or takes content without a proof. A proof that began earlier is then void. */
  revision = 0;
  readonly joiner = new Joiner();
  attribution = new Attribution();
  /** How much of the content through `end` is proven. Null until there is any evidence. */
  #mark: ProofState | null = null;
  /** The checkpoints of the unproven content, and how many of them are in rows. */
  #claimed: Claimed[] = [];
  #storedClaims = 0;
  /** Every batch after this place was taken. Of earlier unproven batches, those in `#taken` were. */
  #followedAfter: PlaceKey = "";
  readonly #taken = new Set<Point>();
  #doc: Y.Doc;
  /** Applied on first use, so that opening a document builds it only once. */
  #deferred: Uint8Array[] = [];
  #isExposed = false;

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

  get place(): PlaceKey {
    return this.end?.place ?? "";
  }

  /** Whether the content is exactly that of the records through `end`, and no later record is known. */
  get isExact(): boolean {
    return this.place >= this.last;
  }

  get completeness(): Completeness {
    if (!this.#mark || this.#mark.unproven) return "indexed";
    return this.#mark.isUnprovable ? "expired" : "proven";
  }

  /** The input of the lane reader. */
  get coverage(): LaneCoverage {
    return { ...coverageOf(this.#mark ?? UNPROVEN, this.end), claimed: this.#claimed.map(pointOf) };
  }

  /** The signed objects that its unproven content rests on, and its end. */
  get sources(): Claimed[] {
    return this.#claimed.concat(this.end ?? []);
  }

  get storedBytes(): number {
    return this.rows.reduce((sum, { bytes }) => sum + bytes.length + ROW_BYTES, 0);
  }

  /** The place through which the rows have the content. It lags while the batches have no record of the document. */
  get storedPlace(): PlaceKey {
    return this.rows.reduce((place, { end }) => later(place, end?.place ?? ""), "");
  }

  /** Whether it is known to have the lane's records of an unproven batch in the history of `end`. */
  hasTaken(batch: Point): boolean {
    return placeOf(batch) > this.#followedAfter || this.#taken.has(batch);
  }

  /** Takes stored rows and returns their updates. */
  restore(rows: Row[]): Uint8Array[] {
    const updates = this.#join(rows.flatMap(({ bytes }) => unpack(bytes)));
    this.#deferred = [...this.#deferred, ...updates];
    if (this.#isExposed) this.expose();
    for (const row of rows) {
      this.rows.push(row);
      const { end = null, unproven = null, isUnprovable = false, claimed = [] } = row;
      if (end || unproven || isUnprovable) this.#extend(end, { unproven, isUnprovable });
      for (const it of claimed) this.#claimed.push(it);
      this.last = later(this.last, row.last ?? "");
      this.imported ??= row.imported ?? null;
    }
    this.#claimed = [...new Map(this.#claimed.map((it) => [it.checkpoint + Boolean(it.claim), it])).values()];
    this.#storedClaims = this.#claimed.length;
    this.#followedAfter = this.place;
    return updates;
  }

  /** Takes the content of a verified snapshot and returns its updates. The replica is then at most as proven as the snapshot. */
  hydrate(content: Uint8Array, end: Checkpoint): Uint8Array[] {
    this.#extend(end, readMarks(unpack(content)));
    if (this.#mark?.unproven) this.#claimed.push(end);
    const updates = this.restore([{ ...this.#row(content), end }]);
    if (this.gc === undefined && updates.some((update) => isUpdate(update) && hasDeletedContent(update)))
      this.#doc.gc = false;
    return updates;
  }

  /** Takes verified entries. If they complete a batch, call `advance` first, so that their row has the new end. */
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
    if (waits) this.#deferred = [...this.#deferred, ...wellFormed];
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
    this.revision += 1;
    this.rows = [];
    this.#claimed = [];
    this.#storedClaims = 0;
    this.end = this.#mark = null;
    this.last = this.imported = this.#followedAfter = "";
    this.#taken.clear();
    return content;
  }

  /** Moves the end past a batch. Unless the batch names the end as its predecessor, that rests on the provider's word. */
  advance(batch: Batch): void {
    const isNext = batch.previous === (this.end?.checkpoint ?? "");
    if (isNext) this.#extend(batch.end, PROVEN);
    else this.assume(batch.end);
    if (this.#mark?.unproven && (!isNext || batch.records.length > 0)) this.#taken.add(pointOf(batch.end));
  }

  /** Moves the end on the provider's word that the lane has no further batch through it. */
  assume(end: Checkpoint | null, claim?: string): void {
    if (!end || end.place <= this.place) return;
    if (this.end && !this.#mark?.unproven) this.#claimed.push(this.end);
    this.#claimed.push({ ...end, claim });
    this.#followedAfter = end.place;
    this.#extend(end, { unproven: { after: this.end }, isUnprovable: false });
  }

  /** Forgets every proof, so that the next one starts at the stream's first batch. */
  distrust(): void {
    this.#extend(null, UNPROVEN);
    this.#followedAfter = this.place;
    this.#taken.clear();
  }

  /** Takes the lane reader's verdict on `coverage`. The `revision` must not have changed since that was read. */
  prove(mark: ProofState): void {
    this.hasFailedToProve ||= mark.isUnprovable && !this.#mark?.isUnprovable;
    this.#mark = mark;
    if (!mark.unproven) this.#taken.clear();
    this.#claimed = this.#claimed.filter((it) => mark.unproven && pointOf(it) > pointOf(mark.unproven.after));
    this.#storedClaims = 0;
  }

  /** The content of a snapshot. It includes the parts of updates that end after it, and says what is not proven. */
  encode(): Uint8Array {
    const accepted = this.hasAcceptedGap ? [GAP_ACCEPTED] : [];
    const update = updateEntry(Y.encodeStateAsUpdate(this.doc));
    return pack([
      update,
      ...this.joiner.unfinished(),
      ...accepted,
      ...markEntries(this.#mark ?? UNPROVEN),
      ...tableOf(this.attribution),
    ]);
  }

  /** Replaces all rows by one, unless it would take more than `share` of their bytes. */
  compact(share = Infinity): void {
    const bytes = this.encode();
    if (bytes.length + ROW_BYTES > share * this.storedBytes) return;
    this.#storedClaims = 0;
    this.rows = [this.#row(bytes)];
  }

  /** Puts the end and the mark into the rows. The content is encoded again only if a row has a mark to remove. */
  storeEnd(): void {
    if (this.rows.some(({ unproven }) => unproven)) this.compact();
    else this.rows = [...this.rows.filter(({ bytes }) => bytes.length > 0), this.#row(new Uint8Array())];
  }

  #row(bytes: Uint8Array): Row {
    const { end, last, imported } = this;
    const claimed = this.#claimed
      .slice(this.#storedClaims)
      .map((it) => ((it.claim?.length ?? 0) > MAX_STORED_CLAIM ? { ...it, claim: undefined } : it));
    this.#storedClaims = this.#claimed.length;
    return { id: rowId(), kind: "state", bytes, end, last, imported, ...this.#mark, claimed };
  }

  /** Moves the end forward. The replica is then at most as proven as `mark`. */
  #extend(end: Checkpoint | null, mark: ProofState): void {
    if (mark.unproven) this.revision += 1;
    this.#mark = this.#mark ? weaker(this.#mark, mark) : mark;
    if (end && end.place > this.place) this.end = end;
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
