import type { Remuda } from "../cbqs/remuda.js";
import { limited } from "./scheduling.js";

/** Creates the lanes of one client's documents, a few at a time. */
export class LaneCreator {
  readonly #pending = new Set<string | undefined>();
  readonly #creating = limited(16);

  constructor(
    private readonly remuda: Remuda,
    private readonly onCreated: () => void,
  ) {}

  /** Whether the lane of this nonce waits for the grant's rate limit. */
  isWaiting(laneNonce: string | undefined): boolean {
    return this.remuda.creations.length > 0 && this.#pending.has(laneNonce);
  }

  async create(laneNonce: string): Promise<void> {
    this.#pending.add(laneNonce);
    await this.#creating(() => this.remuda.createLane({ laneNonce })).finally(() => this.#pending.delete(laneNonce));
    this.onCreated();
  }
}
