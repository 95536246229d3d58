/** The stream's outline says which lanes have records in each batch, so one download proves any number of documents. */
import type { StoreClient } from "../cbqs/store/client.js";
import type { OutlinedBatch, PlaceKey, Point } from "../cbqs/store/types.js";
import { earlier, later, NEVER } from "../common/place.js";
import type { Proof } from "../documents/coverage.js";
import { placeOf, readPoint } from "../documents/proof-mark.js";
import type { Link } from "./link.js";

/** Holds one stretch of the outline, so that documents which open later do not download it again. */
export class Outline {
  /** The batches were asked for from this point on. The first ones may have expired. */
  #start: Point = "";
  #batches: OutlinedBatch[] = [];
  /** The signed floors that were seen, as steps for the lane reader. */
  readonly #floors: Uint8Array[] = [];

  constructor(
    private readonly archive: StoreClient,
    private readonly signal: AbortSignal,
  ) {}

  /** Returns the proofs that need a replay. `mayContinue` gets the number of batches of each downloaded page. */
  async prove(links: Link[], mayContinue: (batches: number) => boolean): Promise<Map<Link, Proof>> {
    const open = new Map(links.map((link) => [link, link.replica.coverage.beginProof()]));
    const evidence = () => [...open.values()].map((proof) => proof.evidence);
    const after = evidence().reduce((first, { proven }) => earlier(first, proven), NEVER);
    const through = evidence().reduce((last, { goal }) => later(last, placeOf(goal)), "");
    const wasStopped = !(await this.#read(after, through, mayContinue));
    const batches = this.#batches.filter(({ end }) => end > after);
    noteSkipped(open, batches);
    const judge = async (): Promise<void> => {
      const steps = [...this.#floors, ...batches.map(({ step }) => step)];
      const { verdicts } = await this.archive.judge(evidence(), { steps });
      for (const [index, [link, proof]] of [...open].entries()) {
        if (!proof.accept(verdicts[index], wasStopped && proof.evidence.skipped.length === 0)) continue;
        open.delete(link);
        link.replica.storeEnd();
        link.journal.save();
      }
    };
    await judge();
    const [unexplained] = [...open].find(([, proof]) => proof.isCurrent() && proof.evidence.skipped.length === 0) ?? [];
    if (unexplained && !wasStopped && (await this.#findFloors(unexplained.lane, after))) await judge();
    return open;
  }

  /** An outline starts at the first retained batch. Only a replay brings the signed floor before it. */
  async #findFloors(lane: string, after: Point): Promise<boolean> {
    const replay = { lanes: [lane], after: readPoint(after), through: "", signal: this.signal };
    const { floors } = await this.archive.replay(replay);
    this.#floors.push(...floors);
    return floors.length > 0;
  }

  /** Downloads the retained batches between two points. Returns false if `mayContinue` did. Calls must not overlap. */
  async #read(after: Point, through: PlaceKey, mayContinue: (batches: number) => boolean): Promise<boolean> {
    const held = { start: this.#start, batches: this.#batches };
    if (after < this.#start || after > this.#end) [this.#start, this.#batches] = [after, []];
    while (this.#end < through) {
      const end = this.#end;
      const isBeforeHeld = end < held.start && held.start < through;
      const page = await this.archive.outline(end, isBeforeHeld ? placeOf(held.start) : through, this.signal);
      // A page without batches before the held stretch means that they have expired.
      const reachesHeld = isBeforeHeld && (page.at(-1)?.end ?? held.start) === held.start;
      this.#batches = this.#batches.concat(page, reachesHeld ? held.batches : []);
      if (!mayContinue(page.length)) return false;
      if (this.#end <= end) break;
    }
    return true;
  }

  get #end(): Point {
    return this.#batches.at(-1)?.end ?? this.#start;
  }
}

/** The outline has no records, so the lane reader must know the first listed batch that each document has not taken. */
function noteSkipped(proofs: Map<Link, Proof>, batches: OutlinedBatch[]): void {
  const listed = new Map([...proofs.keys()].map(({ lane }) => [lane, [] as Point[]]));
  for (const { end, lanes } of batches) for (const lane of lanes) listed.get(lane)?.push(end);
  for (const [{ lane, replica }, { evidence }] of proofs) {
    const isSkipped = (end: Point): boolean =>
      placeOf(end) > placeOf(evidence.proven) && !replica.coverage.hasTaken(end);
    const first = listed.get(lane)?.find(isSkipped);
    if (first) evidence.skipped.push(first);
  }
}
