/** Where a worker keeps the verified runs of a stream's outline. Rust makes their keys and rows. */
import type { Client } from "../../../generated/client/remuda_client.js";

export const FIRST_KEY = "0".repeat(32);
export const LAST_KEY = "f".repeat(32);

/** The bound for all streams in one worker. It holds about 1.4 million batches. */
const MEMORY_BYTES = 64 << 20;
/** What a run takes in memory beside its row. */
const RUN_BYTES = 300;
const PAGE_RUNS = 32;

export interface Run {
  key: string;
  row: Uint8Array;
}

export interface OutlineTable {
  /** The first rows after a key, ascending. */
  runsAfter(key: string): Promise<Uint8Array[]>;
  /** Deletes the runs through a key, and stores others. */
  writeRuns(deletedThrough: string, runs: Run[]): Promise<void>;
  /** Readers with the same name share their runs. */
  readonly name: unknown;
}

export function storedTable(client: Client): OutlineTable {
  return {
    name: client,
    runsAfter: (key) => client.runsAfter(key),
    writeRuns: (deletedThrough, runs) => client.writeRuns(deletedThrough, runs),
  };
}

/** The runs of each stream, ascending. The stream that was used last is last. */
const streams = new Map<string, Run[]>();
let usedBytes = 0;

/** The table of clients without a database. It outlives them, because a server opens a client for each call. */
export function memoryTable(name: string): OutlineTable {
  return {
    name,
    async runsAfter(key) {
      const runs = streams.get(name) ?? [];
      if (streams.delete(name)) streams.set(name, runs);
      const first = countThrough(runs, key);
      return runs.slice(first, first + PAGE_RUNS).map(({ row }) => row);
    },
    async writeRuns(deletedThrough, added) {
      const runs = streams.get(name) ?? [];
      streams.delete(name);
      usedBytes -= sizeOf(runs.splice(0, countThrough(runs, deletedThrough)));
      for (const run of added) {
        const at = countThrough(runs, run.key);
        const replaced = runs[at - 1]?.key === run.key ? 1 : 0;
        usedBytes += sizeOf([run]) - sizeOf(runs.splice(at - replaced, replaced, run));
      }
      if (runs.length > 0) streams.set(name, runs);
      evict();
    },
  };
}

/** Drops the oldest runs of the streams that were used least recently. */
function evict(): void {
  for (const [name, runs] of streams) {
    while (usedBytes > MEMORY_BYTES && runs.length > 0) usedBytes -= sizeOf(runs.splice(0, 1));
    if (runs.length > 0) return;
    streams.delete(name);
  }
}

function countThrough(runs: Run[], key: string): number {
  const index = runs.findIndex((run) => run.key > key);
  return index < 0 ? runs.length : index;
}

function sizeOf(runs: Run[]): number {
  return runs.reduce((sum, { row }) => sum + RUN_BYTES + row.length, 0);
}
