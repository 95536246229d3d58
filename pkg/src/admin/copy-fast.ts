/** Copies a fast stream: every document, and the retained records of its other lanes. */
import type { Heads } from "../cbqs/store/types.js";
import { pack } from "../documents/content.js";
import { ANSWERED, AWARENESS, decode, type Entry, PART, PART_BYTES, REQUEST, UPDATE } from "../documents/message.js";
import { markEntries, PROVEN, UNPROVABLE } from "../documents/proof-mark.js";
import { inParallel } from "../yjs/scheduling.js";
import { LaneReader } from "./archive.js";
import { copiesOf } from "./copy-authors.js";
import { appendAll, copyDocument, EMPTY_UPDATE, type LaneContent, readLane, updatesOf } from "./copy-document.js";
import { isEqual, type LaneCopy, requireListedAsCreated } from "./copy-lanes.js";
import { RetainedBatches } from "./copy-proof.js";
import { copyRecords, type RecordCopy } from "./copy-records.js";
import { adminError } from "./error.js";
import type { MigrationResult } from "./state.js";

/** The header of a part, an author's signature, and the tag of an encrypted payload. */
const PART_OVERHEAD_BYTES = 13 + 84 + 16;

/** The messages that a document's lane and its lane of cursors hold. */
const EDITS = [UPDATE, PART];
const CURSORS = [AWARENESS, REQUEST, ANSWERED];

const kindOf = (payload: Uint8Array): number => decode(payload)?.kind ?? -1;

/** The target may hold part of the copy from an interrupted run. Nothing else may write to either stream. */
export async function copyFast(copy: RecordCopy, maxMessageBytes: number): Promise<Omit<MigrationResult, "lanes">> {
  const { source, target, lanes, progress } = copy;
  const partBytes = Math.max(1, Math.min(PART_BYTES, maxMessageBytes - PART_OVERHEAD_BYTES));
  const { plain, retained, hasExpired } = await survey(copy);
  const { records, unreadable, hasGap: hasPassedFloor } = await copyRecords(copy, [...plain]);
  // Behind a floor, only the provider's index says which lanes had records.
  let isExpired = retained.hasFloor || hasPassedFloor;
  const hasGap = hasExpired || unreadable > 0;
  const result = { records, proven: records, unreadable, hasGap, documents: 0, incomplete: [] as string[] };
  await inParallel(
    lanes.filter((lane) => !plain.has(lane) && !lane.isDeleted),
    async ({ from, to, isNamed }) => {
      const content = await readLane(new LaneReader(source, from));
      await retained.requireWhole(from, content);
      const hasOnly = (kinds: number[]): boolean =>
        !isNamed && content.entries.every(([payload]) => kinds.includes(kindOf(payload)));
      // Cursors are out of date by now.
      if (!content.hasSnapshot && hasOnly(CURSORS)) return;
      const isDocument = content.hasSnapshot || hasOnly(EDITS);
      const isProven = retained.proves(content);
      isExpired ||= !isProven;
      // The target's checkpoints can never prove what the source's have not.
      const marks = markEntries(isProven ? PROVEN : UNPROVABLE);
      const count = content.hasSnapshot ? (await updatesOf(content.entries)).size : content.entries.length;
      if (target && content.hasSnapshot)
        await copyDocument(content.entries, new LaneReader(target, to), { partBytes, marks });
      else if (target) await copyInOrder(content, new LaneReader(target, to), isDocument ? marks : null);
      progress.add(target ? "documents" : "verify", count, 0);
      result.records += count;
      if (isProven) result.proven += count;
      result.unreadable += content.unreadable;
      result.hasGap ||= content.hasGap;
      if (isDocument) result.documents += 1;
      if (isDocument && content.hasGap) result.incomplete.push(to);
    },
  );
  return { ...result, completeness: isExpired ? "expired" : "proven" };
}

/**
 * Finds the plain lanes, which a replay gives whole, and the retained batches of the others.
 * A plain lane has no snapshot and no archive, and it has a name or a record that no document writes.
 */
async function survey({ source, end, lanes }: RecordCopy) {
  const heads = (ids: string[]): Promise<Heads> => source.worker.call("heads", [{ lanes: ids }]);
  const through = end?.place ?? (await heads([])).checkpoint?.place ?? "";
  const floor = await RetainedBatches.floor(source, through);
  const candidates = new Map<string, { copy: LaneCopy; hasExpired: boolean }>();
  await inParallel(lanes, async (copy) => {
    const [head] = (await heads([copy.from])).lanes;
    if (!head || head.snapshot || copy.isDeleted) return;
    const mayHaveArchive = floor !== "" && head.last > head.expired;
    const [first] = mayHaveArchive ? (await source.worker.call("history", [copy.from, ""])).batches : [];
    if (!first || first.end.place > floor) candidates.set(copy.from, { copy, hasExpired: head.expired !== "" });
  });
  const plain = new Set(lanes.filter(({ from, isNamed }) => isNamed && candidates.has(from)));
  const retained = await RetainedBatches.read(source, "all", through, ({ lane, payload }) => {
    const copy = candidates.get(lane)?.copy;
    if (!copy) return true;
    if (payload && ![...EDITS, ...CURSORS].includes(kindOf(payload))) plain.add(copy);
    return !plain.has(copy);
  });
  retained.requireListed(lanes.map(({ from }) => from));
  requireListedAsCreated(lanes, retained.laneEvents);
  return { plain, retained, hasExpired: [...plain].some(({ from }) => candidates.get(from)?.hasExpired) };
}

/** A lane without a snapshot may only look like a document, so its records are copied exactly. Such a one has `marks`. */
async function copyInOrder({ entries }: LaneContent, target: LaneReader, marks: Entry[] | null): Promise<void> {
  const payloads = entries.map(([payload]) => payload);
  const readCopy = async (): Promise<LaneContent> => {
    const copy = await readLane(target);
    // The entries that a snapshot adds to its records have the time zero.
    const records = copy.entries.filter(([, atMs]) => atMs > 0);
    if (!records.every(([payload], index) => isEqual(payload, payloads[index])))
      throw adminError("admin/migration-mismatch", `lane ${target.lane}`);
    return { ...copy, entries: records };
  };
  const publish = async (content: Entry[], { end, hasSnapshot }: LaneContent): Promise<void> => {
    if (marks && end && !hasSnapshot) await target.publish(pack([...content, ...marks]), end);
  };
  const before = await readCopy();
  // Records in a snapshot lose their authors, so signed records follow an empty one.
  if (target.remuda.worker.layer && before.entries.length === 0) await publish([EMPTY_UPDATE], before);
  await appendAll(target.remuda, target.lane, copiesOf(entries).slice(before.entries.length), true);
  const copy = await readCopy();
  if (copy.entries.length < payloads.length) throw adminError("admin/migration-mismatch", `lane ${target.lane}`);
  await publish(copy.entries, copy);
}
