/** The files of a release fixture: `fixtures/RELEASE/SCENARIO/`. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import type { Page } from "@playwright/test";
import { DEMO_PAGES } from "../support/pages.js";
import type { Provider, ProviderOptions } from "../support/provider.js";
import { ROOT } from "../support/root.js";
import { createFile, readFolder, saveFolder } from "./folder.js";
import { type Profile, restoreProfile, saveProfile, shiftClock } from "./profile.js";

export const FIXTURES = join(ROOT, "fixtures");
export const releases = (): string[] => readdirSync(FIXTURES).filter((name) => !name.endsWith(".md"));
/** The releases that have this file or folder. */
export const releasesWith = (path: string): string[] =>
  releases().filter((name) => existsSync(join(FIXTURES, name, path)));

/** The provider arguments of each scenario in `pages/release/`. */
export const SCENARIOS = {
  fast: [],
  encrypted: ["--class", "standard", "--encrypted"],
  yjs: [],
  feed: ["--feed-backlog", "5"],
  bps: [],
  topics: [],
  mls: [],
} satisfies Record<string, string[]>;
export type ScenarioName = keyof typeof SCENARIOS;

/** The scenarios whose data a release migrates in the browser, and the release that wrote it. */
export const UPGRADES = { fast: "c33c22d", yjs: "c33c22d", topics: "c33c22d", mls: "0a58f2b" };

export const WIKI_TEXT = { sent: "Written by the release.", unsent: "Written offline by the release." };

export interface Manifest<Expected = Record<string, unknown>> {
  capturedAtMs: number;
  origin: string;
  /** The provider's address, if it is not `origin`. */
  provider?: string;
  /** What the release read back through its public API. */
  expected: Expected;
}

export function saveManifest<Expected>(folder: string, manifest: Partial<Manifest<Expected>>): void {
  createFile(join(folder, "manifest.json"), `${JSON.stringify({ capturedAtMs: Date.now(), ...manifest }, null, 2)}\n`);
}

export const readManifest = <Expected = Record<string, unknown>>(folder: string): Manifest<Expected> =>
  JSON.parse(readFileSync(join(folder, "manifest.json"), "utf8"));

/** Opens a page of an origin that runs no code. */
async function openBlankPage(page: Page, origin: string): Promise<void> {
  await page.route("**/blank", (route) => route.fulfill({ contentType: "text/html", body: "<title>blank</title>" }));
  await page.goto(`${origin}/blank`);
}

export async function saveBrowser(folder: string, page: Page, origin: string): Promise<void> {
  await openBlankPage(page, origin);
  createFile(join(folder, "browser.json.gz"), gzipSync(JSON.stringify(await saveProfile(page))));
}

/** Fills the storage of `origin`. Applications cache their address, so it replaces the address of the capture. */
export async function restoreBrowser(folder: string, page: Page, origin: string): Promise<void> {
  const saved = gunzipSync(readFileSync(join(folder, "browser.json.gz"))).toString();
  const text = saved.replaceAll(new URL(readManifest(folder).origin).host, new URL(origin).host);
  await openBlankPage(page, origin);
  await restoreProfile(page, JSON.parse(text) as Profile);
}

export async function saveFixture(folder: string, page: Page, provider: Provider, expected: Manifest["expected"]) {
  await saveBrowser(folder, page, provider.url);
  // The page's clock is shifted if the data came from an earlier fixture.
  const capturedAtMs = await page.evaluate(() => Date.now());
  await provider.end("SIGTERM");
  saveManifest(folder, { capturedAtMs, origin: provider.url, expected });
  saveFolder(provider.data, join(folder, "provider"));
}

/** The fixtures of the first release hold the provider's only file in place of a folder. */
function providerFiles(folder: string): Record<string, Uint8Array> {
  const file = join(folder, "provider.redb.gz");
  return existsSync(file) ? { "provider.redb": gunzipSync(readFileSync(file)) } : readFolder(join(folder, "provider"));
}

/** Starts today's provider on the saved data folder and fills the browser. Both clocks resume at the time of the capture. */
export async function restoreFixture(
  folder: string,
  page: Page,
  provide: (options: ProviderOptions) => Promise<Provider>,
  options: ProviderOptions,
) {
  const { capturedAtMs, expected } = readManifest(folder);
  const offsetMs = capturedAtMs - Date.now();
  const provider = await provide({
    ...options,
    pages: await shiftClock(page, options.pages ?? DEMO_PAGES, offsetMs),
    files: providerFiles(folder),
    more: [...(options.more ?? []), "--clock-ahead-ms", String(offsetMs)],
  });
  await restoreBrowser(folder, page, provider.url);
  return { provider, expected };
}
