/** Moving an application to another stream or provider (§16.1). */
import type { Remuda } from "../cbqs/remuda.js";
import type { Abortable } from "../common/abort.js";
import { abortable } from "../common/abort.js";
import { invalid } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { enableAuthors } from "./authors.js";
import { copyFast } from "./copy-fast.js";
import { copyFiles, type Side } from "./copy-files.js";
import { type CopyProgress, Progress } from "./copy-progress.js";
import { copyRecords } from "./copy-records.js";
import { requireCurrent } from "./generation.js";
import { revoke } from "./revocation.js";
import type { MigrationResult, StreamState } from "./state.js";
import type { StreamAdmin } from "./stream.js";
import { succeed } from "./succession.js";

/** Options of every copy of a stream. */
export interface CopyOptions extends Abortable {
  /** Called as records and files are copied, and at once when the copy has to wait. */
  onProgress?(progress: CopyProgress): void;
}

/** Options of `migrateStream`: the two streams, and how clients and data move between them. */
export interface MigrateOptions extends CopyOptions {
  from: StreamAdmin;
  /** A new stream that nobody uses yet. */
  to: StreamAdmin;
  /** Makes the access endpoint serve `to` from now on, also after a restart. It may run more than once. */
  redirect(to: StreamAdmin): unknown;
  /**
   * Copies the application's data, and resolves once it is durable in `target`. It may run more than once.
   * The default copies every document, retained record and group between streams of one class. Files are always copied.
   */
  copy?(source: Remuda, target: Remuda): Promise<unknown>;
}

/** The lanes that a copy creates to mark the ends of both streams. */
const MARKER_LANES = 6;
/** With a tenth of the limit, the room for those lanes and for the owner's signatures. */
const HEADROOM_BYTES = 1n << 16n;

type Migration = NonNullable<StreamState["migration"]>;

/**
 * Locks clients out of `from`, copies and verifies its data, moves the members, redirects, and only then closes it.
 * Progress is saved in the state of `from`. After any failure, call it again.
 */
export async function migrateStream(options: MigrateOptions): Promise<MigrationResult> {
  const { from, to, redirect } = options;
  await checkOptions(options);
  const progress = await from.state.exclusive(async (change): Promise<Migration> => {
    const { migration } = await from.state.load();
    // Until clients are redirected, the target can still be exchanged.
    if (migration && migration.step !== "copy") {
      if (migration.target !== to.streamId) throw invalid("to", `the stream ${migration.target}`, to.streamId);
      return migration;
    }
    const { stream } = await from.read();
    const started: Migration = { target: to.streamId, step: "copy" };
    await revoke(from.owner, change, (state) => {
      requireCurrent(state, stream);
      state.migration = started;
    });
    return started;
  });
  const advance = (step: Migration["step"]): Promise<void> =>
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

async function copyData(options: MigrateOptions): Promise<MigrationResult> {
  const { from, to, copy } = options;
  if (!copy) return copyStream(from, to, options);
  {
    await using source = await from.connect();
    await using target = await to.owner.connect(undefined, true);
    await abortable(options, () => copy(source, target));
  }
  return withFiles(from, to, options, async () => ({ records: 0, hasGap: false, lanes: {} }));
}

/** The default copy. Each lane without a name gets its old id as its nonce. */
export async function copyStream(from: StreamAdmin, to: StreamAdmin, options: CopyOptions): Promise<MigrationResult> {
  const [{ stream }, { stream: successor }] = await Promise.all([from.read(), to.read()]);
  const { maxLanes, retainedBytesLimit } = stream.config;
  // Only a new lane gives a stream a signed end, and nothing is closed without one. A full stream needs room for it.
  const remedies = new Map<string, ["maxLanes", number] | ["retainedBytesLimit", bigint]>([
    ["provider/lane-limit-exceeded", ["maxLanes", maxLanes + MARKER_LANES]],
    ["provider/backpressure", ["retainedBytesLimit", retainedBytesLimit + retainedBytesLimit / 10n + HEADROOM_BYTES]],
  ]);
  for (;;) {
    try {
      return await withFiles(from, to, options, (source, target, progress) =>
        stream.deliveryClass === "fast"
          ? copyFast(source.remuda, target.remuda, successor.config.maxMessageBytes, progress)
          : copyRecords(source, target, progress),
      );
    } catch (thrown) {
      const { code } = RemudaError.from(thrown);
      const [name, raised] = remedies.get(code) ?? [];
      // A target that was made smaller keeps its limit.
      if (!name || raised === undefined || successor.config[name] < stream.config[name]) throw thrown;
      remedies.delete(code);
      await from.configure({ [name]: raised }, options);
      if (successor.config[name] < raised) await to.configure({ [name]: raised }, options);
    }
  }
}

/** Runs `copy` with the owner's clients, and then copies the files. */
function withFiles(
  from: StreamAdmin,
  to: StreamAdmin,
  options: CopyOptions,
  copy: (source: Side, target: Side, progress: Progress) => Promise<MigrationResult>,
): Promise<MigrationResult> {
  const progress = new Progress(options.onProgress);
  const copyAll = async (source: Side, target: Side): Promise<MigrationResult> => {
    const result = await copy(source, target, progress);
    const files = await copyFiles(source, target, options, progress);
    return files > 0 ? { ...result, files } : result;
  };
  return from.owner.withClient((source) =>
    to.owner.withClient((target) =>
      abortable(options, () =>
        Promise.race([
          progress.watch(source),
          progress.watch(target),
          copyAll({ admin: from, remuda: source }, { admin: to, remuda: target }),
        ]),
      ),
    ),
  );
}
