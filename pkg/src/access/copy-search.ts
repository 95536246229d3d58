/** Finds out which uncertain entries of the outbox the stream already has. */

import type { HeldEntry } from "../cbqs/held.js";
import { lookUp } from "./find-copies.js";
import type { Settler } from "./settler.js";

export class CopySearch {
  readonly #searchedLanes = new Set<string>();

  constructor(private readonly settler: Settler) {}

  /** Starts one search for each lane. The settler applies its results. */
  start(uncertain: HeldEntry[]): void {
    for (const { lane } of uncertain)
      if (!this.#searchedLanes.has(lane)) this.#searchLane(lane, uncertain).catch(this.settler.settling.report);
  }

  async #searchLane(lane: string, uncertain: HeldEntry[]): Promise<void> {
    const { settling, copies } = this.settler;
    const entries = uncertain.filter((it) => it.lane === lane);
    const ids = entries.map(({ messageId }) => messageId);
    this.#searchedLanes.add(lane);
    const searching = lookUp(settling.remuda, settling.openReader, lane, ids);
    const found = new Map(await searching.finally(() => this.#searchedLanes.delete(lane)));
    for (const { entry, messageId } of entries) copies.set(entry, found.get(messageId) ?? null);
    await this.settler.apply();
  }
}
