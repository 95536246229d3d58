/** Sends one peer's state to the relay: the latest only, one request at a time, until the relay has it. */
import type { SigningLayer } from "../authors/signing.js";
import { permissionsOf } from "../cbqs/page/store/page-request.js";
import { RemudaError } from "../common/error.js";
import { bytesToHex } from "../common/hex.js";
import { encode } from "./codec.js";
import type { Changes, Poller, StreamFacts } from "./poller.js";
import { delayAfter, PACE_MS, pause, request } from "./request.js";

/** These take about a second. A failure that short, such as the renewal of a grant, is not shown. */
const QUIET_FAILURES = 4;
const LIMITS = { signal: undefined, maxBytes: 0, timeoutMs: 10_000 };

export class Announcer {
  readonly session = bytesToHex(crypto.getRandomValues(new Uint8Array(8)));
  /** Why the latest state has not arrived. */
  error: RemudaError | null = null;
  readonly #end = new AbortController();
  #json: string | null = null;
  /** Nothing is sent before the first answer, which says whether the stream is encrypted. */
  #target: (StreamFacts & { lane: string }) | null = null;
  #isDue = false;
  #clock = 0;
  /** False while the relay has certainly no state of this peer, so that there is none to remove. */
  #mayBeListed = false;
  #sending: Promise<void> | null = null;

  constructor(
    private readonly poller: Poller,
    private readonly onError: () => void,
  ) {}

  set(json: string | null): void {
    if (json === this.#json) return;
    this.#json = json;
    this.#schedule();
  }

  /** Sends the state again if the relay has lost it, or the data key was rotated. */
  take(lane: string, { isListed }: Changes, { encrypted, generation }: StreamFacts): void {
    const isRotated = generation !== this.#target?.generation;
    this.#target = { lane, encrypted, generation };
    if (this.#json !== null && (!isListed || isRotated)) this.#schedule();
  }

  /** Stops, and removes the state from the relay. */
  async leave(): Promise<void> {
    this.#end.abort();
    this.#json = null;
    await this.#sending;
    if (!this.poller.remuda.ended) await this.#send();
  }

  #schedule(): void {
    this.#isDue = this.#target !== null;
    if (this.#isDue && !this.#end.signal.aborted) this.#sending ??= this.#run();
  }

  async #run(): Promise<void> {
    const { remuda } = this.poller;
    const { signal } = this.#end;
    // States that are set in one turn share a request.
    await Promise.resolve();
    for (let failures = 0; this.#isDue && !signal.aborted && !remuda.ended; ) {
      this.#isDue = false;
      const error = await this.#send().then(() => null, RemudaError.from);
      if (error) this.#isDue = true;
      failures = error ? failures + 1 : 0;
      const isQuiet = error?.remedy === "retry" && failures <= QUIET_FAILURES;
      if (!isQuiet && error?.code !== this.error?.code) {
        this.error = error;
        this.onError();
      }
      await pause(remuda, error ? delayAfter(error, failures) : PACE_MS, signal);
    }
    this.#sending = null;
  }

  async #send(): Promise<void> {
    const [target, json, { session }] = [this.#target, this.#json, this];
    if (!target || (json === null && !this.#mayBeListed)) return;
    const { lane } = target;
    let sealed: { generation: number; state: string | null } = { generation: 0, state: null };
    if (json !== null) {
      const { holderKey, generation: known } = await permissionsOf(this.poller.remuda, this.#end.signal);
      // A removed member has the keys before the chain's generation, so the provider cannot choose one of those.
      const generation = Math.max(Number(known), target.generation);
      const key = target.encrypted ? await this.poller.keys.require(generation) : null;
      const id = `${holderKey}:${session}`;
      const certificateId = await (
        this.poller.remuda.session.authors as SigningLayer | undefined
      )?.identity.certificateId();
      sealed = { generation, state: await encode({ state: json, certificateId }, key, lane, id) };
    }
    try {
      await request(this.poller, "set", { lane, session, clock: ++this.#clock, ...sealed }, LIMITS);
      this.#mayBeListed = json !== null;
    } catch (thrown) {
      // Only the answer may have been lost.
      this.#mayBeListed ||= RemudaError.from(thrown).remedy === "retry";
      throw thrown;
    }
  }
}
