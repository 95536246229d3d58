/** Supplies one feed with the content keys that it waits for. */
import { Backoff, backoffMs } from "../../common/backoff.js";
import { RemudaError } from "../../common/error.js";
import type { Feed } from "../feed.js";
import { hasCode } from "./error.js";

const POLLS = { firstMs: 500, longestMs: 4_000 };
/** These usually end soon, and asking again takes only queries. */
const POLLED: readonly string[] = [
  "actor/committee-epoch-mismatch",
  "actor/epoch-unpaid",
  "actor/epochs-not-wrapped",
  "actor/too-few-partials",
  "actor/unreachable",
];
/** After any other failure. Each attempt may submit a transaction, which costs gas and may ask a person, so it counts twice. */
const COSTLY_ATTEMPTS = { firstMs: 1_000, longestMs: 300_000 };

export interface KeySource {
  contentKey(keyEpoch: bigint, signal: AbortSignal): Promise<Uint8Array>;
  /** `error` is null once the feed has the key. */
  report(keyEpoch: bigint, error: RemudaError | null): void;
  /** Resolves after `ms`, after a purchase or a network change, or when `signal` aborts. */
  pause(ms: number, signal: AbortSignal): Promise<void>;
}

export class Unlocker {
  readonly #stop = new AbortController();
  /** The epochs that are being worked on. */
  readonly #running = new Set<bigint>();

  constructor(
    private readonly feed: Feed,
    private readonly source: KeySource,
  ) {}

  /** Runs until the feed is closed or `signal` aborts. */
  start(signal: AbortSignal | undefined): void {
    if (signal?.aborted) return;
    const until = { signal: this.#stop.signal };
    const renewKey = (keyEpoch: bigint): Promise<void> =>
      this.#give(keyEpoch).catch((thrown: unknown) => this.#report(keyEpoch, thrown));
    this.feed.renewKey = renewKey;
    until.signal.addEventListener("abort", () => {
      if (this.feed.renewKey === renewKey) this.feed.renewKey = null;
    });
    signal?.addEventListener("abort", () => this.#stop.abort(), until);
    this.feed.addEventListener("status", () => this.#look(), until);
    this.#look();
  }

  #look(): void {
    const { state, missingEpochs } = this.feed.status;
    if (state === "closed") {
      this.#stop.abort();
      return;
    }
    for (const keyEpoch of missingEpochs) {
      if (!this.#running.has(keyEpoch)) void this.#resolve(keyEpoch);
    }
  }

  async #resolve(keyEpoch: bigint): Promise<void> {
    const { signal } = this.#stop;
    this.#running.add(keyEpoch);
    let reported: string | undefined;
    const polls = new Backoff(POLLS);
    let costlyFailures = 0;
    while (!signal.aborted && this.feed.status.missingEpochs.includes(keyEpoch)) {
      try {
        await this.feed.supplyKey(keyEpoch, () => this.#giveOrSkip(keyEpoch), signal);
        break;
      } catch (thrown) {
        const { code, message } = RemudaError.from(thrown);
        if (message !== reported) this.#report(keyEpoch, thrown);
        reported = message;
        const waitMs = POLLED.includes(code) ? polls.nextMs() : backoffMs(2 * costlyFailures++, COSTLY_ATTEMPTS);
        await this.source.pause(waitMs, signal);
      }
    }
    this.#running.delete(keyEpoch);
  }

  /** A key that can never arrive must not hold back the epochs after it. */
  async #giveOrSkip(keyEpoch: bigint): Promise<void> {
    try {
      await this.#give(keyEpoch);
    } catch (thrown) {
      if (!hasCode(thrown, "actor/epoch-passed")) throw thrown;
      this.#report(keyEpoch, thrown);
      await this.feed.skipEpoch(keyEpoch);
    }
  }

  async #give(keyEpoch: bigint): Promise<void> {
    await this.feed.giveKey(keyEpoch, await this.source.contentKey(keyEpoch, this.#stop.signal));
    this.source.report(keyEpoch, null);
  }

  #report(keyEpoch: bigint, thrown: unknown): void {
    if (!this.#stop.signal.aborted) this.source.report(keyEpoch, RemudaError.from(thrown));
  }
}
