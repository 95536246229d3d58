/** The Yjs ids that some updates insert and delete. It needs no Yjs, which `remuda/admin` must load without. */
import { Meter } from "./meter.js";

/** The clocks `from` to `to`, exclusive. */
interface Range {
  from: number;
  to: number;
}

export class IdSet {
  /** Each client's ranges, sorted and joined. */
  readonly #ranges = { inserted: new Map<number, Range[]>(), deleted: new Map<number, Range[]>() };

  /** An update above the limits of a document adds the ids that come before the limit. */
  constructor(updates: Uint8Array[]) {
    for (const update of updates) {
      new Meter().scan(update, (kind, client, from, to) => {
        const ranges = this.#ranges[kind].get(client) ?? [];
        this.#ranges[kind].set(client, ranges);
        append(ranges, { from, to });
      });
    }
    for (const clients of Object.values(this.#ranges))
      for (const [client, ranges] of clients) clients.set(client, joined(ranges));
  }

  /** Whether the set has every insertion and deletion of `update`. False if the update cannot be read to its end. */
  covers(update: Uint8Array): boolean {
    let isCovered = true;
    const isRead = new Meter().scan(update, (kind, client, from, to) => {
      isCovered &&= includes(this.#ranges[kind].get(client) ?? [], { from, to });
    });
    return isRead && isCovered;
  }

  /** The deleted parts of a client's clocks `from` to `to`, in order. */
  deletedWithin(client: number, from: number, to: number): Range[] {
    const ranges = this.#ranges.deleted.get(client) ?? [];
    return ranges
      .slice(firstAfter(ranges, from), firstAfter(ranges, to) + 1)
      .map((range) => ({ from: Math.max(from, range.from), to: Math.min(to, range.to) }))
      .filter((range) => range.from < range.to);
  }
}

/** Extends the last range if `range` starts within it or at its end. */
function append(ranges: Range[], range: Range): void {
  const last = ranges.at(-1);
  if (last && last.from <= range.from && range.from <= last.to) last.to = Math.max(last.to, range.to);
  else ranges.push(range);
}

function joined(ranges: Range[]): Range[] {
  const result: Range[] = [];
  for (const range of ranges.sort((one, other) => one.from - other.from)) append(result, range);
  return result;
}

/** The index of the first of some sorted ranges that ends after `clock`. */
export function firstAfter(ranges: Range[], clock: number): number {
  let low = 0;
  let high = ranges.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ranges[middle] as Range).to > clock) high = middle;
    else low = middle + 1;
  }
  return low;
}

function includes(ranges: Range[], { from, to }: Range): boolean {
  const range = ranges[firstAfter(ranges, from)];
  return range !== undefined && range.from <= from && to <= range.to;
}
