/** Moving a team to a successor stream after a restore, or after the loss of its provider (§16.1). */

import { invalid } from "../../common/arguments.js";
import { adminError, nullFor } from "../base/error.js";
import type { StreamRecord } from "../base/types.js";
import { countStream } from "../copies/copy-stream.js";
import { enableAuthors } from "../owner/authors.js";
import { requireLineage } from "../owner/lost-lineage.js";
import { recallAuthors } from "../owner/stream-note.js";
import { lastStart } from "../provider/operator.js";
import type { Platform } from "../provider/platform.js";
import type { CopyOptions } from "../records/copy-progress.js";
import { RULES, undelete } from "../state/decisions.js";
import type { Summary } from "../state/directory.js";
import { isClosed, isStale } from "../state/generation.js";
import { migrationOf, recordCopy, successorOf } from "../state/life-cycle.js";
import { checkUsers, markRemoved, memberOf } from "../state/members.js";
import type { StartedRecovery } from "../state/names.js";
import { requireNotDeleted } from "../state/standing.js";
import { isBlank, type MigrationResult, type StreamState, scratchStore } from "../state/state.js";
import { withCopyLease } from "../streams/copy-lease.js";
import { findFirst, findOwner, manage, type OwnerOptions, openStream } from "../streams/open.js";
import type { StreamAdmin } from "../streams/stream.js";
import { deriveLink, randomSalt } from "../streams/successor-link.js";
import { adoptMigration } from "./forgotten-migration.js";
import { findInheritance, findSource, inherit, needsCurrentKey, requireGone } from "./recovery-source.js";
import { NOTHING, runSteps } from "./recovery-steps.js";
import { canResume, retire, unlock } from "./unfinished-recovery.js";

/** Options of `recoverStream`: the stream's name, and corrections to its member list. */
export interface RecoverOptions extends OwnerOptions, CopyOptions {
  name: string;
  /** The stream is gone or quarantined, and `node` may be a new provider. Documents then return from browsers alone. */
  lost?: boolean;
  /** Lets `lost` give up the data of a stream that a provider still has. */
  force?: boolean;
  /** Keeps admitting new users although the state is outdated. Pass it only if `remove` or your `authorize` covers every removed user. */
  admitNew?: boolean;
  /** Users to remove, because the backup may predate their removal. The state need not know them. */
  remove?: readonly string[];
  /** Users to admit whom the state lacks or has as removed. */
  add?: readonly string[];
  /** Also recovers a deleted tenant, whose stream the provider has again. Without that stream, it stays deleted. */
  undelete?: boolean;
  /** Shows the member list to the owner. Nothing changes unless it returns true. */
  confirm(plan: RecoveryPlan): boolean | Promise<boolean>;
  /** See {@link DryRunOptions}. */
  dryRun?: false;
}

/** Options of a `recoverStream` that only counts. */
export interface DryRunOptions extends Omit<RecoverOptions, "confirm" | "dryRun"> {
  dryRun: true;
  /** It is not called. */
  confirm?: RecoverOptions["confirm"];
}

/** The result of a dry run: the members and counts that a recovery would have now. */
export interface RecoveryForecast extends MigrationResult, RecoveryPlan {}

/** The member list that `recoverStream` passes to `confirm` before it changes anything. */
export interface RecoveryPlan {
  /** The users who get the new keys. */
  members: string[];
  removed: string[];
  /** Whether the endpoint will add other users whom `authorize` admits. False after state was lost. */
  admitsNew: boolean;
}

/** The result of `recoverStream`: the successor stream, its members and the data that was copied. */
export interface Recovery extends MigrationResult, RecoveryPlan {
  /** The successor. `openStream` and `createStream` now give it for the same name. */
  stream: StreamAdmin;
}

export type Prepared = Awaited<ReturnType<typeof prepare>>;

/**
 * Finds the stream to copy, and the members of its successor.
 * `current` has the owner's decisions. `owner` is an earlier stream if the backup predates a recovery or migration.
 */
export async function prepare(platform: Platform, options: RecoverOptions | DryRunOptions, isOneOfAll = false) {
  const { add, remove } = checkOptions(options);
  const first = await findFirst(platform, options);
  const names = await first.directory.record(options.name);
  const [stored, providerStart] = [await names.recovery(), await lastStart(first.chain)];
  const isResumed =
    stored && (stored.isLost || !options.lost) && (await canResume(first, stored, providerStart, options.authors));
  const [started, outdated] = isResumed ? [stored] : [undefined, stored];
  // Opening finds a successor that the state has forgotten. The keys are checked against the source below.
  const skipped = ["admin/no-stream", "admin/stream-lost", "admin/stream-quarantined", "admin/wrong-key"];
  if (!started) await openStream(platform, options).catch(nullFor(...skipped));
  const successors = await names.successorCount();
  const found = started ?? (await findSource(await findOwner(platform, options), names, options));
  const { source, replaces = source.streamId, isLost } = found;
  if (isLost && !started && !options.force && !isOneOfAll) await requireGone(first.chain, source);
  const owner = first.of(source.streamId);
  const current = replaces === source.streamId ? owner : first.of(replaces);
  const record = isLost ? null : (await owner.read()).stream;

  const earlier = await findInheritance(owner);
  // An operator who lists the members of such a stream means only those.
  if (earlier && add.length > 0) earlier.decisions.members = RULES.members.restriction(earlier.decisions.members);
  const draft = await current.state.load();
  if (earlier && current === owner) inherit(draft, earlier);
  requireNotDeleted(draft);
  if (record && isBlank(draft) && add.length === 0)
    throw adminError(
      "admin/state-stale",
      `it has no record of ${current.streamId}, which was created with another state; to recover it all the same, name each member with --add`,
    );
  if (record) await needsCurrentKey(owner, current, record);
  if (record) await requireLineage(owner, record);
  if (earlier && current !== owner) draft.isStale = true;
  const plan = planFor(draft, current === owner ? record : null, add, remove);
  plan.admitsNew ||= options.admitNew === true;
  // An aborted or concurrent run may finish meanwhile. Its successor must then not be replaced by an empty one.
  const begin = async (): Promise<StartedRecovery> => {
    const salt = randomSalt();
    const { successorNonce } = await deriveLink(owner, salt);
    return (
      started ?? names.begin({ source, replaces, isLost, successorNonce, salt, providerStart }, successors, outdated)
    );
  };
  return { add, remove, names, first, isLost, source, owner, current, record, draft, plan, begin, outdated, earlier };
}

export async function forecastRecovery(platform: Platform, options: DryRunOptions): Promise<RecoveryForecast> {
  checkOptions(options);
  const state = scratchStore(platform, options.state as NonNullable<DryRunOptions["state"]>);
  await correctState(platform, { ...options, state });
  const { owner, current, record, plan, outdated, earlier } = await prepare(platform, { ...options, state });
  // With this mark, the owner's client accepts a provider that is back at an earlier key.
  await owner.state.change((state) => {
    if (earlier) inherit(state, earlier);
    if (!migrationOf(state.life)) state.life = recordCopy(state.life, { target: "", step: "copy" });
  });
  if (record) await recallAuthors(owner, record);
  if (options.authors) await enableAuthors(owner.state);
  const copied = outdated ? undefined : migrationOf((await current.state.load()).life)?.result;
  const isOpen = record !== null && !isClosed(record);
  const result = copied ?? (isOpen ? await countStream(await manage(owner, record), "recovery", options) : NOTHING);
  return { ...result, ...plan, lanes: {} };
}

export async function recoverStream(
  platform: Platform,
  options: RecoverOptions,
  isOneOfAll = false,
): Promise<Recovery> {
  checkOptions(options);
  const trial = { ...options, state: scratchStore(platform, options.state as NonNullable<RecoverOptions["state"]>) };
  const isCorrected = await correctState(platform, trial);
  let prepared = await prepare(platform, isCorrected ? trial : options, isOneOfAll);
  if ((await options.confirm(prepared.plan)) !== true) throw adminError("admin/not-confirmed");
  options.signal?.throwIfAborted();
  if (isCorrected) {
    await correctState(platform, options);
    prepared = await prepare(platform, options, isOneOfAll);
  }
  const { outdated, owner, current, isLost } = prepared;
  // The operator has taken over from an interrupted recovery of all tenants, so the next one must skip none.
  const summary = await owner.directory.summary();
  if (!isOneOfAll && "recoveryRun" in (await summary.load()))
    await summary.change((it: Summary) => delete it.recoveryRun);
  // An outdated recovery may still be running, so only the holder of the lease replaces it.
  const shared = outdated ? undefined : await prepared.begin();
  return withCopyLease(current.state, options, async (signal) => {
    const recovery = shared ?? (await prepared.begin());
    const { streamId: target } = await owner.ofNonce(BigInt(`0x${recovery.successorNonce}`));
    if (outdated)
      await current.state.change((state) => {
        const migration = migrationOf(state.life);
        if (migration && !successorOf(state.life) && migration.target !== target)
          state.life = recordCopy(state.life, { target, step: "copy" });
      });
    try {
      if (outdated) await retire(outdated, owner);
      return await runSteps(prepared, recovery, { ...options, signal });
    } catch (thrown) {
      // If the state cannot be written either, the first failure is the one to report.
      if (!signal.aborted && !isLost && current === owner)
        await Promise.allSettled([current.state.change((state) => unlock(state, target))]);
      throw thrown;
    }
  });
}

/** Resolves to whether it has changed the state. */
async function correctState(platform: Platform, options: RecoverOptions | DryRunOptions): Promise<boolean> {
  const isUndeleted = options.undelete === true && (await undoDeletion(platform, options));
  return (await adoptMigration(platform, options)) || isUndeleted;
}

async function undoDeletion(platform: Platform, options: RecoverOptions | DryRunOptions): Promise<boolean> {
  const { state } = await findOwner(platform, options);
  if ((await state.load()).life.phase !== "deleted") return false;
  await state.change(undelete);
  return true;
}

function checkOptions({
  name,
  state,
  lost = false,
  force = false,
  admitNew = false,
  undelete = false,
  add = [],
  remove = [],
  dryRun = false,
  confirm,
}: RecoverOptions | DryRunOptions) {
  if (typeof name !== "string" || !name) throw invalid("name", "the stream's name", name);
  if (state === undefined) throw invalid("state", "set, so that the recovery can resume", state);
  for (const [option, value] of Object.entries({ lost, force, admitNew, undelete, dryRun }))
    if (typeof value !== "boolean") throw invalid(option, "true or false", value);
  if (undelete && lost) throw invalid("undelete", "unset for a lost stream", undelete);
  if (!dryRun && typeof confirm !== "function")
    throw invalid("confirm", "a function that approves the member list", confirm);
  const lists = { add: checkUsers(add, "add"), remove: checkUsers(remove, "remove") };
  const both = add.find((user) => remove.includes(user));
  if (both) throw invalid("add", "free of the users in `remove`", both);
  return lists;
}

/** Changes `draft`. */
function planFor(draft: StreamState, record: StreamRecord | null, add: string[], remove: string[]): RecoveryPlan {
  const admitsNew = !draft.isListOnly && !(record ? isStale(draft, record) : (draft.isStale ?? draft.isDoubted));
  for (const user of add) memberOf(draft, user).isRemoved = false;
  for (const user of remove) markRemoved(draft, user);
  const users = (isRemoved: boolean): string[] =>
    draft.members.filter((member) => member.isRemoved === isRemoved).map(({ user }) => user);
  return { members: users(false), removed: users(true), admitsNew };
}
