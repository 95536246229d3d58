/** The stream's outline says which lanes have records in each batch, so one pass proves any number of documents. */
import type { StoreClient } from "../cbqs/store/client.js";
import type { OutlineSpan, Point } from "../cbqs/store/types.js";
import { earlier, later, NEVER } from "../common/place.js";
import type { Proof } from "../documents/coverage.js";
import { Joiner, PART } from "../documents/message.js";
import { placeOf, pointOf, readPoint } from "../documents/proof-mark.js";
import type { Link } from "./link.js";
import { readableEntries } from "./records.js";
import { contains, isUpdate } from "./updates.js";

/** A batch with its records and its proof costs about as much as this many batches of the outline. */
const BATCH_COST = 16;

/** Returns the proofs that need a replay. `mayContinue` gets the cost of each download, in batches of the outline. */
export async function proveByOutline(
  archive: StoreClient,
  links: Link[],
  signal: AbortSignal,
  mayContinue: (batches: number) => boolean,
): Promise<Map<Link, Proof>> {
  const open = new Map(links.map((link) => [link, link.replica.coverage.beginProof()]));
  const evidence = () => [...open.values()].map((proof) => proof.evidence);
  const start = evidence().reduce((first, { proven }) => earlier(first, proven), NEVER);
  const through = evidence().reduce((last, { goal }) => later(last, placeOf(goal)), "");
  const points = evidence().flatMap(({ proven, goal, claimed }) => [proven, goal, ...claimed]);
  const listed = new Map(links.map(({ lane }) => [lane, [] as Point[]]));
  const steps: OutlineSpan["step"][] = [];
  let wasStopped = false;
  for (let after = start; after < through && !wasStopped; ) {
    const { spans, downloaded } = await archive.outline({ lanes: [...listed.keys()], points, after, through }, signal);
    for (const { end, lanes, step } of spans) {
      steps.push(step);
      for (const lane of lanes) listed.get(lane)?.push(end);
    }
    after = spans.at(-1)?.end ?? NEVER;
    wasStopped = !mayContinue(downloaded);
  }
  for (const [link, { evidence }] of open) {
    const isUnknown = (end: Point): boolean =>
      placeOf(end) > placeOf(evidence.proven) && !link.replica.coverage.hasTaken(end);
    const unknown = listed.get(link.lane)?.filter(isUnknown) ?? [];
    const lacking = await firstLacking(link, evidence.proven, unknown, signal, (batches) => {
      wasStopped ||= !mayContinue(batches * BATCH_COST);
      return !wasStopped;
    });
    if (lacking) evidence.skipped.push(lacking);
  }
  const judge = async (): Promise<void> => {
    const { verdicts } = await archive.judge(evidence(), { steps });
    for (const [index, [link, proof]] of [...open].entries()) {
      if (!proof.accept(verdicts[index], wasStopped)) continue;
      open.delete(link);
      link.replica.storeEnd();
      link.journal.save();
    }
  };
  await judge();
  const [unexplained] = [...open].find(([, proof]) => proof.isCurrent() && proof.evidence.skipped.length === 0) ?? [];
  if (unexplained && !wasStopped) {
    // An outline starts at the first retained batch. Only a replay brings the signed floor before it.
    const replay = { lanes: [unexplained.lane], after: readPoint(start), through: "", signal };
    steps.push(...(await archive.replay(replay)).floors);
    await judge();
  }
  return open;
}

/**
 * A snapshot or a stored copy does not say which batches it has taken. This compares the listed ones with its content.
 * Returns the first that the document may lack. A replay then adds its edits, and finds the cause.
 */
async function firstLacking(
  { stream, lane, replica }: Link,
  proven: Point,
  listed: Point[],
  signal: AbortSignal,
  mayContinue: (batches: number) => boolean,
): Promise<Point | undefined> {
  const joiner = new Joiner();
  let compared = 0;
  let found = 0;
  for (let after = placeOf(proven); compared < listed.length && mayContinue(0); ) {
    const { batches } = await stream.archive.history(lane, after, undefined, signal);
    const before = compared;
    mayContinue(batches.length);
    for (const batch of batches) {
      if (pointOf(batch.end) !== listed[compared]) continue;
      const contained = readableEntries(batch).filter((entry) => {
        const update = joiner.take(...entry);
        return update ? isUpdate(update) && contains(replica.doc, update) : entry[0][0] === PART;
      });
      if (contained.length < batch.records.length) return listed[found];
      compared += 1;
      after = batch.end.place;
      if (joiner.unfinished().length === 0) found = compared;
    }
    if (compared === before) break;
  }
  return listed[found];
}
