/** Builds the {@link PlaceMap} of a copy. */
import { EVIDENCE_DIGITS } from "../../access/succession/place-map.js";
import { placeBefore } from "../../access/succession/stored-items.js";
import type { PlaceMap, Run } from "../../access/types.js";
import { epochOf, evidenceOf, isAppended, type PlacedItem } from "../../cbqs/messages/placed.js";
import type { Place } from "../../cbqs/snapshots.js";
import type { GapItem } from "../../cbqs/types.js";
import { NEVER, placeKey } from "../../common/place.js";
import type { Places } from "../state/state.js";

/** A map holds the digests of this many records. */
const MAX_TAIL = 256;

/** The map of a stream whose provider is lost. */
export const ALL_LOST: Places = { floor: "", known: "", runs: [], ends: [] };
/** The map of a stream that a restored backup lacks. It may never have existed, so no loss is known. */
export const NOT_IN_BACKUP: Places = { ...ALL_LOST, tail: "" };
/** The map after an application's own copy. Clients can only look for their message ids. */
export const UNKNOWN_PLACES: Places = { floor: "", known: NEVER, runs: [] };

function numbers(record: PlacedItem): [epoch: number, sequence: number] {
  return [Number(epochOf(record) ?? 0), Number(record.sequence)];
}

export function withMap(earlier: readonly PlaceMap[] = [], map: PlaceMap): PlaceMap[] {
  return [...earlier, map];
}

export class PlaceRecorder {
  /** Each record without a copy ends a run, such as a lane event. */
  readonly runs: Run[] = [];
  #floor = "";
  readonly #ends = new Map<number, number>();
  /** The digests of the latest records, and how many of them follow the last application record. */
  #tail: string[] = [];
  #after = 0;
  #epoch = 0;

  /** Takes each record and gap of the source, in order. */
  see(item: PlacedItem | GapItem): void {
    if (item.kind === "gap") {
      this.#floor = placeBefore(placeKey(item.before.brokerEpoch, item.before.sequence));
      return;
    }
    const [epoch, sequence] = numbers(item);
    if (isAppended(item)) {
      if (epoch !== this.#epoch) this.#tail = [];
      this.#ends.set(epoch, sequence);
      [this.#epoch, this.#after] = [epoch, 0];
    } else this.#after += 1;
    this.#tail.push(evidenceOf(item).slice(0, EVIDENCE_DIGITS));
    if (this.#after === 0 && this.#tail.length > 2 * MAX_TAIL) this.#tail = this.#tail.slice(-MAX_TAIL);
  }

  add(original: Place, copy: PlacedItem): void {
    const [epoch, sequence] = [Number(original.brokerEpoch ?? 0), Number(original.sequence)];
    const [toEpoch, to] = numbers(copy);
    const run = this.runs.at(-1);
    if (run?.[0] === epoch && run[1] + run[4] === sequence && run[2] === toEpoch && run[3] + run[4] === to) run[4] += 1;
    else this.runs.push([epoch, sequence, toEpoch, to, 1]);
  }

  /** Takes a copy whose original has expired since. An empty run moves readers and groups at earlier places past it. */
  skip(copy: PlacedItem): void {
    const [toEpoch, to] = numbers(copy);
    const [epoch = 0, sequence = 0, , , count = 0] = this.runs.at(-1) ?? [];
    if (count === 0) this.runs.pop();
    this.runs.push([epoch, sequence + count, toEpoch, to + 1, 0]);
  }

  /** Only a restored provider may lack records that a client has. */
  finish(isRecovery: boolean): Places {
    const tail = this.#tail.slice(0, this.#tail.length - this.#after).slice(-MAX_TAIL);
    const history = isRecovery && { ends: [...this.#ends], tail: tail.join("") };
    return { floor: this.#floor, known: "", runs: this.runs, ...history };
  }
}
