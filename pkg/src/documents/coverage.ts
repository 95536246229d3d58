/**
 * The only module that holds proof marks. The lane reader in WebAssembly decides whether a lane is complete.
 * This module collects its evidence. It can lower a mark, and carry one across a batch that the verifier has linked.
 */
import type { Batch, Checkpoint, Claimed, LaneCoverage, LaneVerdict, PlaceKey, Point } from "../cbqs/store/types.js";
import type { Entry } from "./message.js";
import {
  PROVEN,
  type ProofState,
  type ProvenEnd,
  placeOf,
  pointOf,
  readMarks,
  readPoint,
  UNPROVEN,
  weaker,
} from "./proof-mark.js";
import type { Row } from "./row-store.js";

/** A longer claim is about many documents, and would be repeated in the rows of each. It stays in memory. */
const MAX_STORED_CLAIM = 4_096;

/** The coverage of content that ends at `end` and has this mark. Its goal is its own end. */
export function coverageOf(
  { unproven, isUnprovable }: ProofState,
  end: Pick<ProvenEnd, "place" | "checkpoint"> | null,
): LaneCoverage {
  const proven = pointOf(unproven ? unproven.after : end);
  return { goal: pointOf(end), end: pointOf(end), proven, isUnprovable, claimed: [], unreadable: [], skipped: [] };
}

/** The coverage of a reader that asks only about the batches after a checkpoint. */
export function coverageAfter(start: Pick<ProvenEnd, "place" | "checkpoint">): LaneCoverage {
  return coverageOf(PROVEN, start);
}

/** The mark of a batch that the verifier has linked to `end` by digest; null for any other batch. */
export function markAfter(end: ProvenEnd | null, { previous }: Batch): ProofState | null {
  return previous === (end?.checkpoint ?? "") ? PROVEN : null;
}

/** The public name of the weakest of some finished proofs. */
export function completenessOf(marks: ProofState[]): "proven" | "expired" {
  return marks.some(({ isUnprovable }) => isUnprovable) ? "expired" : "proven";
}

/** The verdict's mark of content that ends at `goal`; null if the verdict has found two histories. */
export function markOf({ mark }: LaneVerdict, goal: Point): ProofState | null {
  return (
    mark && {
      unproven: mark.proven === goal ? null : { after: readPoint(mark.proven) },
      isUnprovable: mark.isUnprovable,
    }
  );
}

/** One question to the lane reader. */
export interface Proof {
  readonly evidence: LaneCoverage;
  /** False once the content was cleared, or has grown without a proof. */
  isCurrent(): boolean;
  /** Takes the verdict's mark, and returns whether it did. An unfinished proof counts only if the reader `wasStopped`. */
  accept(verdict: LaneVerdict | undefined, wasStopped?: boolean): boolean;
}

/** Batches that the verifier has linked by digest. Many documents can share its end. */
export class Stretch {
  constructor(public end: Checkpoint) {}

  /** Returns false for a batch that does not continue it. */
  advance(batch: Batch): boolean {
    if (markAfter(this.end, batch)) this.end = batch.end;
    return this.end === batch.end;
  }
}

/** How far a document's verified content reaches, and how much of it is proven. */
export class Coverage {
  #end: Checkpoint | null = null;
  #stretch: Stretch | undefined;
  /** Whether batches from the provider's index have expired before this reader could prove them. */
  hasFailedToProve = false;
  #revision = 0;
  /** Null until there is any evidence. */
  #mark: ProofState | null = null;
  /** The checkpoints of the unproven content, and how many of them are in rows. */
  #claimed: Claimed[] = [];
  #storedClaims = 0;
  /** Every batch after this place was taken. Of earlier unproven batches, those in `#taken` were. */
  #followedAfter: PlaceKey = "";
  readonly #taken = new Set<Point>();

  /** The content is complete through this checkpoint. */
  get end(): Checkpoint | null {
    return this.#stretch?.end ?? this.#end;
  }

  /** Whether the end moves with a stretch. */
  get sharesEnd(): boolean {
    return this.#stretch !== undefined;
  }

  get place(): PlaceKey {
    return this.end?.place ?? "";
  }

  get mark(): ProofState {
    return this.#mark ?? UNPROVEN;
  }

  get needsProof(): boolean {
    return this.mark.unproven !== null;
  }

  /** The signed objects that the unproven content rests on, and its end. */
  get sources(): Claimed[] {
    return this.#claimed.concat(this.end ?? []);
  }

  /** With `skipsProven`, the reader takes no records from the batches that the mark calls proven. */
  beginProof(skipsProven = true): Proof {
    const revision = this.#revision;
    const evidence = { ...coverageOf(this.mark, this.end), claimed: this.#claimed.map(pointOf), skipsProven };
    const isCurrent = (): boolean => revision === this.#revision;
    const accept: Proof["accept"] = (verdict, wasStopped) => {
      const mark = verdict && markOf(verdict, evidence.goal);
      if (!mark || !isCurrent() || (verdict.kind === "pending" && !wasStopped)) return false;
      this.hasFailedToProve ||= mark.isUnprovable && !this.mark.isUnprovable;
      this.#mark = mark;
      if (!mark.unproven) this.#taken.clear();
      this.#claimed = this.#claimed.filter((it) => mark.unproven && pointOf(it) > pointOf(mark.unproven.after));
      this.#storedClaims = 0;
      return true;
    };
    return { evidence, isCurrent, accept };
  }

  /** Whether the reader is known to have the lane's records of an unproven batch in the history of `end`. */
  hasTaken(batch: Point): boolean {
    return placeOf(batch) > this.#followedAfter || this.#taken.has(batch);
  }

  restore(rows: Row[]): void {
    for (const { end = null, unproven = null, isUnprovable = false } of rows)
      if (end || unproven || isUnprovable) this.#extend(end, { unproven, isUnprovable });
    const claimed = this.#claimed.concat(rows.flatMap((row) => row.claimed ?? []));
    this.#claimed = [...new Map(claimed.map((it) => [it.checkpoint + Boolean(it.claim), it])).values()];
    this.#storedClaims = this.#claimed.length;
    this.#followedAfter = this.place;
  }

  /** The fields of the next row. Unless it `replacesAll`, it leaves out the claims that earlier rows have. */
  store(replacesAll: boolean): Partial<Row> {
    const claimed = this.#claimed
      .slice(replacesAll ? 0 : this.#storedClaims)
      .map((it) => ((it.claim?.length ?? 0) > MAX_STORED_CLAIM ? { ...it, claim: undefined } : it));
    this.#storedClaims = this.#claimed.length;
    return { end: this.end, ...this.#mark, claimed };
  }

  addSnapshot(entries: Entry[], end: Checkpoint): void {
    this.#extend(end, readMarks(entries));
    if (this.needsProof) this.#claimed.push(end);
  }

  /** Moves the end past a batch. Unless the batch names the end as its predecessor, that rests on the provider's word. */
  advance(batch: Batch): void {
    const mark = markAfter(this.end, batch);
    if (mark) this.#extend(batch.end, mark);
    else this.assume(batch.end);
    if (this.needsProof && (!mark || batch.records.length > 0)) this.#taken.add(pointOf(batch.end));
  }

  /**
   * Lets the end move with a stretch that has the same end, and returns whether it does. Without one, the end stays.
   * The caller must stop it before the stretch takes a batch with a record of the lane.
   */
  moveWith(stretch?: Stretch): boolean {
    this.#end = this.end;
    this.#stretch = stretch?.end.checkpoint === this.#end?.checkpoint ? stretch : undefined;
    return this.sharesEnd;
  }

  /** Moves the end on the provider's word that the lane has no further batch through it. */
  assume(end: Checkpoint | null, claim?: string): void {
    if (!end || end.place <= this.place) return;
    if (this.end && !this.needsProof) this.#claimed.push(this.end);
    this.#claimed.push({ ...end, claim });
    this.#followedAfter = end.place;
    this.#extend(end, { unproven: { after: this.end }, isUnprovable: false });
  }

  /** The content includes other content that ends at `end` and has this mark. The proof continues there, if that is later. */
  continueFrom({ unproven }: ProofState, end: ProvenEnd): void {
    const after = unproven ? unproven.after : end;
    if (!this.#mark?.unproven || pointOf(after) <= pointOf(this.#mark.unproven.after)) return;
    this.#mark = { ...this.#mark, unproven: { after } };
    this.#revision += 1;
    this.#claimed = this.#claimed.filter((it) => pointOf(it) > pointOf(after));
    this.#storedClaims = 0;
  }

  /** Forgets every proof, so that the next one starts at the stream's first batch. */
  distrust(): void {
    this.#extend(null, UNPROVEN);
    this.#followedAfter = this.place;
    this.#taken.clear();
  }

  clear(): void {
    [this.#end, this.#stretch] = [null, undefined];
    this.distrust();
    this.#mark = null;
    this.#claimed = [];
    this.#storedClaims = 0;
  }

  /** Moves the end forward. The content is then at most as proven as `mark`. */
  #extend(end: Checkpoint | null, mark: ProofState): void {
    if (mark.unproven) this.#revision += 1;
    this.#mark = this.#mark ? weaker(this.#mark, mark) : mark;
    if (end && end.place > this.place) [this.#end, this.#stretch] = [end, undefined];
  }
}
