/** Moving a team to a successor stream after a restore, or after the loss of its provider (§16.1). */
import { invalid } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { withCopyLease } from "./copy-lease.js";
import { ALL_LOST } from "./copy-places.js";
import { type CopyOptions, copyStream, countStream } from "./copy-stream.js";
import { adminError } from "./error.js";
import { retentionOf } from "./facts.js";
import { isStale } from "./generation.js";
import { checkUsers, confirmList, markRemoved, memberOf } from "./members.js";
import { type NamedStream, NameRecord, type StartedRecovery } from "./names.js";
import {
  type CreateStreamOptions,
  createByNonce,
  findOwner,
  isClosed,
  manage,
  type OwnerOptions,
  openStream,
  ownerNonce,
} from "./open.js";
import type { Owner } from "./owner.js";
import type { Platform } from "./platform.js";
import { revoke } from "./revocation.js";
import { type MigrationResult, type StateFile, type StreamState, scratchStore } from "./state.js";
import type { StreamAdmin } from "./stream.js";
import { succeed, successorNonce } from "./succession.js";
import type { StreamRecord } from "./types.js";

/** Options of `recoverStream`: the stream's name, and corrections to its member list. */
export interface RecoverOptions extends OwnerOptions, CopyOptions {
  name: string;
  /** The stream is gone or quarantined, and `node` may be a new provider. Documents then return from browsers alone. */
  lost?: boolean;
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

/** Finds the stream to recover, and the members of its successor. */
async function prepare(platform: Platform, options: RecoverOptions | DryRunOptions) {
  const { add, remove } = checkOptions(options);
  const names = await NameRecord.open(platform, options);
  const started = await names.recovery();
  // Opening finds a successor that the state has forgotten.
  if (!started) await openStream(platform, options).catch(skipLost);
  const successors = await names.successorCount();
  const named = await findOwner(platform, options);
  const isLost = options.lost === true || started?.isLost === true;
  const source = started?.source ?? (await findSource(named, names, isLost));
  const owner = named.of(source.streamId);
  const file = owner.state;
  const record = isLost ? null : (await owner.read()).stream;

  const draft = await file.load();
  const plan = planFor(draft, record, add, remove);
  // An aborted or concurrent run may finish meanwhile. Its successor must then not be replaced by an empty one.
  const begin = async (): Promise<StartedRecovery> =>
    started ?? names.begin({ source, isLost, successorNonce: successorNonce(source.streamId) }, successors);
  return { add, remove, names, named, isLost, source, owner, file, record, draft, plan, begin };
}

export async function forecastRecovery(platform: Platform, options: DryRunOptions): Promise<RecoveryForecast> {
  checkOptions(options);
  const state = scratchStore(platform, options.state as NonNullable<DryRunOptions["state"]>);
  const { owner, file, record, plan } = await prepare(platform, { ...options, state });
  // With this mark, the owner's client accepts a provider that is back at an earlier key.
  const copied = await file.change((state) => {
    state.migration ??= { target: "", step: "copy" };
    return state.migration.result;
  });
  const isOpen = record !== null && !isClosed(record);
  const result = copied ?? (isOpen ? await countStream(await manage(owner, record), "recovery", options) : NOTHING);
  return { ...result, ...plan, lanes: {} };
}

export async function recoverStream(platform: Platform, options: RecoverOptions): Promise<Recovery> {
  const prepared = await prepare(platform, options);
  if ((await options.confirm(prepared.plan)) !== true) throw adminError("admin/not-confirmed");
  options.signal?.throwIfAborted();
  const recovery = await prepared.begin();
  return withCopyLease(prepared.file, options, (signal) => runSteps(prepared, recovery, { ...options, signal }));
}

async function runSteps(
  { add, remove, names, named, isLost, source, owner, file, draft, plan }: Awaited<ReturnType<typeof prepare>>,
  recovery: StartedRecovery,
  options: RecoverOptions,
): Promise<Recovery> {
  // An earlier call may have closed the stream meanwhile.
  const record = isLost ? null : (await owner.read()).stream;
  const authors = Boolean(draft.authors ?? options.authors);
  const config = { ...((isLost && draft.config) || source.config), retentionMs: retentionOf(draft, source) };
  const kind = { class: source.class, encrypted: source.encrypted, config, authors };
  const to = await createByNonce(named, BigInt(`0x${recovery.successorNonce}`), { ...options, ...kind });
  const lock = (state: StreamState): void => {
    // A member who has joined since the list was shown stays, unless the list replaces stale state.
    if (state.isStale || state.isDoubted || !plan.admitsNew) confirmList(state, plan.members, false);
    for (const user of add) memberOf(state, user).isRemoved = false;
    for (const user of remove) markRemoved(state, user);
    if (state.migration?.target !== to.streamId) state.migration = { target: to.streamId, step: "copy" };
  };
  const isOpen = record !== null && !isClosed(record);
  // The old key is never used again, so it is not rotated.
  await file.exclusive((change) => (isOpen ? revoke(owner, change, lock, { keepsKey: true }) : change(lock)));

  let result = (await file.load()).migration?.result;
  if (!result) {
    // Only the owner can say that there is nothing to copy.
    if (!isOpen && !isLost) throw adminError("admin/stream-lost", "it is closed");
    const abandon = async (thrown: unknown): Promise<never> => {
      // No copy into this successor can succeed any more, so the next call must create another.
      if (RemudaError.from(thrown).code === "admin/migration-mismatch") {
        await names.finish();
        await to.closeStream();
      }
      throw thrown;
    };
    const copied = isOpen
      ? await copyStream(await manage(owner, record), to, "recovery", options).catch(abandon)
      : { result: NOTHING, places: ALL_LOST };
    result = await file.change((state) => {
      state.migration = { target: to.streamId, step: "redirect", ...copied };
      return copied.result;
    });
  }
  await redirect(owner, file, to, remove);
  if (named.streamId !== source.streamId && named.streamId !== to.streamId)
    await reserveName(named, to, { ...options, ...kind });
  await names.add(to.context, (await to.read()).stream, { node: named.chain.node, isSuccessor: true });
  if (isOpen) await owner.submit({ type: "CloseStream", streamId: owner.streamId });
  await names.finish();
  return { ...result, ...plan, stream: to };
}

/**
 * Leaves a closed stream under the name on a new provider. A server that loses its state would otherwise create an empty
 * stream there, and admit removed members to it. A server that started on the empty provider has created that stream already.
 */
async function reserveName(named: Owner, to: StreamAdmin, options: CreateStreamOptions): Promise<void> {
  await createByNonce(named, await ownerNonce(named.chain.platform, options.name), options);
  await named.state.change((state) => {
    state.successor = to.streamId;
  });
  if (!isClosed((await named.read()).stream)) await named.submit({ type: "CloseStream", streamId: named.streamId });
}

function checkOptions({
  name,
  state,
  lost = false,
  add = [],
  remove = [],
  dryRun = false,
  confirm,
}: RecoverOptions | DryRunOptions) {
  if (typeof name !== "string" || !name) throw invalid("name", "the stream's name", name);
  if (state === undefined) throw invalid("state", "set, so that the recovery can resume", state);
  if (typeof lost !== "boolean") throw invalid("lost", "true or false", lost);
  if (typeof dryRun !== "boolean") throw invalid("dryRun", "true or false", dryRun);
  if (!dryRun && typeof confirm !== "function")
    throw invalid("confirm", "a function that approves the member list", confirm);
  const lists = { add: checkUsers(add, "add"), remove: checkUsers(remove, "remove") };
  const both = add.find((user) => remove.includes(user));
  if (both) throw invalid("add", "free of the users in `remove`", both);
  return lists;
}

async function findSource(named: Owner, names: NameRecord, isLost: boolean): Promise<NamedStream> {
  const [context, known] = await Promise.all([named.chain.context(), names.streams()]);
  const found = (await named.read().catch(skipLost))?.stream;
  const record = found && !isClosed(found) ? found : null;
  if (!record && !isLost)
    throw adminError("admin/stream-lost", found ? "it is closed" : "it is missing or quarantined");
  if (record && !isLost) return NameRecord.describe(context, record);
  const source = known.filter(({ streamId }) => streamId !== record?.streamId).at(-1);
  // A stream that has replaced another one by a recovery is not an accident.
  const isInUse = known.some(({ streamId, isSuccessor }) => streamId === record?.streamId && isSuccessor);
  if (source && !isInUse) return source;
  if (record) throw invalid("lost", "unset, because the provider has the stream and its data can be copied", true);
  throw adminError("admin/no-stream", "the state has no stream of this name either; check `state` and `keys`");
}

function skipLost(thrown: unknown): null {
  if (/^admin\/(no-stream|stream-lost|stream-quarantined)$/.test(RemudaError.from(thrown).code)) return null;
  throw thrown;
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
async function redirect(owner: Owner, file: StateFile, to: StreamAdmin, remove: string[]): Promise<void> {
  for (let isDone = false; !isDone; ) {
    const old = await file.load();
    if (old.successor) {
      // Members may hold the successor's key already.
      for (const user of remove) await to.removeMember(user);
      return;
    }
    await succeed(owner, old, to, true);
    isDone = await file.change((state) => {
      // A removal that was stored meanwhile must reach the successor too.
      if (JSON.stringify(state.members) !== JSON.stringify(old.members)) return false;
      state.successor = to.streamId;
      return true;
    });
  }
}
