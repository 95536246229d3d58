/** A message's position, as `spec/CHANGES.md` defines it. */
import { NEVER, type PlaceKey } from "../../common/place.js";
import type { LineageStream } from "../reader-types.js";

/** The stream in which a record was first appended, and its place there. */
export interface Origin {
  /** The digits that stand for that stream. All zeros for a copy whose original is unknown. `place` is then the copy's. */
  prefix: string;
  place: PlaceKey;
}

/** The part of a client's session that a position needs. */
export interface Lineage {
  readonly streamId: string;
  /** Set on a stream that has replaced another. */
  readonly originOf?: ((place: PlaceKey) => Origin) | undefined;
  /** Set with `originOf`. Gives today's form of a position that a client of an earlier release has made. */
  readonly currentForm?: ((position: string) => string) | undefined;
  /** Set with `originOf`. Gives the result of {@link placeOfPosition}. */
  readonly placeOf?: ((position: string) => PlaceKey | undefined) | undefined;
  /** Set with `originOf`. Gives the predecessors, oldest first, and then this stream. */
  readonly streams?: (() => LineageStream[]) | undefined;
}

/** A message's position may end with a second one. That is of the last hidden record which directly follows it. */
export const POSITION = /^([0-9a-f]{52}){1,2}$/;
const POSITION_DIGITS = 52;
/** A prefix from this number on is a rank. A smaller one starts with a generation. */
export const MIN_RANK = 2 ** 40;
const GENERATION_END = 4;
const STREAM_END = 12;
const PLACE_END = 44;
export const UNKNOWN_PREFIX = "0".repeat(STREAM_END);

export function rankedPrefix(rank: number): string {
  return rank.toString(16).padStart(STREAM_END, "0");
}

/** `generation` is the number of streams that this one has replaced. */
export function countedPrefix(generation: number, streamId: string): string {
  return generation.toString(16).padStart(GENERATION_END, "0") + streamId.slice(0, STREAM_END - GENERATION_END);
}

export function positionOf(lineage: Lineage, place: PlaceKey, messageId: string): string {
  const origin = originIn(lineage, place);
  return origin.prefix + origin.place + messageId.slice(0, 8);
}

/** The position of a message's own record. */
export function recordPosition(position: string): string {
  return position.slice(0, POSITION_DIGITS);
}

/** The position through which the reader of a message has read its lane. */
export function markPosition(position: string): string {
  return position.slice(-POSITION_DIGITS);
}

export function originOfPosition(position: string): Origin {
  return { prefix: position.slice(0, STREAM_END), place: position.slice(STREAM_END, PLACE_END) };
}

/**
 * The place of a position's record in the client's stream. For a record that has no copy there, it is the last copy before it.
 * Undefined for a position of another history.
 */
export function placeOfPosition(lineage: Lineage, position: string): PlaceKey | undefined {
  if (liesBefore(lineage, position, NEVER)) return originOfPosition(position).place;
  return lineage.placeOf?.(position);
}

/** Whether a lane whose last record is at `last` has one after `mark`. `known` are the prefixes of the tenant's streams. */
export function isAfter(last: string, mark: string, known: readonly string[]): boolean {
  const [lastStream, markStream] = [last.slice(0, STREAM_END), mark.slice(0, STREAM_END)];
  if (lastStream === markStream && known.includes(lastStream))
    return last.slice(0, PLACE_END) > mark.slice(0, PLACE_END);
  // A copy whose original is unknown has another place than it had, but the same id.
  if (last.slice(PLACE_END) === mark.slice(PLACE_END)) return false;
  return last > mark || !known.includes(lastStream) || !known.includes(markStream);
}

/** Such a position has no order. */
export function lacksOrigin(position: string): boolean {
  return position.startsWith(UNKNOWN_PREFIX);
}

/** Whether the record at `position` is known to be the one at `mark`, or an earlier one. */
export function isThrough(position: string, mark: string): boolean {
  // A copy whose original is unknown can be recognised only by its id.
  if (lacksOrigin(position) || lacksOrigin(mark)) return position.slice(PLACE_END) === mark.slice(PLACE_END);
  if (!mark.startsWith(position.slice(0, STREAM_END))) return orderOf(position) < orderOf(mark);
  return position.slice(0, PLACE_END) < mark.slice(0, PLACE_END) || position === mark;
}

/** Whether `position` names a record of the client's own stream before `place`. */
export function liesBefore(lineage: Lineage, position: string, place: PlaceKey): boolean {
  return position.startsWith(ownPrefix(lineage)) && position.slice(STREAM_END, PLACE_END) < place;
}

/** Whether `position` names a record of a stream that the client's own has replaced. */
export function isInherited(lineage: Lineage, position: string): boolean {
  return orderOf(position) < orderOf(ownPrefix(lineage));
}

/** Whether `position` names a record of a stream that is not the client's own, and neither precedes nor follows it. */
export function isForeign(lineage: Lineage, position: string): boolean {
  return orderOf(position) === orderOf(ownPrefix(lineage)) && !liesBefore(lineage, position, NEVER);
}

function originIn({ streamId, originOf }: Lineage, place: PlaceKey): Origin {
  return originOf?.(place) ?? { prefix: countedPrefix(0, streamId), place };
}

function ownPrefix(lineage: Lineage): string {
  return originIn(lineage, NEVER).prefix;
}

/** The rank of a position's stream, or else its generation. Two streams of one generation have no order. */
function orderOf(position: string): number {
  const rank = Number.parseInt(position.slice(0, STREAM_END), 16);
  return rank >= MIN_RANK ? rank : Number.parseInt(position.slice(0, GENERATION_END), 16);
}
