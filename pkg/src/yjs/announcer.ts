import type { RemudaError } from "../common/error.js";
import type { DurablePlace } from "./types.js";

/** The code of a `closed` event: that of a server which took a decision. */
const CLOSED = 4_400;

/** The properties of a provider that have events. */
export interface Announced {
  readonly wsconnected: boolean;
  readonly wsconnecting: boolean;
  readonly durable: DurablePlace | null;
  readonly assurance: string;
  readonly synced: boolean;
  readonly pendingDurable: number;
  readonly stored: boolean;
  readonly archived: boolean;
  readonly saveError: RemudaError | null;
  readonly historyError: RemudaError | null;
  readonly error: RemudaError | null;
  emit(name: string, args: unknown[]): void;
}

/** Turns the changes of a provider's properties into its events. */
export class Announcer {
  /** The values that the last events carried. */
  readonly #emitted: Record<string, unknown> = { synced: false, assurance: "lane-set", status: "disconnected" };

  constructor(private readonly provider: Announced) {}

  /** Emits an event for each value that has changed. `errors` has the current error of each part, by its name. */
  update(errors: Record<string, RemudaError | null | undefined>): void {
    const { provider } = this;
    const status = provider.wsconnected ? "connected" : provider.wsconnecting ? "connecting" : "disconnected";
    const wasConnected = this.#emitted.status === "connected";
    if (this.#hasChanged("status", status)) {
      if (wasConnected) this.emit("connection-close", null, provider);
      this.emit("status", { status });
    }
    const { durable, assurance, synced, pendingDurable: pending } = provider;
    if (durable && this.#hasChanged("durable", durable)) this.emit("durable", durable);
    if (this.#hasChanged("assurance", assurance)) this.emit("assurance", assurance);
    if (this.#hasChanged("synced", synced)) for (const name of ["synced", "sync"] as const) this.emit(name, synced);
    for (const [name, error] of Object.entries(errors))
      if (this.#hasChanged(name, error?.code) && error) this.emit("connection-error", error, provider);
    const { stored, archived, saveError, historyError, error } = provider;
    const saving = [pending, stored, archived, synced, saveError?.code, historyError?.code, error?.message];
    if (this.#hasChanged("saving", `${saving}`)) this.emit("sync-status", { pending });
  }

  closed(error: RemudaError): void {
    this.emit("connection-error", error, this.provider);
    this.emit("closed", { code: CLOSED, reason: error.message, error }, this.provider);
  }

  /** A listener's exception becomes an uncaught error. It must not interrupt storing, or other documents. */
  emit(name: string, ...args: unknown[]): void {
    try {
      this.provider.emit(name, args);
    } catch (thrown) {
      queueMicrotask(() => {
        throw thrown;
      });
    }
  }

  #hasChanged(name: string, value: unknown): boolean {
    const before = this.#emitted[name];
    this.#emitted[name] = value;
    return before !== value;
  }
}
