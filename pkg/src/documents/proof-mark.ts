/** The entry by which a snapshot says that part of its history rests on the provider's index (`spec/AUTHORS.md`). */

import type { Checkpoint, PlaceKey, Point } from "../cbqs/store/types.js";
import { concatenate } from "../common/concatenate.js";
import { jsonObject } from "../common/http.js";
import { placeKey } from "../common/place.js";
import type { Entry } from "./message.js";

const MARK = 253;

/** The cursor of a replay. */
export type ProvenEnd = Omit<Checkpoint, "receipt">;

export interface ProofState {
  /** The batches after this checkpoint, or after the start if it is null, are not proven yet. */
  unproven: { after: ProvenEnd | null } | null;
  /** Some batches expired before they were proven. */
  isUnprovable: boolean;
}

export const PROVEN: ProofState = { unproven: null, isUnprovable: false };
export const UNPROVEN: ProofState = { unproven: { after: null }, isUnprovable: false };
export const UNPROVABLE: ProofState = { unproven: null, isUnprovable: true };

/** No entry for a proven history. */
export function markEntries({ unproven, isUnprovable }: ProofState): Entry[] {
  if (!unproven && !isUnprovable) return [];
  const after = unproven && pointOf(unproven.after);
  const json = new TextEncoder().encode(JSON.stringify({ after, isUnprovable }));
  return [[concatenate([Uint8Array.of(MARK), json]), 0]];
}

/** No record has the time zero, so a member cannot append a mark. */
export function isMark([payload, atMs]: Entry): boolean {
  return atMs === 0 && payload[0] === MARK;
}

/** The weakest state of all marks. */
export function readMarks(entries: Entry[]): ProofState {
  const marks = entries.filter(isMark);
  return marks.map(([payload]) => readMark(payload)).reduce(weaker, PROVEN);
}

export function weaker(one: ProofState, other: ProofState): ProofState {
  const start = ({ unproven }: ProofState): string => (unproven ? (unproven.after?.place ?? "") : "~");
  return {
    unproven: (start(other) < start(one) ? other : one).unproven,
    isUnprovable: one.isUnprovable || other.isUnprovable,
  };
}

/** Any member can publish a snapshot, so a malformed mark proves nothing. */
function readMark(payload: Uint8Array): ProofState {
  const { after, isUnprovable } = jsonObject(payload.subarray(1)) ?? {};
  if (typeof isUnprovable !== "boolean") return UNPROVABLE;
  if (after === null) return { unproven: null, isUnprovable };
  const isPoint = typeof after === "string" && /^([\da-f]{96})?$/.test(after);
  return isPoint ? { unproven: { after: readPoint(after) }, isUnprovable } : UNPROVABLE;
}

export function pointOf(end: Pick<Checkpoint, "place" | "checkpoint"> | null): Point {
  return end ? end.place + end.checkpoint : "";
}

export function placeOf(point: Point): PlaceKey {
  return point.slice(0, 32);
}

export function readPoint(point: Point): ProvenEnd | null {
  if (point === "") return null;
  const [brokerEpoch, sequence] = [BigInt(`0x${point.slice(0, 16)}`), BigInt(`0x${point.slice(16, 32)}`)];
  return { place: placeKey(brokerEpoch, sequence), brokerEpoch, sequence, checkpoint: point.slice(32) };
}
