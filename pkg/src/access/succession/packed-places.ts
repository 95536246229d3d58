/** The compressed form of a redirection's place maps (`spec/REDIRECTIONS.md`). */
import type { Redirection, Run, SignedMaps } from "../types.js";

/** A run relative to the end of the one before it. The small numbers compress well. */
export function relativeRun(run: Run, before: Run | undefined): Run {
  return shifted(run, before, -1);
}

function shifted([epoch, sequence, toEpoch, to, count]: Run, before: Run | undefined, sign: 1 | -1): Run {
  if (!before) return [epoch, sequence, toEpoch, to, count];
  const [lastEpoch, lastSequence, lastToEpoch, lastTo, lastCount] = before;
  return [
    epoch + sign * lastEpoch,
    sequence + sign * (lastSequence + lastCount),
    toEpoch + sign * lastToEpoch,
    to + sign * (lastTo + lastCount),
    count,
  ];
}

/** The redirection as its owner's state has it. */
export async function unpackPlaces({ packedPlaces, ...redirection }: Redirection): Promise<Redirection> {
  if (!packedPlaces) return redirection;
  const gzipped = new Response(Uint8Array.from(atob(packedPlaces), (character) => character.charCodeAt(0)));
  const places: SignedMaps = await new Response(gzipped.body?.pipeThrough(new DecompressionStream("gzip"))).json();
  for (const { runs } of places.maps) {
    for (const [index, run] of runs.entries()) runs[index] = shifted(run, runs[index - 1], 1);
  }
  return { ...redirection, places };
}
