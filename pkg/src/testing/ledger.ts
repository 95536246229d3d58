/** Fails a test whose faults, lies or other controls had no effect, because that test has checked nothing. */
import { RemudaError } from "../common/error.js";
import type { LieRecord } from "./lie-ledger.js";
import { LieLedger } from "./lie-ledger.js";
import type { Fault } from "./types.js";

/** A stream that an application has created. */
export interface HostedStream {
  streamId: string;
  owner: string;
  hasEnded: boolean;
}

/** A provider's facts since its last start. */
export interface ProviderRecord {
  lieRecord: LieRecord;
  /** Whether each kind of fault that was set has reached a client. */
  faultRecord: Partial<Record<keyof Fault, boolean>>;
  streams: HostedStream[];
  /** Whether a client has used the access endpoint of the built-in stream. */
  isVisited: boolean;
}

const OCCASIONS: Record<keyof Fault, string> = {
  cut: "an open connection",
  offline: "an open connection, or a client that connects",
  delayMs: "a request",
  refuse: "a request in a session, such as an append",
  node: "a chain read, or a request in a session",
};

/** Collects a provider's records across its restarts. */
export class Ledger {
  readonly lies = new LieLedger();
  /** Whether the test has set a fault. */
  hasFault = false;
  /** Whether the test has read `provider.url`. It may need that only for pages, or as its own `node`. */
  hasUrl = false;
  /** Whether a client has access to the built-in stream. */
  isBuiltInUsed = false;
  readonly #faults = new Map<keyof Fault, boolean>();
  /** A message for each control that has reached only the built-in stream. */
  readonly #misses = new Set<string>();
  #hasStreams = false;

  /** Whether the result depends on a record that the provider would forget when it ends. */
  get needsRecord(): boolean {
    return this.lies.hasUntold || this.hasFault || this.#misses.size > 0;
  }

  add({ lieRecord, faultRecord, streams, isVisited }: ProviderRecord): void {
    this.lies.add(lieRecord);
    for (const [kind, hasReached] of Object.entries(faultRecord) as [keyof Fault, boolean][])
      this.#faults.set(kind, hasReached || (this.#faults.get(kind) ?? false));
    this.#hasStreams ||= streams.length > 0;
    this.isBuiltInUsed ||= isVisited;
  }

  /** Notes a control that reaches no stream of the application. It throws at once if the test has no other stream. */
  miss(message: string): void {
    if (this.#hasStreams && !this.isBuiltInUsed && !this.hasUrl)
      throw RemudaError.client("client/invalid-argument", message);
    this.#misses.add(message);
  }

  /** Throws once if a control had no effect. */
  settle(): void {
    const unmet = [...this.#faults].filter(([, hasReached]) => !hasReached);
    const faults = unmet.map(([kind]) => `The fault \`${kind}\` reached no client. It needs ${OCCASIONS[kind]}.`);
    const misses = this.#hasStreams && !this.isBuiltInUsed ? [...this.#misses] : [];
    this.#faults.clear();
    this.#misses.clear();
    // A miss explains a lie that was never told, so it comes first.
    if (misses.length === 0) this.lies.settle();
    const message = [...misses, ...faults].join("\n");
    if (!message) return;
    const isOnlyBuiltIn = !this.#hasStreams && (this.isBuiltInUsed || this.hasUrl);
    if (!isOnlyBuiltIn) throw RemudaError.client("client/invalid-argument", message);
    console.warn(message);
  }
}
