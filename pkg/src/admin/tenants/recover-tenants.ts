/** Recovering every tenant of a provider after a restore. */
import type { Abortable } from "../../common/abort.js";
import { invalid } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { each } from "../base/each.js";
import { adminError, nullFor, nullIfLost } from "../base/error.js";
import { checkOwnerKeys, randomHex } from "../base/keys.js";
import type { Owner } from "../owner/owner.js";
import { isDeletedAtProvider } from "../provider/operator.js";
import type { Platform } from "../provider/platform.js";
import { Directory, type Summary } from "../state/directory.js";
import { isClosed } from "../state/generation.js";
import { type MigrationResult, type StateStore, scratchStore, toStore } from "../state/state.js";
import { eraseTenant } from "../streams/delete-stream.js";
import { findOwner, type OwnerOptions } from "../streams/open.js";
import { prepare, type RecoveryPlan, recoverStream } from "./recover.js";
import { listTenants, type Tenant } from "./tenants.js";

/** Options of `recoverTenants`. */
export interface RecoverTenantsOptions extends OwnerOptions, Abortable {
  state: StateStore | string;
  /** The tenants' provider is gone, and `node` is a new one. Without it, tenants of other providers are skipped. */
  lost?: boolean;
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
   * - `skip`: it has moved, the provider has it as closed or deleted, or an interrupted call has recovered it.
   */
  action: "copy" | "lost" | "delete" | "close" | "skip";
  /** The new stream and the data that it got. */
  result?: MigrationResult & { streamId: string };
  error?: RemudaError;
}

const PARALLEL_READS = 8;
/** Each recovery runs two clients in threads of their own. */
const PARALLEL_RECOVERIES = 2;

export async function recoverTenants(platform: Platform, options: RecoverTenantsOptions): Promise<TenantRecovery[]> {
  const { confirm, onTenant, signal, lost = false } = options;
  if (typeof confirm !== "function") throw invalid("confirm", "a function that approves the plan", confirm);
  if (typeof lost !== "boolean") throw invalid("lost", "true or false", lost);
  const tenants = await listTenants(platform, { keys: options.keys, state: options.state });
  if (tenants.length === 0) throw adminError("admin/state-stale", "it has no tenant of these keys");
  const directory = new Directory(toStore(platform, options.state), checkOwnerKeys(options.keys).owner);
  const summary = await directory.summary();
  const { recoveryRun = randomHex(8) }: Summary = await summary.load();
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
  const outcomes = work.map(({ outcome }) => outcome);
  if ((await confirm(outcomes.map((outcome) => ({ ...outcome })))) !== true) throw adminError("admin/not-confirmed");
  await summary.change((stored: Summary) => {
    stored.recoveryRun = recoveryRun;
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
  });
  return outcomes;
}

async function plan(
  platform: Platform,
  options: RecoverTenantsOptions,
  { name, status, streamId }: Tenant,
  run: string,
): Promise<Partial<TenantRecovery>> {
  if (status === "deleted" || status === "closed") return { action: status === "deleted" ? "delete" : "close" };
  if (status === "moved") return {};
  const owner = await findOwner(platform, { ...options, streamId });
  const { streams = [], recoveredIn } = await (await owner.directory.record(name)).file.load();
  const context = await owner.chain.context();
  if (!options.lost && streams.some((it) => it.streamId === streamId && it.context !== context)) {
    if (!streams.some((it) => it.streamId === streamId && it.nodes?.includes(owner.chain.node))) return {};
    throw adminError("admin/stream-lost", `${owner.chain.node} is now another provider`);
  }
  const stream = await recordOf(owner);
  if (recoveredIn === run && stream) return {};
  const named = { ...options, name, state: scratchStore(platform, options.state), confirm: () => true };
  const copy = await prepare(platform, { ...named, lost: false }).catch(nullFor("admin/stream-lost"));
  if (copy) return { action: copy.isLost ? "lost" : "copy", ...copy.plan };
  if (stream || (await isDeletedAtProvider(owner))) return {};
  return { action: "lost", ...(await prepare(platform, { ...named, lost: true })).plan };
}

async function carryOut(
  platform: Platform,
  options: RecoverTenantsOptions,
  { name, streamId, otherStreamIds }: Tenant,
  action: TenantRecovery["action"],
): Promise<Partial<TenantRecovery>> {
  const owner = await findOwner(platform, { ...options, streamId });
  if (action === "delete") await eraseTenant(owner);
  for (const id of action === "close" ? [streamId, ...otherStreamIds] : []) {
    const stream = await recordOf(owner.of(id));
    if (stream && !isClosed(stream)) await owner.submit({ type: "CloseStream", streamId: id });
  }
  if (action !== "copy" && action !== "lost") return {};
  const recovery = { ...options, name, lost: action === "lost", confirm: () => true };
  const { stream, members, removed, admitsNew, ...result } = await recoverStream(platform, recovery);
  return { members, removed, admitsNew, result: { ...result, streamId: stream.streamId } };
}

async function recordOf({ chain, streamId }: Owner) {
  return (await chain.find(streamId).catch(nullIfLost))?.stream;
}
