/** Moving an application to another stream or provider (§16.1). */
import type { Remuda } from "../cbqs/remuda.js";
import type { Abortable } from "../common/abort.js";
import { abortable } from "../common/abort.js";
import { invalid } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { enableAuthors } from "./authors.js";
import { copyFast } from "./copy-fast.js";
import { copyFiles } from "./copy-files.js";
import { copyRecords } from "./copy-records.js";
import { requireCurrent } from "./generation.js";
import { revoke } from "./revocation.js";
import type { MigrationResult, StreamState } from "./state.js";
import type { StreamAdmin } from "./stream.js";
import { succeed } from "./succession.js";

/** Options of `migrateStream`: the two streams, and how clients and data move between them. */
export interface MigrateOptions extends Abortable {
  from: StreamAdmin;
  /** A new stream that nobody uses yet. */
  to: StreamAdmin;
  /** Makes the access endpoint serve `to` from now on, also after a restart. It may run more than once. */
  redirect(to: StreamAdmin): unknown;
  /**
   * Copies the application's data, and resolves once it is durable in `target`. It may run more than once.
   * The default copies every document and retained record between streams of one class. Files are always copied.
   */
  copy?(source: Remuda, target: Remuda): Promise<unknown>;
}

/** The lanes that a copy creates to mark the ends of both streams. */
const MARKER_LANES = 4;

type Progress = NonNullable<StreamState["migration"]>;

/**
 * Locks clients out of `from`, copies and verifies its data, moves the members, redirects, and only then closes it.
 * Progress is saved in the state of `from`. After any failure, call it again.
 */
export async function migrateStream(options: MigrateOptions): Promise<MigrationResult> {
  const { from, to, redirect } = options;
  await checkOptions(options);
  const progress = await from.state.exclusive(async (change): Promise<Progress> => {
    const { migration } = await from.state.load();
    // Until clients are redirected, the target can still be exchanged.
    if (migration && migration.step !== "copy") {
      if (migration.target !== to.streamId) throw invalid("to", `the stream ${migration.target}`, to.streamId);
      return migration;
    }
    const { stream } = await from.read();
    const started: Progress = { target: to.streamId, step: "copy" };
    await revoke(from.owner, change, (state) => {
      requireCurrent(state, stream);
      state.migration = started;
    });
    return started;
  });
  const advance = (step: Progress["step"]): Promise<void> =>
    from.state.change((state) => {
      state.migration = Object.assign(progress, { step });
    });
  if (!progress.result) {
    if ((await from.state.load()).authors) await enableAuthors(to.state, true);
    progress.result = await copyData(options);
    await advance("redirect");
  }
  if (progress.step === "redirect") {
    // Only the default copy maps lanes.
    await succeed(from.owner, await from.state.load(), to, Object.keys(progress.result.lanes).length > 0);
    await abortable(options, () => redirect(to));
    await advance("close");
  }
  if (progress.step === "close") {
    if ((await from.read()).stream.status !== "closed") await from.closeStream();
    await advance("done");
  }
  return progress.result;
}

/** Lets clients back into a stream whose migration failed while copying. */
export function cancelMigration(from: StreamAdmin, options: Abortable = {}): Promise<void> {
  return abortable(options, () =>
    from.state.change((state) => {
      if (state.migration && state.migration.step !== "copy")
        throw invalid("from", "still copying", `at the step ${state.migration.step}`);
      delete state.migration;
    }),
  );
}

async function checkOptions({ from, to, redirect, copy, signal }: MigrateOptions): Promise<void> {
  signal?.throwIfAborted();
  if (typeof redirect !== "function") throw invalid("redirect", "a function", redirect);
  if (from.streamId === to.streamId) throw invalid("to", "another stream than `from`", to.streamId);
  if (!from.state.isDurable || !to.state.isDurable)
    throw invalid("state", "set for both streams, so that the migration can resume", undefined);
  const [source, target] = await Promise.all([from.read(), to.read()]);
  if (!copy && source.stream.deliveryClass !== target.stream.deliveryClass)
    throw invalid("copy", "a function for streams of different classes", copy);
}

async function copyData({ from, to, copy, signal }: MigrateOptions): Promise<MigrationResult> {
  if (!copy) return copyStream(from, to, { signal });
  {
    await using source = await from.connect();
    await using target = await to.connect();
    await abortable({ signal }, () => copy(source, target));
  }
  return withFiles(from, to, { signal }, async () => ({ records: 0, hasGap: false, lanes: {} }));
}

/** The default copy. Each lane without a name gets its old id as its nonce. */
export async function copyStream(from: StreamAdmin, to: StreamAdmin, options: Abortable): Promise<MigrationResult> {
  const [{ stream }, { stream: successor }] = await Promise.all([from.read(), to.read()]);
  const { maxMessageBytes } = successor.config;
  const copy = (): Promise<MigrationResult> =>
    withFiles(from, to, options, (source, target) =>
      stream.deliveryClass === "fast" ? copyFast(source, target, maxMessageBytes) : copyRecords(source, target),
    );
  return copy().catch(async (thrown: unknown) => {
    if (RemudaError.from(thrown).code !== "provider/lane-limit-exceeded") throw thrown;
    // Only a new lane gives a stream a signed end, and nothing is closed without one.
    for (const [admin, { config }] of [
      [from, stream],
      [to, successor],
    ] as const)
      if (config.maxLanes <= stream.config.maxLanes + MARKER_LANES)
        await admin.configure({ maxLanes: stream.config.maxLanes + MARKER_LANES }, options);
    return copy();
  });
}

/** Runs `copy` with the owner's clients, and then copies the files. */
function withFiles(
  from: StreamAdmin,
  to: StreamAdmin,
  options: Abortable,
  copy: (source: Remuda, target: Remuda) => Promise<MigrationResult>,
): Promise<MigrationResult> {
  const copyAll = async (source: Remuda, target: Remuda): Promise<MigrationResult> => {
    const result = await copy(source, target);
    const files = await copyFiles({ admin: from, remuda: source }, { admin: to, remuda: target }, options);
    return files > 0 ? { ...result, files } : result;
  };
  return from.owner.withClient((source) =>
    to.owner.withClient((target) => abortable(options, () => copyAll(source, target))),
  );
}
