/**
 * Finds the copied records that a document's snapshot covers, while the copy reads them back.
 * The snapshot then moves past them, so that the target can hide them when the source would have.
 */
import { evidenceOf, type PlacedItem, placeOf } from "../../cbqs/messages/placed.js";
import type { PlaceKey } from "../../cbqs/store/types.js";
import { earlier, later, NEVER } from "../../common/place.js";
import { pack, updatesOf } from "../../documents/content.js";
import { costOf } from "../../documents/cost.js";
import { IdSet } from "../../documents/id-set.js";
import { type Entry, Joiner, PART } from "../../documents/message.js";
import { adminError } from "../base/error.js";
import { type Age, OLD } from "../owner/edit-ages.js";
import type { LaneStore, Snapshot } from "../records/archive.js";
import { provenThrough, updateKey } from "../records/lacked-edits.js";

/** A copied record: its place, and the digest of its batch. */
interface Copied {
  place: PlaceKey;
  checkpoint: string;
}

const NONE: Copied = { place: "", checkpoint: "" };
/** A part's kind, and its three numbers. */
const PART_HEADER_BYTES = 13;

export class SnapshotReach {
  /** The snapshot's place in the source. */
  readonly #end: PlaceKey;
  /** The source's members have only the snapshot through this place. Later edits are compared with its content. */
  readonly #trusted: PlaceKey;
  readonly #ages: (Age & { lastCopy: PlaceKey })[];
  readonly #ids: IdSet;
  readonly #joiner = new Joiner();
  /** The headers of the parts that the snapshot has. */
  readonly #heldParts: Set<string>;
  /** For each unfinished update, the last record before the batch of its first part that the snapshot lacks. */
  readonly #starts = new Map<Entry | string, Copied>();
  #cuts: PlaceKey[];
  #last = NONE;
  /** The last record before the batch of `#last`. */
  #beforeBatch = NONE;
  /** The snapshot cannot move past this record's batch. */
  #limit: Copied = { ...NONE, place: NEVER };

  /** `content` has the snapshot's entries as the target has them. `ages` are the source's. */
  constructor(snapshot: Snapshot, content: Entry[], ages: Age[]) {
    const old = ages.reduce((last, it) => (it.sinceMs === OLD ? later(last, it.through) : last), "");
    this.#end = snapshot.end.place;
    this.#trusted = earlier(old, provenThrough(snapshot));
    this.#cuts = [old, this.#end];
    this.#ages = ages.map((age) => ({ ...age, lastCopy: "" }));
    this.#ids = new IdSet(updatesOf(content));
    for (const entry of content) this.#joiner.take(...entry);
    this.#heldParts = new Set(this.#joiner.unfinished().map(([payload]) => headerOf(payload)));
  }

  /** Whether the copy of the record at `original` must start a new batch. A snapshot covers whole batches. */
  startsBatch(original: PlaceKey): boolean {
    const { length } = this.#cuts;
    this.#cuts = this.#cuts.filter((cut) => cut >= original);
    return this.#cuts.length < length;
  }

  /** Takes each verified copy of the lane, in order. `original` is null for a record that has expired from the source. */
  take(original: PlaceKey | null, copy: PlacedItem & { payload: Uint8Array | null }): void {
    const checkpoint = evidenceOf(copy);
    if (checkpoint !== this.#last.checkpoint) this.#beforeBatch = this.#last;
    this.#last = { place: placeOf(copy), checkpoint };
    for (const age of this.#ages) if ((original ?? "") <= age.through) age.lastCopy = this.#last.place;
    if (original !== null && original > this.#end) this.#stopAt(this.#beforeBatch);
    if (copy.payload) this.#compare(copy.payload, original !== null && original <= this.#trusted);
  }

  #compare(payload: Uint8Array, isTrusted: boolean): void {
    const key = updateKey([payload, 0]);
    const isNewPart = payload[0] === PART && !isTrusted && !this.#heldParts.has(headerOf(payload));
    if (isNewPart && !this.#starts.has(key)) this.#starts.set(key, this.#beforeBatch);
    const update = this.#joiner.take(payload);
    if (!update) return;
    const start = this.#starts.get(key) ?? this.#beforeBatch;
    this.#starts.delete(key);
    if (isTrusted || start.place >= this.#limit.place || this.#ids.covers(update)) return;
    if (costOf(update).verdict !== "malformed") this.#stopAt(start);
  }

  #stopAt(record: Copied): void {
    if (record.place < this.#limit.place) this.#limit = record;
  }

  /** Publishes the target's snapshot again after the records that it covers. Returns their ages. */
  async move(target: LaneStore): Promise<Age[]> {
    this.#stopAt(this.#last);
    const { place, checkpoint } = this.#limit;
    if (!place) return [];
    const [batch] = (await target.pageFrom(place)).batches;
    const snapshot = await target.snapshot(await target.index());
    if (batch?.end.checkpoint !== checkpoint || !snapshot)
      throw adminError("admin/copy-incomplete", `it does not serve the copy of lane ${target.lane}`);
    if (snapshot.end.place < batch.end.place) await target.publishCopy(pack(snapshot.entries), batch.end);
    const ages = this.#ages.filter(({ lastCopy }) => lastCopy);
    return ages.map(({ lastCopy, sinceMs }) => ({ lane: target.lane, through: earlier(lastCopy, place), sinceMs }));
  }
}

function headerOf(part: Uint8Array): string {
  return part.subarray(0, PART_HEADER_BYTES).join();
}
