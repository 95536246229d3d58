/** Merges the kept snapshots and records of a document, and finds the content that its readers may lack. */

import * as Y from "yjs";
import type { Batch, Checkpoint, PlaceKey } from "../../cbqs/store/types.js";
import { later, NEVER } from "../../common/place.js";
import { fitsHeap } from "../../documents/capacity.js";
import { unpack, updatesOf } from "../../documents/content.js";
import { costOfContent } from "../../documents/cost.js";
import { tooLargeError } from "../../documents/error.js";
import { readableEntries } from "../../yjs/records.js";
import { Replica } from "../../yjs/replica.js";
import { applyAll, encodeState, hasOrphans, isUpdate } from "../../yjs/updates.js";

/** Call `addSnapshot` for each readable snapshot, oldest first, and then `finish`. */
export class MergedHistory {
  readonly whole = new Replica();
  /** The place of the last snapshot that lacks nothing from before it. */
  coveredThrough: PlaceKey = "";
  /** The states of readers that lack some content. */
  readonly #behind: Y.Snapshot[] = [];
  /** The content of the last snapshot that exceeds the limits. */
  #excessive: Uint8Array | undefined;
  #mergedThrough: PlaceKey = "";
  /** No deleted snapshot had a later place. */
  #deletedThrough: PlaceKey = "";

  /** `batches` are all kept batches of the lane, in order. */
  constructor(private readonly batches: Batch[]) {}

  /** `content` must have passed `isContent`. */
  addSnapshot(content: Uint8Array, end: Checkpoint): void {
    this.#mergeThrough(end.place);
    const earlier = Y.snapshot(this.whole.doc);
    const reader = new Replica(true);
    reader.hydrate(content, end);
    if (covers(Y.snapshot(reader.doc), earlier)) {
      if (!reader.hasAcceptedGap) this.coveredThrough = later(this.coveredThrough, end.place);
    } else {
      // A member may have started from this snapshot, even if a complete one has replaced it since.
      this.#noteReader(reader, earlier);
    }
    this.whole.hydrate(content, end);
  }

  /** The provider has deleted a snapshot from this place or before it. A member may have started from it, and it may have been empty. */
  noteDeleted(place: PlaceKey): void {
    this.#deletedThrough = later(this.#deletedThrough, place);
  }

  /** Takes content that has failed `isContent`. */
  noteUnreadable(content: Uint8Array): void {
    if (costOfContent(content).verdict === "excessive") this.#excessive = content;
  }

  /** After a gap, a snapshot above the limits may be the only copy of its content. The restored one then carries it. */
  keepExcessive(): void {
    if (this.#excessive) for (const update of updatesOf(unpack(this.#excessive))) this.whole.leftOut.add(update);
  }

  /**
   * `newcomer` holds the current snapshot, or nothing if that is unreadable.
   * Returns one update with all that any reader lacks, or null.
   */
  finish(newcomer: Replica): Uint8Array | null {
    this.#mergeThrough(NEVER);
    const whole = Y.snapshot(this.whole.doc);
    this.#noteReader(newcomer, whole);
    if (this.#deletedThrough) this.#noteReader(new Replica(true), whole, this.#deletedThrough);
    if (this.#behind.length === 0) return null;
    const common = [...whole.sv.keys()].map((client): [number, number] => [
      client,
      Math.min(...this.#behind.map(({ sv }) => sv.get(client) ?? 0)),
    ]);
    return encodeState(this.whole.doc, Y.encodeStateVector(new Map(common)));
  }

  /** Whether content may be lost, given the last batch that is gone or cannot be read. */
  hasGap(lastLost: PlaceKey): boolean {
    return lastLost > this.coveredThrough || hasOrphans(this.whole.doc);
  }

  #mergeThrough(place: PlaceKey): void {
    addBatches(this.whole, this.#between(this.#mergedThrough, place));
    this.#mergedThrough = later(this.#mergedThrough, place);
  }

  #between(after: PlaceKey, through: PlaceKey): Batch[] {
    return this.batches.filter(({ end }) => after < end.place && end.place <= through);
  }

  /** Gives a reader the records after its snapshot, and remembers it if it then lacks part of `expected`. */
  #noteReader(reader: Replica, expected: Y.Snapshot, place: PlaceKey = reader.place): void {
    addBatches(reader, this.#between(place, NEVER));
    const state = Y.snapshot(reader.doc);
    if (!covers(state, expected)) this.#behind.push(state);
  }
}

/** Takes the readable records of some batches. Malformed updates are skipped, as by every reader. */
export function addBatches(replica: Replica, batches: Batch[]): void {
  const last = batches.at(-1);
  if (!last) return;
  replica.coverage.assume(last.end);
  replica.add(batches.flatMap(readableEntries));
  replica.joiner.expire(Number(last.committedAtMs));
}

/** Whether the bytes are a list of entries that holds at least one update, and no malformed one. */
export function isContent(bytes: Uint8Array): boolean {
  const { verdict, heapBytes } = costOfContent(bytes);
  if (verdict !== "within-limits") return false;
  if (!fitsHeap(2 * heapBytes)) throw tooLargeError("a snapshot does not fit into this process");
  const updates = updatesOf(unpack(bytes));
  return updates.length > 0 && updates.every(isUpdate) && applyAll(new Y.Doc(), updates).length === 0;
}

/** Whether a state has every insertion and deletion of another. */
export function covers(state: Y.Snapshot, other: Y.Snapshot): boolean {
  for (const [client, clock] of other.sv) if (clock > (state.sv.get(client) ?? 0)) return false;
  for (const [client, ranges] of other.ds.clients) {
    // The ranges of a snapshot are sorted, and adjacent ones are joined.
    const own = (state.ds.clients.get(client) ?? []).values();
    let range = own.next().value;
    for (const { clock, len } of ranges) {
      while (range && range.clock + range.len <= clock) range = own.next().value;
      if (!range || range.clock > clock || range.clock + range.len < clock + len) return false;
    }
  }
  return true;
}
