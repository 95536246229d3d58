/** How many erasure orders each stream had when this process last saw its state. A client's check of rights reads no state. */

const MAX_STREAMS = 100_000;

const counts = new Map<string, number>();

export function noteOrderCount(streamId: string, count: number | undefined): void {
  if (count === undefined) return;
  if (counts.size >= MAX_STREAMS) counts.clear();
  counts.set(streamId, count);
}

export function lastOrderCount(streamId: string): number | undefined {
  return counts.get(streamId);
}
