/** The files of a release fixture: `fixtures/RELEASE/SCENARIO/`. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import type { Page } from "@playwright/test";
import { DEMO_PAGES } from "../support/pages.js";
import type { Provider, ProviderOptions } from "../support/provider.js";
import { ROOT } from "../support/root.js";
import { type Profile, restoreProfile, saveProfile, shiftClock } from "./profile.js";

export const FIXTURES = join(ROOT, "fixtures");
export const releases = (): string[] => readdirSync(FIXTURES).filter((name) => !name.endsWith(".md"));

/** The provider arguments of each scenario in `pages/release/`. */
export const SCENARIOS = {
  fast: [],
  encrypted: ["--class", "standard", "--encrypted"],
  yjs: [],
  feed: ["--feed-backlog", "5"],
  bps: [],
  topics: [],
} satisfies Record<string, string[]>;
export type ScenarioName = keyof typeof SCENARIOS;

export const WIKI_TEXT = { sent: "Written by the release.", unsent: "Written offline by the release." };

interface Manifest {
  capturedAtMs: number;
  origin: string;
  /** What the release read back through its public API. */
  expected: Record<string, unknown>;
}

/** Opens a page of the provider's origin that runs no code. */
async function openBlankPage(page: Page, provider: Provider): Promise<void> {
  await page.route("**/blank", (route) => route.fulfill({ contentType: "text/html", body: "<title>blank</title>" }));
  await page.goto(`${provider.url}/blank`);
}

export async function saveFixture(folder: string, page: Page, provider: Provider, expected: Manifest["expected"]) {
  await openBlankPage(page, provider);
  const profile = await saveProfile(page);
  await provider.end("SIGTERM");
  const manifest: Manifest = { capturedAtMs: Date.now(), origin: provider.url, expected };
  mkdirSync(folder, { recursive: true });
  // `wx`: a release's fixture is never overwritten.
  const write = (name: string, data: string | Buffer) => writeFileSync(join(folder, name), data, { flag: "wx" });
  write("manifest.json", `${JSON.stringify(manifest, null, 2)}\n`);
  write("browser.json.gz", gzipSync(JSON.stringify(profile)));
  write("provider.redb.gz", gzipSync(readFileSync(join(provider.data, "provider.redb"))));
}

/** Starts today's provider on the saved data folder and fills the browser. Both clocks resume at the time of the capture. */
export async function restoreFixture(
  folder: string,
  page: Page,
  provide: (options: ProviderOptions) => Promise<Provider>,
  options: ProviderOptions,
) {
  const unzip = (name: string) => gunzipSync(readFileSync(join(folder, name)));
  const { capturedAtMs, origin, expected }: Manifest = JSON.parse(readFileSync(join(folder, "manifest.json"), "utf8"));
  const offsetMs = capturedAtMs - Date.now();
  const provider = await provide({
    ...options,
    pages: await shiftClock(page, options.pages ?? DEMO_PAGES, offsetMs),
    files: { "provider.redb": unzip("provider.redb.gz") },
    more: [...(options.more ?? []), "--clock-ahead-ms", String(offsetMs)],
  });
  // The provider has another port now, and applications cache its address.
  const text = unzip("browser.json.gz").toString().replaceAll(new URL(origin).host, new URL(provider.url).host);
  await openBlankPage(page, provider);
  await restoreProfile(page, JSON.parse(text) as Profile);
  return { provider, expected };
}
