/** One long poll for all the lanes that a client watches. It is also the heartbeat of the client's own states. */
import type { Remuda } from "../cbqs/page/remuda.js";
import { INTERVAL_MS, Link } from "../cbqs/page/store/link.js";
import { RemudaError } from "../common/error.js";
import { jsonObject } from "../common/http.js";
import { PresenceKeys } from "./keys.js";
import { delayAfter, PACE_MS, pause, presenceError, REFUSED_DELAY_MS, request } from "./request.js";

const MAX_LANES = 64;
const MAX_PEERS = 256;
const MAX_ANSWER_BYTES = 16 << 20;
const WAIT_MS = 20_000;
const TIMEOUT_MS = 10_000;
const CONNECTING_MS = 1_000;

/** What the provider says about one lane. */
export interface Changes {
  denied?: string;
  version: number;
  isListed: boolean;
  changed: { id: string; generation: number; state: string }[];
  present?: string[];
}

export interface StreamFacts {
  encrypted: boolean;
  generation: number;
}

export interface Watcher {
  cursor(): Promise<{ lane: string; session: string; version: number | null }>;
  take(changes: Changes, stream: StreamFacts): Promise<void>;
  fail(error: RemudaError): void;
  /** The client has ended. */
  end(error: RemudaError): void;
}

const pollers = new WeakMap<Remuda, Poller>();

export class Poller {
  readonly keys: PresenceKeys;
  /** The time from which each is polled. A refused one rests, because the provider would answer at once. */
  readonly #watchers = new Map<Watcher, number>();
  #round: AbortController | null = null;

  /** With `isLinkOnly` it makes no requests while the WebSocket does not carry presence. */
  constructor(
    readonly remuda: Remuda,
    readonly isLinkOnly = false,
  ) {
    this.keys = new PresenceKeys(remuda);
  }

  static of(remuda: Remuda): Poller {
    const poller = pollers.get(remuda) ?? new Poller(remuda);
    pollers.set(remuda, poller);
    return poller;
  }

  get isFull(): boolean {
    return this.#watchers.size >= MAX_LANES;
  }

  add(watcher: Watcher): void {
    if (this.isFull) throw presenceError("client/presence-full", `a client watches at most ${MAX_LANES} lanes`);
    this.#watchers.set(watcher, 0);
    if (this.#round) this.#round.abort();
    else void this.#run();
  }

  remove(watcher: Watcher): void {
    if (this.#watchers.delete(watcher)) this.#round?.abort();
  }

  async #run(): Promise<void> {
    const { remuda } = this;
    const stop = this.#followClient();
    for (let failures = 0; this.#watchers.size > 0; ) {
      const round = new AbortController();
      this.#round = round;
      // Watchers that are added in one turn share the first request.
      await Promise.resolve();
      // The connection usually opens soon, which ends this pause.
      if (/idle|connecting/.test(remuda.status.connection)) await pause(remuda, CONNECTING_MS, round.signal);
      const watchers = [...this.#watchers].flatMap(([it, fromMs]) => (fromMs <= performance.now() ? [it] : []));
      let delayMs = REFUSED_DELAY_MS;
      try {
        if (watchers.length > 0 && !round.signal.aborted) delayMs = await this.#poll(watchers, round.signal);
        failures = 0;
      } catch (thrown) {
        const error = RemudaError.from(thrown);
        if (!round.signal.aborted && !remuda.ended) for (const watcher of watchers) watcher.fail(error);
        delayMs = delayAfter(error, ++failures);
      }
      await pause(remuda, delayMs, round.signal);
      const ended = remuda.ended;
      if (ended) for (const watcher of [...this.#watchers.keys()]) watcher.end(ended);
    }
    this.#round = null;
    stop();
  }

  /** Starts a new round when the old one's connection may be dead, and ends a poll that would outlive its page. */
  #followClient(): () => void {
    const end = new AbortController();
    const restart = (): void => this.#round?.abort();
    let last = this.remuda.status.connection;
    const onStatus = (): void => {
      const { connection } = this.remuda.status;
      if (connection !== last && (connection === "open" || connection === "closed")) restart();
      last = connection;
    };
    this.remuda.addEventListener("status", onStatus, { signal: end.signal });
    globalThis.addEventListener?.("pagehide", restart, { signal: end.signal });
    globalThis.document?.addEventListener("freeze", restart, { signal: end.signal });
    return () => end.abort();
  }

  /** Returns the pause before the next poll. */
  async #poll(watchers: Watcher[], signal: AbortSignal): Promise<number> {
    const lanes = await Promise.all(watchers.map((watcher) => watcher.cursor()));
    const done = new AbortController();
    try {
      const isHeld = await Link.of(this.remuda).mayHold(done.signal);
      const waitMs = isHeld ? WAIT_MS : 0;
      const limits = { signal, maxBytes: MAX_ANSWER_BYTES, timeoutMs: waitMs + TIMEOUT_MS };
      const answer = parse(await request(this, "poll", { lanes, waitMs }, limits), lanes.length);
      for (const [index, watcher] of watchers.entries()) {
        const changes = answer.lanes[index] as Changes;
        if (!this.#watchers.has(watcher)) continue;
        if (changes.denied) {
          this.#watchers.set(watcher, performance.now() + REFUSED_DELAY_MS);
          watcher.fail(presenceError("client/presence-denied", String(changes.denied).slice(0, 200)));
        } else await watcher.take(changes, answer);
      }
      return isHeld ? PACE_MS : INTERVAL_MS;
    } finally {
      done.abort();
    }
  }
}

function parse(bytes: Uint8Array, count: number): StreamFacts & { lanes: Changes[] } {
  const { encrypted, generation, lanes } = jsonObject(bytes) ?? {};
  if (isCount(generation) && Array.isArray(lanes) && lanes.length === count && lanes.every(isChanges))
    return { encrypted: encrypted === true, generation, lanes };
  throw presenceError("client/presence-unreachable", "its answer is malformed");
}

function isChanges(value: Partial<Changes> | null): value is Changes {
  const { version, changed, present = [] } = value ?? {};
  const isList = (list: unknown): list is unknown[] => Array.isArray(list) && list.length <= MAX_PEERS;
  if (!isCount(version) || !isList(changed) || !isList(present)) return false;
  return changed.every((it) => /^[0-9a-f]{64}:[0-9a-f]{16}$/i.test(it?.id) && isCount(it.generation));
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
