/**
 * Folds snapshots and records into a Yjs document. A client's replica and the audit of an export both use it, so they
 * show the same content. Yjs is an argument, because `remuda/inspect` must load without it.
 */
import type * as Y from "yjs";
import { RemudaError } from "../common/error.js";
import { isLeftOut, updatesOf } from "./content.js";
import { costOf, costOfContent } from "./cost.js";
import { overLimitsError } from "./error.js";
import { findConflict } from "./find-conflict.js";
import { HeapBudget } from "./heap-budget.js";
import { LeftOut } from "./left-out.js";
import { type Entry, Joiner } from "./message.js";
import { Meter } from "./meter.js";
import { applyAll, screen, type Yjs } from "./update-rules.js";

/** This entry records that a member accepted the loss of some history. No record has the time zero. */
export const GAP_ACCEPTED: Entry = [Uint8Array.of(255), 0];

/** Who signed the records of an update. */
export interface Signed {
  /** The user who signed them all. */
  author: string | null;
  /** The last one. A reader that got the others from a snapshot knows only this. */
  last: Entry[2];
}

export interface Folded {
  /** The updates that are well formed and do not conflict. */
  updates: Uint8Array[];
  /** Counts the updates that no reader applies. */
  malformed: number;
  /** Counts the updates above the limits that were not left out before. */
  excessive: number;
  /** Whether an update was skipped or left out. */
  hasUnapplied: boolean;
}

export class Fold {
  readonly joiner = new Joiner();
  readonly leftOut = new LeftOut();
  readonly heap: HeapBudget;
  hasAcceptedGap = false;
  /** Applied on first use, so that opening a document builds it only once. */
  readonly #deferred: Uint8Array[] = [];

  /**
   * `target` gives the document to fill.
   * `copies` is the number of Yjs documents in this process that get its content.
   */
  constructor(
    private readonly yjs: Yjs,
    private readonly target: () => Y.Doc,
    copies: number,
  ) {
    this.heap = new HeapBudget(yjs, () => this.doc, copies);
  }

  get doc(): Y.Doc {
    this.flush();
    return this.target();
  }

  /** Applies the deferred updates. Returns the number of malformed ones. */
  flush(): number {
    return applyAll(this.yjs, this.target(), this.#deferred.splice(0)).length;
  }

  /** Returns an error if this process lacks the memory for these records. They must then be neither taken nor skipped. */
  admit(entries: Entry[]): RemudaError | null {
    if (entries.length === 0) return null;
    const updates = (): Uint8Array[] => updatesOf([...this.joiner.unfinished(), ...entries]);
    return this.heap.admit((clockOf) => updates().map((update) => costOf(update, clockOf)));
  }

  /** Returns an error if a snapshot is malformed, exceeds the limits, or does not fit into this process. */
  admitSnapshot(content: Uint8Array, meter?: Meter): RemudaError | null {
    const cost = costOfContent(content, meter);
    if (cost.verdict !== "within-limits") return unusableSnapshot(cost.verdict === "excessive");
    return this.heap.admit((clockOf) => [clockOf ? costOfContent(content, new Meter(clockOf)) : cost]);
  }

  /** Takes the entries of stored rows or of an admitted snapshot, and returns their updates. */
  restore(entries: Entry[]): Uint8Array[] {
    const updates = this.#join(entries);
    for (const update of updates) this.#deferred.push(update);
    return updates;
  }

  /** Takes admitted records. If any has a verdict, `apply` must apply each accepted update, and can note its signer. */
  add(entries: Entry[], apply: (update: Uint8Array, signed: Signed) => void): Folded {
    const { yjs } = this;
    const authors = new Map<Uint8Array, Signed>();
    const joined = this.#join(entries, authors);
    const conflicting = new Set<Uint8Array>();
    const applySigned = (update: Uint8Array): void => {
      const signed = authors.get(update) ?? { author: null, last: undefined };
      // Yjs would attach the rest of such an update to the other content. Its writer sends it again under a new id.
      if (signed.last?.author && findConflict(yjs, this.target(), update)) conflicting.add(update);
      else apply(update, signed);
    };
    const { wellFormed, tooLarge } = screen(yjs, joined);
    const excessive = tooLarge.filter((update) => this.leftOut.add(update)).length;
    // The batches after a snapshot wait with it, unless their authors must be matched with the content.
    const waits = this.#deferred.length > 0 && authors.size === 0;
    if (waits) for (const update of wellFormed) this.#deferred.push(update);
    const failed = waits ? [] : applyAll(yjs, this.doc, wellFormed, null, authors.size > 0 ? applySigned : undefined);
    const updates = wellFormed.filter((update) => !conflicting.has(update));
    const malformed = joined.length - tooLarge.length - updates.length + failed.length;
    return { updates, malformed, excessive, hasUnapplied: malformed + tooLarge.length > 0 };
  }

  /** `authors` receives the signer of each update that came from checked records. */
  #join(entries: Entry[], authors?: Map<Uint8Array, Signed>): Uint8Array[] {
    this.hasAcceptedGap ||= entries.some(([payload, atMs]) => atMs === 0 && payload[0] === GAP_ACCEPTED[0][0]);
    return entries.flatMap((entry) => {
      if (isLeftOut(entry)) {
        this.leftOut.add(entry[0].slice(1));
        return [];
      }
      const update = this.joiner.take(...entry);
      if (update && entry[2]?.authorship) authors?.set(update, { author: this.joiner.author, last: entry[2] });
      return update ?? [];
    });
  }
}

/** Readers use the kept records instead. If those have a gap, the `cause` says that the content is not lost. */
function unusableSnapshot(mayBeHonest: boolean): RemudaError {
  const meaning =
    "A snapshot is malformed, or exceeds the limits of a document. A writer who has all records replaces it.";
  const cause = mayBeHonest ? overLimitsError("its snapshot; the owner can call `restoreDocument`") : undefined;
  return new RemudaError({ code: "decode/length-over-bound", remedy: "surface", meaning }, { cause });
}
