/** Reads every kept record of a lane of a fast stream, and has the lane reader judge the result. */
import { authorError } from "../../cbqs/author-error.js";
import { historyWithheld, type Replayed } from "../../cbqs/page/store/replay.js";
import { checkpointItem } from "../../cbqs/store/audit-items.js";
import type { Batch, Checkpoint, LaneCoverage, PlaceKey, Point } from "../../cbqs/store/types.js";
import { RemudaError } from "../../common/error.js";
import { later } from "../../common/place.js";
import { coverageAfter, coverageOf, markOf } from "../../documents/coverage.js";
import type { Entry } from "../../documents/message.js";
import { type ProofState, pointOf, readMarks } from "../../documents/proof-mark.js";
import { adminError } from "../base/error.js";
import type { LaneStore, Snapshot } from "./archive.js";
import { requireChecked } from "./copy-authors.js";

/** The checkpoint through which a lane is read. Its place may be that of any record under it. */
export type Goal = Pick<Checkpoint, "place" | "checkpoint">;

export interface LaneContent {
  /** The archived batches, which the provider chose, and then every retained batch with a record of the lane. */
  batches: Batch[];
  /** The batches through this place have expired from the stream. */
  floor: PlaceKey;
  /** The last batch that is gone, by the provider's index. It never lies after `floor`. */
  expired: PlaceKey;
  /** The last batch that is gone or has an unreadable record. */
  lastLost: PlaceKey;
  /** How far the snapshot and `batches` are proven to hold every record through the goal. */
  mark: ProofState;
}

/**
 * `snapshot` must have been read before `goal` was chosen.
 * With `after`, only the later batches are read and judged.
 */
export async function readLane(
  store: LaneStore,
  goal: Goal | null,
  snapshot: Snapshot | null,
  after: Checkpoint | null = null,
): Promise<LaneContent> {
  requireBefore(store, snapshot, goal);
  const retained: Batch[] = [];
  const onBatch = (batch: Batch): unknown => batch.records.length > 0 && retained.push(batch);
  const isThere = after !== null && after.checkpoint === goal?.checkpoint;
  const replayed = isThere
    ? { steps: [], floors: [], floor: "" }
    : await store.client.replay({ lanes: [store.lane], after, through: goal?.place ?? "", onBatch });
  if (!goal && replayed.steps.length > 0) throw historyWithheld();
  const { floor } = replayed;
  const archived = floor ? await store.batches(await store.index(), after?.place ?? "", floor) : null;
  const places = new Set(retained.map(({ end }) => end.place));
  const batches = [...(archived?.batches ?? []).filter(({ end }) => !places.has(end.place)), ...retained];
  batches.sort((one, other) => (one.end.place < other.end.place ? -1 : 1));
  const unreadable = batches.filter(({ records }) => records.some(({ payload }) => !payload)).map(({ end }) => end);
  return {
    batches,
    floor,
    expired: archived?.expired ?? "",
    lastLost: later(archived?.expired ?? "", unreadable.at(-1)?.place ?? ""),
    mark: await judgeLane(store, { goal, snapshot, after, replayed, unreadable: unreadable.map(pointOf) }),
  };
}

/** A snapshot beyond the goal would bring in content whose history nothing checks. */
export function requireBefore({ lane }: LaneStore, snapshot: Snapshot | null, goal: Goal | null): void {
  if (snapshot && snapshot.end.place > (goal?.place ?? "") && snapshot.end.checkpoint !== goal?.checkpoint)
    throw adminError("admin/copy-incomplete", `the snapshot of lane ${lane} lies after the end of its stream`);
}

export interface Evidence {
  goal: Goal | null;
  snapshot: Snapshot | null;
  /** The start of the replay, if that is not the stream's. */
  after?: Checkpoint | null;
  replayed: Replayed;
  unreadable: Point[];
}

/** Returns the lane reader's mark. Throws unless the replay leads to the goal through the snapshot. */
export async function judgeLane({ client, lane }: LaneStore, evidence: Evidence): Promise<ProofState> {
  const { goal, snapshot, after = null, replayed, unreadable } = evidence;
  const own = after ? coverageAfter(after) : coverageOf(readMarks(snapshot?.entries ?? []), snapshot?.end ?? null);
  const coverage: LaneCoverage = { ...own, goal: pointOf(goal), unreadable };
  // A snapshot at the goal would prove the lane by itself, but a copy also needs the replay's records.
  const { verdicts } = await client.judge(
    [coverage, { ...coverage, end: pointOf(after), proven: pointOf(after) }],
    replayed,
  );
  const kinds = verdicts.map(({ kind }) => kind);
  const [mark, replayMark] = verdicts.map((verdict) => markOf(verdict, coverage.goal));
  if (!mark || !replayMark) {
    const error = adminError("admin/copy-incomplete", `it shows two histories of lane ${lane}`);
    // If the replay alone leads to the goal, the snapshot is of the other history.
    const foreign = replayMark && kinds[1] !== "pending" ? snapshot?.end : undefined;
    throw foreign ? await client.withEvidence(error, [checkpointItem(foreign)], [lane, foreign.place]) : error;
  }
  if (kinds.includes("pending")) throw historyWithheld();
  return mark;
}

/** The readable records. Throws for one that may become readable, because a copy must not leave it out. */
export function recordsOf({ client }: LaneStore, batches: Batch[]): Entry[] {
  return batches.flatMap(({ records, committedAtMs }) =>
    records.flatMap((record): Entry[] => {
      if (record.problem) throw authorError(record.problem);
      if (record.sealed === "encryption/no-key") {
        const meaning = "The data key was rotated while the document was read. Try again.";
        throw new RemudaError({ code: "encryption/no-key", remedy: "retry", meaning });
      }
      requireChecked(client, record);
      return record.payload ? [[record.payload, Number(committedAtMs), record]] : [];
    }),
  );
}
