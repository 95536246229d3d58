/** Finds the parts of a stream that lie between the verified ranges of its recordings. */
import type { CoveredRange, MissingRange } from "./assessment-types.js";
import type { FileDetails } from "./audit-glue.js";

type Recorded = Pick<FileDetails, "context" | "stream" | "providerKey" | "covered" | "transitions" | "hasLaneReplay">;
type Transitions = Map<bigint, FileDetails["transitions"][number]>;

export function mergeRanges(ranges: readonly CoveredRange[]): CoveredRange[] {
  const order = ({ epoch, first }: CoveredRange): bigint => (BigInt(epoch ?? -1) << 64n) + BigInt(first);
  const merged: CoveredRange[] = [];
  for (const range of [...ranges].sort((a, b) => Number(order(a) - order(b)))) {
    const last = merged.at(-1);
    if (last?.epoch !== range.epoch || BigInt(range.first) > BigInt(last.last) + 1n) merged.push({ ...range });
    else if (BigInt(range.last) > BigInt(last.last)) last.last = range.last;
  }
  return merged;
}

/** Whether signed transitions show that `left` ends its epoch, that `right` starts its own, and that no record is between. */
function areLinked(left: CoveredRange, right: CoveredRange, transitions: Transitions): boolean {
  if (left.epoch === null || right.epoch === null || right.first !== "0") return false;
  const end = transitions.get(BigInt(right.epoch));
  if (end?.sequence !== left.last) return false;
  for (let epoch = BigInt(left.epoch) + 1n; epoch < BigInt(right.epoch); epoch++) {
    if (transitions.get(epoch)?.checkpoint !== end.checkpoint) return false;
  }
  return true;
}

/** Only files of one chain, stream and key continue each other. A standard replay of some lanes skips sequences by design. */
export function missingRanges(files: readonly Recorded[]): MissingRange[] {
  const signer = ({ context, stream, providerKey }: Recorded): string => `${context} ${stream} ${providerKey}`;
  return [...new Set(files.map(signer))].flatMap((name) => {
    const own = files.filter((file) => signer(file) === name && !file.hasLaneReplay);
    const ranges = mergeRanges(own.flatMap(({ covered }) => covered));
    const transitions = new Map(own.flatMap(({ transitions }) => transitions.map((it) => [BigInt(it.epoch), it])));
    return ranges.slice(1).flatMap((right, index) => {
      const left = ranges[index] as CoveredRange;
      if (areLinked(left, right, transitions)) return [];
      const after = { epoch: left.epoch, sequence: left.last };
      return { stream: own[0]?.stream ?? "", after, before: { epoch: right.epoch, sequence: right.first } };
    });
  });
}
