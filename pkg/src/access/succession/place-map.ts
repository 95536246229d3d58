/** Where the records of a stream are in its successor. The owner signs it beside the redirection. */
import { bytesToHex } from "../../common/hex.js";
import { keccak256 } from "../../common/keccak.js";
import { type PlaceKey, placeKey } from "../../common/place.js";
import type { AccessAnswer, PlaceMap, Run } from "../types.js";

/** The digits that the map holds of a receipt's or a checkpoint's digest. */
export const EVIDENCE_DIGITS = 8;

export function placeMapsMessage(
  { context, streamId }: Pick<AccessAnswer, "context" | "streamId">,
  issuedAtMs: number,
  maps: readonly PlaceMap[],
): Uint8Array<ArrayBuffer> {
  const fields = maps.map((it) => [it.streamId, it.floor, it.known, it.runs, it.ends ?? null, it.tail ?? null]);
  return new TextEncoder().encode(`remuda/place-maps/v1\n${JSON.stringify([context, streamId, issuedAtMs, fields])}`);
}

/** The id of a split record's part. Through release 0.8.0, also that of a copy whose own id an earlier copy had. */
export function substituteId(messageId: string, place: PlaceKey): string {
  return bytesToHex(keccak256(new TextEncoder().encode(`remuda/substitute-id/v1\n${messageId}${place}`)));
}

/** A broker epoch and a sequence. The start of a stream is before both. */
function split(place: PlaceKey): [epoch: number, sequence: number] {
  return place ? [Number(`0x${place.slice(0, 16)}`), Number(`0x${place.slice(16)}`)] : [-1, -1];
}

/** The last run that starts at or before a place. */
function runBefore(runs: readonly Run[], place: PlaceKey): Run | undefined {
  const [epoch, sequence] = split(place);
  let [low, high] = [0, runs.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const [firstEpoch, first] = runs[middle] as Run;
    if (firstEpoch < epoch || (firstEpoch === epoch && first <= sequence)) low = middle + 1;
    else high = middle;
  }
  return runs[low - 1];
}

/** The copy of the record at `place`, if it has one. */
export function copyAt(runs: readonly Run[], place: PlaceKey): PlaceKey | undefined {
  const [epoch, sequence] = split(place);
  const [firstEpoch, first = 0, toEpoch = 0, to = 0, count = 0] = runBefore(runs, place) ?? [];
  return epoch === firstEpoch && sequence < first + count ? placeKey(toEpoch, to + sequence - first) : undefined;
}

/** The last copy of a record at or before `place`. It is the start of the stream if there is none. */
export function copyThrough(runs: readonly Run[], place: PlaceKey): PlaceKey {
  const run = runBefore(runs, place);
  return run ? (copyAt(runs, place) ?? placeKey(run[2], run[3] + run[4] - 1)) : "";
}

/** The moves from an earlier stream to the current one. */
export class Moves {
  /** `maps` are oldest first, and their signature was verified. They are empty if the owner has signed none. */
  constructor(private readonly maps: readonly PlaceMap[]) {}

  get isKnown(): boolean {
    return this.maps.length > 0;
  }

  /** Whether the first move was a recovery. */
  get mayHaveLost(): boolean {
    return this.maps[0]?.ends !== undefined;
  }

  /** As {@link copyThrough}. Undefined if a map no longer reaches back that far. */
  through(place: PlaceKey): PlaceKey | undefined {
    if (!this.isKnown) return place ? undefined : "";
    return this.maps.reduce<PlaceKey | undefined>(
      (at, { runs, known }) => (at === undefined || (at && at < known) ? undefined : copyThrough(runs, at)),
      place,
    );
  }

  at(place: PlaceKey): PlaceKey | undefined {
    if (!this.isKnown) return undefined;
    return this.maps.reduce<PlaceKey | undefined>((at, { runs }) => at && copyAt(runs, at), place);
  }

  /** Whether records after `place` had expired before one of the copies. */
  hasExpiredAfter(place: PlaceKey): boolean {
    let at = place;
    return this.maps.some(({ floor, runs }) => {
      const hasExpired = at < floor;
      at = copyThrough(runs, at);
      return hasExpired;
    });
  }

  /** Whether the restored provider lacked what a client has verified at `place`. It may have used that place again. */
  isLost(place: PlaceKey, evidence?: string | null): boolean {
    const { floor = "", ends, tail } = this.maps[0] ?? {};
    if (!ends || place <= floor) return false;
    const [epoch, sequence] = split(place);
    const [, last = -1] = ends.find((end) => end[0] === epoch) ?? [];
    if (sequence > last) return true;
    const from = (tail?.length ?? 0) - (last - sequence + 1) * EVIDENCE_DIGITS;
    if (!evidence || !tail || epoch !== ends.at(-1)?.[0] || from < 0) return false;
    return !evidence.startsWith(tail.slice(from, from + EVIDENCE_DIGITS));
  }
}
