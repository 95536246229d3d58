/** Listing the names in the owner's state. */
import type { Abortable } from "../../common/abort.js";
import { invalid, toId } from "../../common/arguments.js";
import { mapParallel } from "../base/each.js";
import { checkOwnerKeys, type OwnerKeys } from "../base/keys.js";
import type { Platform } from "../provider/platform.js";
import { Directory } from "../state/directory.js";
import type { Life } from "../state/life-cycle.js";
import { isMigrated, listShardedTenants } from "../state/migration.js";
import { findCurrentOf } from "../state/standing.js";
import { isBlank, type StateStore, scratchStore, toStore } from "../state/state.js";

/** Options of `listTenants`. */
export interface ListTenantsOptions extends Abortable {
  keys: OwnerKeys;
  state: StateStore | string;
  /** @internal Lists only the tenant of this name. */
  only?: string;
  /** Lists only the tenant that has or had this stream. */
  streamId?: string;
}

/** A name and its streams, as the owner's state records them. */
export interface Tenant {
  name: string;
  /** `moved` means that a migration has given it another name or other keys. */
  status: "active" | "migrating" | "moved" | "closed" | "deleted";
  /** The stream that has its data now. */
  streamId: string;
  /** The URL under which that stream was last opened, if the state has it. */
  node?: string;
  /** Its other streams: earlier ones, and the targets of unfinished copies. */
  otherStreamIds: string[];
}

const PARALLEL_READS = 8;

/** A tenant's current stream is `awaiting`, `recovered` or `moved` only while two streams name each other. */
const STATUSES: Record<Life["phase"], Tenant["status"]> = {
  active: "active",
  awaiting: "active",
  copying: "migrating",
  recovered: "migrating",
  moved: "migrating",
  closed: "closed",
  deleted: "deleted",
};

export async function listTenants(platform: Platform, options: ListTenantsOptions): Promise<Tenant[]> {
  if (options.state === undefined) throw invalid("state", "set, because only it has the names", undefined);
  const { owner } = checkOwnerKeys(options.keys);
  const stored = new Directory(toStore(platform, options.state), owner);
  if (await isMigrated(stored)) return tenantsOf(stored, options);
  // A listing, a backup or a dry run must not stop the servers of an earlier release.
  const draft = new Directory(scratchStore(platform, options.state), owner);
  await listShardedTenants(draft);
  return tenantsOf(draft, options);
}

export async function tenantsOf(
  directory: Directory,
  options: Omit<ListTenantsOptions, "keys" | "state"> = {},
): Promise<Tenant[]> {
  const wanted = options.streamId === undefined ? undefined : toId(options.streamId, "streamId");
  const known = options.only ?? (wanted && (await directory.stream(wanted).load()).name);
  const names = known ? [known] : await directory.names.all();
  const described = await mapParallel([...names].sort(), PARALLEL_READS, (name) => {
    options.signal?.throwIfAborted();
    return describe(directory, name);
  });
  const tenants = described.filter((tenant) => tenant !== undefined);
  return tenants.filter(({ streamId, otherStreamIds }) => !wanted || [streamId, ...otherStreamIds].includes(wanted));
}

async function describe(directory: Directory, name: string): Promise<Tenant | undefined> {
  const { spelling = name, streams = [], copies = [] } = await (await directory.record(name)).file.load();
  const current = await findCurrentOf(directory, streams);
  if (!current) return undefined;
  const { streamId, state } = current;
  const ids = new Set([...streams.map((it) => it.streamId), ...copies]);
  const node = streams.find((it) => it.streamId === streamId)?.nodes?.at(-1);
  const { phase } = state.life;
  // A server may have found the successor of a recovery that the state lacks.
  const isOwn = ids.has(streamId) || (isBlank(state) && state.redirection !== undefined);
  const status = isOwn || phase === "deleted" ? STATUSES[phase] : "moved";
  ids.delete(streamId);
  return { name: spelling, status, streamId, ...(node && { node }), otherStreamIds: [...ids] };
}
