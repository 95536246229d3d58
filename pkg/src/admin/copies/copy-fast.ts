/**
 * Copies a fast stream. Every retained record is copied in order, whatever its lane holds.
 * A lane's snapshot and archive add the content that has outlived the stream's retention.
 */

import { type StoreClient, storeClient } from "../../cbqs/store/client.js";
import type { Replayed } from "../../cbqs/store/replay.js";
import type { Batch, PlaceKey, Point } from "../../cbqs/store/types.js";
import { completenessOf } from "../../documents/coverage.js";
import { decode, type Entry, PART, UPDATE } from "../../documents/message.js";
import { isMark, type ProofState, pointOf, UNPROVABLE } from "../../documents/proof-mark.js";
import { mapParallel, SMALL_REQUESTS } from "../base/each.js";
import type { Age } from "../owner/edit-ages.js";
import { indexesOf, type LaneIndex, LaneStore, PARALLEL_DOCUMENTS } from "../records/archive.js";
import { copiesOf } from "../records/copy-authors.js";
import type { LaneCopy } from "../records/copy-lanes.js";
import { type Goal, judgeLane, recordsOf, requireBefore } from "../records/read-lane.js";
import type { MigrationResult } from "../state/state.js";
import type { Splitter } from "./copy-parts.js";
import { type ArchiveCopy, copyRecords, type RecordCopy } from "./copy-records.js";
import { ensureSnapshot, firstBatch, marksOf, snapshotRecords } from "./copy-snapshot.js";
import { SnapshotReach } from "./snapshot-reach.js";

/** A lane's retained records, by a replay. */
interface Retained {
  count: number;
  unreadable: Point[];
  /** Whether each could be an edit of a document. */
  hasOnlyEdits: boolean;
}

interface Survey {
  goal: Goal | null;
  replayed: Replayed;
  lanes: Map<string, Retained>;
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
    survey: Survey,
    { after, floor, send }: ArchiveCopy,
  ): Promise<void> => {
    const { goal, replayed } = survey;
    const { count, unreadable, hasOnlyEdits } = survey.lanes.get(lane.from) ?? { ...NONE, hasOnlyEdits: false };
    const store = new LaneStore(source, lane.from);
    const snapshot = await store.snapshot(index);
    if (target) requireBefore(store, snapshot, goal);
    const { batches, expired } = await store.batches(index, after, floor);
    const isStored = Boolean(snapshot || index.snapshot) || batches.length > 0 || survey.registered.has(lane.from);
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
      records: (earlier?.records ?? count) + base.length + archived.length,
      unreadable: (earlier?.unreadable ?? 0) + sealed.length,
    });
  };
  const counts = await copyRecords({ ...copy, reaches }, lanes, async (archives) => {
    const found = await survey(source, copy.end?.goal ?? (await source.heads({ lanes: [] })).checkpoint);
    const indexes = await indexesOf(
      source,
      lanes.map(({ from }) => from),
    );
    const indexed = lanes.map((lane, at) => ({ lane, index: indexes[at] as LaneIndex }));
    const isLarge = ({ index }: Indexed): boolean => Boolean(index.snapshot || archives.floor);
    const copyOne = (one: Indexed): Promise<void> => copyLane(one, found, archives);
    await mapParallel(indexed.filter(isLarge), PARALLEL_DOCUMENTS, copyOne);
    await mapParallel(
      indexed.filter((one) => !isLarge(one)),
      SMALL_REQUESTS,
      copyOne,
    );
  });
  if (target) {
    const move = ([lane, reach]: [string, SnapshotReach]): Promise<Age[]> => reach.move(new LaneStore(target, lane));
    await copy.ages?.inherit((await mapParallel([...reaches], PARALLEL_DOCUMENTS, move)).flat());
  }

  const all = lanes.map((lane) => ({ lane: lane.to, ...(results.get(lane) as LaneResult) }));
  const documents = all.filter(({ isDocument }) => isDocument).length;
  if (target) copy.progress.add("documents", documents, 0);
  const unproven = all.filter(({ mark }) => mark?.isUnprovable);
  const unreadable = all.reduce((sum, it) => sum + it.unreadable, counts.unreadable);
  return {
    records: counts.records,
    proven: Math.max(
      0,
      unproven.reduce((rest, { records }) => rest - records, counts.records),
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

const NONE: Retained = { count: 0, unreadable: [], hasOnlyEdits: true };

/** Replays the stream once for all lanes. */
async function survey(source: StoreClient, goal: Goal | null): Promise<Survey> {
  const lanes = new Map<string, Retained>();
  const onBatch = ({ records, end }: Batch): void => {
    for (const { lane, payload } of records) {
      const { count, unreadable, hasOnlyEdits } = lanes.get(lane) ?? NONE;
      lanes.set(lane, {
        count: count + (payload ? 1 : 0),
        unreadable: payload ? unreadable : [...unreadable, pointOf(end)],
        hasOnlyEdits: hasOnlyEdits && (!payload || [UPDATE, PART].includes(decode(payload)?.kind ?? -1)),
      });
    }
  };
  const replayed = await source.replay({ lanes: "all", after: null, through: goal?.place ?? "", onBatch });
  return { goal, replayed, lanes, registered: new Set((await source.dueLanes()).lanes.map(({ lane }) => lane)) };
}
