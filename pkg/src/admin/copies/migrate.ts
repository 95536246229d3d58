/** Moving an application to another stream or provider (§16.1). */

import { inheritLanes } from "../../access/succession/lineage.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { Abortable } from "../../common/abort.js";
import { abortable } from "../../common/abort.js";
import { invalid } from "../../common/arguments.js";
import { beginCopy } from "../members/copy-key.js";
import { revoke, submitAccounted } from "../members/revocation.js";
import { recallDeletions } from "../owner/deleted-documents.js";
import { UNKNOWN_PLACES } from "../records/copy-places.js";
import type { CopyOptions } from "../records/copy-progress.js";
import { isClosed, requireCurrent } from "../state/generation.js";
import { cancelCopy, migrationOf, recordCopy } from "../state/life-cycle.js";
import { requireInCharge, requireNotDeleted } from "../state/standing.js";
import type { MigrationResult } from "../state/state.js";
import { withCopyLease } from "../streams/copy-lease.js";
import { handOver } from "../streams/hand-over.js";
import { manage } from "../streams/open.js";
import type { StreamAdmin } from "../streams/stream.js";
import { migrateSettings } from "../streams/succession.js";
import { copyChanges } from "./copy-changes.js";
import { type Copied, copyStream, countStream, withFiles } from "./copy-stream.js";
import { replaceUnusable } from "./migration-target.js";
import { requireEncryption } from "./protection.js";

/** Options of `migrateStream`: the two streams, and how clients and data move between them. */
export interface MigrateOptions extends CopyOptions {
  from: StreamAdmin;
  /** A new stream that nobody uses yet. If `from` is encrypted, it must be too, or come from `createStream` with `encrypted: false`. */
  to: StreamAdmin;
  /** Makes the access endpoint serve `to` from now on, also after a restart. It may run more than once. */
  redirect(to: StreamAdmin): unknown;
  /**
   * Copies the application's data, and resolves once it is durable in `target`. It may run more than once.
   * The default copies every document, retained record and group between streams of one class. Files are always copied.
   * A message that keeps its lane's name and its data also gets its edits and reactions.
   */
  copy?(source: Remuda, target: Remuda): Promise<unknown>;
  /** Counts what the default copy would do now, and changes nothing. It needs Remuda's provider. */
  dryRun?: boolean;
}

/**
 * Locks clients out of `from`, copies and verifies its data, moves the members, redirects, and only then closes it.
 * Progress is saved in the state of `from`. After any failure, call it again. A second call waits for the first.
 */
export async function migrateStream(given: MigrateOptions): Promise<MigrationResult> {
  await checkOptions(given);
  const from = await streamOf(given.from);
  await requireEncryption(from, given.to);
  if (!given.dryRun) await replaceUnusable(from.owner, (await given.to.selected()).owner);
  const to = await streamOf(given.to);
  const options = { ...given, from, to, redirect: () => given.redirect(given.to) };
  if (from.streamId === to.streamId) throw invalid("to", "another stream than `from`", to.streamId);
  if (options.dryRun) return countStream(from, "migration", options);
  given.from.isMigrationSource = true;
  return withCopyLease(from.state, options, (signal) => runSteps({ ...options, signal }));
}

/** The stream that a handle stands for now. The migration stays with it. */
async function streamOf(handle: StreamAdmin): Promise<StreamAdmin> {
  const { owner } = await handle.selected();
  await owner.requireKnown();
  requireNotDeleted(await owner.state.load());
  return manage(owner.with(undefined), (await owner.read()).stream);
}

async function runSteps(options: MigrateOptions): Promise<MigrationResult> {
  const { from, to, redirect } = options;
  await to.owner.directory.inherit(from.owner.directory);
  return handOver({
    purpose: "migration",
    current: from.owner,
    source: from.owner,
    sourceStatus: "open",
    target: to,
    lock: () => lockSource(from, to),
    copy: () => copyData(options),
    configure: (old) => migrateSettings(from.owner, old, to.owner, true),
    redirect: () => abortable(options, async () => redirect(to)),
    close: () => closeSource(from),
  });
}

/** Until clients are redirected, the target can still be exchanged. */
async function lockSource(from: StreamAdmin, to: StreamAdmin): Promise<void> {
  const before = await from.state.load();
  const earlier = migrationOf(before.life);
  if (earlier && earlier.step !== "copy") {
    if (earlier.target !== to.streamId) throw invalid("to", `the stream ${earlier.target}`, to.streamId);
    return;
  }
  // The copy must fit the target.
  if (earlier?.target !== to.streamId) await migrateSettings(from.owner, before, to.owner, false);
  await from.state.exclusive(async (change) => {
    const { stream } = await from.read();
    await revoke(from.owner, change, (state) => {
      requireInCharge(state);
      requireCurrent(state, stream);
      state.life = recordCopy(state.life, { target: to.streamId, node: to.owner.chain.node, step: "copy" });
    });
  });
  await beginCopy(to.owner, from.streamId);
}

/**
 * Only a client whose grant is refused asks for the successor.
 * The owner's clients have read during the copy, and a restore of the source may have revived other grants.
 */
async function closeSource(from: StreamAdmin): Promise<void> {
  const { streamId } = from;
  const { generation = 0 } = await from.state.load();
  const { stream } = await from.read();
  if (isClosed(stream)) return;
  const revocation = { type: "UpdateStream", streamId, bumpAuthorizationGeneration: true } as const;
  for (let left = Math.max(generation - Number(stream.authorizationGeneration), 1); left > 0; left--)
    await from.state.exclusive((change) => submitAccounted(from.owner, change, revocation));
  await from.submit({ type: "CloseStream", streamId });
}

/** Lets clients back into a stream whose migration failed while copying. */
export function cancelMigration(from: StreamAdmin, options: Abortable = {}): Promise<void> {
  return abortable(options, async () =>
    (await from.selected()).state.change((state) => {
      const step = migrationOf(state.life)?.step;
      if (step && step !== "copy") throw invalid("from", "still copying", `at the step ${step}`);
      state.life = cancelCopy(state.life);
    }),
  );
}

async function checkOptions({ from, to, redirect, copy, dryRun = false, signal }: MigrateOptions): Promise<void> {
  signal?.throwIfAborted();
  if (typeof redirect !== "function") throw invalid("redirect", "a function", redirect);
  if (typeof dryRun !== "boolean") throw invalid("dryRun", "true or false", dryRun);
  if (dryRun && copy) throw invalid("dryRun", "unset with `copy`, which writes", dryRun);
  if (from.streamId === to.streamId) throw invalid("to", "another stream than `from`", to.streamId);
  if (!from.state.isDurable || !to.state.isDurable)
    throw invalid("state", "set for both streams, so that the migration can resume", undefined);
  const [source, target] = await Promise.all([from.read(), to.read()]);
  if (!copy && source.stream.deliveryClass !== target.stream.deliveryClass)
    throw invalid("copy", "a function for streams of different classes", copy);
}

async function closedLanes(remuda: Remuda): Promise<string[]> {
  const closed: string[] = [];
  for await (const { lane, status } of remuda.lanes()) if (status === "closed") closed.push(lane);
  return closed;
}

async function copyData(options: MigrateOptions): Promise<Copied> {
  const { from, to, copy } = options;
  if (!copy) return copyStream(from, to, "migration", options);
  {
    await using source = inheritLanes(await from.owner.connect(undefined, true), await from.owner.predecessors());
    await using target = await to.owner.connect(undefined, true);
    await abortable(options, async () => recallDeletions(from.owner, await closedLanes(source), false));
    await abortable(options, () => copy(source, target));
  }
  const result = { records: 0, hasGap: false, lanes: {} };
  return withFiles(from, to, options, async (source, target) => {
    if (target) await copyChanges(source, target);
    return { result, places: UNKNOWN_PLACES };
  });
}
