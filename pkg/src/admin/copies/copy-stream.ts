/** The default copy of a stream, and its dry run. Each lane without a name gets its old id as its nonce. */

import type { Remuda } from "../../cbqs/page/remuda.js";
import { storeClient } from "../../cbqs/page/store/client.js";
import { abortable } from "../../common/abort.js";
import { RemudaError } from "../../common/error.js";
import { recordBudget } from "../base/config.js";
import { revoke } from "../members/revocation.js";
import { recallDeletions } from "../owner/deleted-documents.js";
import { inheritAges, readAges } from "../owner/edit-ages.js";
import { eraseAt } from "../owner/erasure-orders.js";
import { provenPlaces } from "../owner/removal-place.js";
import { copyLanes, finishLanes } from "../records/copy-lanes.js";
import { PlaceRecorder } from "../records/copy-places.js";
import { type CopyOptions, Progress } from "../records/copy-progress.js";
import { markEnd } from "../records/end-place.js";
import { withAllErasures } from "../state/erasure-archive.js";
import type { MigrationResult, Places } from "../state/state.js";
import type { StreamAdmin } from "../streams/stream.js";
import { copyFast } from "./copy-fast.js";
import { copyFiles, type Side } from "./copy-files.js";
import { copyGroups } from "./copy-groups.js";
import { copyMarks } from "./copy-marks.js";
import { Splitter } from "./copy-parts.js";
import { copyRecords } from "./copy-records.js";
import { Interruption } from "./record-sender.js";

/** Options of every copy of a stream. */
export interface Copied {
  result: MigrationResult;
  places: Places;
}

type Purpose = "migration" | "recovery";

/** The lanes that a copy creates to mark the ends of both streams. */
const MARKER_LANES = 6;
/** With a tenth of the limit, the room for those lanes and for the owner's signatures. */
const HEADROOM_BYTES = 1n << 16n;
const MAX_INTERRUPTIONS = 5;

export async function copyStream(
  from: StreamAdmin,
  to: StreamAdmin,
  purpose: Purpose,
  options: CopyOptions,
): Promise<Copied> {
  const [{ stream }, { stream: successor }] = await Promise.all([from.read(), to.read()]);
  const { maxLanes } = stream.config;
  const bytes = recordBudget(stream.config.retainedBytesLimit);
  // Only a new lane gives a stream a signed end, and nothing is closed without one. A full stream needs room for it.
  const remedies = new Map<string, ["maxLanes", number] | ["retainedBytesLimit", bigint]>([
    ["provider/lane-limit-exceeded", ["maxLanes", maxLanes + MARKER_LANES]],
    ["provider/backpressure", ["retainedBytesLimit", bytes + bytes / 10n + HEADROOM_BYTES]],
  ]);
  for (let interruptions = 0; ; ) {
    try {
      await stopEarlierRun(from, to);
      const copied = await withFiles(from, to, options, (...sides) => copyContent(...sides, purpose));
      await abortable(options, () => to.owner.summaries.catchUp());
      return copied;
    } catch (thrown) {
      if (thrown instanceof Interruption && interruptions++ < MAX_INTERRUPTIONS) continue;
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

/** Records of an interrupted run may still be on their way. They would repeat those of this run, so their grant is voided. */
async function stopEarlierRun(from: StreamAdmin, to: StreamAdmin): Promise<void> {
  if ((await to.state.load()).copiedFrom !== from.streamId) return;
  await to.state.exclusive((change) => revoke(to.owner, change, undefined, { keepsKey: true }));
}

/** Reads and verifies as {@link copyStream} does, but writes nothing. It therefore takes the provider's word for the end. */
export async function countStream(from: StreamAdmin, purpose: Purpose, options: CopyOptions): Promise<MigrationResult> {
  return (await withFiles(from, null, options, (...sides) => copyContent(...sides, purpose))).result;
}

async function copyContent(from: Side, to: Side | null, progress: Progress, purpose: Purpose): Promise<Copied> {
  const [source, target] = [from.remuda, to?.remuda ?? null];
  const { stream } = await from.admin.read();
  const { deliveryClass, config } = to ? (await to.admin.read()).stream : stream;
  const { authors, erasedMessages = [] } = await withAllErasures(from.admin.state);
  const listed = await copyLanes(source, to);
  const closed = listed.filter(({ isClosed }) => isClosed).map((lane) => lane.from);
  const deleted = await recallDeletions(from.admin.owner, closed, to === null);
  const lanes = listed.map((lane) => (lane.isClosed && deleted.has(lane.from) ? { ...lane, isDeleted: true } : lane));
  const end = target && (await markEnd(source, deliveryClass));
  const places = new PlaceRecorder();
  // A recovery has no `copy` option that could read them instead.
  const skipsUnreadable = purpose === "recovery" || deliveryClass === "fast";
  const copy = {
    source,
    target,
    deliveryClass,
    end,
    withNewHolder: (task: (remuda: Remuda) => Promise<void>) => (to as Side).admin.owner.withClient(task),
    lanes,
    skipsUnreadable,
    isStrict: authors?.isStrict === true,
    revocations: purpose === "migration" ? provenPlaces(authors) : [],
    hasBegun: (await to?.admin.state.load())?.copiedFrom === from.admin.streamId,
    async begin(): Promise<void> {
      await to?.admin.state.change((state) => {
        state.copiedFrom = from.admin.streamId;
      });
    },
    erasedIds: new Map(erasedMessages.filter((it) => it.lacksOrigin).map((it) => [it.messageId, it.atMs])),
    erase: (records: { place: string; atMs: number }[]) => eraseAt((to as Side).admin.owner, records, erasedMessages),
    places,
    progress,
  };
  const copyStandard = async (): Promise<Omit<MigrationResult, "lanes">> => {
    const counts = await copyRecords(copy, lanes);
    return { ...counts, proven: counts.records, ...(await copyGroups(from, to, { lanes, runs: places.runs })) };
  };
  const splitter = new Splitter(storeClient(source), stream.config.maxMessageBytes, config.maxMessageBytes);
  const ages = to && {
    read: () => readAges(from.admin.owner),
    inherit: inheritAges.bind(null, to.admin.owner),
  };
  const counts = await (deliveryClass === "fast" ? copyFast({ ...copy, splitter, ages }) : copyStandard());
  if (to) await copyMarks(from, to, lanes, places.runs);
  return {
    result: { ...counts, lanes: target ? await finishLanes(target, lanes) : {} },
    places: places.finish(purpose === "recovery"),
  };
}

/** Runs `copy` with the owner's clients, and then copies the files. Without `to`, they are only counted. */
export function withFiles(
  from: StreamAdmin,
  to: StreamAdmin | null,
  options: CopyOptions,
  copy: (source: Side, target: Side | null, progress: Progress) => Promise<Copied>,
): Promise<Copied> {
  const progress = new Progress(options.onProgress);
  const copyAll = async (source: Side, target: Side | null): Promise<Copied> => {
    const { result, places } = await copy(source, target, progress);
    const files = await copyFiles(source, target, options, progress);
    return { result: files > 0 ? { ...result, files } : result, places };
  };
  const run = (source: Side, target: Side | null): Promise<Copied> =>
    abortable(options, () =>
      Promise.race([
        ...[source, target].flatMap((side) => (side ? progress.watch(side.remuda) : [])),
        copyAll(source, target),
      ]),
    );
  return from.owner.withClient((remuda) => {
    const source = { admin: from, remuda };
    return to ? to.owner.withClient((remuda) => run(source, { admin: to, remuda })) : run(source, null);
  });
}
