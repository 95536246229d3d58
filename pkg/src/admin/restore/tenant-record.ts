/** One tenant's entries in a copy of the owner's state, and the order of two such records. */

import { Directory, isOwnKey } from "../state/directory.js";
import { erasedKeys } from "../state/erasures.js";
import { successorOf, wasClosed } from "../state/life-cycle.js";
import { decisionCount } from "../state/members.js";
import type { NameEntry } from "../state/names.js";
import { findCurrent, type StoredStream } from "../state/standing.js";
import { isBlank, type StreamState } from "../state/state.js";

/** A whole state in memory. */
export type Entries = Map<string, string>;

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
    streams.set(id, await directory.stream(id).load());
  const own = named.find(({ streamId }) => streamId === current.streamId);
  return {
    ...current,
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
  return hasHistory(then, earlier.state) && hasDecisions(later.state, earlier.state);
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
    hasSettings(later, earlier) &&
    includesAll(later.deletedLanes, earlier.deletedLanes) &&
    includesAll(revocations(later), revocations(earlier)) &&
    (!earlier.expiry?.acceptedFloor || later.expiry?.acceptedFloor !== undefined)
  );
}

/** Settings without a block, as those of earlier releases, count as after the creation and before any with a block. */
function hasSettings(later: StreamState, earlier: StreamState): boolean {
  if (Object.entries(earlier.config ?? {}).every(([field, value]) => later.config?.[field] === value)) return true;
  const heightOf = ({ configBlock }: StreamState): number => (configBlock === null ? -1 : (configBlock?.height ?? 0));
  return later.config !== undefined && heightOf(later) > heightOf(earlier);
}

/** Compares the decisions that pass from a stream to its successor. */
function hasDecisions(later: StreamState, earlier: StreamState): boolean {
  const counts = new Map(later.members.map((member) => [member.user, decisionCount(member)]));
  const marks = ({ life, authors, isStale }: StreamState): unknown[] => [
    life.phase === "deleted",
    wasClosed(life),
    authors,
    authors?.format2After !== undefined,
    !isStale,
  ];
  const reached = marks(later);
  return (
    earlier.members.every((member) => decisionCount(member) <= (counts.get(member.user) ?? -1)) &&
    includesAll(later.deletedDocuments, earlier.deletedDocuments) &&
    includesAll(erasedKeys(later), erasedKeys(earlier)) &&
    marks(earlier).every((mark, index) => !mark || reached[index])
  );
}

function includesAll(all: string[] = [], some: string[] = []): boolean {
  const known = new Set(all);
  return some.every((item) => known.has(item));
}
