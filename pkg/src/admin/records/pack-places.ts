/** Keeps a redirection small outside the owner's state, however many runs and moves its maps have. */
import { relativeRun } from "../../access/succession/packed-places.js";
import type { AccessAnswer, PlaceMap, Redirection, Run, SignedMaps } from "../../access/types.js";
import { NEVER } from "../../common/place.js";

/** The most characters that the maps add to an ordinary answer of `accessHandler`, in either form. */
const MAX_INLINE = 4_096;
const MAX_CACHED = 256;

/** By the signatures of the maps. Every access request needs the result. */
const cache = new Map<string, string>();

export async function packPlaces(redirection: Redirection): Promise<Redirection> {
  const { places } = redirection;
  if (!places) return redirection;
  const key = JSON.stringify(places.signatures);
  let packedPlaces = cache.get(key);
  if (!packedPlaces) {
    if (JSON.stringify(places.maps).length <= MAX_INLINE) return redirection;
    packedPlaces = await compress(places);
    if (cache.size >= MAX_CACHED) cache.clear();
    if (places.signatures.length > 0) cache.set(key, packedPlaces);
  }
  return { ...redirection, places: { maps: [outlineOf(places.maps)], signatures: [] }, packedPlaces };
}

/** A device stores the maps, so it asks for long ones only once. */
export function leaveOutLongPlaces({ redirection }: AccessAnswer): void {
  if (redirection?.packedPlaces && redirection.packedPlaces.length > MAX_INLINE) redirection.packedPlaces = "";
}

async function compress({ maps, signatures }: SignedMaps): Promise<string> {
  const relative = maps.map((map) => ({
    ...map,
    runs: map.runs.map((run, index) => relativeRun(run, map.runs[index - 1])),
  }));
  const text = new Response(JSON.stringify({ maps: relative, signatures }));
  const gzipped = new Response(text.body?.pipeThrough(new CompressionStream("gzip")));
  const bytes = new Uint8Array(await gzipped.arrayBuffer());
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}

/** Tells a client that unpacks nothing where the copies end, and whether any records had expired. */
function outlineOf(maps: PlaceMap[]): PlaceMap {
  const { streamId, runs } = maps.at(-1) as PlaceMap;
  const floor = maps.find((map) => map.floor !== "")?.floor ?? "";
  const end = runs.slice(-1).map(([, , toEpoch, to, count]): Run => [0, 0, toEpoch, to + count, 0]);
  return { streamId, floor, known: NEVER, runs: end };
}
