/**
 * Copies a fast stream. Every retained record is copied in order, whatever its lane holds.
 * A lane's snapshot and archive add the content that has outlived the stream's retention.
 */

import { storeClient } from "../../cbqs/page/store/client.js";
import type { Batch, PlaceKey } from "../../cbqs/store/types.js";
import { completenessOf } from "../../documents/coverage.js";
import { type Entry, PART } from "../../documents/message.js";
import { isMark, type ProofState, pointOf, UNPROVABLE } from "../../documents/proof-mark.js";
import { mapParallel, SMALL_REQUESTS } from "../base/each.js";
import type { Age } from "../owner/edit-ages.js";
import { indexesOf, type LaneIndex, LaneStore, PARALLEL_DOCUMENTS, type Snapshot } from "../records/archive.js";
import { copiesOf } from "../records/copy-authors.js";
import type { LaneCopy } from "../records/copy-lanes.js";
import { type Goal, judgeLane, recordsOf, requireBefore } from "../records/read-lane.js";
import type { MigrationResult } from "../state/state.js";
import type { Splitter } from "./copy-parts.js";
import { type ArchiveCopy, copyRecords, type RecordCopy } from "./copy-records.js";
import { ensureSnapshot, firstBatch, marksOf, snapshotRecords } from "./copy-snapshot.js";
import { SnapshotReach } from "./snapshot-reach.js";
import { type Survey, surveyOutline, surveyRecords } from "./survey.js";

/** The source, for one stretch of archives. */
interface Surveyed {
  goal: Goal | null;
  /** The evidence for a lane with this snapshot. */
  surveyFor(snapshot: Snapshot | null): Promise<Survey>;
  /** The lanes that the provider archives although they have no snapshot. */
  registered: Set<string>;
}

interface Indexed {
  lane: LaneCopy;
  index: LaneIndex;
}

/** The outcome for one lane. */
interface LaneResult {
  isDocument: boolean;
  hasGap: boolean;
  /** Null for a lane that is no document. */
  mark: ProofState | null;
  /** The records from its snapshot and its archive. */
  records: number;
  /** The archived records that no key decrypts. */
  unreadable: number;
}

interface FastCopy extends RecordCopy {
  splitter: Splitter;
  /** Reads the ages of the source's edits, and gives the target those of its own. Null in a dry run. */
  ages: { read(): Promise<Map<string, Age[]>>; inherit(ages: Age[]): Promise<void> } | null;
}

/** The target may hold part of the copy from an interrupted run. Nothing else may write to either stream. */
export async function copyFast(copy: FastCopy): Promise<Omit<MigrationResult, "lanes">> {
  const [source, target] = [storeClient(copy.source), copy.target && storeClient(copy.target)];
  const { splitter } = copy;
  const lanes = copy.lanes.filter(({ isDeleted }) => !isDeleted);
  const results = new Map<LaneCopy, LaneResult>();
  const ages = await copy.ages?.read();
  const reaches = new Map<string, SnapshotReach>();
  let first: Promise<Batch> | undefined;

  const copyLane = async (
    { lane, index }: Indexed,
    { goal, surveyFor, registered }: Surveyed,
    { after, floor, send }: ArchiveCopy,
  ): Promise<void> => {
    const store = new LaneStore(source, lane.from);
    const snapshot = await store.snapshot(index);
    if (target) requireBefore(store, snapshot, goal);
    const { replayed, lanes: retained } = await surveyFor(snapshot);
    const { unreadable, hasOnlyEdits } = retained.get(lane.from) ?? { unreadable: [], hasOnlyEdits: false };
    const { batches, expired } = await store.batches(index, after, floor);
    const isStored = Boolean(snapshot || index.snapshot) || batches.length > 0 || registered.has(lane.from);
    // A provider may deny that it has a snapshot. The copy of such a document must still say that it is not proven.
    const isDocument = isStored || (replayed.floor !== "" && !lane.isNamed && hasOnlyEdits);
    const mark = isDocument ? await judgeLane(store, { goal, snapshot, replayed, unreadable }) : null;
    // The rest of an unfinished update is among the records, so its parts are numbered alike.
    const content = (snapshot?.entries ?? []).flatMap((entry): Entry[] => {
      if (entry[0][0] === PART) return splitter.payloads(entry[0], 0).map((payload) => [payload, entry[1]]);
      return isMark(entry) ? [] : [entry];
    });
    if (target && mark) {
      const start = (): Promise<Batch> => (first ??= firstBatch(target, "all"));
      await ensureSnapshot(new LaneStore(target, lane.to), content, marksOf(snapshot, mark), start);
      const own = ages?.get(lane.from);
      if (snapshot && own && !reaches.has(lane.to)) reaches.set(lane.to, new SnapshotReach(snapshot, content, own));
    }
    // The new provider could withhold the snapshot, so content without a retained record becomes records too.
    const base = floor && !after ? await snapshotRecords(content, source.hasAuthors, splitter.partBytes) : [];
    const archived = recordsOf(store, batches);
    const parts = await Promise.all(copiesOf(archived).map((record) => splitter.records(lane.from, record)));
    const places = batches.flatMap((batch) => recordsOf(store, [batch]).map(() => batch.end.place));
    for (const record of base) await send({ ...record, lane: lane.to }, "");
    for (const [at, place] of places.entries())
      for (const record of parts[at] ?? []) await send({ ...record, lane: lane.to }, place);

    const isUncovered = (place: PlaceKey): boolean => place.slice(0, 32) > (snapshot?.end.place ?? "");
    const sealed = batches.flatMap(({ end, records }) => records.flatMap(({ payload }) => (payload ? [] : end.place)));
    const earlier = results.get(lane);
    results.set(lane, {
      isDocument,
      hasGap: Boolean(earlier?.hasGap) || [expired, ...sealed, ...unreadable].some(isUncovered),
      mark,
      records: (earlier?.records ?? 0) + base.length + archived.length,
      unreadable: (earlier?.unreadable ?? 0) + sealed.length,
    });
  };
  const copyArchives = async (archives: ArchiveCopy, needsRecords = archives.floor !== ""): Promise<void> => {
    const goal = copy.end?.goal ?? (await source.heads({ lanes: [] })).checkpoint;
    const indexes = await indexesOf(
      source,
      lanes.map(({ from }) => from),
    );
    const places = indexes.flatMap(({ snapshot }) => snapshot || []);
    const outlined = goal && !needsRecords ? await surveyOutline(source, goal, places) : null;
    let replay: Promise<Survey> | undefined;
    const surveyFor = async (snapshot: Snapshot | null): Promise<Survey> => {
      if (outlined && (!snapshot || outlined.ends.has(pointOf(snapshot.end)))) return outlined;
      replay ??= surveyRecords(source, goal);
      return replay;
    };
    const found = { goal, surveyFor, registered: new Set((await source.dueLanes()).lanes.map(({ lane }) => lane)) };
    const indexed = lanes.map((lane, at) => ({ lane, index: indexes[at] as LaneIndex }));
    const isLarge = ({ index }: Indexed): boolean => Boolean(index.snapshot || archives.floor);
    const copyOne = (one: Indexed): Promise<void> => copyLane(one, found, archives);
    await mapParallel(indexed.filter(isLarge), PARALLEL_DOCUMENTS, copyOne);
    await mapParallel(
      indexed.filter((one) => !isLarge(one)),
      SMALL_REQUESTS,
      copyOne,
    );
  };
  const retainedCounts = new Map<string, number>();
  const onRecord = (lane: string): void => void retainedCounts.set(lane, (retainedCounts.get(lane) ?? 0) + 1);
  const counts = await copyRecords({ ...copy, reaches, onRecord }, lanes, copyArchives);
  // The outline has not shown which documents lack an unreadable record. Without a floor there is no archive to send.
  if (counts.unreadable > 0 && !counts.hasGap) await copyArchives({ after: "", floor: "", send: async () => {} }, true);
  if (target) {
    const move = ([lane, reach]: [string, SnapshotReach]): Promise<Age[]> => reach.move(new LaneStore(target, lane));
    await copy.ages?.inherit((await mapParallel([...reaches], PARALLEL_DOCUMENTS, move)).flat());
  }

  const all = lanes.map((lane) => ({ lane: lane.to, from: lane.from, ...(results.get(lane) as LaneResult) }));
  const documents = all.filter(({ isDocument }) => isDocument).length;
  if (target) copy.progress.add("documents", documents, 0);
  const unproven = all.filter(({ mark }) => mark?.isUnprovable);
  const unreadable = all.reduce((sum, it) => sum + it.unreadable, counts.unreadable);
  return {
    records: counts.records,
    proven: Math.max(
      0,
      unproven.reduce((rest, { from, records }) => rest - records - (retainedCounts.get(from) ?? 0), counts.records),
    ),
    unreadable,
    ...(counts.dropped && { dropped: counts.dropped }),
    hasGap: counts.unreadable > 0 || all.some(({ hasGap }) => hasGap),
    documents,
    incomplete: all.filter(({ isDocument, hasGap }) => isDocument && hasGap).map(({ lane }) => lane),
    // Behind a floor, only the provider's index says which lanes had records.
    completeness: completenessOf(counts.hasGap ? [UNPROVABLE] : all.flatMap(({ mark }) => mark ?? [])),
  };
}
