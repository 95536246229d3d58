/** One global scope: a page, a worker, or a thread of Node. It can be paused and ended like a process. */
import { setMaxListeners } from "node:events";
import type { Clock, Task } from "./clock.js";
import { clone } from "./clone.js";
import { cryptoGlobals } from "./crypto.js";
import type { Random } from "./random.js";

/** The computer that a realm runs on. */
export interface Host {
  readonly clock: Clock;
  /** How far its calendar is ahead of the true time. */
  skewMs: number;
}

export class Realm {
  /** What the realm's scripts see as `globalThis`. */
  // biome-ignore lint/suspicious/noExplicitAny: scripts add any global
  readonly scope: EventTarget & Record<string, any> = new EventTarget();
  isEnded = false;
  readonly #children = new Set<Realm>();
  readonly #cleanups = new Set<() => void>();
  /** The tasks that became due during a pause. Null while the realm runs. */
  #held: Task[] | null = null;
  #spawned = 0;

  constructor(
    readonly host: Host,
    readonly random: Random,
  ) {
    const { scope } = this;
    setMaxListeners(0, scope);
    for (const name of ["addEventListener", "removeEventListener", "dispatchEvent"])
      scope[name] = scope[name].bind(scope);
    Object.assign(
      scope,
      { self: scope, globalThis: scope, structuredClone: clone },
      timeGlobals(this),
      cryptoGlobals(this),
      STEADY_GLOBALS,
    );
  }

  /** A worker. It pauses and ends with this realm. */
  spawn(): Realm {
    const child = new Realm(this.host, this.random.fork(`${this.#spawned++}`));
    this.#children.add(child);
    child.onEnd(() => this.#children.delete(child));
    if (this.isEnded) child.end();
    return child;
  }

  /** Runs a callback in this realm, unless the realm has ended by then. */
  at(atMs: number, callback: () => unknown): Task {
    return this.#schedule(atMs, () => void callback());
  }

  /** Runs real asynchronous work in its turn. No virtual time passes, and nothing else runs meanwhile. */
  perform<T>(work: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#schedule(this.host.clock.now, async () => {
        await (async () => work())().then(resolve, reject);
      });
    });
  }

  /** Returns a function that sends tasks to this realm. They arrive in order, and now and then a millisecond late. */
  inbox(): (callback: () => unknown) => void {
    let lastMs = 0;
    return (callback) => {
      lastMs = Math.max(lastMs, this.host.clock.now + Number(this.random.chance(0.1)));
      this.at(lastMs, callback);
    };
  }

  get isPaused(): boolean {
    return this.#held !== null;
  }

  pause(): void {
    this.#held ??= [];
    for (const child of this.#children) child.pause();
  }

  resume(): void {
    for (const task of this.#held ?? []) this.host.clock.add(task);
    this.#held = null;
    for (const child of this.#children) child.resume();
  }

  /** Registers what the system releases when the realm ends. Returns a function that withdraws it. */
  onEnd(cleanup: () => void): () => void {
    this.#cleanups.add(cleanup);
    return () => void this.#cleanups.delete(cleanup);
  }

  /** Ends the realm as SIGKILL ends a process. Its pending promises never settle. */
  end(): void {
    if (this.isEnded) return;
    this.isEnded = true;
    for (const child of this.#children) child.end();
    for (const cleanup of this.#cleanups) cleanup();
  }

  #schedule(atMs: number, run: () => unknown): Task {
    const task = this.host.clock.at(atMs, () => {
      this.host.clock.machine = this.host;
      if (this.isEnded) return;
      return this.#held ? void this.#held.push(task) : run();
    });
    return task;
  }
}

/** Calls an object's listeners and its `on…` property. */
export function emit(target: EventTarget, event: Event): void {
  target[`on${event.type}`]?.(event);
  target.dispatchEvent(event);
}

export function messageEvent(data: unknown): Event {
  return Object.assign(new Event("message"), { data });
}

/** Garbage collection happens at real times, so scripts must not notice it. */
const STEADY_GLOBALS = {
  FinalizationRegistry: class {
    register(): void {}
    unregister(): void {}
  },
  WeakRef: class {
    constructor(private readonly target: object) {}
    deref(): object {
      return this.target;
    }
  },
};

// Node 20 can forget the `signal` of a listener at a garbage collection.
const { addEventListener } = EventTarget.prototype;
EventTarget.prototype.addEventListener = function (type, listener, options): void {
  const { signal, ...rest } = (options ?? {}) as AddEventListenerOptions;
  if (signal?.aborted) return;
  addEventListener.call(this, type, listener, signal ? rest : options);
  signal?.addEventListener("abort", () => this.removeEventListener(type, listener, rest), { once: true });
};

function timeGlobals(realm: Realm): object {
  const { host } = realm;
  const [startMs, timers] = [host.clock.now, new Map<number, Task>()];
  let ids = 0;
  const start = (callback: () => unknown, delay: number | undefined, repeats: boolean): Timer => {
    const [id, delayMs] = [++ids, Math.max(1, Math.ceil(Number(delay)) || 0)];
    const arm = (): unknown => timers.set(id, realm.at(host.clock.now + delayMs, fire));
    const fire = (): void => {
      if (repeats) arm();
      else timers.delete(id);
      callback();
    };
    arm();
    return realm.scope.process ? new NodeTimer(id) : id;
  };
  const clear = (timer: Timer): void => {
    const task = timers.get(Number(timer));
    if (task) task.run = null;
    timers.delete(Number(timer));
  };
  const now = (): number => host.clock.now + host.skewMs;
  return {
    setTimeout: (callback, delay, ...args) => start(() => callback(...args), delay, false),
    setInterval: (callback, delay, ...args) => start(() => callback(...args), delay, true),
    clearTimeout: clear,
    clearInterval: clear,
    performance: { now: () => host.clock.now - startMs, timeOrigin: now(), measure() {} },
    Date: new Proxy(Date, {
      construct: (target, args) => Reflect.construct(target, args.length > 0 ? args : [now()]),
      get: (target, name) => (name === "now" ? now : target[name]),
    }),
    abortAfter(ms: number): AbortSignal {
      const controller = new AbortController();
      start(
        () => controller.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError")),
        ms,
        false,
      );
      return controller.signal;
    },
    abortWithAny(signals: AbortSignal[]): AbortSignal {
      // Node's own version can lose a source at a garbage collection.
      const controller = new AbortController();
      for (const source of signals) {
        if (source.aborted) controller.abort(source.reason);
        source.addEventListener("abort", () => controller.abort(source.reason), { signal: controller.signal });
      }
      return controller.signal;
    },
  };
}

type Timer = number | NodeTimer;

class NodeTimer {
  constructor(private readonly id: number) {}
  ref(): this {
    return this;
  }
  unref(): this {
    return this;
  }
  [Symbol.toPrimitive](): number {
    return this.id;
  }
}
