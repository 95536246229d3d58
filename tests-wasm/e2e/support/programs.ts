/** The self-hosted provider, `remuda dev` and other programs, each in the test's own empty folder. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "./ports.js";
import { ROOT } from "./root.js";
import { test as base } from "./test.js";

export { expect } from "./test.js";

export const TOKEN = "0123456789abcdef0123456789abcdef";
export const REMUDA = [process.execPath, join(ROOT, "pkg/bin/remuda.mjs")];
export const PROVIDER = process.env.REMUDA_DEV_PROVIDER;
export const PRODUCTION = process.env.REMUDA_PROVIDER;

export class Program {
  output = "";
  child: ChildProcess;
  url: string;

  constructor(
    private readonly command: string[],
    private readonly options: object,
    private readonly ready: RegExp,
  ) {}

  async start() {
    this.output = "";
    this.child = spawn(this.command[0], this.command.slice(1), this.options);
    await new Promise<void>((resolve, reject) => {
      this.child.once("error", reject).once("close", (code) => reject(new Error(`exit ${code}: ${this.output}`)));
      for (const stream of [this.child.stdout, this.child.stderr]) {
        stream.on("data", (text) => {
          this.output += text;
          if (this.ready.test(this.output)) resolve();
        });
      }
    });
    this.url = /http:\/\/[\d.:]+/.exec(this.output)?.[0];
    return this;
  }

  async end(signal: NodeJS.Signals = "SIGKILL") {
    if (this.child.exitCode === null && this.child.signalCode === null && this.child.kill(signal))
      await once(this.child, "exit");
  }
}

export class Programs {
  readonly folder = mkdtempSync(join(tmpdir(), "remuda-programs-"));
  /** Run in reverse order when the test ends. */
  readonly cleanups: (() => unknown)[] = [() => rmSync(this.folder, { recursive: true })];

  #options(env: object) {
    return { cwd: this.folder, env: { ...process.env, FORCE_COLOR: undefined, REMUDA_OPERATOR_TOKEN: TOKEN, ...env } };
  }

  start(command: string[], ready = /listening on/, env = {}) {
    const program = new Program(command, this.#options(env), ready);
    this.cleanups.push(() => program.end());
    return program.start();
  }

  run([file, ...args]: string[], env = {}) {
    return new Promise<{ code: number | string; stdout: string; stderr: string }>((resolve) =>
      execFile(file, args, this.#options(env), (error, stdout, stderr) =>
        resolve({ code: error ? error.code : 0, stdout, stderr }),
      ),
    );
  }

  async host(flags: string[] = [], data = "data") {
    return this.start([PRODUCTION, "--data", data, "--listen", `127.0.0.1:${await freePort()}`, ...flags]);
  }

  async dev(...flags: string[]) {
    return this.start([...REMUDA, "dev", "--port", String(await freePort()), ...flags]);
  }

  /** Closes a client when the test ends. */
  async own<T extends { close(): unknown }>(opening: Promise<T>) {
    const client = await opening;
    // A test may end with work that its provider never got.
    this.cleanups.push(() => Reflect.apply(client.close, client, [{ discard: true }]));
    return client;
  }

  async end(): Promise<void> {
    for (const cleanup of this.cleanups.reverse()) await cleanup();
  }
}

export const test = base.extend<{ programs: Programs }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright requires the pattern.
  programs: async ({}, use) => {
    const programs = new Programs();
    await use(programs);
    await programs.end();
  },
});
