/** The programs and browsers of a fixture that has several folders. They share one clock and one working folder. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { type Browser, type BrowserContext, chromium, type Page } from "@playwright/test";
import { SHELL_OPTIONS } from "../../support/machine.mjs";
import type { access } from "../pages/release/access.js";
import type { checked } from "../pages/release/checked.js";
import type { kept } from "../pages/release/kept.js";
import type { large } from "../pages/release/large.js";
import type { lists } from "../pages/release/lists.js";
import type {} from "../pages/release/main.js";
import type { polling } from "../pages/release/polling.js";
import type { queued } from "../pages/release/queued.js";
import type { signedActions } from "../pages/release/signed.js";
import { freePort } from "../support/ports.js";
import { test as base, expect, PROVIDER, type Program, type Programs, REMUDA } from "../support/programs.js";
import { SECRET } from "../support/topics-host.js";
import type { Remains } from "../support/wiki-remains.js";
import { readManifest, restoreBrowser, saveManifest } from "./fixture.js";
import { restoreFolder, saveFolder } from "./folder.js";
import type { Actions } from "./operator.mjs";
import { shiftClock, shiftNow, useTestKeys } from "./profile.js";

type Access = typeof access;
type Signed = ReturnType<typeof signedActions>;

interface Setup {
  /** The folder of pages that the application serves. */
  pages: string;
  /** The fixture to restore. Without it the deployment is empty, for a capture. */
  from?: string;
  /** How long after the capture the clocks resume. */
  laterMs?: number;
  /** Whether it runs `host`. */
  hasHost?: boolean;
}

const loopback = (port: number) => `http://127.0.0.1:${port}`;

/** An object whose every method is a step of the test that runs `call`. */
function remote<T extends object>(call: (name: string, args: unknown[]) => Promise<unknown>): T {
  const method =
    (name: string) =>
    (...args: unknown[]) =>
      base.step(`${name} ${JSON.stringify(args).slice(0, 120)}`, () => call(name, args));
  return new Proxy({} as T, { get: (_, name: string) => (name === "then" ? undefined : method(name)) });
}

export class Deployment {
  /** The port of the application's server. */
  port: number;
  /** The application's address in the browser. A restored fixture keeps the address of its capture. */
  origin: string;
  providerUrl: string;
  /** How far every clock is ahead of the real one. */
  offsetMs = 0;
  /** The folder of pages to serve. */
  pages: string;
  /** The page of the browser whose storage is saved or restored. */
  page: Page;
  /** The owner's state: a folder or a PostgreSQL URL. */
  state = "owner/state";
  /** Today's port for each port of the capture. */
  #ports: Record<string, string> = {};
  #browser: Browser;
  #setup: Setup;

  constructor(
    readonly programs: Programs,
    private readonly watch: (context: BrowserContext) => void,
  ) {}

  async open(setup: Setup): Promise<this> {
    const { pages, from, laterMs = 0, hasHost } = setup;
    this.#setup = setup;
    const manifest = from && readManifest(from);
    const newPort = async (): Promise<number> => {
      const port = await freePort();
      // The browser maps the captured addresses elsewhere.
      return [manifest?.origin, manifest?.provider].includes(loopback(port)) ? newPort() : port;
    };
    this.port = await newPort();
    this.origin = loopback(this.port);
    this.providerUrl = hasHost ? loopback(await newPort()) : this.origin;
    const args = [...SHELL_OPTIONS.args];
    if (from) {
      const { capturedAtMs, origin, provider } = manifest;
      this.offsetMs = capturedAtMs + laterMs - Date.now();
      // The access cache is encrypted and bound to its URL, so the browser must see the addresses of the capture.
      this.#ports[new URL(origin).port] = `${this.port}`;
      if (provider) this.#ports[new URL(provider).port] = new URL(this.providerUrl).port;
      const rules = Object.entries(this.#ports).map(([old, now]) => `MAP 127.0.0.1:${old} 127.0.0.1:${now}`);
      args.push(`--host-resolver-rules=${rules.join(",")}`);
      this.origin = origin;
      for (const entry of readdirSync(from, { withFileTypes: true })) {
        if (entry.isDirectory()) restoreFolder(join(from, entry.name), join(this.programs.folder, entry.name));
      }
    }
    this.#browser = await this.programs.own(chromium.launch({ ...SHELL_OPTIONS, args }));
    this.page = await this.#newPage();
    this.pages = await (from ? shiftClock(this.page, pages, this.offsetMs) : useTestKeys(this.page, pages));
    if (from && existsSync(join(from, "browser.json.gz"))) await restoreBrowser(from, this.page, this.origin);
    return this;
  }

  async #newPage(): Promise<Page> {
    const context = await this.#browser.newContext({ serviceWorkers: "block", reducedMotion: "reduce" });
    this.watch(context);
    return context.newPage();
  }

  /** A page of an empty browser, which generates its own keys. */
  async otherBrowser(): Promise<Page> {
    const page = await this.#newPage();
    // The served workers have the shift already. Copying them again would break a page that is loading.
    if (this.#setup.from) await page.addInitScript(shiftNow, this.offsetMs);
    return page;
  }

  get #env() {
    const preload = (file: string) => `--require ${JSON.stringify(join(import.meta.dirname, file))}`;
    return {
      NODE_OPTIONS: `${preload("clock.cjs")} ${preload("ports.cjs")}`,
      REMUDA_TEST_CLOCK_AHEAD_MS: String(this.offsetMs),
      REMUDA_TEST_PORTS: JSON.stringify(this.#ports),
      REMUDA_TOPICS_SECRET: SECRET,
    };
  }

  /** Shifts the clock of a native provider. */
  get clockFlags(): string[] {
    return this.offsetMs === 0 ? [] : ["--clock-ahead-ms", String(this.offsetMs)];
  }

  start(command: string[], ready?: RegExp): Promise<Program> {
    return this.programs.start(command, ready, this.#env);
  }

  /** Starts `host` on the folder `provider`. With a PostgreSQL URL, it first imports the folder there. */
  async host(database?: string): Promise<Program> {
    const storage = database ? ["--database", database, "--key-file", "provider.key"] : ["--data", "provider"];
    if (database) {
      const { code, stderr } = await this.programs.run([PROVIDER, "host", ...storage, "--import", "provider"]);
      expect(code, stderr).toBe(0);
    }
    const flags = [...storage, "--listen", new URL(this.providerUrl).host, "--origin", this.origin];
    return this.start([PROVIDER, "host", ...flags, ...this.clockFlags]);
  }

  /** Runs a command that must succeed, and returns its output. */
  async #run(command: string[], expectedCode = 0): Promise<string> {
    const { code, stdout, stderr } = await this.programs.run(command, this.#env);
    expect(code, `${command.join(" ")}\n${stdout}${stderr}`).toBe(expectedCode);
    return stdout;
  }

  remuda(...args: string[]): Promise<string> {
    return this.#run([...REMUDA, ...args]);
  }

  /** Runs a Node program that must succeed. */
  node(...args: string[]): Promise<string> {
    return this.#run([process.execPath, ...args]);
  }

  /** The report of an audit without a trust root, which can only find a recording consistent. */
  async audit(path: string) {
    return JSON.parse(await this.#run([...REMUDA, "audit", path, "--json"], 4));
  }

  async #inPage<T extends object>(
    page: Page,
    part: "access" | "signed" | "kept" | "checked" | "queued" | "large" | "lists" | "polling",
  ): Promise<T> {
    await page.goto(`${this.origin}/release.html`);
    return remote((name, args) =>
      page.evaluate(({ part, name, args }) => window.release[part][name](...args), { part, name, args }),
    );
  }

  /** Opens the release page, and returns the functions of `pages/release/access.ts` in it. */
  access(page = this.page): Promise<Access> {
    return this.#inPage(page, "access");
  }

  /** The same for `pages/release/signed.js`. */
  signed(page = this.page): Promise<Signed> {
    return this.#inPage(page, "signed");
  }

  /** The same for `pages/release/kept.ts`. */
  kept(page = this.page): Promise<typeof kept> {
    return this.#inPage(page, "kept");
  }

  /** The same for `pages/release/checked.ts`. */
  checked(page = this.page): Promise<typeof checked> {
    return this.#inPage(page, "checked");
  }

  /** The same for `pages/release/queued.ts`. */
  queued(page = this.page): Promise<typeof queued> {
    return this.#inPage(page, "queued");
  }

  /** The same for `pages/release/large.ts`. */
  large(page = this.page): Promise<typeof large> {
    return this.#inPage(page, "large");
  }

  /** The same for `pages/release/lists.ts`. */
  lists(page = this.page): Promise<typeof lists> {
    return this.#inPage(page, "lists");
  }

  /** The same for `pages/release/polling.ts`. */
  polling(page = this.page): Promise<typeof polling> {
    return this.#inPage(page, "polling");
  }

  /** Each action runs in a new Node process. */
  #inNode<T extends object>(file: string, ...settings: string[]): T {
    const command = [process.execPath, join(import.meta.dirname, file), ...settings];
    return remote(async (name, args) => JSON.parse(await this.#run([...command, name, JSON.stringify(args)])));
  }

  /** The actions of `operator.mjs`. */
  operator(): Actions {
    return this.#inNode("operator.mjs", this.providerUrl, this.state);
  }

  /** The actions of `bot.mjs`. */
  bot(): Signed & { converse(endpoint: string, words: string): Promise<string[]> } {
    return this.#inNode("bot.mjs", this.origin);
  }

  /** Reads a wiki's stream through one of the server's `access` routes. */
  readRemains(path: string, token: string): Promise<Remains> {
    const reader = this.#inNode<{ read(url: string, token: string): Promise<Remains> }>("remains.mjs");
    return reader.read(`${this.origin}/app/${path}`, token);
  }

  /** Saves the manifest and these folders. Their programs must have ended. */
  save(fixture: string, folders: string[], expected: object): void {
    saveManifest(fixture, {
      origin: this.origin,
      ...(this.#setup.hasHost && { provider: this.providerUrl }),
      expected,
    });
    for (const name of folders) saveFolder(join(this.programs.folder, name), join(fixture, name));
  }
}

export type Deploy = (setup: Setup) => Promise<Deployment>;

export const test = base.extend<{ deploy: Deploy }>({
  deploy: ({ programs, watch }, use) => use((setup) => new Deployment(programs, watch).open(setup)),
});
