/** In the leader: keeps this installation's key package on the backend. */
import { backoffMs, onOnline } from "../../common/backoff.js";
import { RemudaError } from "../../common/error.js";
import type { ServiceContext } from "../../runtime/service.js";
import type { EngineEvent } from "../tabs.js";
import type { Keys } from "./keys.js";

const REPUBLISH_MS = 86_400_000;
const MAX_RETRY_MS = 30_000;

export class KeyPackagePublisher {
  readonly #keys: Keys;
  readonly #context: ServiceContext;
  #wasInterrupted = false;
  #wake: () => void = () => undefined;

  constructor(keys: Keys, context: ServiceContext) {
    this.#keys = keys;
    this.#context = context;
  }

  /** Publishes again after each outage, because a restored backend may lack the key package. */
  handle(event: EngineEvent): void {
    if (event.type !== "status") return;
    const { state } = event.status;
    if (state === "connected" && this.#wasInterrupted) this.#wake();
    this.#wasInterrupted = state === "reconnecting";
  }

  async run(): Promise<void> {
    for (let failures = 0; this.#context.isLeader; ) {
      let delayMs = REPUBLISH_MS;
      const woken = new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      try {
        await this.#keys.publish(false);
        failures = 0;
      } catch (thrown) {
        this.#context.report(thrown);
        const longestMs = RemudaError.from(thrown).remedy === "retry" ? MAX_RETRY_MS : REPUBLISH_MS;
        delayMs = backoffMs(failures++, { firstMs: 1_000, longestMs });
      }
      const timer = setTimeout(this.#wake, delayMs);
      const stopListening = onOnline(() => failures > 0 && this.#wake());
      await woken;
      stopListening();
      clearTimeout(timer);
    }
  }
}
