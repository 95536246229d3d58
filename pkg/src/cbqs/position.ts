/** A message's position, as `spec/CHANGES.md` defines it. */
import { NEVER, type PlaceKey } from "../common/place.js";

/** The stream in which a record was first appended, and its place there. */
export interface Origin {
  /** How many streams that stream has replaced. */
  generation: number;
  /** All zeros for a copy whose original is no longer known. `place` is then the copy's. */
  streamId: string;
  place: PlaceKey;
}

/** The part of a client's session that a position needs. */
export interface Lineage {
  readonly streamId: string;
  /** Set on a stream that has replaced another. */
  readonly originOf?: ((place: PlaceKey) => Origin) | undefined;
}

export const POSITION = /^[0-9a-f]{52}$/;
const GENERATION_END = 4;
const STREAM_END = 12;
const PLACE_END = 44;

export function positionOf(lineage: Lineage, place: PlaceKey, messageId: string): string {
  const origin = lineage.originOf?.(place) ?? { generation: 0, streamId: lineage.streamId, place };
  return streamPart(origin.generation, origin.streamId) + origin.place + messageId.slice(0, 8);
}

/** `streamId` is only the start of that id. */
export function originOfPosition(position: string): Origin {
  const generation = Number.parseInt(position.slice(0, GENERATION_END), 16);
  return {
    generation,
    streamId: position.slice(GENERATION_END, STREAM_END),
    place: position.slice(STREAM_END, PLACE_END),
  };
}

/** Whether a lane whose last record is at `last` has one after `mark`. `streamIds` are the tenant's, oldest first. */
export function isAfter(last: string, mark: string, streamIds: readonly string[]): boolean {
  const [lastStream, markStream] = [last.slice(0, STREAM_END), mark.slice(0, STREAM_END)];
  const known = streamIds.map((id, generation) => streamPart(generation, id));
  if (lastStream === markStream && known.includes(lastStream))
    return last.slice(0, PLACE_END) > mark.slice(0, PLACE_END);
  // A copy whose original is unknown has another place than it had, but the same id.
  if (last.slice(PLACE_END) === mark.slice(PLACE_END)) return false;
  return last > mark || !known.includes(lastStream) || !known.includes(markStream);
}

/** Whether the record at `position` is known to be the one at `mark`, or an earlier one. */
export function isThrough(position: string, mark: string): boolean {
  const [stream, markStream] = [position.slice(0, STREAM_END), mark.slice(0, STREAM_END)];
  // A copy whose original is unknown can be recognised only by its id.
  if (/^0+$/.test(stream)) return position.slice(PLACE_END) === mark.slice(PLACE_END);
  const end = stream === markStream ? PLACE_END : GENERATION_END;
  return position.slice(0, end) < mark.slice(0, end) || position === mark;
}

/** Whether `position` names a record of the client's own stream before `place`. */
export function liesBefore({ streamId }: Lineage, position: string, place: PlaceKey): boolean {
  const isOwn = streamId.startsWith(position.slice(GENERATION_END, STREAM_END));
  return isOwn && position.slice(STREAM_END, PLACE_END) < place;
}

/** Whether `position` names a record of a stream that the client's own has replaced. */
export function isInherited({ originOf }: Lineage, position: string): boolean {
  return Number.parseInt(position.slice(0, GENERATION_END), 16) < (originOf?.(NEVER).generation ?? 0);
}

/** Whether `position` names a record of a stream that is not the client's own, and neither precedes nor follows it. */
export function isForeign(lineage: Lineage, position: string): boolean {
  const generation = Number.parseInt(position.slice(0, GENERATION_END), 16);
  return generation === (lineage.originOf?.(NEVER).generation ?? 0) && !liesBefore(lineage, position, NEVER);
}

function streamPart(generation: number, streamId: string): string {
  return generation.toString(16).padStart(4, "0") + streamId.slice(0, 8);
}
