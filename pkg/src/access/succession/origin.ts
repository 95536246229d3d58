/** Follows a copied record back to its original, so that its position outlasts a recovery or a migration. */
import {
  countedPrefix,
  type Lineage,
  type Origin,
  originOfPosition,
  positionOf,
  rankedPrefix,
  UNKNOWN_PREFIX,
} from "../../cbqs/messages/position.js";
import type { PlaceKey } from "../../common/place.js";
import type { PlaceMap, Redirection, Run } from "../types.js";
import { copyAt, copyThrough } from "./place-map.js";

const LAST_PLACE = "f".repeat(32);

/** Follows a place through one copy. */
type Move = (runs: readonly Run[], place: PlaceKey) => PlaceKey | undefined;

/** The digits that start the positions of each predecessor, oldest first, and last those of this stream. */
export function prefixesOf(streamId: string, redirection: Redirection | undefined): string[] {
  return idsOf(streamId, redirection).map((id, generation) => {
    const rank = redirection?.ranks?.[id];
    return rank ? rankedPrefix(rank) : countedPrefix(generation, id);
  });
}

export function lineageOf(streamId: string, redirection: Redirection | undefined): Omit<Lineage, "streamId"> {
  const { predecessors = [], places } = redirection ?? {};
  const moves = predecessors.map((from) => reversed(places?.maps.find((map) => map.streamId === from.streamId)));
  const prefixes = prefixesOf(streamId, redirection);
  const originIn = (generation: number, place: PlaceKey): Origin => {
    const move = moves[generation - 1];
    if (!move || place > move.lastCopy) return { prefix: prefixes[generation] as string, place };
    const original = copyAt(move.runs, place);
    return original ? originIn(generation - 1, original) : { prefix: UNKNOWN_PREFIX, place };
  };
  return {
    originOf: (place) => originIn(predecessors.length, place),
    currentForm: (position) => currentForm(streamId, redirection, position),
    placeOf: (position) => possiblePlacesIn(streamId, redirection, position, copyThrough)[0],
    streams: () =>
      idsOf(streamId, redirection).map((id, generation) => {
        const runs = places?.maps.find((map) => map.streamId === id)?.runs;
        return { id, prefix: prefixes[generation] as string, runs: runs && Float64Array.from(runs.flat()) };
      }),
  };
}

/** A client of release 0.7.0 knows no ranks, so it counts generations in every stream. */
export function currentForm(streamId: string, redirection: Redirection | undefined, position: string): string {
  const generation = idsOf(streamId, redirection).findIndex((id, at) => position.startsWith(countedPrefix(at, id)));
  const prefix = prefixesOf(streamId, redirection)[generation] ?? "";
  return prefix + position.slice(prefix.length);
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
  return possiblePlacesIn(streamId, redirection, position)[0];
}

/** As {@link placeIn}. A position without an origin has its place in one of the successors, so only the message id can choose. */
export function possiblePlacesIn(
  streamId: string,
  redirection: Redirection | undefined,
  position: string,
  move: Move = copyAt,
): PlaceKey[] {
  const { prefix, place } = originOfPosition(currentForm(streamId, redirection, position));
  const generations = prefixesOf(streamId, redirection).flatMap((own, generation) => {
    const isPossible = prefix === UNKNOWN_PREFIX ? generation > 0 : prefix === own;
    return isPossible ? [generation] : [];
  });
  return generations.reverse().flatMap((generation) => latestCopy(redirection, generation, place, move) ?? []);
}

/** Follows a place through the moves after the first `generation` ones. */
function latestCopy(
  redirection: Redirection | undefined,
  generation: number,
  first: PlaceKey,
  move: Move,
): PlaceKey | undefined {
  const { predecessors = [], places } = redirection ?? {};
  let place: PlaceKey | undefined = first;
  for (const { streamId: from } of predecessors.slice(generation)) {
    const map = places?.maps.find((it) => it.streamId === from);
    place = place && map && move(map.runs, place);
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
  const prefix = prefixesOf(streamId, redirection).at(-1) as string;
  return positionOf({ streamId, originOf: () => ({ prefix, place }) }, place, messageId);
}

function idsOf(streamId: string, redirection: Redirection | undefined): string[] {
  return [...(redirection?.predecessors ?? []).map((from) => from.streamId), streamId];
}

/** The runs from the copies to their originals. */
interface ReversedMap {
  runs: Run[];
  lastCopy: PlaceKey;
}

const reversedMaps = new WeakMap<PlaceMap, ReversedMap>();

function reversed(map: PlaceMap | undefined): ReversedMap | undefined {
  if (!map) return undefined;
  if (!reversedMaps.has(map)) reversedMaps.set(map, reverse(map));
  return reversedMaps.get(map);
}

function reverse(map: PlaceMap): ReversedMap {
  const runs = map.runs.map(([epoch, sequence, toEpoch, to, count]): Run => [toEpoch, to, epoch, sequence, count]);
  return { runs, lastCopy: copyThrough(map.runs, LAST_PLACE) };
}
