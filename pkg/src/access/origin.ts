/** Follows a copied record back to its original, so that its position outlasts a recovery or a migration. */
import type { Origin } from "../cbqs/position.js";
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

/** The runs from the copies to their originals. */
function reversed(map: PlaceMap | undefined): { runs: Run[]; lastCopy: PlaceKey } | undefined {
  if (!map) return undefined;
  const runs = map.runs.map(([epoch, sequence, toEpoch, to, count]): Run => [toEpoch, to, epoch, sequence, count]);
  return { runs, lastCopy: copyThrough(map.runs, LAST_PLACE) };
}
