/** The owner's summary and the stream's outline say which batches a lane has, so one pass proves any number of documents. */
import type { StoreClient } from "../cbqs/page/store/client.js";
import type { Point, Span } from "../cbqs/store/types.js";
import { earlier, later, NEVER, recordsBetween } from "../common/place.js";
import type { Proof } from "../documents/coverage.js";
import { Joiner, PART } from "../documents/message.js";
import { placeOf, pointOf, readPoint } from "../documents/proof-mark.js";
import type { Link } from "./link.js";
import { readableEntries } from "./records.js";
import { contains, isUpdate } from "./updates.js";

/** A batch with its records and its proof costs about as much as this many batches of the outline. */
const BATCH_COST = 16;
/** So does one lane's proof by the summary. */
const SUMMARY_COST = 32;
/** The provider answers for this many lanes at a time. */
const SUMMARY_LANES = 1_024;

type Proofs = Map<Link, Proof>;

/** One pass. Each of its steps moves the marks of the documents as far as its evidence goes. */
export class Pass {
  #wasStopped = false;

  /** `mayContinue` gets the cost of each download, in batches of the outline. */
  constructor(
    private readonly archive: StoreClient,
    private readonly signal: AbortSignal,
    private readonly mayContinue: (batches: number) => boolean,
  ) {}

  /** Returns the proofs that need a replay. Only a grant of all lanes `hasOutline`. */
  async prove(links: Link[], hasOutline: boolean): Promise<Proofs> {
    const { start, through } = stretchOf(begin(links));
    const isLong = recordsBetween(placeOf(start), through) > SUMMARY_COST * (links.length + 1);
    if (isLong || !hasOutline) await this.#bySummary(links);
    if (this.#wasStopped) return new Map();
    const open = begin(links);
    return hasOutline && open.size > 0 ? this.#byOutline(open) : open;
  }

  async #bySummary(links: Link[]): Promise<void> {
    for (let waiting = links; waiting.length > 0 && this.#spend(0); ) {
      const asked = [...begin(waiting.slice(0, SUMMARY_LANES))];
      const queries = asked.map(([{ lane }, { evidence }]) => {
        return { lane, after: evidence.proven, points: [evidence.goal, ...evidence.claimed] };
      });
      const answers = await this.archive.summary(queries, this.signal);
      const open: Proofs = new Map();
      let listed = 0;
      for (const [index, [link, proof]] of asked.entries()) {
        const spans = answers[index] ?? [];
        if (spans.length === 0) continue;
        open.set(link, proof);
        proof.evidence.steps = spans.map(({ step }) => step);
        listed += spans.length;
        await this.#compare(link, proof, spans);
      }
      await this.#judge(open, [], true);
      // A long answer may have ended early. A document that lacks a batch waits for a replay.
      const again = listed < SUMMARY_LANES ? [] : asked.filter(([, { evidence }]) => evidence.skipped.length === 0);
      const hasMoved = again.some(
        ([{ replica }, { evidence }]) => replica.coverage.beginProof().evidence.proven > evidence.proven,
      );
      waiting = [...(hasMoved ? again.map(([link]) => link) : []), ...waiting.slice(SUMMARY_LANES)];
    }
  }

  async #byOutline(open: Proofs): Promise<Proofs> {
    const { start, through } = stretchOf(open);
    const lanes = [...new Set([...open.keys()].map(({ lane }) => lane))];
    const points = [...open.values()].flatMap(({ evidence }) => [evidence.proven, evidence.goal, ...evidence.claimed]);
    const steps: Uint8Array[] = [];
    const listed = new Map(lanes.map((lane) => [lane, [] as Span[]]));
    for (let after = start; after < through && !this.#wasStopped; ) {
      const { spans, downloaded } = await this.archive.outline({ lanes, points, after, through }, this.signal);
      for (const span of spans) {
        steps.push(span.step);
        for (const lane of span.lanes) listed.get(lane)?.push(span);
      }
      after = spans.at(-1)?.end ?? NEVER;
      this.#spend(downloaded);
    }
    for (const [link, proof] of open) await this.#compare(link, proof, listed.get(link.lane) ?? []);
    await this.#judge(open, steps, this.#wasStopped);
    const [unexplained] = [...open].find(([, proof]) => proof.isCurrent() && proof.evidence.skipped.length === 0) ?? [];
    if (unexplained && !this.#wasStopped) {
      // An outline starts at the first retained batch. Only a replay brings the signed floor before it.
      const replay = { lanes: [unexplained.lane], after: readPoint(start), through: "", signal: this.signal };
      steps.push(...(await this.archive.replay(replay)).floors);
      await this.#judge(open, steps, false);
    }
    return open;
  }

  /** Returns whether the pass may continue. */
  #spend(batches: number): boolean {
    this.#wasStopped ||= !this.mayContinue(batches);
    return !this.#wasStopped;
  }

  /** Stops a proof before the first listed batch that the document may lack. */
  async #compare(link: Link, { evidence }: Proof, spans: Span[]): Promise<void> {
    const listed = spans.filter(({ lanes }) => lanes.length > 0).map(({ end }) => end);
    const isUnknown = (end: Point): boolean =>
      placeOf(end) > placeOf(evidence.proven) && !link.replica.coverage.hasTaken(end);
    const spend = (batches: number): boolean => this.#spend(batches * BATCH_COST);
    const lacking = await firstLacking(link, evidence.proven, listed.filter(isUnknown), this.signal, spend);
    if (lacking) evidence.skipped.push(lacking);
  }

  /** Stores the marks that it can, and removes their proofs from `open`. With `isPartial`, an unfinished proof counts. */
  async #judge(open: Proofs, steps: Uint8Array[], isPartial: boolean): Promise<void> {
    const evidence = [...open.values()].map((proof) => proof.evidence);
    const { verdicts } = await this.archive.judge(evidence, { steps });
    for (const [index, [link, proof]] of [...open].entries()) {
      if (!proof.accept(verdicts[index], isPartial)) continue;
      open.delete(link);
      link.replica.storeEnd();
      link.journal.save();
    }
  }
}

function begin(links: Link[]): Proofs {
  const unproven = links.filter(({ replica }) => replica.coverage.needsProof);
  return new Map(unproven.map((link) => [link, link.replica.coverage.beginProof()]));
}

function stretchOf(proofs: Proofs): { start: Point; through: string } {
  const all = [...proofs.values()].map(({ evidence }) => evidence);
  return {
    start: all.reduce((first, { proven }) => earlier(first, proven), NEVER),
    through: all.reduce((last, { goal }) => later(last, placeOf(goal)), ""),
  };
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
