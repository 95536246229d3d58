/**
 * Migrates the owner's state from version 1 to 2. A server of an earlier release refuses every rewritten entry.
 *
 * The keys stay the same, so that server never takes a tenant for a new one. Each step can be repeated, and the
 * summary records the end. An interrupted migration therefore continues at the next start.
 */
import { each } from "../base/each.js";
import type { StreamRecord } from "../base/types.js";
import { Directory, isOwnKey, type Summary } from "./directory.js";
import { account } from "./generation.js";
import { nextStream, successorOf } from "./life-cycle.js";
import { isBlank, type StateFile, type StreamState } from "./state.js";
import { decodeState, encodeState, versionOf } from "./stored-format.js";

/** Release 0.4.0 spread the names of a stream set over this many entries. */
const SHARDS = 64;
const PARALLEL_TENANTS = 8;

export async function isMigrated(directory: Directory): Promise<boolean> {
  const summary: Summary = await (await directory.summary()).load();
  return summary.isMigrated === true;
}

/** Whether the state has tenants of these keys, and `migrateState` has not reached its end. */
export async function hasOldTenants(directory: Directory): Promise<boolean> {
  if (await isMigrated(directory)) return false;
  return !(await directory.names.isEmpty()) || (await shardedNames(directory)).length > 0;
}

/** Rewrites every tenant that the state lists for these keys. After its first success, it costs one read. */
export async function migrateState(directory: Directory): Promise<void> {
  const summary = await directory.summary();
  // Without `compareAndSet`, a rewrite could undo a change by the process that serves another tenant.
  if (!summary.isAtomic || (await isMigrated(directory))) return;
  await summary.exclusive(async (change) => {
    if (await isMigrated(directory)) return;
    // From here on, an earlier release can add no name that the steps below would miss.
    await change(() => undefined);
    await directory.names.rewrite();
    await listShardedTenants(directory);
    const names = await directory.names.all();
    await each(names, PARALLEL_TENANTS, (name) => migrateTenant(directory, name));
    await change((stored: Summary) => {
      stored.isMigrated = true;
      if (names.length > 0) stored.hasTenantsToUpgrade = true;
    });
  });
}

/** Migrates a whole state in memory, such as that of a backup. */
export async function migrateEntries(entries: Map<string, string>, owner: string): Promise<void> {
  for (const [key, text] of entries)
    if (isOwnKey(key) && versionOf(text) === 1) entries.set(key, encodeState(decodeState(text)));
  const directory = new Directory(entries, owner);
  if (!(await isMigrated(directory))) await listShardedTenants(directory);
}

/** Migrates a stream that is being opened, which the state may not list. Read `stream` before the call. */
export async function migrateOpened(file: StateFile, stream: StreamRecord): Promise<void> {
  const state = await file.migrate();
  // Release 0.2.0 stored no generation, so only the provider has it.
  if (state && state.generation === undefined) await file.change((stored) => account(stored, stream));
}

/** Moves the names of release 0.4.0 into the list of names, and their members into the lists of users. */
export async function listShardedTenants(directory: Directory): Promise<void> {
  if ((await shardedNames(directory)).length === 0) return;
  // That release reads no summary, so only its shards can stop it from adding a name.
  for (const shard of await shardsOf(directory)) await shard.change(() => undefined);
  const listed = new Set(await directory.names.all());
  for (const name of await shardedNames(directory)) {
    if (!listed.has(name)) await directory.names.add(name);
    await enlistStreams(directory, name);
  }
}

async function enlistStreams(directory: Directory, name: string): Promise<void> {
  const { streams = [] } = await (await directory.record(name)).file.load();
  const ids = new Set(streams.map(({ streamId }) => streamId));
  for (const id of ids) {
    const file = directory.stream(id);
    const state = await file.load();
    const successor = successorOf(state.life);
    if (successor) ids.add(successor);
    if (!isBlank(state) && (state.name ?? name) === name) await directory.enlist(file, name);
  }
}

/** It passes over a damaged entry, which no release can use. */
async function migrateTenant(directory: Directory, name: string): Promise<void> {
  const record = await (await directory.record(name)).file.migrate();
  const { streams = [], copies = [] } = { ...record };
  const ids = new Set([...streams.map(({ streamId }) => streamId), ...copies]);
  for (const id of ids) {
    const state = await directory.stream(id).migrate();
    if (!state) continue;
    const next = nextStream(state.life);
    if (next) ids.add(next);
    for (const { user, isRemoved } of state.members) if (isRemoved) await (await directory.user(user)).migrate();
  }
}

async function shardedNames(directory: Directory): Promise<string[]> {
  const all: string[] = [];
  for (const shard of await shardsOf(directory)) {
    const { names = [] }: StreamState & { names?: string[] } = await shard.load();
    all.push(...names.map((name) => name.normalize()));
  }
  return all;
}

function shardsOf(directory: Directory): Promise<StateFile[]> {
  return Promise.all(Array.from({ length: SHARDS }, (_, shard) => directory.file("names", shard)));
}
