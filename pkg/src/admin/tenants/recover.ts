/** Moving a team to a successor stream after a restore, or after the loss of its provider (§16.1). */
import { invalid } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { adminError, nullFor } from "../base/error.js";
import type { StreamRecord } from "../base/types.js";
import { copyStream, countStream } from "../copies/copy-stream.js";
import { inheritAdminKey } from "../members/admin-key.js";
import { revoke, submitAccounted } from "../members/revocation.js";
import { inheritAuthors } from "../owner/authors.js";
import { type Creation, create } from "../owner/create.js";
import { deleteBeforeCopy } from "../owner/deleted-documents.js";
import type { Owner } from "../owner/owner.js";
import { configure, laterSettings, pick, submitConfig } from "../owner/settings.js";
import { announceSuccessor } from "../provider/heads.js";
import { isDeletedAtProvider, lastStart } from "../provider/operator.js";
import type { Platform } from "../provider/platform.js";
import { ALL_LOST } from "../records/copy-places.js";
import type { CopyOptions } from "../records/copy-progress.js";
import type { Summary } from "../state/directory.js";
import { storeConfig } from "../state/facts.js";
import { isClosed, isStale } from "../state/generation.js";
import { checkUsers, confirmList, markRemoved, memberOf } from "../state/members.js";
import type { StartedRecovery } from "../state/names.js";
import { requireNotDeleted } from "../state/standing.js";
import { isBlank, type MigrationResult, type StreamState, scratchStore } from "../state/state.js";
import { withCopyLease } from "../streams/copy-lease.js";
import { replacedHere } from "../streams/delete-stream.js";
import {
  findFirst,
  findOwner,
  manage,
  type OwnerOptions,
  openStream,
  ownerNonce,
  reserveFirst,
} from "../streams/open.js";
import type { StreamAdmin } from "../streams/stream.js";
import { succeed } from "../streams/succession.js";
import { deriveLink, randomSalt, writeLink } from "../streams/successor-link.js";
import { adoptMigration } from "./forgotten-migration.js";
import { earlierDecisions, findSource, needsCurrentKey, requireGone } from "./recovery-source.js";
import { cancelUnlock, canResume, recordOf, retire, unlock } from "./unfinished-recovery.js";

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

/** A stream that has nothing to copy. */
const NOTHING: MigrationResult = {
  records: 0,
  proven: 0,
  unreadable: 0,
  hasGap: true,
  lanes: {},
  documents: 0,
  incomplete: [],
};

/** The limits that the copied records must fit. */
const CAPACITIES = ["retainedBytesLimit", "maxLanes", "maxMessageBytes"];

/**
 * Finds the stream to copy, and the members of its successor.
 * `current` has the owner's decisions. `owner` is an earlier stream if the backup predates a recovery or migration.
 */
export async function prepare(platform: Platform, options: RecoverOptions | DryRunOptions, isOneOfAll = false) {
  const { add, remove } = checkOptions(options);
  const first = await findFirst(platform, options);
  const names = await first.directory.record(options.name);
  const [stored, providerStart] = [await names.recovery(), await lastStart(first.chain)];
  const isResumed = stored && (stored.isLost || !options.lost) && (await canResume(first, stored, providerStart));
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

  const earlier = await earlierDecisions(owner);
  // An operator who lists the members of such a stream means only those.
  if (earlier?.members && add.length > 0) earlier.members = earlier.members.filter(({ isRemoved }) => isRemoved);
  const draft = { ...(await current.state.load()), ...(current === owner && structuredClone(earlier)) };
  requireNotDeleted(draft);
  if (record && isBlank(draft) && add.length === 0)
    throw adminError(
      "admin/state-stale",
      `it has no record of ${current.streamId}, which was created with another state; to recover it all the same, name each member with --add`,
    );
  if (record) await needsCurrentKey(owner, current, record);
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
  await adoptMigration(platform, { ...options, state });
  const { owner, current, record, plan, outdated, earlier } = await prepare(platform, { ...options, state });
  // With this mark, the owner's client accepts a provider that is back at an earlier key.
  await owner.state.change((state) => {
    Object.assign(state, earlier);
    state.migration ??= { target: "", step: "copy" };
  });
  const copied = outdated ? undefined : (await current.state.load()).migration?.result;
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
  const hasMoved = await adoptMigration(platform, trial);
  let prepared = await prepare(platform, hasMoved ? trial : options, isOneOfAll);
  if ((await options.confirm(prepared.plan)) !== true) throw adminError("admin/not-confirmed");
  options.signal?.throwIfAborted();
  if (hasMoved) {
    await adoptMigration(platform, options);
    prepared = await prepare(platform, options, isOneOfAll);
  }
  const { outdated, owner, current, isLost } = prepared;
  // The operator has taken over from an interrupted recovery of all tenants, so the next one must skip none.
  const summary = await owner.directory.summary();
  if (!isOneOfAll && "recoveryRun" in (await summary.load()))
    await summary.change((it: Summary) => delete it.recoveryRun);
  // An outdated recovery may still be running, so only the holder of the lease replaces it.
  const shared = outdated ? undefined : await prepared.begin();
  const result = await withCopyLease(current.state, options, async (signal) => {
    const recovery = shared ?? (await prepared.begin());
    const { streamId: target } = await owner.ofNonce(BigInt(`0x${recovery.successorNonce}`));
    if (outdated)
      await current.state.change((state) => {
        if (state.migration && !state.successor && state.migration.target !== target)
          state.migration = { target, step: "copy" };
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
  for (const { streamId } of await result.stream.owner.predecessors()) replacedHere.add(streamId);
  return result;
}

async function runSteps(
  {
    add,
    remove,
    names,
    first,
    isLost,
    source,
    owner,
    current,
    draft,
    plan,
    earlier,
  }: Awaited<ReturnType<typeof prepare>>,
  recovery: StartedRecovery,
  options: RecoverOptions,
): Promise<Recovery> {
  const file = current.state;
  requireNotDeleted(await file.load());
  // An earlier call may have closed the stream meanwhile.
  const record = isLost ? null : (await owner.read()).stream;
  const isOpen = record !== null && !isClosed(record);
  if (earlier && (await earlierDecisions(owner))) {
    await names.addCopy(owner.streamId);
    await owner.state.change((state) => Object.assign(state, earlier));
  }
  if (isOpen && !draft.successor) await reconcileSettings(owner, current, draft, record);
  // The backup may predate a `configure`. Its records must still fit until they are copied.
  const room = pick(
    source.config,
    (field, value) => CAPACITIES.includes(field) && value > (draft.config?.[field] ?? 0),
  );
  const config = { ...source.config, ...draft.config, ...room };
  const authors = Boolean(draft.authors ?? options.authors);
  const kind = { ...options, class: source.class, encrypted: source.encrypted, config, authors };
  const nonce = BigInt(`0x${recovery.successorNonce}`);
  const successor = await first.ofNonce(nonce);
  await names.addCopy(successor.streamId);
  const to = await manage(successor, await create(successor, nonce, kind));
  await inheritAuthors(draft.authors, to.state);
  const lock = (state: StreamState): void => {
    requireNotDeleted(state);
    // A member who has joined since the list was shown stays, unless the list replaces stale state.
    if (state.isStale || state.isDoubted || !plan.admitsNew)
      confirmList(state, plan.members, options.admitNew === true);
    else if (options.admitNew) delete state.isListOnly;
    cancelUnlock(state);
    for (const user of add) memberOf(state, user).isRemoved = false;
    for (const user of remove) markRemoved(state, user);
    if (state.migration?.target !== to.streamId) state.migration = { target: to.streamId, step: "copy" };
  };
  if (isOpen) await lockOut(owner, current, record, current === owner ? lock : undefined);
  if (!isOpen || current !== owner) await file.change(lock);

  let result = (await file.load()).migration?.result;
  if (!result) {
    // No copy into this successor can succeed any more, so the next call chooses its source and successor again.
    const abandon = async (thrown: unknown): Promise<never> => {
      await names.finish();
      await to.closeStream();
      throw thrown;
    };
    // Only the owner can say that there is nothing to copy.
    if (!isOpen && !isLost)
      await abandon(adminError("admin/stream-lost", "it is closed; first try again, which looks for a later stream"));
    const fail = (thrown: unknown): Promise<never> =>
      RemudaError.from(thrown).code === "admin/migration-mismatch" ? abandon(thrown) : Promise.reject(thrown);
    await configureSuccessor(to, config, (field, value, own = 0) => CAPACITIES.includes(field) && value > own);
    if (isOpen) await deleteBeforeCopy(owner, current);
    const copied = isOpen
      ? await copyStream(await manage(owner, (await owner.read()).stream), to, "recovery", options).catch(fail)
      : { result: NOTHING, places: ALL_LOST };
    result = await file.change((state) => {
      state.migration = { target: to.streamId, step: "redirect", ...copied };
      return copied.result;
    });
  }
  if (isOpen) await inheritAdminKey(owner, to.owner);
  await redirect(owner, current, to, {
    name: options.name.normalize(),
    add,
    remove,
    admitNew: options.admitNew === true,
  });
  if (source.context !== to.context || (await first.state.load()).awaits) await reserveName(first, to, kind);
  else if (isLost && recovery.salt !== undefined && owner.streamId === first.streamId && (await isMissing(first)))
    await reserveFirst(first.chain.platform, kind, recovery.salt);
  // The clients of a stream that was given up must ask the endpoint again.
  if (isLost && options.force && (await recordOf(owner))?.status === "active")
    await owner.submit({ type: "UpdateStream", streamId: owner.streamId, bumpAuthorizationGeneration: true });
  await names.add(first.chain, (await to.read()).stream, true);
  await announceSuccessor(to.owner);
  if (isOpen) {
    const { salt } = recovery;
    if (salt !== undefined && !owner.chain.isIndependent) await writeLink(owner, record, salt);
    await owner.submit({ type: "CloseStream", streamId: owner.streamId });
  }
  if (record) await inheritAdminKey(owner, to.owner);
  await names.finish();
  return { ...result, ...plan, stream: to };
}

async function isMissing(owner: Owner): Promise<boolean> {
  const isAbsent = await owner.chain.find(owner.streamId).then((it) => !it, nullFor("admin/stream-quarantined"));
  return Boolean(isAbsent) && !owner.chain.isIndependent && !(await isDeletedAtProvider(owner));
}

/**
 * Either side may lack a change of the settings. The provider's word counts only where it keeps more data.
 * Changes `draft`.
 */
async function reconcileSettings(
  owner: Owner,
  current: Owner,
  draft: StreamState,
  record: StreamRecord,
): Promise<void> {
  const later = current === owner ? await laterSettings(owner, draft, record) : {};
  const raised = pick(
    later,
    (field, value) => [...CAPACITIES, "retentionMs"].includes(field) && value > (draft.config?.[field] ?? 0),
  );
  for (const [field, value] of Object.entries(pick(later, (field) => !(field in raised))))
    console.warn(
      `remuda: The provider has \`${field}\` ${value} for ${owner.streamId}, but the recovery keeps the state's ${draft.config?.[field]}. Call \`configure\` if you had changed it.`,
    );
  if (Object.keys(raised).length > 0) {
    draft.config = { ...draft.config, ...raised };
    await owner.state.change((state) => storeConfig(state, { ...state.config, ...raised }));
  }
  const { retentionMs = 0 } = { ...draft.config };
  if (retentionMs > record.config.retentionMs) await submitConfig(owner, { ...record.config, retentionMs });
}

/** Applies the fields that pass `test`. An earlier call may have created the successor before a `configure`. */
async function configureSuccessor(
  to: StreamAdmin,
  config: Record<string, number>,
  test: (field: string, value: number, own: number | undefined) => boolean,
): Promise<void> {
  const { config: own } = await to.state.load();
  const changes = pick(config, (field, value) => test(field, value, own?.[field]));
  if (Object.keys(changes).length > 0) await configure(to.owner, changes);
}

/** Voids the grants of the stream that is copied. Its key is never used again, so it is not rotated. */
async function lockOut(
  owner: Owner,
  current: Owner,
  record: StreamRecord,
  edit: ((state: StreamState) => void) | undefined,
): Promise<void> {
  const adminKey = await needsCurrentKey(owner, current, record);
  const { streamId } = owner;
  await owner.state.exclusive(async (change) => {
    if (adminKey)
      await submitAccounted(owner, change, {
        type: "UpdateStream",
        streamId,
        adminKey,
        bumpAuthorizationGeneration: true,
      });
    await revoke(owner, change, edit, { keepsKey: true });
  });
}

/**
 * Leaves a closed stream under the name on a new provider. A server that loses its state would otherwise create an empty
 * stream there, and admit removed members to it. A server that started on the empty provider has created that stream already.
 */
async function reserveName(first: Owner, to: StreamAdmin, options: Creation & { name: string }): Promise<void> {
  const stream = await create(first, await ownerNonce(first.chain.platform, options.name), options);
  await first.state.change((state) => {
    state.successor = to.streamId;
    delete state.awaits;
  });
  await (await first.directory.record(options.name)).addCopy(first.streamId);
  if (!isClosed(stream)) await first.submit({ type: "CloseStream", streamId: first.streamId });
}

function checkOptions({
  name,
  state,
  lost = false,
  force = false,
  admitNew = false,
  add = [],
  remove = [],
  dryRun = false,
  confirm,
}: RecoverOptions | DryRunOptions) {
  if (typeof name !== "string" || !name) throw invalid("name", "the stream's name", name);
  if (state === undefined) throw invalid("state", "set, so that the recovery can resume", state);
  for (const [option, value] of Object.entries({ lost, force, admitNew, dryRun }))
    if (typeof value !== "boolean") throw invalid(option, "true or false", value);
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

/** From here on, every server that shares the state serves the successor. */
async function redirect(
  source: Owner,
  current: Owner,
  to: StreamAdmin,
  { name, add, remove, admitNew }: { name: string; add: string[]; remove: string[]; admitNew: boolean },
): Promise<void> {
  const decisions = ({ members, deletedLanes, config }: StreamState): string =>
    JSON.stringify([members, deletedLanes, config]);
  for (let isDone = false; !isDone; ) {
    const old = await current.state.load();
    if (old.successor) {
      // Another call has handed over, perhaps with other options. Members may hold the successor's key already.
      for (const user of remove) await to.removeMember(user);
      const { members } = await to.state.load();
      // A removal in the successor may be later than this call, so it stands.
      for (const user of add) if (!members.some((it) => it.user === user)) await to.addMember({ user });
      if (admitNew) await to.state.change((state) => delete state.isListOnly);
      return;
    }
    await configureSuccessor(to, old.config ?? {}, (_, value, own) => value !== own);
    await to.state.change((state) => {
      Object.assign(state, { name, declared: old.declared, overridden: old.overridden, creations: undefined });
    });
    // Lane ids and places continue those of the stream that was copied.
    const { redirection, deletedLanes } = await source.state.load();
    await succeed(source, Object.assign({}, old, { name, redirection, deletedLanes }), to, true);
    isDone = await current.state.change((state) => {
      requireNotDeleted(state);
      // A decision that was stored meanwhile must reach the successor too.
      if (decisions(state) !== decisions(old)) return false;
      state.successor = to.streamId;
      return true;
    });
  }
}
