/**
 * Proves many documents in one pass, by the stream's outline.
 * It only confirms that a document has every batch of its lane. Any other outcome is left to a replay, which finds the cause.
 */
import type { StoreClient } from "../cbqs/store/client.js";
import type { Document } from "./document.js";
import type { OutlinePasses } from "./outline-pass.js";
import { Alarm, backoffMs, serialized } from "./scheduling.js";

/** A client that has opened more documents than this proves them by the outline, and asks for compact answers. */
export const MANY_DOCUMENTS = 8;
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

/** Lives as long as one connection. */
export class OutlineProver {
  readonly #alarm: Alarm;
  /** The revision at which each document was left to a replay. */
  readonly #left = new WeakMap<Document, number>();
  #passes: OutlinePasses | undefined;
  #budget = BUDGET;
  #failures = 0;

  /** `onLeft` is called when documents may need a replay. */
  constructor(
    private readonly owner: OutlineProverOwner,
    private readonly signal: AbortSignal,
    private readonly onLeft: () => void,
  ) {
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
    // Only a client with many documents downloads this module.
    this.#passes ??= new (await import("./outline-pass.js")).OutlinePasses(this.owner.archive, this.signal);
    const left = await this.#passes.prove(documents, (batches) => {
      this.#budget -= batches;
      return documents.some(this.wants);
    });
    for (const { document, revision } of left) this.#left.set(document, revision);
  }
}
