// Runs `remuda init` from the tarballs outside the checkout, then the application's test, `npm run dev` and `npm start`.
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect as baseExpect } from "@playwright/test";
import { chromium } from "playwright-core";
import { SHELL_OPTIONS } from "../support/machine.mjs";
import { freePort, Shell } from "./guide-runner.mjs";

/** @import { Browser, BrowserContext, Page } from "playwright-core" */

const SCREENS = fileURLToPath(new URL("../../test-results/screens", import.meta.url));
const PATIENCE_MS = 120_000;
const MAX_WASM_BYTES = 400_000;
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
    await production(browser, join(cwd, "remuda-app"));
  } finally {
    await Promise.all([browser.close(), shell.close()]);
    rmSync(cwd, { recursive: true, maxRetries: 3 });
  }
}

/** @type {(browser: Browser, cwd: string) => Promise<void>} */
async function production(browser, cwd) {
  /** @type {(task: (url: string) => Promise<void>) => Promise<void>} */
  const whileStarted = async (task) => {
    const PORT = String(await freePort());
    const shell = new Shell(cwd, { PORT });
    await shell
      .type("npm start &")
      .then(() => task(`http://127.0.0.1:${PORT}/`))
      .finally(() => shell.close());
  };
  await whileStarted(async (url) => {
    await visit(browser, url);
    assert.equal((await fetch(`${url}..%2f.remuda-production/keys.json`)).status, 404);
  });
  // After a kill, a new device gets everything. It also uses the machine's other name.
  await whileStarted(async (url) => {
    const context = await browser.newContext();
    const wasm = context.waitForEvent("response", {
      predicate: (it) => /client_bg.*\.wasm$/.test(it.url()),
      timeout: 0,
    });
    const bob = await signIn(context, url.replace("127.0.0.1", "localhost"), "bob", "editor");
    await expect(bob.getByRole("log")).toHaveText(/^alice .*Hello.*carol .*Thank you$/);
    await expect(bob.getByLabel("Notes")).toContainText("Agenda: launch");
    const headers = await (await wasm).allHeaders();
    assert.deepEqual([headers["content-encoding"], headers["content-type"]], ["br", "application/wasm"]);
    const bytes = Number(headers["content-length"]);
    console.log(`The client's WebAssembly is ${bytes} bytes on the wire.`);
    assert.ok(bytes <= MAX_WASM_BYTES);
  });
}

/** @type {(context: BrowserContext, url: string, user: string, role: string) => Promise<Page>} */
async function signIn(context, url, user, role) {
  const page = await context.newPage();
  page.setDefaultTimeout(PATIENCE_MS);
  await page.goto(url);
  await page.getByLabel("User").selectOption(user);
  await page.getByRole("button", { name: "Sign in" }).click();
  await expect(page.locator("#who")).toHaveText(`${user} (${role})`);
  return page;
}

/** Two users in two tabs of one browser. @type {(browser: Browser, url: string) => Promise<void>} */
async function visit(browser, url) {
  const context = await browser.newContext();
  const say = async (/** @type {Page} */ page, /** @type {string} */ text) => {
    await page.getByLabel("Message").fill(text);
    await page.getByRole("button", { name: "Send" }).click();
  };
  const [alice, carol] = [await signIn(context, url, "alice", "admin"), await signIn(context, url, "carol", "viewer")];
  await say(alice, "<b>Hello</b>");
  await expect(carol.getByRole("log")).toHaveText(/^alice .*<b>Hello<\/b>$/);
  await expect(carol.getByLabel("Message")).toBeHidden();
  await alice.getByLabel("Notes").pressSequentially("Agenda:");
  await expect(carol.getByLabel("Notes")).toContainText("Agenda:");
  await expect(carol.getByLabel("Notes")).toHaveAttribute("contenteditable", "false");

  await alice.getByLabel("Member").selectOption("carol");
  await alice.getByLabel("Role").selectOption("editor");
  await alice.getByRole("button", { name: "Change role" }).click();
  await say(carol, "Thank you");
  await expect(alice.getByRole("log")).toHaveText(/carol .*Thank you$/);
  await carol.getByLabel("Notes").press("End");
  await carol.getByLabel("Notes").pressSequentially(" launch");
  await expect(alice.getByLabel("Notes")).toContainText("launch");
  await expect(carol.locator("#saved")).toHaveText("Saved");
  for (const width of [1280, 390]) {
    await alice.setViewportSize({ width, height: 720 });
    await alice.screenshot({ path: join(SCREENS, `init-${width}.png`) });
  }
  await carol.getByRole("button", { name: "Sign out" }).click();
  await expect(carol.getByRole("button", { name: "Sign in" })).toBeVisible();
  await context.close();
}
