/**
 * Runs the machine of `remuda::membership` for one client, and its timers. The worker computes each step.
 * The page keeps the state, so a worker's restart loses nothing.
 */
import { Backoff } from "../../common/backoff.js";
import { limited } from "../../common/scheduling.js";
import type { EndpointSituation, Input, Output, Timer } from "../membership-types.js";
import type { Status } from "../types.js";
import type { Port } from "./port.js";
import type { Remuda } from "./remuda.js";

const RETRIES = { firstMs: 250, longestMs: 15_000 };

/** The part of a client that has an access endpoint. A `Reply` is the answer or failure that an input is about. */
export interface EndpointDriver<Reply> {
  situation(): EndpointSituation;
  perform(output: Output, reply?: Reply): unknown;
}

/** Whether the provider could tell the client of a change now. An idle client without a WebSocket has no request open. */
function isReachable({ connection, transport, subscriptions }: Status): boolean {
  if (transport === "long-poll") return subscriptions.some(({ state }) => state === "live");
  return connection !== "waiting" && connection !== "connecting";
}

export class Membership<Reply = never> {
  #state: Uint8Array | undefined;
  readonly #inTurn = limited(1);
  readonly #timers = new Map<Timer, AbortController>();
  readonly #backoff: Backoff;

  constructor(
    private readonly remuda: Remuda,
    private readonly endpoint?: EndpointDriver<Reply>,
  ) {
    this.#backoff = new Backoff(RETRIES, remuda);
    let last: string | undefined;
    remuda.addEventListener("status", ({ detail }) => {
      // Most statuses differ only in their counts.
      const now = `${detail.connection}${isReachable(detail)}${Math.round(detail.clockOffsetMs / 1_000)}`;
      if (now !== last) this.notify({ type: "Changed" });
      last = now;
    });
  }

  /** Reports a failure, unless the client's end has caused it. */
  readonly report = (thrown: unknown): unknown => this.remuda.ended || this.remuda.report(thrown);

  /** Gives the machine an input, and performs its outputs in order. */
  async run(input: Input, reply?: Reply): Promise<void> {
    for (const output of await this.step(input)) await this.#perform(output, reply);
  }

  /** As {@link run}, in the background. */
  notify(input: Input): void {
    this.run(input).catch(this.report);
  }

  /** Returns the outputs, which the caller performs. */
  step(input: Input): Promise<Output[]> {
    return this.#inTurn(async () => {
      const { remuda, endpoint } = this;
      const { status, role } = remuda;
      const { connection, clockOffsetMs } = status;
      const own = { connection, clockOffsetMs, isReachable: isReachable(status), leads: role === "owner" };
      const port: Port<"stepMembership"> = remuda.port;
      try {
        const step = await port.call("stepMembership", [this.#state, input, { ...own, ...endpoint?.situation() }]);
        this.#state = step.state;
        return step.outputs;
      } catch (thrown) {
        // No worker is left that could say so.
        if (remuda.ended) endpoint?.perform({ type: "Abandon" });
        throw thrown;
      }
    });
  }

  async #perform(output: Output, reply?: Reply): Promise<unknown> {
    const { remuda } = this;
    switch (output.type) {
      case "Wait":
        // A hidden tab does not slow the worker's clock.
        return this.#startTimer(output.name, (signal) => remuda.wait(output.ms, { signal }));
      case "BackOff":
        if (output.isSet) this.#backoff.reset();
        return this.#startTimer(output.name, (signal) => this.#backoff.wait({ retryAfterMs: output.ms, signal }));
      case "Finish":
        return this.run({ type: "Finished" }, reply);
      case "AskNodes": {
        const { isDeleted } = await remuda.lists.loadCalls();
        return (await isDeleted(remuda.session)) && this.run({ type: "StreamDoubted" });
      }
      case "HaltIfDeleted":
        return (await remuda.lists.loadCalls()).haltIfDeleted(remuda);
      default:
        return this.endpoint?.perform(output, reply);
    }
  }

  /** A wait that fails counts as elapsed, so that the machine goes on. */
  #startTimer(timer: Timer, wait: (signal: AbortSignal) => Promise<void>): void {
    const own = new AbortController();
    const { signal } = own;
    this.#timers.get(timer)?.abort();
    this.#timers.set(timer, own);
    void wait(signal)
      .catch((thrown: unknown) => signal.aborted || this.report(thrown))
      .then(() => signal.aborted || this.notify({ type: "Elapsed", timer }));
  }
}
