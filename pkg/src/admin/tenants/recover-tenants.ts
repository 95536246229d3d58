/** Recovering every tenant of a provider after a restore. */
import type { Abortable } from "../../common/abort.js";
import { invalid } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { each } from "../base/each.js";
import { adminError, nullFor } from "../base/error.js";
import { checkOwnerKeys, randomHex } from "../base/keys.js";
import { Chain } from "../provider/chain.js";
import { isDeletedAtProvider, lastStart, listStreams } from "../provider/operator.js";
import type { Platform } from "../provider/platform.js";
import type { CopyProgress } from "../records/copy-progress.js";
import { Directory, type Summary } from "../state/directory.js";
import { findRollback, isClosed, isStale } from "../state/generation.js";
import { checkUsers } from "../state/members.js";
import type { NamedStream } from "../state/names.js";
import { type MigrationResult, type StateStore, scratchStore, toStore } from "../state/state.js";
import { eraseTenant } from "../streams/delete-stream.js";
import { findOwner, type OwnerOptions } from "../streams/open.js";
import { randomSalt } from "../streams/successor-link.js";
import { adoptMigration } from "./forgotten-migration.js";
import { prepare, type RecoveryPlan, recoverStream } from "./recover.js";
import { requireGone } from "./recovery-source.js";
import { listTenants, type Tenant } from "./tenants.js";
import { recordOf } from "./unfinished-recovery.js";

/** Options of `recoverTenants`. */
export interface RecoverTenantsOptions extends OwnerOptions, Abortable {
  state: StateStore | string;
  /** The tenants' provider is gone, and `node` is a new one. Without it, tenants of other providers are skipped. */
  lost?: boolean;
  /** Lets `lost` give up the data that the tenants' earlier provider still has. */
  force?: boolean;
  /** Keeps admitting new users to tenants whose state is outdated. Pass it only if `remove` or your `authorize` covers every removed user. */
  admitNew?: boolean;
  /** @internal A restore's action for each tenant. That restore has put the backup in place itself. */
  planned?: ReadonlyMap<string, TenantRecovery["action"]>;
  /** @internal */
  onTenantProgress?(name: string, progress: CopyProgress): void;
  /** Users to remove from every tenant, because the state may predate their removal. */
  remove?: readonly string[];
  /** Shows the plan to the owner. Nothing changes unless it returns true. */
  confirm(plan: TenantRecovery[]): boolean | Promise<boolean>;
  /** Called when a tenant is done or has failed. */
  onTenant?(tenant: TenantRecovery): void;
}

/** The plan for one tenant, and later its outcome. */
export interface TenantRecovery extends Partial<RecoveryPlan> {
  name: string;
  /**
   * - `copy`: the provider has its data, which moves to a new stream.
   * - `lost`: the provider lacks its data, so it gets an empty stream.
   * - `delete` and `close`: the owner's decision is carried out again.
   * - `skip`: it has moved, an interrupted call has recovered it, or it has an `error`.
   */
  action: "copy" | "lost" | "delete" | "close" | "skip";
  /** The new stream and the data that it got. */
  result?: MigrationResult & { streamId: string };
  error?: RemudaError;
}

/** The actions that the owner's decision alone determines. */
export const ENDED_ACTIONS: Partial<Record<Tenant["status"], TenantRecovery["action"]>> = {
  deleted: "delete",
  closed: "close",
  moved: "skip",
};

const PARALLEL_READS = 8;
/** Each recovery runs two clients, and keeps a window of its records in memory. */
const PARALLEL_RECOVERIES = 4;

export async function recoverTenants(platform: Platform, options: RecoverTenantsOptions): Promise<TenantRecovery[]> {
  const { confirm, onTenant, signal, lost = false } = options;
  if (typeof confirm !== "function") throw invalid("confirm", "a function that approves the plan", confirm);
  if (typeof lost !== "boolean") throw invalid("lost", "true or false", lost);
  const tenants = await listTenants(platform, { keys: options.keys, state: options.state });
  const [chain, remove] = [new Chain(platform, options), checkUsers(options.remove ?? [], "remove")];
  // An outdated provider fails here once, and not as each tenant's own failure.
  await chain.context();
  if (tenants.length === 0 && (chain.isIndependent || (await listStreams(chain)).length > 0))
    throw adminError("admin/state-stale", "it has no tenant of these keys");
  const directory = new Directory(toStore(platform, options.state), checkOwnerKeys(options.keys).owner);
  const summary = await directory.summary();
  const recoveryScope = JSON.stringify([await lastStart(chain), [...remove].sort(), options.admitNew === true]);
  const before: Summary = await summary.load();
  const recoveryRun = (before.recoveryScope === recoveryScope && before.recoveryRun) || randomHex(8);
  const work = tenants.map((tenant) => ({ tenant, outcome: { name: tenant.name, action: "skip" } as TenantRecovery }));
  /** An outage or an abort ends the call. Any other failure concerns one tenant. */
  const attempt = (outcome: TenantRecovery, task: () => Promise<Partial<TenantRecovery>>): Promise<unknown> =>
    task().then(
      (fields) => Object.assign(outcome, fields),
      (thrown: unknown) => {
        const error = RemudaError.from(thrown);
        if (signal?.aborted || ["admin/unreachable", "admin/operator-token"].includes(error.code)) throw thrown;
        outcome.error = error;
      },
    );

  await each(work, PARALLEL_READS, ({ tenant, outcome }) =>
    attempt(outcome, () => plan(platform, options, tenant, recoveryRun)),
  );
  if (!lost && !options.planned) await requireData(chain, directory, work);
  if (lost && !options.force) await requireAllGone(chain, directory, work);
  const outcomes = work.map(({ outcome }) => outcome);
  if ((await confirm(outcomes.map((outcome) => ({ ...outcome })))) !== true) throw adminError("admin/not-confirmed");
  await summary.change((stored: Summary) => {
    const removed = [...new Set([...(stored.restore?.removed ?? []), ...remove])];
    Object.assign(stored, { recoveryRun, recoveryScope, restore: { salt: randomSalt(), removed } });
  });
  await each(work, PARALLEL_RECOVERIES, async ({ tenant, outcome }) => {
    signal?.throwIfAborted();
    if (!outcome.error) await attempt(outcome, () => carryOut(platform, options, tenant, outcome.action));
    if (outcome.result)
      await (await directory.record(tenant.name)).file.change((record) => {
        record.recoveredIn = recoveryRun;
      });
    onTenant?.(outcome);
  });
  await summary.change((stored: Summary) => {
    delete stored.recoveryRun;
    delete stored.recoveryScope;
  });
  return outcomes;
}

type Work = { tenant: Tenant; outcome: TenantRecovery }[];

/**
 * A backup lacks only the youngest tenants. A provider that lacks the oldest one has not got its data yet, although a
 * running server may have created new tenants there.
 */
async function requireData(chain: Chain, directory: Directory, work: Work): Promise<void> {
  const context = await chain.context();
  const own: { isLost: boolean; streamId: string; createdAtMs: number }[] = [];
  for (const { tenant, outcome } of work) {
    const first = (await (await directory.record(tenant.name)).streams()).find((it) => it.context === context);
    if (!first) continue;
    const { expiry } = await directory.stream(first.streamId).load();
    own.push({ isLost: outcome.action === "lost", streamId: first.streamId, createdAtMs: expiry?.createdAtMs ?? 0 });
  }
  const isElsewhere = ({ tenant, outcome }: Work[number]): boolean => tenant.status === "active" && !outcome.error;
  if (own.length === 0 && work.some(isElsewhere) && work.every(({ outcome }) => outcome.action !== "copy"))
    throw adminError("admin/stream-lost", `no tenant belongs to the provider at ${chain.usualNode}`);
  const lostAtMs = own.reduce((least, it) => (it.isLost ? Math.min(least, it.createdAtMs) : least), Infinity);
  if (lostAtMs === Infinity || chain.isIndependent) return;
  const present = new Set((await listStreams(chain)).map(({ streamId }) => streamId));
  for (const { streamId, createdAtMs } of own)
    if (createdAtMs <= lostAtMs && (present.has(streamId) || (await isDeletedAtProvider({ chain, streamId })))) return;
  throw adminError(
    "admin/stream-lost",
    `${chain.usualNode} lacks even the oldest tenant, so a recovery would empty the tenants; first restore or import the backup`,
  );
}

/** Asks each earlier provider once. */
async function requireAllGone(chain: Chain, directory: Directory, work: Work): Promise<void> {
  const byNode = new Map<string | undefined, NamedStream>();
  for (const { tenant } of work.filter(({ outcome }) => outcome.action === "lost")) {
    const stream = (await (await directory.record(tenant.name)).streams()).find(
      (it) => it.streamId === tenant.streamId,
    );
    if (stream) byNode.set(tenant.node, stream);
  }
  await Promise.all([...byNode.values()].map((stream) => requireGone(chain, stream)));
}

async function plan(
  platform: Platform,
  options: RecoverTenantsOptions,
  { name, status, streamId }: Tenant,
  run: string,
): Promise<Partial<TenantRecovery>> {
  const ended = ENDED_ACTIONS[status];
  if (ended) return { action: ended };
  const owner = await findOwner(platform, { ...options, streamId });
  const { streams = [], recoveredIn } = await (await owner.directory.record(name)).file.load();
  const context = await owner.chain.context();
  const named = { ...options, name, state: scratchStore(platform, options.state), confirm: () => true };
  const hasMoved = await adoptMigration(platform, named);
  if (!hasMoved && !options.lost && streams.some((it) => it.streamId === streamId && it.context !== context)) {
    if (!streams.some((it) => it.streamId === streamId && it.nodes?.includes(owner.chain.usualNode))) return {};
    throw adminError("admin/stream-lost", `${owner.chain.usualNode} is now another provider`);
  }
  const [stream, state] = [await recordOf(owner), await owner.state.load()];
  if (recoveredIn === run && stream && !isStale(state, stream) && !findRollback(state, stream)) return {};
  const copy = await prepare(platform, { ...named, lost: false }, true).catch(nullFor("admin/stream-lost"));
  if (copy) return { action: copy.isLost ? "lost" : "copy", ...copy.plan };
  // Only the owner can confirm the provider's word that a tenant has ended.
  if (stream) throw adminError("admin/stream-closed", "the state lacks that; if you closed it, close it again");
  if (await isDeletedAtProvider(owner))
    throw adminError(
      "admin/no-stream",
      "it is deleted there, but not in the state; if you deleted it, delete it again",
    );
  if (options.planned?.get(name) === "copy") throw adminError("admin/stream-lost", "none of its streams is open");
  return { action: "lost", ...(await prepare(platform, { ...named, lost: true, force: false }, true)).plan };
}

async function carryOut(
  platform: Platform,
  options: RecoverTenantsOptions,
  { name, streamId, otherStreamIds }: Tenant,
  action: TenantRecovery["action"],
): Promise<Partial<TenantRecovery>> {
  const owner = await findOwner(platform, { ...options, streamId });
  // A restore may be a drill, so it changes no other provider.
  if (action === "delete") await eraseTenant(owner, options.planned ? "this provider" : "every provider");
  for (const id of action === "close" ? [streamId, ...otherStreamIds] : []) {
    const stream = await recordOf(owner.of(id));
    if (stream && !isClosed(stream)) await owner.submit({ type: "CloseStream", streamId: id });
  }
  if (action !== "copy" && action !== "lost") return {};
  const onProgress = (progress: CopyProgress): void => options.onTenantProgress?.(name, progress);
  const recovery = { onProgress, ...options, name, lost: action === "lost", force: false, confirm: () => true };
  const { stream, members, removed, admitsNew, ...result } = await recoverStream(platform, recovery, true);
  return { members, removed, admitsNew, result: { ...result, streamId: stream.streamId } };
}
