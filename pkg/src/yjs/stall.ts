import type { Remuda } from "../cbqs/page/remuda.js";
import type { RemudaError } from "../common/error.js";
import { Alarm } from "../common/scheduling.js";
import { noProgressError } from "../documents/error.js";
import { Diagnosis, type Stage } from "./diagnosis.js";
import type { Document } from "./document.js";

/** Seconds are counted one by one, so that the time a page was frozen or busy is not taken for a stall. */
const TICK_MS = 1_000;
const OFFLINE_TICKS = 4;
const SILENT_TICKS = 8;

const AWAITED: Record<Stage, string> = {
  connect: "the access endpoint, the worker, the WebAssembly file or the browser's storage",
  load: "the worker or the browser's storage",
  sync: "the provider to send the document",
  save: "the provider to confirm edits",
};

/** A stage of a document, and a value that changes when it makes progress there. */
export type Wait = [stage: Stage, progress?: unknown];

/** Reports a document that has made no progress for some seconds. */
export class Stall {
  error: RemudaError | null = null;
  readonly #tick: Alarm;
  #wait: Wait | null = null;
  #ticks = 0;
  /** How long the connection has been open during this wait. */
  #openTicks = 0;
  /** How long nothing has explained this wait. */
  #unexplainedTicks = 0;
  /** Whether this wait has ended the backoff of the connection. */
  #hasRetried = false;

  constructor(
    private readonly document: Document,
    private readonly client: () => Remuda | null,
  ) {
    this.#tick = new Alarm(document.signal, () => this.#check());
  }

  /** Takes what the document waits for now; null for nothing. */
  watch(wait: Wait | null): void {
    if (`${wait}` === `${this.#wait}`) return;
    const remuda = this.client();
    if (remuda && this.#wait) Diagnosis.of(remuda).noteProgress(this.#wait[0]);
    this.#wait = wait;
    this.#ticks = this.#openTicks = this.#unexplainedTicks = 0;
    this.#hasRetried = false;
    this.error = null;
    if (wait) this.#tick.postpone(TICK_MS);
    else this.#tick.cancel();
  }

  async #check(): Promise<void> {
    const [wait, remuda] = [this.#wait as Wait, this.client()];
    const diagnosis = remuda && Diagnosis.of(remuda);
    const isOpen = remuda?.status.connection === "open";
    const isOffline = wait[0] === "sync" && !isOpen;
    this.#openTicks = isOpen ? this.#openTicks + 1 : 0;
    // A client with many documents serves them in turn.
    const isBehindOthers = (diagnosis?.progressMs[wait[0]] ?? -Infinity) > performance.now() - 2 * TICK_MS;
    const isQueued = this.document.link?.stream.isQueued(this.document.edits.laneNonce);
    this.#ticks = !isOffline && (isBehindOthers || isQueued) ? 0 : this.#ticks + 1;
    this.#tick.within(TICK_MS);
    if (this.#ticks < (isOffline ? OFFLINE_TICKS : SILENT_TICKS)) return;
    const awaited = isOffline ? "a connection to the provider" : AWAITED[wait[0]];
    const cause = await diagnosis?.cause();
    this.#unexplainedTicks = cause ? 0 : this.#unexplainedTicks + 1;
    // A tab that opened during a backoff has seen no failure. A new attempt either connects or names the cause.
    const isInBackoff = isOffline && remuda?.status.connection === "waiting";
    if (!cause && isInBackoff && !this.#hasRetried && wait === this.#wait) {
      this.#hasRetried = true;
      this.#ticks = 0;
      remuda.port.online(false);
      return;
    }
    // The error of an outage stays until the new connection has had its time, to open and then to deliver.
    const recoveryTicks = isOpen ? this.#openTicks : this.#unexplainedTicks;
    if (!cause && this.error && recoveryTicks < SILENT_TICKS) return;
    const error = cause ?? noProgressError(awaited);
    if (wait !== this.#wait || error.message === this.error?.message) return;
    this.error = error;
    this.document.changed();
  }
}
