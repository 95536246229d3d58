/** One tenant's entries in a copy of the owner's state, and the order of two such records. */

import { decisionsOf, lacking, RULES } from "../state/decisions.js";
import { Directory, isOwnKey } from "../state/directory.js";
import { withAllErasures } from "../state/erasure-archive.js";
import { successorOf } from "../state/life-cycle.js";
import type { NameEntry } from "../state/names.js";
import { findCurrent, type StoredStream } from "../state/standing.js";
import { isBlank, type StreamState } from "../state/state.js";

/** A whole state in memory. */
export type Entries = Map<string, string>;

/** Its states have all their erasures. */
export interface TenantRecord extends StoredStream {
  /** The current stream's predecessors, oldest first, and then that stream. */
  lineage: string[];
  /** Every stream that the record names, also an unfinished copy. */
  streams: Map<string, StreamState>;
  /** The addresses under which the current stream was opened. */
  nodes: string[];
  context: string | undefined;
}

/** How a surviving record relates to the backup's. Each of two `diverged` records has a decision that the other lacks. */
export type Relation = "missing" | "older" | "equal" | "newer" | "diverged" | "unrelated";

/** `key` is that of a name's entry. Without such an entry, the record starts at the stream `otherwise`. */
export async function readRecord(entries: Entries, key: string, otherwise = key): Promise<TenantRecord | undefined> {
  // The keys of streams do not depend on the owner's address.
  const directory = new Directory(entries, "");
  const { streams: named = [], copies = [] }: NameEntry = await directory.stream(key).load();
  const current = await findCurrent(directory, named.at(-1)?.streamId ?? otherwise);
  if (named.length === 0 && isBlank(current.state)) return undefined;
  const lineage = [...(current.state.redirection?.predecessors ?? []), current].map(({ streamId }) => streamId);
  const streams = new Map<string, StreamState>();
  for (const id of new Set([...lineage, ...named.map(({ streamId }) => streamId), ...copies]))
    streams.set(id, await withAllErasures(directory.stream(id)));
  const own = named.find(({ streamId }) => streamId === current.streamId);
  return {
    streamId: current.streamId,
    state: await withAllErasures(directory.stream(current.streamId)),
    lineage,
    streams,
    nodes: own?.nodes ?? [],
    context: own?.context ?? current.state.facts?.context,
  };
}

/** Every tenant of any keys, by the key of its name's entry. A stream that was only opened by its id has that id. */
export async function readRecords(entries: Entries): Promise<Map<string, TenantRecord>> {
  const parsed = [...entries]
    .filter(([key]) => isOwnKey(key))
    .map(([key, text]): [string, NameEntry] => [key, JSON.parse(text)]);
  const names = parsed.filter(([, entry]) => entry.streams);
  const unnamed = parsed.filter(([, entry]) => entry.facts && entry.name === undefined && !entry.creations);
  const records = new Map<string, TenantRecord>();
  const covered = new Set<string>();
  for (const [key] of [...names, ...unnamed]) {
    const record = covered.has(key) ? undefined : await readRecord(entries, key);
    if (!record) continue;
    records.set(key, record);
    for (const id of record.streams.keys()) covered.add(id);
  }
  return records;
}

export function relate(surviving: TenantRecord | undefined, backup: TenantRecord): Relation {
  if (!surviving) return "missing";
  if (!surviving.lineage.some((id) => backup.streams.has(id))) return "unrelated";
  const isContinued = continues(backup, surviving);
  if (continues(surviving, backup)) return isContinued ? "equal" : "newer";
  return isContinued ? "older" : "diverged";
}

/** Whether `later` has the stream of `earlier`, and every decision about it. It compares no file's age. */
function continues(later: TenantRecord, earlier: TenantRecord): boolean {
  const then = later.streams.get(earlier.streamId);
  // A second restore of one backup replaces a stream without having it as a predecessor.
  if (!then || !(later.lineage.includes(earlier.streamId) || successorOf(then.life))) return false;
  if (!hasHistory(then, earlier.state) || (later.state.isStale && !earlier.state.isStale)) return false;
  const decisions = decisionsOf(earlier.state);
  const inStream = lacking(decisionsOf(then), decisions).filter((field) => RULES[field].isPerStream);
  const inTenant = lacking(decisionsOf(later.state), decisions).filter((field) => !RULES[field].isPerStream);
  return inStream.length + inTenant.length === 0;
}

/** Compares two states of one stream, by the fields that only grow. */
function hasHistory(later: StreamState, earlier: StreamState): boolean {
  const counters = ({ generation = 0, published, declared, expiry }: StreamState): number[] => [
    generation,
    published,
    declared?.atMs ?? 0,
    expiry?.removedBeforeMs ?? 0,
  ];
  const revocations = ({ authors }: StreamState): string[] =>
    (authors?.revocations ?? []).map(({ generation, place, digest }) => `${generation} ${place} ${digest}`);
  const reached = counters(later);
  return (
    counters(earlier).every((count, index) => count <= (reached[index] as number)) &&
    includesAll(revocations(later), revocations(earlier)) &&
    (!earlier.expiry?.acceptedFloor || later.expiry?.acceptedFloor !== undefined)
  );
}

function includesAll(all: string[] = [], some: string[] = []): boolean {
  const known = new Set(all);
  return some.every((item) => known.has(item));
}
