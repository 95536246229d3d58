import { RemudaError } from "../../common/error.js";
import { adminError, nullFor } from "../base/error.js";
import type { StreamRecord } from "../base/types.js";
import { type Copied, copyStream } from "../copies/copy-stream.js";
import { revoke, submitAccounted } from "../members/revocation.js";
import { enableAuthors } from "../owner/authors.js";
import { type Creation, create } from "../owner/create.js";
import type { Owner } from "../owner/owner.js";
import { adoptSettings } from "../owner/reconcile.js";
import { configure, laterSettings, pick, submitConfig } from "../owner/settings.js";
import { recallAuthors } from "../owner/stream-note.js";
import { isDeletedAtProvider } from "../provider/operator.js";
import { ALL_LOST } from "../records/copy-places.js";
import { RULES } from "../state/decisions.js";
import { storeConfig } from "../state/facts.js";
import { isClosed } from "../state/generation.js";
import { awaitedBy, migrationOf, recordCopy, replaceBy, stopAwaiting, successorOf } from "../state/life-cycle.js";
import { confirmList, markAdmitted, markRemoved, memberOf } from "../state/members.js";
import type { StartedRecovery } from "../state/names.js";
import { requireNotDeleted } from "../state/standing.js";
import type { MigrationResult, StreamState } from "../state/state.js";
import { handOver } from "../streams/hand-over.js";
import { manage, ownerNonce, reserveFirst } from "../streams/open.js";
import type { StreamAdmin } from "../streams/stream.js";
import { writeLink } from "../streams/successor-link.js";
import type { Prepared, RecoverOptions, Recovery } from "./recover.js";
import { findInheritance, inherit, needsCurrentKey } from "./recovery-source.js";
import { cancelUnlock, recordOf } from "./unfinished-recovery.js";

/** A stream that has nothing to copy. */
export const NOTHING: MigrationResult = {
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

interface Run extends Prepared {
  recovery: StartedRecovery;
  options: RecoverOptions;
  /** The source's record, unless the source is lost or closed. */
  open: StreamRecord | null;
}

type Kind = RecoverOptions & Creation & { config: Record<string, number> };

export async function runSteps(
  prepared: Prepared,
  recovery: StartedRecovery,
  options: RecoverOptions,
): Promise<Recovery> {
  const { owner, current, names, isLost, plan } = prepared;
  requireNotDeleted(await current.state.load());
  // An earlier call may have closed the stream meanwhile.
  const record = isLost ? null : (await owner.read()).stream;
  const run: Run = { ...prepared, recovery, options, record, open: record && !isClosed(record) ? record : null };

  await completeSource(run);
  const kind = successorKind(run);
  const to = await createSuccessor(run, kind);
  const result = await handOver({
    purpose: "recovery",
    current,
    source: owner,
    sourceStatus: run.open ? "open" : record ? "closed" : "lost",
    target: to,
    lock: () => lockMembers(run, to),
    copy: () => copyData(run, to, kind),
    configure: (old) => takeSettings(run, to, old),
    redirect: () => takeName(run, to, kind),
    close: () => closeSource(run),
  });
  await names.finish();
  return { ...result, ...plan, stream: to };
}

/** Stores the decisions, options and settings that the source's state has lost. */
async function completeSource({ owner, current, names, draft, earlier, open, options }: Run): Promise<void> {
  if (earlier && (await findInheritance(owner))) {
    await names.addCopy(owner.streamId);
    await owner.state.change((state) => inherit(state, earlier));
  }
  if (open) await recallAuthors(owner, open);
  if (options.authors) await enableAuthors(owner.state);
  const { authors } = await owner.state.load();
  if (authors) draft.authors ??= authors;
  if (open && !successorOf(draft.life)) await reconcileSettings(owner, current, draft, open);
}

function successorKind({ source, draft, options }: Run): Kind {
  // The backup may predate a `configure`. Its records must still fit until they are copied.
  const config = { ...source.config, ...draft.config, ...largerCapacities(source.config, draft.config) };
  const authors = Boolean(draft.authors ?? options.authors);
  return { ...options, class: source.class, encrypted: source.encrypted, config, authors };
}

function largerCapacities(config: Record<string, number>, than: Record<string, number> = {}): Record<string, number> {
  return pick(config, (field, value) => CAPACITIES.includes(field) && value > (than[field] ?? 0));
}

async function createSuccessor({ first, names, recovery }: Run, kind: Kind): Promise<StreamAdmin> {
  const nonce = BigInt(`0x${recovery.successorNonce}`);
  const successor = await first.ofNonce(nonce);
  await names.addCopy(successor.streamId);
  return manage(successor, await create(successor, nonce, kind));
}

/** Stores the confirmed members, and admits nobody from here on. */
async function lockMembers(run: Run, to: StreamAdmin): Promise<void> {
  const { owner, current, open, plan, add, remove, options } = run;
  const lock = (state: StreamState): void => {
    requireNotDeleted(state);
    // A member who has joined since the list was shown stays, unless the list replaces stale state.
    if (state.isStale || state.isDoubted || !plan.admitsNew)
      confirmList(state, plan.members, options.admitNew === true);
    else if (options.admitNew) delete state.isListOnly;
    cancelUnlock(state);
    for (const user of add) markAdmitted(memberOf(state, user));
    for (const user of remove) markRemoved(state, user);
    if (migrationOf(state.life)?.target !== to.streamId)
      state.life = recordCopy(state.life, { target: to.streamId, step: "copy" });
  };
  const isOwnSource = open !== null && current === owner;
  if (open) await lockOut(owner, current, open, isOwnSource ? lock : undefined);
  if (!isOwnSource) await current.state.change(lock);
  if (successorOf((await current.state.load()).life)) await correctMembers(run, to);
}

async function copyData(run: Run, to: StreamAdmin, { config }: Kind): Promise<Copied> {
  // Only the owner can say that there is nothing to copy.
  if (!run.open && !run.isLost) {
    await abandon(run, to);
    throw adminError("admin/stream-lost", "it is closed; first try again, which looks for a later stream");
  }
  // An earlier call may have created the successor before a `configure`.
  const room = largerCapacities(config, (await to.state.load()).config);
  if (Object.keys(room).length > 0) await configure(to.owner, room);
  if (!run.open) return { result: NOTHING, places: ALL_LOST };
  const { owner, options } = run;
  try {
    return await copyStream(await manage(owner, (await owner.read()).stream), to, "recovery", options);
  } catch (thrown) {
    if (RemudaError.from(thrown).code === "admin/migration-mismatch") await abandon(run, to);
    throw thrown;
  }
}

/** No copy into this successor can succeed any more, so the next call chooses its source and successor again. */
async function abandon({ names }: Run, to: StreamAdmin): Promise<void> {
  await names.finish();
  await to.closeStream();
}

/** A successor has no name or settings of its own. */
async function takeSettings({ options }: Run, to: StreamAdmin, old: StreamState): Promise<void> {
  await adoptSettings(to.owner, RULES.settings.read(old));
  await to.state.change((state) => {
    Object.assign(state, { name: options.name.normalize(), isUpgraded: old.isUpgraded, creations: undefined });
  });
}

/** Another call has handed over, perhaps with other options. Members may hold the successor's key already. */
async function correctMembers({ add, remove, options }: Run, to: StreamAdmin): Promise<void> {
  for (const user of remove) await to.removeMember(user, { force: true });
  const { members } = await to.state.load();
  // A removal in the successor may be later than this call, so it stands.
  for (const user of add) if (!members.some((it) => it.user === user)) await to.addMember({ user });
  if (options.admitNew) await to.state.change((state) => delete state.isListOnly);
}

/** Makes the name lead to the successor, also for a server without the state. */
async function takeName(
  { first, owner, names, source, isLost, recovery, options }: Run,
  to: StreamAdmin,
  kind: Kind,
): Promise<void> {
  if (source.context !== to.context || awaitedBy((await first.state.load()).life)) await reserveName(first, to, kind);
  else if (isLost && recovery.salt !== undefined && owner.streamId === first.streamId && (await isMissing(first)))
    await reserveFirst(first.chain.platform, kind, recovery.salt);
  // The clients of a stream that was given up must ask the endpoint again.
  if (isLost && options.force && (await recordOf(owner))?.status === "active")
    await owner.submit({ type: "UpdateStream", streamId: owner.streamId, bumpAuthorizationGeneration: true });
  await names.add(first.chain, (await to.read()).stream, true);
}

async function closeSource({ owner, open, recovery: { salt } }: Run): Promise<void> {
  if (open && salt !== undefined && !owner.chain.isIndependent) await writeLink(owner, open, salt);
  await owner.submit({ type: "CloseStream", streamId: owner.streamId });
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
    state.life = replaceBy(stopAwaiting(state.life), to.streamId);
  });
  await (await first.directory.record(options.name)).addCopy(first.streamId);
  if (!isClosed(stream)) await first.submit({ type: "CloseStream", streamId: first.streamId });
}
