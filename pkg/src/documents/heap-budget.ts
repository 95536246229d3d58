/** Keeps a document within the heap of a Node process, which would otherwise crash. */
import type * as Y from "yjs";
import type { RemudaError } from "../common/error.js";
import { fitsHeap, hasHeapLimit } from "./capacity.js";
import { costOf } from "./cost.js";
import { tooLargeError } from "./error.js";
import type { ClockOf, Cost } from "./meter.js";
import { encodeState, type Yjs } from "./update-rules.js";

/** The budgets of the documents that a server has open at once. */
const shared = new Set<HeapBudget>();

export class HeapBudget {
  /** An upper bound for one copy. Yjs has merged or ignored much of the content that was admitted. */
  #heapBytes = 0;
  /** The heap of the other documents at the last refusal. Their callers may still hold them after their calls. */
  #retainedBytes = 0;

  /** `copies` counts the replica's document and the application's. */
  constructor(
    private readonly yjs: Yjs,
    private readonly doc: () => Y.Doc,
    private copies: number,
  ) {}

  /** Counts this document together with the other shared ones, until the returned function is called. */
  share(): () => void {
    shared.add(this);
    return () => shared.delete(this);
  }

  /** Returns an error if the content that `measure` describes does not fit. */
  admit(measure: (clockOf?: ClockOf) => Cost[]): RemudaError | null {
    if (!hasHeapLimit() || this.#reserve(measure())) return null;
    // The exact count costs a pass over the document.
    const doc = this.doc();
    this.#heapBytes = costOf(encodeState(this.yjs, doc)).heapBytes;
    if (this.#reserve(measure((client) => this.yjs.getState(doc.store, client)))) return null;
    return tooLargeError("it does not fit into this process");
  }

  /** Returns an error if one more copy of the document does not fit. */
  admitCopy(): RemudaError | null {
    this.copies += 1;
    return this.admit(() => []);
  }

  #reserve(costs: Cost[]): boolean {
    let total = this.#heapBytes;
    let transient = 0;
    for (const { verdict, heapBytes, repeatedBytes } of costs) {
      if (verdict !== "within-limits") continue;
      total += heapBytes - repeatedBytes;
      transient = Math.max(transient, repeatedBytes);
    }
    const others = shared.has(this) ? [...shared].filter((other) => other !== this) : [];
    const open = others.reduce((sum, other) => sum + other.copies * other.#heapBytes, 0);
    const taken = Math.max(open, this.#retainedBytes);
    if (!fitsHeap(taken + this.copies * total + transient)) {
      this.#retainedBytes = taken;
      return false;
    }
    this.#heapBytes = total;
    return true;
  }
}
