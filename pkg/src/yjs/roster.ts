import type { Batch } from "../cbqs/store/types.js";
import { Stretch } from "../documents/coverage.js";
import type { Link } from "./link.js";

/** Finds the documents that a batch changes. The idle ones share one position, so a batch costs nothing for each. */
export class Roster {
  readonly #active = new Set<Link>();
  /** By lane. A second document of one lane stays active. */
  readonly #idle = new Map<string, Link>();
  #stretch: Stretch | undefined;

  add(link: Link): void {
    this.#active.add(link);
  }

  delete(link: Link): void {
    this.#wake(link);
    this.#active.delete(link);
  }

  /** The next batch may be of a subscription with other lanes. */
  wakeAll(): void {
    for (const link of this.#idle.values()) this.#wake(link);
  }

  /** Moves the idle documents past the batch, and returns the others. `isCovered` says whether its proofs include a lane. */
  take(batch: Batch, isCovered: (link: Link) => boolean): Link[] {
    const lanes = new Set(batch.records.map(({ lane }) => lane));
    for (const lane of lanes) this.#wake(this.#idle.get(lane));
    for (const link of this.#active) if (!lanes.has(link.lane) && isCovered(link)) this.#rest(link);
    if (!this.#stretch?.advance(batch)) {
      this.wakeAll();
      this.#stretch = new Stretch(batch.end);
    }
    return [...this.#active];
  }

  #rest(link: Link): void {
    const { document, replica, lane } = link;
    // Batches of other lanes show that a provisional record is lost, or that a writer has given up a large update.
    const waits = !document.isSynced || document.edits.all.length + replica.joiner.unfinished().length > 0;
    if (waits || document.observer?.wantsEveryBatch()) return;
    if (this.#idle.has(lane) || !replica.coverage.moveWith(this.#stretch)) return;
    this.#active.delete(link);
    this.#idle.set(lane, link);
    document.onceChanged(() => this.#wake(link));
  }

  #wake(link: Link | undefined): void {
    if (!link || this.#idle.get(link.lane) !== link) return;
    link.replica.coverage.moveWith();
    this.#idle.delete(link.lane);
    this.#active.add(link);
  }
}
