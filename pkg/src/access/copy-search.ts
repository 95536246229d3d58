/** Finds out which uncertain entries of the outbox the stream already has. */

import type { HeldEntry } from "../cbqs/held.js";
import { lookUp } from "./find-copies.js";
import type { Settler } from "./settler.js";

const OUTCOME_UNKNOWN = {
  code: "outbox/outcome-unknown",
  meaning: "The replaced stream may have stored the record. Check whether it arrived, then append it again.",
};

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
    const search = await searching.finally(() => this.#searchedLanes.delete(lane));
    const expiredBeforeMs = this.#expiredBeforeMs();
    for (const { entry, messageId, createdAtMs } of entries) {
      const copy = search.copies.get(messageId) ?? null;
      const isKnown = copy !== null || (search.isComplete && createdAtMs >= expiredBeforeMs);
      copies.set(entry, isKnown ? { copy } : { failure: OUTCOME_UNKNOWN });
    }
    await this.settler.apply();
  }

  /** A record from before this time may have expired, in this stream or in an earlier one before it was copied. */
  #expiredBeforeMs(): number {
    const { settling, formers } = this.settler;
    const { issuedAtMs = 0, places } = settling.answer.redirection ?? {};
    const own = settling.remuda.session.facts?.expiredBeforeMs ?? 0;
    if (!places?.maps.some(({ floor }) => floor !== "")) return own;
    // The earlier stream's last answer shows its retention only if records could expire by then.
    const { expiredBeforeMs, nowMs } = formers.at(-1)?.facts ?? {};
    const retentionMs = expiredBeforeMs && nowMs ? nowMs - expiredBeforeMs : 0;
    return Math.max(own, issuedAtMs - retentionMs);
  }
}
