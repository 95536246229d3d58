// Runs the guides of the manual from the tarballs, outside the checkout.
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect } from "@playwright/test";
import { chromium } from "playwright-core";
import { FULL, SHELL_OPTIONS } from "../support/machine.mjs";
import { backupStory } from "./backup-story.mjs";
import { follow } from "./guide-runner.mjs";
import { goOffline } from "./offline.mjs";
import { withPostgres } from "./postgres.mjs";
import { checkViteDev, expectNoSecrets } from "./secrets.mjs";

const MODULES = fileURLToPath(new URL("../../node_modules", import.meta.url));
const NODE_GUIDES = [
  "messages",
  "conversations",
  "modelling",
  "tenants",
  "files",
  "groups",
  "jobs",
  "monitoring",
  "exports",
  "erasing",
];

/** @type {(tarball: string, name: string) => string} */
export const readPage = (tarball, name) => {
  const paths = execFileSync("tar", ["-tzf", tarball], { encoding: "utf8" });
  const [path] = new RegExp(`^package/docs/\\w+/${name}\\.md$`, "m").exec(paths);
  return execFileSync("tar", ["-xzOf", tarball, path], { encoding: "utf8" });
};

/** @type {(task: (folder: string) => Promise<void>) => Promise<void>} */
async function inEmptyFolder(task) {
  const folder = mkdtempSync(join(tmpdir(), "remuda-guide-"));
  try {
    await task(folder);
  } finally {
    rmSync(folder, { recursive: true, maxRetries: 3 });
  }
}

/**
 * The guides without a page, and with `--full` the story of a backup. They share one installation of the tarballs.
 * The other packages that they install come from the checkout, so this needs no registry.
 * @type {(...tarballs: string[]) => Promise<void>}
 */
export function nodeGuides(...tarballs) {
  return inEmptyFolder(async (root) => {
    await promisify(execFile)("npm", ["install", "--offline", "--no-audit", "--prefix", root, ...tarballs]);
    /** @type {(line: string, packages: string) => string} */
    const link = (_, packages) => {
      for (const name of packages.match(/\S+/g)?.map((it) => it.replace(/@\d+$/, "")) ?? []) {
        const path = join(root, "node_modules", name);
        mkdirSync(dirname(path), { recursive: true });
        if (!existsSync(path)) symlinkSync(join(MODULES, name), path);
      }
      return "true";
    };
    // The real npx would take half of the time.
    const setUp = FULL ? undefined : `npx() { "${root}/node_modules/.bin/$@"; }`;
    const waiting = [...(FULL ? ["backup"] : []), ...NODE_GUIDES];
    /** @type {string[]} */
    const failures = [];
    const work = async () => {
      for (let name = waiting.shift(); name; name = waiting.shift()) {
        const cwd = join(root, name);
        mkdirSync(cwd);
        const page = readPage(tarballs[0], name).replace(/^npm install \.\/remuda-\*\.tgz(.*)/m, link);
        const run = name === "backup" ? backupStory(root, cwd) : follow(page, cwd, { setUp });
        await run.catch((error) => failures.push(`${name}.md: ${error.message}`));
      }
    };
    await Promise.all([work(), work(), work()]);
    assert.ok(failures.length === 0, failures.join("\n"));
  });
}

/** @import { Page } from "playwright-core" */
/** @import { Visit } from "./guide-runner.mjs" */

/**
 * What two readers do on each guide's page.
 * @type {Record<string, { stopAfter?: number, use: (pages: Page[], visit: Visit) => Promise<void> }>}
 */
const PAGE_GUIDES = {
  tutorial: {
    stopAfter: 2,
    async use([alice, bob], { shell, next }) {
      await expect.poll(() => shell.output, { timeout: 60_000 }).toMatch(/bob: \S+\n/);
      const links = shell.output.match(/http:\/\/127\.0\.0\.1:\d+\/#\S+/g);
      await Promise.all([alice.goto(links[0]), bob.goto(links[1])]);
      await alice.getByRole("textbox").pressSequentially("hello");
      await bob.getByText("hello").waitFor();
      await next();
      await bob.getByText("removed").waitFor();
    },
  },
  tiptap: {
    async use([ada, ben], { url }) {
      await Promise.all([ada.goto(`${url}/#Ada`), ben.goto(`${url}/#Ben`)]);
      await ada.locator(".tiptap").pressSequentially("**bold** text");
      await ben.locator("strong", { hasText: "bold" }).waitFor();
      await ben.locator(".collaboration-carets__label", { hasText: "Ada" }).waitFor();
    },
  },
  offline: {
    async use([ada, ben], { shell }) {
      const [url] = /(?<=Open )http[^#]+/.exec(shell.output);
      /** @type {(page: Page, state: string, waiting: number) => Promise<void>} */
      const shows = async (page, state, waiting) => {
        await page.getByText(`ada: Loose cable (${state})`).waitFor();
        await page.getByText(`Photos to upload: ${waiting}`).waitFor();
        await page.waitForFunction(() => document.querySelector("img").naturalWidth === 1280);
      };
      await ada.goto(`${url}#ada`);
      await ada.getByLabel("Finding").waitFor();
      const photo = { name: "cable.png", mimeType: "image/png", buffer: await ada.screenshot() };
      await goOffline(ada);
      // The browser's offline mode does not reach every worker, so the server stops too.
      await shell.type("kill -STOP $!");
      await ada.reload();
      await ada.getByLabel("Finding").fill("Loose cable");
      await ada.getByLabel("Photo").setInputFiles(photo);
      await ada.getByRole("button", { name: "Add" }).click();
      await shows(ada, "unsent", 1);
      await ada.reload();
      await shows(ada, "unsent", 1);
      await shell.type("kill -CONT $!");
      await ada.context().setOffline(false);
      await ben.goto(`${url}#ben`);
      for (const page of [ben, ada]) await shows(page, "confirmed", 0);
    },
  },
  react: {
    async use([ada, ben], { url }) {
      await Promise.all([ada.goto(url), ben.goto(url)]);
      await ada.getByRole("textbox").fill("hello");
      await ben.getByText("1 typing").waitFor();
      await ada.getByRole("textbox").press("Enter");
      await ben.getByText("hello").waitFor();
      await ben.getByText("0 typing").waitFor();
      await ada.getByText("hello (confirmed)").waitFor();
    },
  },
  vue: {
    async use([ada, ben], { url }) {
      await Promise.all([ada.goto(url), ben.goto(url)]);
      await ben.getByText("Messages: 0").waitFor();
      await ada.getByRole("button").click();
      await ben.getByText("Hello (confirmed)").waitFor();
      await ben.getByText("Messages: 1").waitFor();
    },
  },
  "sign-in": {
    async use([page], { shell }) {
      const [url] = /(?<=Open )http\S+/.exec(shell.output);
      /** @type {(name: string) => Promise<void>} */
      const press = (name) => page.getByRole("button", { name }).click();
      /** @type {(user: string) => Promise<void>} */
      const greetAs = async (user) => {
        await page.getByLabel("Name").fill(user);
        await press("Sign in");
        await press("Say hello");
      };
      await page.goto(url);
      await greetAs("ada");
      await page.getByText("ada: Hello (confirmed)").waitFor();
      const [{ name, value }] = await page.context().cookies();
      const ask = () =>
        fetch(`${url}access`, {
          method: "POST",
          headers: { cookie: `${name}=${value}`, "content-type": "application/json" },
          body: accessBody,
        });
      const request = page.waitForRequest(`${url}access`);
      await page.reload();
      const accessBody = (await request).postData();
      assert.equal((await ask()).status, 200);
      const opened = page.waitForEvent("popup");
      await page.evaluate(() => void open("/"));
      const tab = await opened;
      await tab.getByText("ada: Hello (confirmed)").waitFor();
      await page.context().setOffline(true);
      await press("Sign out");
      await page.getByText("You are still signed in.").waitFor();
      await page.context().setOffline(false);
      await Promise.all([page.waitForEvent("load"), press("Sign out")]);
      await tab.getByLabel("Name").waitFor();
      assert.equal(await tab.getByText("Say hello").isVisible(), false);
      const nextRequest = page.waitForRequest(`${url}access`);
      await greetAs("ben");
      assert.notEqual((await nextRequest).postDataJSON().memberKey, JSON.parse(accessBody).memberKey);
      await page.getByText(/ada: Hello \(confirmed\)\s+ben: Hello \(confirmed\)/).waitFor();
      assert.equal((await ask()).status, 401);

      // Ben's session expires, and Cy signs in beside his open tab.
      await page.context().clearCookies();
      await tab.getByLabel("Name").fill("cy");
      await tab.getByRole("button", { name: "Sign in" }).click();
      await tab.getByText("ben: Hello (confirmed)").waitFor();
      await Promise.all([page.waitForEvent("load"), press("Sign out")]);
      await page.getByText("ben: Hello (confirmed)").waitFor();
      await Promise.all([page.waitForEvent("load"), press("Sign out")]);
      await tab.getByLabel("Name").waitFor();
    },
  },
};

/**
 * A guide with a page. It installs its packages from the registry, as written.
 * @type {(name: string, ...tarballs: string[]) => Promise<void>}
 */
export function pageGuide(name, ...tarballs) {
  const { stopAfter, use } = PAGE_GUIDES[name];
  return inEmptyFolder(async (cwd) => {
    for (const tarball of tarballs) cpSync(tarball, join(cwd, basename(tarball)));
    const browser = await chromium.launch(SHELL_OPTIONS);
    try {
      const pages = [await browser.newPage(), await browser.newPage()];
      await follow(readPage(tarballs[0], name), cwd, {
        stopAfter,
        async visit(visit) {
          await use(pages, visit);
          for (const url of [visit.url, pages[0].url()]) await expectNoSecrets(url, cwd);
          // A reader will try `vite dev`, even if the guide only builds.
          await checkViteDev(cwd);
        },
      });
    } finally {
      await browser.close();
    }
  });
}

/**
 * The guide to Next.js. Its output is moved out of the project before it starts, so that it finds no other files.
 * @type {(...tarballs: string[]) => Promise<void>}
 */
export function nextGuide(...tarballs) {
  return inEmptyFolder((root) =>
    withPostgres(async (database) => {
      const [cwd, deployed] = [join(root, "project"), join(root, "deployed")];
      mkdirSync(cwd);
      for (const tarball of tarballs) cpSync(tarball, join(cwd, basename(tarball)));
      await follow(readPage(tarballs[0], "nextjs"), cwd, {
        setUp: `export DATABASE_URL=${database} NEXT_TELEMETRY_DISABLED=1 RUST_LOG=warn`,
        stopAfter: 2,
        async visit({ shell, next }) {
          assert.doesNotMatch(shell.output, /Turbopack build encountered/);
          renameSync(join(cwd, ".next/standalone"), deployed);
          symlinkSync(deployed, join(cwd, ".next/standalone"));
          await next();
          // Next prints more lines until it answers, which would mix with the script's output.
          assert.equal((await fetch(`${/Local: +(http\S+)\n/.exec(shell.output)[1]}/access`)).status, 405);
          await next();
        },
      });
    }),
  );
}

/**
 * The guide to testing. It installs the starter from the registry, and Playwright takes this machine's browser.
 * @type {(...tarballs: string[]) => Promise<void>}
 */
export function testingGuide(...tarballs) {
  return inEmptyFolder(async (cwd) => {
    for (const tarball of tarballs) cpSync(tarball, join(cwd, basename(tarball)));
    const config = { timeout: 240_000, expect: { timeout: 120_000 }, use: { launchOptions: SHELL_OPTIONS } };
    mkdirSync(join(cwd, "remuda-app"));
    writeFileSync(join(cwd, "remuda-app/playwright.config.js"), `export default ${JSON.stringify(config)};`);
    await follow(readPage(tarballs[0], "testing"), cwd, {
      visit: async ({ shell }) => assert.match(shell.output, /\b1 passed/),
    });
  });
}

/** The setting of the page on installing, with the checkout's Vite. @type {(tarball: string) => Promise<void>} */
export function viteSetting(tarball) {
  return inEmptyFolder(async (cwd) => {
    const [, config] = /^## Vite$.*?^```js\n(.*?)^```/ms.exec(readPage(tarball, "install"));
    symlinkSync(MODULES, join(cwd, "node_modules"));
    writeFileSync(join(cwd, "index.html"), "<!doctype html>");
    await checkViteDev(cwd);
    writeFileSync(join(cwd, "vite.config.mjs"), config);
    await checkViteDev(cwd);
  });
}
