// Runs `remuda init` from the tarballs outside the checkout, then the application's test, build and `npm run dev`.
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect as baseExpect } from "@playwright/test";
import { chromium } from "playwright-core";
import { SHELL_OPTIONS } from "../support/machine.mjs";
import { Shell } from "./guide-runner.mjs";

const SCREENS = fileURLToPath(new URL("../../test-results/screens", import.meta.url));
const PATIENCE_MS = 120_000;
const expect = baseExpect.configure({ timeout: PATIENCE_MS });

/** @type {(...tarballs: string[]) => Promise<void>} */
export async function init(...tarballs) {
  const cwd = realpathSync(mkdtempSync(join(tmpdir(), "remuda-init-")));
  for (const tarball of tarballs) cpSync(tarball, join(cwd, basename(tarball)));
  const shell = new Shell(cwd, { REMUDA_DEV_PROVIDER: "" });
  const browser = await chromium.launch(SHELL_OPTIONS);
  try {
    const printed = await shell.type("npm install ./remuda-*.tgz\nnpx remuda init");
    const [enter, install, dev] = printed.trimEnd().split("\n").slice(-3);
    await shell.type(`${enter}\n${install}\nnpm test\nnpm run build`);
    await shell.type(`${dev} &`);
    await expect.poll(() => shell.output).toMatch(/Open http\S+\n/);
    const [url] = /(?<=Open )http\S+/.exec(shell.output);
    await visit(browser, url);
    const keys = await fetch(`${url}@fs${cwd}/remuda-app/.remuda-keys.json`);
    assert.doesNotMatch(await keys.text(), /adminSeed/);
  } finally {
    await Promise.all([browser.close(), shell.close()]);
    rmSync(cwd, { recursive: true, maxRetries: 3 });
  }
}

/** Two users in two tabs of one browser. @type {(browser: import("playwright-core").Browser, url: string) => Promise<void>} */
async function visit(browser, url) {
  const context = await browser.newContext();
  context.setDefaultTimeout(PATIENCE_MS);
  const signIn = async (/** @type {string} */ user, /** @type {string} */ role) => {
    const page = await context.newPage();
    await page.goto(url);
    await page.getByLabel("User").selectOption(user);
    await page.getByRole("button", { name: "Sign in" }).click();
    await expect(page.getByRole("status")).toHaveText(`${user} (${role})`);
    return page;
  };
  const say = async (/** @type {import("playwright-core").Page} */ page, /** @type {string} */ text) => {
    await page.getByLabel("Message").fill(text);
    await page.getByRole("button", { name: "Send" }).click();
  };
  const [alice, carol] = [await signIn("alice", "admin"), await signIn("carol", "viewer")];
  await say(alice, "<b>Hello</b>");
  await expect(carol.getByRole("log")).toHaveText(/^alice .*<b>Hello<\/b>$/);
  await expect(carol.getByLabel("Message")).toBeHidden();

  await alice.getByLabel("Member").selectOption("carol");
  await alice.getByLabel("Role").selectOption("editor");
  await alice.getByRole("button", { name: "Change role" }).click();
  await say(carol, "Thank you");
  await expect(alice.getByRole("log")).toHaveText(/carol .*Thank you$/);
  for (const width of [1280, 390]) {
    await alice.setViewportSize({ width, height: 600 });
    await alice.screenshot({ path: join(SCREENS, `init-${width}.png`) });
  }
  await carol.getByRole("button", { name: "Sign out" }).click();
  await expect(carol.getByRole("button", { name: "Sign in" })).toBeVisible();
}
