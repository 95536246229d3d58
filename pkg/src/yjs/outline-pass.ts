/** Compares documents with the stream's outline, and has the lane reader judge them. */
import type { StoreClient } from "../cbqs/store/client.js";
import type { LaneCoverage, LaneVerdict, OutlinedBatch, Point } from "../cbqs/store/types.js";
import { earlier, later, NEVER } from "../common/place.js";
import { markOf } from "../documents/coverage.js";
import { placeOf, readPoint } from "../documents/proof-mark.js";
import type { Document } from "./document.js";
import { Outline } from "./outline.js";

/** One document's part of a pass. It is void once the replica's `revision` has changed. */
interface Task {
  document: Document;
  revision: number;
  coverage: LaneCoverage;
}

/** The passes of one connection share what they download. */
export class OutlinePasses {
  readonly #outline: Outline;
  /** The signed floors that were seen, as steps for the lane reader. */
  #floors: Uint8Array[] = [];

  constructor(
    private readonly archive: Pick<StoreClient, "outline" | "replay" | "judge">,
    private readonly signal: AbortSignal,
  ) {
    this.#outline = new Outline(archive, signal);
  }

  /** Returns the documents that need a replay, each with its revision. `mayContinue` is that of `Outline.read`. */
  async prove(documents: Document[], mayContinue: (batches: number) => boolean): Promise<Task[]> {
    const all = documents.map(taskOf);
    const after = all.reduce((first, { coverage }) => earlier(first, coverage.proven), NEVER);
    const through = all.reduce((last, { coverage }) => later(last, placeOf(coverage.goal)), "");
    let wasStopped = false;
    const batches = await this.#outline.read(after, through, (count) => {
      wasStopped = !mayContinue(count);
      return !wasStopped;
    });
    const listed = endsByLane(batches);
    const isWhole = ({ document: { lane, replica }, coverage: { proven, goal } }: Task): boolean =>
      (listed.get(lane) ?? []).every(
        (end) => placeOf(end) <= placeOf(proven) || placeOf(end) > placeOf(goal) || replica.hasTaken(end),
      );
    let tasks = await this.#judge(all.filter(isWhole), batches, wasStopped);
    if (tasks.length > 0 && !wasStopped && (await this.#findFloors(tasks, after)))
      tasks = await this.#judge(tasks, batches, false);
    return [...tasks, ...all.filter((task) => !isWhole(task))];
  }

  /** Applies each verdict that the outline can give, and returns the other tasks. */
  async #judge(tasks: Task[], batches: OutlinedBatch[], wasStopped: boolean): Promise<Task[]> {
    const coverages = tasks.map(({ coverage }) => coverage);
    const steps = [...this.#floors, ...batches.map(({ step }) => step)];
    const { verdicts } = await this.archive.judge(coverages, { steps });
    return tasks.filter(({ document: { replica, journal }, revision, coverage }, index) => {
      const verdict = verdicts[index] as LaneVerdict;
      const mark = markOf(verdict, coverage.goal);
      if (replica.revision !== revision) return false;
      if (!mark || (verdict.kind === "pending" && !wasStopped)) return true;
      replica.prove(mark);
      replica.storeEnd();
      journal?.save();
      return false;
    });
  }

  /** An outline starts at the first retained batch. Only a replay brings the signed floor before it. */
  async #findFloors([task]: Task[], after: Point): Promise<boolean> {
    const batches = new Set<Uint8Array>();
    const { steps } = await this.archive.replay({
      lanes: [`${task?.document.lane}`],
      after: readPoint(after),
      through: "",
      signal: this.signal,
      onBatch: ({ step }) => batches.add(step),
    });
    // Its batch is evidence for that one lane only.
    const floors = steps.filter((step) => !batches.has(step));
    if (floors.length > 0) this.#floors = floors;
    return floors.length > 0;
  }
}

function taskOf(document: Document): Task {
  const { revision, coverage } = document.replica;
  return { document, revision, coverage: { ...coverage, skipsProven: true } };
}

function endsByLane(batches: OutlinedBatch[]): Map<string, Point[]> {
  const ends = new Map<string, Point[]>();
  for (const { end, lanes } of batches) {
    for (const lane of lanes) {
      if (!ends.has(lane)) ends.set(lane, []);
      ends.get(lane)?.push(end);
    }
  }
  return ends;
}
