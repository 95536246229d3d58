/** The programs and browsers of a fixture that has several folders. They share one clock and one working folder. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { type Browser, type BrowserContext, chromium, type Page } from "@playwright/test";
import { LAUNCH_OPTIONS } from "../../support/machine.mjs";
import type { access } from "../pages/release/access.js";
import type {} from "../pages/release/main.js";
import { test as base, expect, freePort, PROVIDER, type Program, type Programs, REMUDA } from "../support/programs.js";
import { readManifest, restoreBrowser, saveManifest } from "./fixture.js";
import { restoreFolder, saveFolder } from "./folder.js";
import { shiftClock, useTestKeys } from "./profile.js";

type Access = typeof access;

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

/** `host` of 0.2.0 cannot shift its clock. With that binary, every clock stays real, and a fixture lasts a day. */
async function hostHasClock(programs: Programs): Promise<boolean> {
  return (await programs.run([PROVIDER, "host", "--clock-ahead-ms", "0", "--help"])).code === 0;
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
    const args = [...LAUNCH_OPTIONS.args];
    if (from) {
      const { capturedAtMs, origin, provider } = manifest;
      if (!hasHost || (await hostHasClock(this.programs))) this.offsetMs = capturedAtMs + laterMs - Date.now();
      // The access cache is encrypted and bound to its URL, so the browser must see the addresses of the capture.
      const rule = (old: string, now: string) => `MAP ${new URL(old).host} ${new URL(now).host}`;
      const rules = [rule(origin, this.origin), ...(provider ? [rule(provider, this.providerUrl)] : [])];
      args.push(`--host-resolver-rules=${rules.join(",")}`);
      this.origin = origin;
      for (const entry of readdirSync(from, { withFileTypes: true })) {
        if (entry.isDirectory()) restoreFolder(join(from, entry.name), join(this.programs.folder, entry.name));
      }
    }
    this.#browser = await this.programs.own(chromium.launch({ ...LAUNCH_OPTIONS, args }));
    this.page = await this.#newPage();
    this.pages = await (from ? shiftClock(this.page, pages, this.offsetMs) : useTestKeys(this.page, pages));
    if (from) await restoreBrowser(from, this.page, this.origin);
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
    if (this.#setup.from) await shiftClock(page, this.#setup.pages, this.offsetMs);
    return page;
  }

  get #env() {
    const preload = `--require ${JSON.stringify(join(import.meta.dirname, "clock.cjs"))}`;
    return { NODE_OPTIONS: preload, REMUDA_TEST_CLOCK_AHEAD_MS: String(this.offsetMs) };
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

  /** Runs a `remuda` command that must succeed, and returns its output. */
  async remuda(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.programs.run([...REMUDA, ...args], this.#env);
    expect(code, `remuda ${args.join(" ")}\n${stdout}${stderr}`).toBe(0);
    return stdout;
  }

  /** Opens the release page, and returns the functions of `pages/release/access.ts` in it. */
  async access(page = this.page): Promise<Access> {
    await page.goto(`${this.origin}/release.html`);
    const names = await page.evaluate(() => Object.keys(window.release.access));
    const call = (name: string, args: unknown[]) =>
      base.step(`${name} ${JSON.stringify(args).slice(0, 120)}`, () =>
        page.evaluate(({ name, args }) => window.release.access[name](...args), { name, args }),
      );
    return Object.fromEntries(names.map((name) => [name, (...args: unknown[]) => call(name, args)])) as Access;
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
