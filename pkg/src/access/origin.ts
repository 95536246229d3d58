/** Follows a copied record back to its original, so that its position outlasts a recovery or a migration. */
import { type Origin, originOfPosition, positionOf } from "../cbqs/position.js";
import type { PlaceKey } from "../common/place.js";
import { copyAt, copyThrough } from "./place-map.js";
import type { PlaceMap, Redirection, Run } from "./types.js";

const UNKNOWN_STREAM = "0".repeat(64);
const LAST_PLACE = "f".repeat(32);

export function origins(streamId: string, redirection: Redirection | undefined): (place: PlaceKey) => Origin {
  const { predecessors = [], places } = redirection ?? {};
  const moves = predecessors.map((from) => reversed(places?.maps.find((map) => map.streamId === from.streamId)));
  const ids = [...predecessors.map((from) => from.streamId), streamId];
  const originIn = (generation: number, place: PlaceKey): Origin => {
    const move = moves[generation - 1];
    if (!move || place > move.lastCopy) return { generation, streamId: ids[generation] as string, place };
    const original = copyAt(move.runs, place);
    return original ? originIn(generation - 1, original) : { generation: 0, streamId: UNKNOWN_STREAM, place };
  };
  return (place) => originIn(predecessors.length, place);
}

/** The place of a record's original in the predecessor `streamId`. Undefined for a later record, or beyond the maps. */
export function originalIn(
  streamId: string,
  redirection: Redirection | undefined,
  copy: PlaceKey,
): PlaceKey | undefined {
  const { predecessors = [], places } = redirection ?? {};
  let place: PlaceKey | undefined = copy;
  for (const from of [...predecessors].reverse()) {
    const move = reversed(places?.maps.find((map) => map.streamId === from.streamId));
    place = place && move && copyAt(move.runs, place);
    if (from.streamId === streamId) return place;
  }
  return undefined;
}

/** The place of a position's record in this stream. Undefined for a position of another history, or beyond the maps. */
export function placeIn(
  streamId: string,
  redirection: Redirection | undefined,
  position: string,
): PlaceKey | undefined {
  const { predecessors = [], places } = redirection ?? {};
  const origin = originOfPosition(position);
  if (UNKNOWN_STREAM.startsWith(origin.streamId)) return predecessors.length > 0 ? origin.place : undefined;
  const ids = [...predecessors.map((from) => from.streamId), streamId];
  if (!ids[origin.generation]?.startsWith(origin.streamId)) return undefined;
  let place: PlaceKey | undefined = origin.place;
  for (const from of ids.slice(origin.generation, -1)) {
    const map = places?.maps.find((it) => it.streamId === from);
    place = place && map && copyAt(map.runs, place);
  }
  return place;
}

/** The position that a record would have if it had been first appended to this stream. */
export function ownPosition(
  streamId: string,
  redirection: Redirection | undefined,
  place: PlaceKey,
  messageId: string,
): string {
  const generation = redirection?.predecessors.length ?? 0;
  return positionOf({ streamId, originOf: () => ({ generation, streamId, place }) }, place, messageId);
}

/** The runs from the copies to their originals. */
function reversed(map: PlaceMap | undefined): { runs: Run[]; lastCopy: PlaceKey } | undefined {
  if (!map) return undefined;
  const runs = map.runs.map(([epoch, sequence, toEpoch, to, count]): Run => [toEpoch, to, epoch, sequence, count]);
  return { runs, lastCopy: copyThrough(map.runs, LAST_PLACE) };
}
