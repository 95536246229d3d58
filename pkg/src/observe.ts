/** `remuda/observe`: what a client does, as counters, as marks of the browser's profiler, and for OpenTelemetry. */
import { isArrayBuffer } from "./common/binary-types.js";
import type { Remuda, RemudaEvents } from "./cbqs/page/remuda.js";
import type { AppendEvent } from "./cbqs/types.js";

/** What was counted since the observation began. */
export interface Counters {
  /** Verified records that became durable here. */
  records: number;
  /** Batches of a fast stream. */
  batches: number;
  /** Changes of broker epoch. */
  transitions: number;
  /** Appends that were seen to begin, and how they ended. */
  appends: number;
  appendsDurable: number;
  appendsFailed: number;
  /** Connections that were opened, the first included. */
  connections: number;
  /** Refusals and breaks, of whatever code. */
  failures: number;
}

/** The part of OpenTelemetry's `Meter` that is used. */
export interface MeterLike {
  createCounter(name: string, options?: { description?: string; unit?: string }): {
    add(value: number, attributes?: Record<string, string>): void;
  };
  createHistogram(name: string, options?: { description?: string; unit?: string }): {
    record(value: number, attributes?: Record<string, string>): void;
  };
}

/** Where `observe` reports besides its own counters: a meter, the profiler's timeline, or both. */
export interface ObserveOptions {
  /** Counts there too, as `remuda.records`, `remuda.appends`, …; and records how long appends take, as `remuda.append.duration`. */
  meter?: MeterLike;
  /** Marks each append from its first event to its end as `remuda:append` in the timeline of the profiler, which keeps every mark. Default false. */
  marks?: boolean;
}

/** The running counters that `observe` returns. They stop changing after `stop`. */
export interface Observation extends Disposable {
  readonly counters: Readonly<Counters>;
  /** Ends it. So does `using`. */
  stop(): void;
}

/** Observes a client by its events, until it is stopped. No payload, key or id is handed on: of a failure its code. */
export function observe(remuda: Remuda, { meter, marks = false }: ObserveOptions = {}): Observation {
  const end = new AbortController();
  const counters: Counters = {
    ...{ records: 0, batches: 0, transitions: 0, appends: 0 },
    ...{ appendsDurable: 0, appendsFailed: 0, connections: 0, failures: 0 },
  };
  const meters = new Map<keyof Counters, ReturnType<MeterLike["createCounter"]>>();
  const count = (name: keyof Counters, by = 1, attributes?: Record<string, string>) => {
    counters[name] += by;
    if (!meter) return;
    const counter = meters.get(name) ?? meter.createCounter(`remuda.${name}`);
    meters.set(name, counter);
    counter.add(by, attributes);
  };
  const on = <Name extends keyof RemudaEvents>(name: Name, listener: (detail: RemudaEvents[Name]["detail"]) => void) =>
    remuda.addEventListener(name, (event) => listener(event.detail), { signal: end.signal });

  let wasOpen = remuda.status.connection === "open";
  if (wasOpen) count("connections");
  on("status", ({ connection }) => {
    const isOpen = connection === "open";
    if (isOpen && !wasOpen) count("connections");
    wasOpen = isOpen;
  });
  on("batch", ({ records }) => {
    count("batches");
    count("records", records);
  });
  on("receipts", ({ records }) => count("records", records));
  on("transition", () => count("transitions"));
  on("failure", ({ failure }) => count("failures", 1, { code: failure.code }));

  const begun = new Map<string, number>();
  const duration = meter?.createHistogram("remuda.append.duration", { unit: "ms" });
  on("append", ({ messageId, state }: AppendEvent) => {
    const start = begun.get(messageId) ?? performance.now();
    if (!begun.has(messageId)) count("appends");
    begun.set(messageId, start);
    if (state !== "durable" && state !== "failed") return;
    begun.delete(messageId);
    count(state === "durable" ? "appendsDurable" : "appendsFailed");
    duration?.record(performance.now() - start, { state });
    if (marks) performance.measure("remuda:append", { start, detail: { state } });
  });

  const stop = () => end.abort();
  return { counters, stop, [Symbol.dispose]: stop };
}

/**
 * A copy of an item, an event or options that may be logged: bytes and keys are named by type and length, a `bigint` is its digits. What is
 * secret is so by its type, so nothing depends on what a member is called.
 */
export function redact(value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "object" || value === null) return typeof value === "function" ? "[function]" : value;
  if (ArrayBuffer.isView(value) || isArrayBuffer(value)) return `[${value.byteLength} bytes]`;
  if (typeof CryptoKey !== "undefined" && value instanceof CryptoKey) return `[${value.type} key]`;
  if (value instanceof Error) return String(value);
  if (Array.isArray(value)) return value.map(redact);
  return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, redact(member)]));
}
