// Runs `remuda init` from the tarballs outside the checkout, then the application's test, `npm run dev` and `npm start`.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect as baseExpect } from "@playwright/test";
import { chromium } from "playwright-core";
import { SHELL_OPTIONS } from "../support/machine.mjs";
import { freePort, Shell } from "./guide-runner.mjs";
import { readPage } from "./guides.mjs";
import { goOffline } from "./offline.mjs";
import { expectNoSecrets } from "./secrets.mjs";

/** @import { Browser, BrowserContext, Page } from "playwright-core" */

const SCREENS = fileURLToPath(new URL("../../test-results/screens", import.meta.url));
const PATIENCE_MS = 120_000;
const MAX_WASM_BYTES = 510_000;
const expect = baseExpect.configure({ timeout: PATIENCE_MS });

/** @type {(...tarballs: string[]) => Promise<void>} */
export async function init(...tarballs) {
  const cwd = realpathSync(mkdtempSync(join(tmpdir(), "remuda-init-")));
  for (const tarball of tarballs) cpSync(tarball, join(cwd, basename(tarball)));
  const shell = new Shell(cwd, { REMUDA_DEV_PROVIDER: "" });
  const browser = await chromium.launch(SHELL_OPTIONS);
  try {
    const create = "npm install ./remuda-*.tgz\nnpx remuda init";
    const printed = await shell.type(create);
    const [enter, install, dev] = printed.trimEnd().split("\n").slice(-3);
    const commands = [create, enter, install, dev].map((line) => line.trim()).join("\n");
    assert.ok(readPage(tarballs[0], "getting-started").includes(commands), commands);
    await shell.type(`${enter}\n${install}\nnpm install --save-dev @vitejs/plugin-react\nnpm test\nnpm run build`);
    await shell.type(`${dev} &`);
    await expect.poll(() => shell.output).toMatch(/Open http\S+\n/);
    const [url] = /(?<=Open )http\S+/.exec(shell.output);
    await visit(browser, url);
    await expectNoSecrets(url, join(cwd, "remuda-app"), [".remuda-production"]);
    // The server has only the repository.
    await shell.type(`rm ../*.tgz
      git init -q && git add . && git checkout-index --all --prefix=../server/app/
      cd ../server/app && npm ci && npm run build`);
    await production(browser, join(cwd, "server/app"));
  } finally {
    await Promise.all([browser.close(), shell.close()]);
    rmSync(cwd, { recursive: true, maxRetries: 3 });
  }
}

/** @type {(browser: Browser, cwd: string) => Promise<void>} */
async function production(browser, cwd) {
  const PORT = String(await freePort());
  const env = { PORT, REMUDA_STATE: join(cwd, "members") };
  /** @type {<T>(task: (url: string) => Promise<T>) => Promise<T>} */
  const whileStarted = (task) => {
    const shell = new Shell(cwd, env);
    return shell
      .type("npm start &")
      .then(() => task(`http://127.0.0.1:${PORT}/`))
      .finally(() => shell.close());
  };
  const type = (/** @type {string} */ commands) => {
    const shell = new Shell(cwd, env);
    return shell.type(commands).finally(() => shell.close());
  };
  const away = await whileStarted(async (url) => {
    await visit(browser, url);
    assert.equal((await fetch(`${url}..%2f.remuda-production/keys.json`)).status, 404);
    if (process.platform === "linux") {
      const pids = execFileSync("pgrep", ["-f", `host .*--url ${url}remuda`], { encoding: "utf8" }).match(/\d+/g);
      assert.ok(pids.every((pid) => !readFileSync(`/proc/${pid}/environ`).includes("REMUDA_STATE")));
    }
    const page = await signIn(await browser.newContext(), url, "bob", "editor");
    await expect(page.getByRole("log")).toContainText("Thank you");
    await expect(page.locator("#saved")).toHaveText("Saved");
    await goOffline(page);
    await page.context().setOffline(false);
    const callback = await page.context().newPage();
    assert.equal((await callback.goto(`${url}auth/callback?code=1`)).status(), 404);
    await callback.close();
    await type("npm run backup");
    return page;
  });
  const tab = await away.context().newPage();
  await tab.goto(away.url());
  await expect(tab.getByLabel("Notes"), "a new tab needs no server").toContainText("Agenda: launch");
  await tab.close();
  await goOffline(away);
  await away.reload();
  await say(away, "From the field");
  await expect(away.getByRole("log")).toContainText("Not sent yet");
  const question = away.waitForEvent("dialog").then((dialog) => dialog.dismiss().then(() => dialog.message()));
  await away.getByRole("button", { name: "Sign out" }).click();
  assert.match(await question, /have not been sent/);
  await away.reload();
  await expect(lines(away)).toHaveText([/Hello/, /Thank you$/, /From the field Not sent yet$/]);
  await expect(away.getByLabel("Notes")).toContainText("Agenda: launch");
  await screenshots(away, "init-offline");
  await expect(away.getByRole("alert")).toBeEmpty();
  await away.context().close();
  await type(`mv .remuda-production/backups/* saved && mv .remuda-production/keys.json .
    rm -r .remuda-production members && mkdir .remuda-production && mv keys.json .remuda-production
    node stream.js restore saved --yes`);
  // After a restore, a new device gets everything. It also uses the machine's other name.
  await whileStarted(async (url) => {
    const context = await browser.newContext({ serviceWorkers: "block" });
    const wasm = context.waitForEvent("response", {
      predicate: (it) => /client_bg.*\.wasm$/.test(it.url()),
      timeout: 0,
    });
    const bob = await signIn(context, url.replace("127.0.0.1", "localhost"), "bob", "editor");
    await expect(lines(bob)).toHaveText([/^alice .*Hello/, /^carol .*Thank you$/]);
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

/** @type {(page: Page, text: string) => Promise<void>} */
async function say(page, text) {
  await page.getByLabel("Message").fill(text);
  await page.getByRole("button", { name: "Send" }).click();
}

const lines = (/** @type {Page} */ page) => page.getByRole("log").locator("p");

/** Both pages show the general conversation again at the end. @type {(agent: Page, customer: Page) => Promise<void>} */
async function handleTicket(agent, customer) {
  await customer.getByLabel("Title").fill("Printer");
  await customer.getByRole("button", { name: "Open", exact: true }).click();
  await expect(customer.locator("#title")).toHaveText("Printer");
  for (const text of ["It is brokn", "My password is hunter2"]) {
    await say(customer, text);
    await expect(lines(customer).last()).toHaveText(new RegExp(`${text}$`));
  }
  const ticket = agent.getByRole("button", { name: /^Printer/ });
  await expect(ticket).toHaveText("Printer2 unreadcarol: My password is hunter2");

  customer.once("dialog", (dialog) => dialog.accept("It is broken"));
  await customer.getByRole("button", { name: "Edit" }).first().click();
  customer.once("dialog", (dialog) => dialog.accept());
  await customer.getByRole("button", { name: "Erase" }).last().click();
  await expect(ticket).toHaveText("Printer1 unreadcarol: It is broken");
  await screenshots(agent, "init-inbox");
  await ticket.click();
  await expect(lines(agent)).toHaveText([/It is broken Edited$/]);
  await expect(ticket).not.toContainText("unread");
  await agent.getByRole("button", { name: "👍" }).click();
  await expect(customer.getByRole("button", { name: "👍 1" })).toHaveAttribute("title", "alice");
  for (const page of [agent, customer]) await page.getByRole("button", { name: /^General/ }).click();
}

/** @type {(page: Page, name: string) => Promise<void>} */
async function screenshots(page, name) {
  for (const width of [1280, 390]) {
    await page.setViewportSize({ width, height: 720 });
    await page.screenshot({ path: join(SCREENS, `${name}-${width}.png`) });
  }
}

/** Two users, each with a profile. @type {(browser: Browser, url: string) => Promise<void>} */
async function visit(browser, url) {
  const [first, second] = [await browser.newContext(), await browser.newContext()];
  const [alice, carol] = [await signIn(first, url, "alice", "admin"), await signIn(second, url, "carol", "viewer")];
  const [session] = await second.cookies();
  assert.deepEqual([session.name, session.httpOnly], ["session", true]);
  const forged = { method: "POST", headers: { origin: "https://other.example" } };
  assert.equal((await fetch(`${url}api/sign-in/alice`, forged)).status, 403);
  await say(alice, "<b>Hello</b>");
  await expect(lines(carol)).toHaveText([/^alice .*<b>Hello<\/b>$/]);
  await expect(carol.getByLabel("Message")).toBeHidden();
  await alice.getByLabel("Notes").pressSequentially("Agenda:");
  await expect(carol.getByLabel("Notes")).toContainText("Agenda:");
  await expect(carol.getByLabel("Notes")).toHaveAttribute("contenteditable", "false");

  await alice.getByLabel("Member").selectOption("carol");
  await alice.getByLabel("Role").selectOption("editor");
  await alice.getByRole("button", { name: "Change role" }).click();
  await say(carol, "Thank you");
  await expect(lines(alice).last()).toHaveText(/^carol .*Thank you$/);
  await handleTicket(alice, carol);
  await carol.getByLabel("Notes").press("End");
  await carol.getByLabel("Notes").pressSequentially(" launch");
  await expect(alice.getByLabel("Notes")).toContainText("launch");
  await expect(carol.locator("#saved")).toHaveText("Saved");
  await screenshots(alice, "init");
  for (const page of [alice, carol]) await expect(page.getByRole("alert")).toBeEmpty();
  const uncaught = [];
  carol.on("pageerror", (error) => uncaught.push(error.message));
  await carol.getByRole("button", { name: "Sign out" }).click();
  await expect(carol.getByRole("button", { name: "Sign in" })).toBeVisible();
  assert.deepEqual(uncaught, []);
  assert.deepEqual(await second.cookies(), []);
  await Promise.all([first.close(), second.close()]);
}
