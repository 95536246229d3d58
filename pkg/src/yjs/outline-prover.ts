/**
 * Proves many documents in one pass, by the stream's outline.
 * It only confirms that a document has every batch of its lane. Any other outcome is left to a replay, which finds the cause.
 */
import type { StoreClient } from "../cbqs/store/client.js";
import type { LaneCoverage, LaneVerdict, OutlinedBatch, Point } from "../cbqs/store/types.js";
import { earlier, later, NEVER } from "../common/place.js";
import { markOf } from "../documents/coverage.js";
import { placeOf, readPoint } from "../documents/proof-mark.js";
import type { Document } from "./document.js";
import { Outline } from "./outline.js";
import { Alarm, backoffMs, serialized } from "./scheduling.js";

/** The batches that one connection downloads unasked. That is about 2.5 MB. */
const BUDGET = 40_000;
/** Documents that are synced within this time share a pass. */
const DELAY_MS = 100;
/** After this many failures in a row, the connection does without the outline. Earlier providers lack it. */
const MAX_FAILURES = 3;

export interface OutlineProverOwner {
  readonly archive: Pick<StoreClient, "outline" | "replay" | "judge">;
  readonly documents: ReadonlySet<Document>;
  readonly usesOutline: boolean;
}

/** One document's part of a pass. It is void once the replica's `revision` has changed. */
interface Task {
  document: Document;
  revision: number;
  coverage: LaneCoverage;
}

/** Lives as long as one connection. */
export class OutlineProver {
  readonly #outline: Outline;
  readonly #alarm: Alarm;
  /** The revision at which each document was left to a replay. */
  readonly #left = new WeakMap<Document, number>();
  /** The signed floors that were seen, as steps for the lane reader. */
  #floors: Uint8Array[] = [];
  #budget = BUDGET;
  #failures = 0;

  /** `onLeft` is called when documents may need a replay. */
  constructor(
    private readonly owner: OutlineProverOwner,
    private readonly signal: AbortSignal,
    private readonly onLeft: () => void,
  ) {
    this.#outline = new Outline(owner.archive, signal);
    this.#alarm = new Alarm(signal, this.#run);
  }

  wake(delayMs: number): void {
    if (this.owner.usesOutline) this.#alarm.within(Math.min(delayMs, DELAY_MS));
  }

  /** Whether the document needs no replay. */
  covers(document: Document): boolean {
    const { end, revision } = document.replica;
    // Only a replay finds the update that an orphan waits for.
    if (!end || document.history.orphanedAtMs !== null) return false;
    return this.owner.usesOutline && this.#failures < MAX_FAILURES && this.#left.get(document) !== revision;
  }

  /** Whether a pass is to prove the document, once it is synced. */
  readonly wants = (document: Document): boolean => {
    const { replica, history, isAttached } = document;
    const isAffordable = this.#budget > 0 || history.proofWaiters > 0;
    return replica.completeness === "indexed" && isAttached && isAffordable && this.covers(document);
  };

  readonly #run = serialized(async () => {
    const due = [...this.owner.documents].filter((document) => document.history.synced && this.wants(document));
    if (due.length === 0 || this.signal.aborted) return;
    try {
      await this.#prove(due);
      this.#failures = 0;
    } catch {
      // A replay meets the same fault, and reports it with its evidence.
      this.#failures += 1;
    }
    // A publisher may have waited for this pass.
    for (const document of this.owner.documents) document.changed();
    this.#alarm.within(backoffMs(this.#failures));
    this.onLeft();
  });

  async #prove(documents: Document[]): Promise<void> {
    const all = documents.map(taskOf);
    const after = all.reduce((first, { coverage }) => earlier(first, coverage.proven), NEVER);
    const through = all.reduce((last, { coverage }) => later(last, placeOf(coverage.goal)), "");
    let wasStopped = false;
    const batches = await this.#outline.read(after, through, (count) => {
      this.#budget -= count;
      wasStopped = !documents.some(this.wants);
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
    for (const { document, revision } of [...tasks, ...all.filter((task) => !isWhole(task))])
      this.#left.set(document, revision);
  }

  /** Applies each verdict that the outline can give, and returns the other tasks. */
  async #judge(tasks: Task[], batches: OutlinedBatch[], wasStopped: boolean): Promise<Task[]> {
    const coverages = tasks.map(({ coverage }) => coverage);
    const steps = [...this.#floors, ...batches.map(({ step }) => step)];
    const { verdicts } = await this.owner.archive.judge(coverages, { steps });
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
    const { steps } = await this.owner.archive.replay({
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
