/** A world: machines on one virtual clock and one seeded network, all in this thread. A seed repeats exactly. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Clock } from "./clock.js";
import { Device } from "./device.js";
import { Link, Network } from "./network.js";
import { NodeProcess } from "./node-process.js";
import { Provider } from "./provider.js";
import { Random } from "./random.js";

/** The application's origin. */
export const APP = "http://127.0.0.1:3000";
const POLL_MS = 20;
const WAIT_MS = 120_000;
/** A story that lasts this long without a `sleep` or `skip` of its own is stuck. */
const STUCK_MS = 600_000;

export class World {
  /** Each batch of a new provider waits 100 ms, so a story can act on provisional records. `false` commits a lone record at once, as `remuda-provider` does. */
  holdsBatches = true;
  readonly clock = new Clock();
  readonly random: Random;
  readonly network: Network;
  #deadlineMs = this.clock.now + STUCK_MS;
  #providers = 0;
  #folder: string | undefined;
  readonly #processes: NodeProcess[] = [];
  readonly #names = new Map<string, number>();

  constructor(seed: string | number) {
    this.random = new Random(`${seed}`);
    this.network = new Network(this.clock, this.random.fork("network"));
  }

  get now(): number {
    return this.clock.now;
  }

  /** An empty folder on the real disk, for `storage: { path }` and the like. Use only synchronous calls on it. */
  get folder(): string {
    this.#folder ??= mkdtempSync(join(tmpdir(), "remuda-world-"));
    return this.#folder;
  }

  /** Starts a provider on the next free port. */
  provider(flags: string[] = []): Provider {
    if (this.holdsBatches && !flags.includes("--batch-ms")) return this.provider([...flags, "--batch-ms", "100"]);
    const url = `http://127.0.0.1:${8339 + this.#providers++}`;
    return new Provider(this.network, this.random.fork(url), url, flags).start();
  }

  process(name = "process"): NodeProcess {
    const link = this.#link(name);
    const started = new NodeProcess(this.clock, this.random.fork(link.name), link);
    this.#processes.push(started);
    return started;
  }

  device(name = "device", origin = APP): Device {
    const link = this.#link(name);
    return new Device(this.clock, this.random.fork(link.name), link, origin);
  }

  /** Lets time pass, while every timer fires. */
  sleep(ms: number): Promise<void> {
    this.#deadlineMs += ms;
    return this.timer(ms);
  }

  /** Lets time pass at once, as if every machine had slept. Each timer that became due then fires once. */
  skip(ms: number): Promise<void> {
    this.#deadlineMs += ms;
    this.clock.now += ms;
    return this.timer(1);
  }

  /** Repeats an assertion until it passes. Throws its last failure after `limitMs`. */
  async eventually<T>(assertion: () => T | Promise<T>, limitMs = WAIT_MS): Promise<T> {
    const startMs = this.now;
    for (;;) {
      try {
        return await assertion();
      } catch (thrown) {
        if (this.now - startMs >= limitMs) throw thrown;
      }
      await this.timer(POLL_MS + Math.floor((this.now - startMs) / 20));
    }
  }

  /** Runs a story to its end. An error that no realm catches fails it. */
  async run<T>(story: (world: World) => Promise<T>): Promise<T> {
    let outcome: { value: T } | { error: unknown } | undefined;
    const fail = (error: unknown): void => {
      outcome ??= { error };
    };
    process.on("unhandledRejection", fail).on("uncaughtException", fail);
    try {
      story(this).then((value) => {
        outcome ??= { value };
      }, fail);
      await this.clock.run(() => outcome !== undefined || this.now > this.#deadlineMs);
    } finally {
      process.off("unhandledRejection", fail).off("uncaughtException", fail);
      for (const started of this.#processes) started.disableStorages();
      if (this.#folder) rmSync(this.#folder, { recursive: true });
    }
    if (!outcome) throw new Error("The story waits for something that does not happen.");
    if ("error" in outcome) throw outcome.error;
    return outcome.value;
  }

  /** Resolves after `ms`. Unlike `sleep`, it gives a stuck story no more time. */
  timer(ms: number): Promise<void> {
    return new Promise((resolve) => this.clock.at(this.now + ms, resolve));
  }

  #link(name: string): Link {
    const count = (this.#names.get(name) ?? 0) + 1;
    this.#names.set(name, count);
    return new Link(this.network, count > 1 ? `${name}-${count}` : name);
  }
}
