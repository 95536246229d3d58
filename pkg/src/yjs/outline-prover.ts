/**
 * Proves many documents in one pass, by the stream's outline.
 * It only confirms that a document has every batch of its lane. Any other outcome is left to a replay, which finds the cause.
 */

import type { Proof } from "../documents/coverage.js";
import type { Link, Links } from "./link.js";
import type { Outline } from "./outline.js";
import { Alarm, backoffMs, serialized } from "./scheduling.js";
import { isOrphaned } from "./state.js";

/** A client that has opened more documents than this proves them by the outline, and asks for compact answers. */
export const MANY_DOCUMENTS = 8;
/** The batches that one connection downloads unasked. That is about 2.5 MB. */
const BUDGET = 40_000;
/** Documents that are synced within this time share a pass. */
const DELAY_MS = 100;
/** After this many failures in a row, the connection does without the outline. Earlier providers lack it. */
const MAX_FAILURES = 3;

/** Lives as long as one connection. */
export class OutlineProver {
  readonly #alarm: Alarm;
  /** The proofs that were left to a replay. */
  readonly #left = new WeakMap<Link, Proof>();
  #outline: Outline | undefined;
  #budget = BUDGET;
  #failures = 0;

  /** `onLeft` is called when documents may need a replay. */
  constructor(
    private readonly hub: Links,
    private readonly signal: AbortSignal,
    private readonly onLeft: () => void,
  ) {
    this.#alarm = new Alarm(signal, this.#run);
  }

  wake(delayMs: number): void {
    if (this.hub.usesOutline) this.#alarm.within(Math.min(delayMs, DELAY_MS));
  }

  /** Whether the document needs no replay. */
  covers(link: Link): boolean {
    // Only a replay finds the update that an orphan waits for.
    if (!link.replica.end || isOrphaned(link.document.state)) return false;
    return this.hub.usesOutline && this.#failures < MAX_FAILURES && !this.#left.get(link)?.isCurrent();
  }

  /** Whether a pass is to prove the document, once it is synced. */
  readonly wants = (link: Link): boolean => {
    const isAffordable = this.#budget > 0 || link.history.proofWaiters > 0;
    return link.replica.coverage.needsProof && this.hub.attached.has(link) && isAffordable && this.covers(link);
  };

  readonly #run = serialized(async () => {
    const due = [...this.hub.attached].filter((link) => link.document.isSynced && this.wants(link));
    if (due.length === 0 || this.signal.aborted) return;
    try {
      await this.#prove(due);
      this.#failures = 0;
    } catch {
      // A replay meets the same fault, and reports it with its evidence.
      this.#failures += 1;
    }
    // A publisher may have waited for this pass.
    for (const link of this.hub.attached) link.document.changed();
    this.#alarm.within(backoffMs(this.#failures));
    this.onLeft();
  });

  async #prove(links: Link[]): Promise<void> {
    // Only a client with many documents downloads this module.
    this.#outline ??= new (await import("./outline.js")).Outline(this.hub.archive, this.signal);
    const left = await this.#outline.prove(links, (batches) => {
      this.#budget -= batches;
      return links.some(this.wants);
    });
    for (const [link, proof] of left) this.#left.set(link, proof);
  }
}
