/** Copies a fast stream: every document, and the retained records of its other lanes. */
import type { Remuda } from "../cbqs/remuda.js";
import { pack } from "../documents/content.js";
import { ANSWERED, AWARENESS, decode, type Entry, PART, PART_BYTES, REQUEST, UPDATE } from "../documents/message.js";
import { markEntries, PROVEN, UNPROVABLE } from "../documents/proof-mark.js";
import { inParallel } from "../yjs/scheduling.js";
import { LaneReader } from "./archive.js";
import { copiesOf } from "./copy-authors.js";
import { appendAll, copyDocument, type LaneContent, readLane } from "./copy-document.js";
import { copyLanes, finishLanes, isEqual, requireListedAsCreated, withinRate } from "./copy-lanes.js";
import type { Progress } from "./copy-progress.js";
import { RetainedBatches } from "./copy-proof.js";
import { markEnd } from "./end-place.js";
import { adminError } from "./error.js";
import type { MigrationResult } from "./state.js";

/** The header of a part, an author's signature, and the tag of an encrypted payload. */
const PART_OVERHEAD_BYTES = 13 + 84 + 16;

/** The target may hold part of the copy from an interrupted run. Nothing else may write to either stream. */
export async function copyFast(
  source: Remuda,
  target: Remuda,
  maxMessageBytes: number,
  progress: Progress,
): Promise<MigrationResult> {
  const partBytes = Math.max(1, Math.min(PART_BYTES, maxMessageBytes - PART_OVERHEAD_BYTES));
  const lanes = await copyLanes(source, target);
  const end = await withinRate(source, () => markEnd(source));
  const retained = await RetainedBatches.read(source, "all", end.place);
  retained.requireListed(lanes.map(({ from }) => from));
  requireListedAsCreated(lanes, retained.laneEvents);
  let isExpired = false;
  const result = { records: 0, hasGap: false, documents: 0, incomplete: [] as string[] };
  await inParallel(lanes, async ({ from, to, isNamed }) => {
    const [content, copy] = [await readLane(new LaneReader(source, from)), new LaneReader(target, to)];
    await retained.requireWhole(from, content);
    const hasOnly = (...kinds: number[]): boolean =>
      !isNamed && content.entries.every(([payload]) => kinds.includes(decode(payload)?.kind ?? -1));
    // Cursors are out of date by now.
    if (!content.hasSnapshot && hasOnly(AWARENESS, REQUEST, ANSWERED)) return;
    const isDocument = content.hasSnapshot || hasOnly(UPDATE, PART);
    const isProven = retained.proves(content);
    isExpired ||= !isProven;
    // The target's checkpoints can never prove what the source's have not.
    const marks = markEntries(isProven ? PROVEN : UNPROVABLE);
    const count = await (content.hasSnapshot
      ? copyDocument(content.entries, copy, { partBytes, marks })
      : copyInOrder(content, copy, isDocument ? marks : null));
    result.records += count;
    progress.add("copy", count, 0);
    result.hasGap ||= content.hasGap;
    if (isDocument) result.documents += 1;
    if (isDocument && content.hasGap) result.incomplete.push(to);
  });
  const completeness = isExpired ? "expired" : "proven";
  return { ...result, completeness, lanes: await finishLanes(target, lanes) };
}

/** A lane without a snapshot may only look like a document, so its records are copied exactly. Such a one has `marks`. */
async function copyInOrder({ entries }: LaneContent, target: LaneReader, marks: Entry[] | null): Promise<number> {
  const payloads = entries.map(([payload]) => payload);
  const readCopy = async (): Promise<LaneContent> => {
    const copy = await readLane(target);
    if (!copy.entries.every(([payload], index) => isEqual(payload, payloads[index])))
      throw adminError("admin/migration-mismatch", `lane ${target.lane}`);
    return copy;
  };
  const records = copiesOf(entries);
  await appendAll(target.remuda, target.lane, records.slice((await readCopy()).entries.length), true);
  const copy = await readCopy();
  if (copy.entries.length < payloads.length) throw adminError("admin/migration-mismatch", `lane ${target.lane}`);
  if (marks && copy.end) await target.publish(pack([...copy.entries, ...marks]), copy.end);
  return payloads.length;
}
