import type { Remuda } from "../cbqs/remuda.js";
import { RemudaError } from "../common/error.js";
import { limited } from "./scheduling.js";

const RETRY_MS = 1_000;
/** The provider counts a grant's new lanes over one minute. A refusal that outlasts this will not pass. */
const PATIENCE_MS = 70_000;

/** Creates the lanes of one client's documents. Above the grant's rate limit they wait in a queue, and only the first asks. */
export class LaneCreator {
  /** The nonces in the queue. */
  readonly waiting = new Set<string | undefined>();
  readonly #creating = limited(16);
  #queue: Promise<unknown> = Promise.resolve();
  #limitedSinceMs: number | null = null;

  constructor(
    private readonly remuda: Remuda,
    private readonly onCreated: () => void,
  ) {}

  async create(laneNonce: string): Promise<void> {
    if (await this.#creating(async () => this.waiting.size === 0 && this.#try(laneNonce))) return;
    this.waiting.add(laneNonce);
    const turn = this.#queue.then(async () => {
      while (!(await this.#try(laneNonce))) await this.remuda.wait(RETRY_MS);
    });
    this.#queue = Promise.allSettled([turn]);
    await turn.finally(() => this.waiting.delete(laneNonce));
  }

  /** Returns false if the rate limit is reached. */
  async #try(laneNonce: string): Promise<boolean> {
    try {
      await this.remuda.createLane({ laneNonce });
      this.#limitedSinceMs = null;
      this.onCreated();
      return true;
    } catch (thrown) {
      if (RemudaError.from(thrown).code !== "provider/rate-limited") throw thrown;
      this.#limitedSinceMs ??= performance.now();
      if (performance.now() - this.#limitedSinceMs > PATIENCE_MS) throw thrown;
      return false;
    }
  }
}
