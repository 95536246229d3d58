/// <reference types="node" />
/** Providers for tests that run in Node.js, with or without a browser. Never for production. */
import type { ChildProcess } from "node:child_process";
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { generateOwnerKeys } from "../admin/base/keys.js";
import type { OwnerOptions } from "../admin/streams/open.js";
import { packagePath } from "../node/files.js";
import type { AccessRoute } from "./access-server.js";
import { AccessServer } from "./access-server.js";
import { meetAt } from "./attach.js";
import type { HostedStream } from "./ledger.js";
import type { Met, Write } from "./provider.js";
import { argumentsOf, Provider, readInfo } from "./provider.js";
import type { TestStream, TestStreamOptions } from "./test-stream.js";
import { createTestStream } from "./test-stream.js";
import type { ProviderOptions } from "./types.js";
import { writeAsServer } from "./writer.js";

export type { AccessRoute } from "./access-server.js";
export { attachProvider } from "./attach.js";
export { LIES } from "./lies.js";
export type { Lie } from "./lies.js";
export { Provider } from "./provider.js";
export type { TestStream, TestStreamOptions, UserRights } from "./test-stream.js";
export type * from "./types.js";

const LISTENING = " listening on ";

/** Options of `startProvider`: the stream's settings, the program to run and the pages to serve. */
export interface StartOptions extends ProviderOptions {
  /** The native program. Defaults to `REMUDA_DEV_PROVIDER`, then `remuda-dev-provider` on PATH. Without one, `remuda dev` runs, with the platform package if that is installed. */
  program?: string;
  /** A directory of pages to serve. */
  pages?: string;
}

/**
 * Starts `remuda-dev-provider` over a directory of its own, on a free port.
 *
 * Throws an `Error` with what it wrote when it does not start.
 */
export async function startProvider({ program, ...options }: StartOptions = {}): Promise<ProviderProcess> {
  const args = argumentsOf(options);
  const data = await mkdtemp(join(tmpdir(), "remuda-testing-"));
  const runs = new Run(program ?? (process.env["REMUDA_DEV_PROVIDER"] || onPath("remuda-dev-provider")), data, args);
  try {
    const url = await runs.start();
    return new ProviderProcess(url, runs, await meetAt(url));
  } catch (thrown) {
    await runs.dispose();
    throw thrown;
  }
}

function onPath(name: string): string | undefined {
  return process.env["PATH"]?.split(delimiter).flatMap((folder) => [join(folder, name), join(folder, `${name}.exe`)]).find(existsSync);
}

/**
 * A test provider in a child process, reachable at `url`. Start one with `startProvider`, and `close` it afterwards.
 */
export class ProviderProcess extends Provider {
  /** `node`, `keys` and `state` for the functions of `remuda/admin`. This provider needs no operator token. */
  readonly owner: OwnerOptions & { node: string; state: string };
  readonly #run: Run;
  readonly #met: Met;
  readonly #access = new AccessServer();

  /** Made by {@link startProvider}. */
  constructor(url: string, run: Run, met: Met) {
    super(met);
    [this.#run, this.#met] = [run, met];
    this.owner = { node: url, keys: generateOwnerKeys(), state: join(run.data, "owner") };
  }

  /** Where its pages and routes are, without a slash at the end. It stays over restarts. */
  get url(): string {
    this.#met.ledger.hasUrl = true;
    return this.owner.node;
  }

  /** @internal */
  protected override async writeAsOwner(streams: HostedStream[], write: Write): Promise<boolean> {
    const own = streams.filter(({ owner }) => owner === this.owner.keys.owner);
    for (const { streamId } of own) await writeAsServer(this.owner, streamId, write);
    return own.length > 0;
  }

  /**
   * Creates a stream as an application does, and an access endpoint that admits `users`.
   * Throws `client/invalid-argument`, or an `admin/…` code such as `admin/stream-exists`.
   */
  createStream(options: TestStreamOptions): Promise<TestStream> {
    return createTestStream(this.owner, this.#access, options);
  }

  /** Serves an application's own access route until `close`, and returns its URL. Pages on this machine may call it. */
  serveAccess(route: AccessRoute): Promise<string> {
    return this.#access.add(route);
  }

  /** What it wrote to its log so far. */
  get log(): string {
    return this.#run.log.join("\n");
  }

  /** Ends it with SIGKILL: records of a fast stream that were not durable yet are void. */
  async kill(): Promise<void> {
    if (this.#met.ledger.needsRecord) await this.#collectRecord();
    return this.#run.end("SIGKILL");
  }

  /** Ends it with SIGTERM: everything is durable before it is gone. */
  async stop(): Promise<void> {
    await this.#collectRecord();
    return this.#run.end("SIGTERM");
  }

  /** Starts it again, at its address and over its data. The faults and lies of `fault` and `lie` have ended with the old process. */
  async start(): Promise<void> {
    await this.#run.start();
  }

  override async restart(): Promise<void> {
    await this.kill();
    await this.start();
  }

  /** Ends it for good, with its data. Then throws if a fault, a lie or another control had no effect. */
  async close(): Promise<void> {
    this.#access.close();
    await this.#collectRecord().finally(() => this.#run.dispose());
    this.#met.ledger.settle();
  }

  /** The process forgets its record when it ends. */
  async #collectRecord(): Promise<void> {
    if (!this.#run.isRunning) return;
    const { ask, ledger } = this.#met;
    try {
      ledger.add(await readInfo(ask));
    } catch (thrown) {
      // A test without faults or lies may have replaced `fetch`.
      if (ledger.needsRecord) throw thrown;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** One program over one directory, started and ended any number of times. */
class Run {
  readonly log: string[] = [];
  #child: ChildProcess | null = null;
  #address = "127.0.0.1:0";

  constructor(
    private readonly program: string | undefined,
    readonly data: string,
    private readonly options: string[],
  ) {}

  get isRunning(): boolean {
    return this.#child?.exitCode === null && this.#child.signalCode === null;
  }

  /** `remuda dev` gets a process group, so that one SIGKILL also reaches its native provider. */
  get #hasGroup(): boolean {
    return !this.program && process.platform !== "win32";
  }

  async start(): Promise<string> {
    const args = ["--control", "--data", join(this.data, "provider"), "--listen", this.#address, ...this.options];
    const plain = this.options.includes("--encrypted") ? [] : ["--no-encrypted"];
    const child = this.program
      ? spawn(this.program, ["serve", ...args])
      : spawn(process.execPath, [packagePath("bin/remuda.mjs"), "dev", "--stop-on-stdin-close", ...plain, ...args], { detached: this.#hasGroup });
    this.#child = child;
    createInterface(child.stderr).on("line", (line) => this.log.push(line));
    const url = await new Promise<string>((resolve, reject) => {
      child.once("error", reject);
      child.once("close", (code) => reject(new Error(`${this.program ?? "remuda dev"} ended with ${code}:\n${this.log.join("\n")}`)));
      createInterface(child.stdout).on("line", (line) => line.includes(LISTENING) && resolve(line.split(LISTENING)[1]!));
    });
    this.#address = new URL(url).host;
    return url;
  }

  async end(signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    const child = this.#child;
    this.#child = null;
    if (!child?.pid || child.exitCode !== null || child.signalCode !== null) return;
    const exited = new Promise((resolve) => child.once("exit", resolve));
    if (signal === "SIGKILL" && this.#hasGroup) process.kill(-child.pid, signal);
    else child.kill(signal);
    await exited;
  }

  async dispose(): Promise<void> {
    await this.end("SIGKILL");
    await rm(this.data, { recursive: true, force: true });
  }
}
