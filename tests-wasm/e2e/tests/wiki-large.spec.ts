/** What a wiki of many pages costs. It prints its figures. `REMUDA_PAGES` sets the size, and an import sends 256 pages a minute. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import type { Page } from "@playwright/test";
import { FULL } from "../../support/machine.mjs";
import { ROOT } from "../support/root.js";
import { expect } from "../support/test.js";
import { test } from "../support/wiki-team.js";

const PAGES = Number(process.env.REMUDA_PAGES ?? 100);
const WAIT = { timeout: 120_000 + 400 * PAGES };

test.describe.configure({ timeout: 3 * WAIT.timeout });
test.skip(!FULL, "runs with --full");

const DOCS = join(ROOT, "pkg/docs");
const TEXTS = readdirSync(DOCS)
  .filter((name) => name.endsWith(".md"))
  .map((name) => readFileSync(join(DOCS, name), "utf8"))
  .filter(({ length }) => length < 8_000);
const FILES = Array.from({ length: PAGES }, (_, at) => ({
  name: `${10_000 + at}.md`,
  mimeType: "text/markdown",
  buffer: Buffer.from(`# Page ${10_000 + at}\n\n${TEXTS[at % TEXTS.length]}\n\nThe end of k${at}.`),
}));

async function atRest(page: Page): Promise<void> {
  await expect(page.getByTestId("badge")).toHaveText("Saved", WAIT);
  await expect(page.locator("body[data-open-pages='1']:has([data-testid=loading][hidden])")).toBeAttached(WAIT);
}

async function heapMegabytes(page: Page): Promise<number> {
  const session = await page.context().newCDPSession(page);
  await session.send("HeapProfiler.collectGarbage");
  return Math.round((await session.send("Runtime.getHeapUsage")).usedSize / 1e6);
}

async function openHit(page: Page, words: string): Promise<void> {
  await page.getByTestId("find").click();
  await page.getByTestId("finder-input").fill(words);
  await expect(page.getByTestId("found").locator("mark").first()).toHaveText(words, WAIT);
  await page.keyboard.press("Enter");
  await expect(page.locator("mark.hit")).toHaveText(words);
  await expect(page.locator("mark.hit")).toBeInViewport();
}

test("a reload opens only the shown page and those that changed", async ({ team, browser }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.part("more").click();
  const [chooser] = await Promise.all([ada.page.waitForEvent("filechooser"), ada.part("import").click()]);
  await chooser.setFiles(FILES);
  await expect(ada.part("note")).toContainText("Imported", WAIT);
  await atRest(ada.page);

  const context = await browser.newContext();
  const [bytes, opened, errors] = [{ sent: 0, received: 0 }, new Set<string>(), [] as Error[]];
  context.on("response", (response) => {
    if (response.url().startsWith(team.url)) return;
    const body = response.request().postDataBuffer()?.toString("latin1") ?? "";
    bytes.sent += body.length;
    bytes.received += Number(response.headers()["content-length"] ?? 0);
    for (const [, lane] of body.matchAll(/"(?:lane|nonce)":"(\w+)"/g)) opened.add(lane);
  });
  const page = await context.newPage();
  page.on("pageerror", (error) => errors.push(error));
  page.on("websocket", (socket) => {
    socket.on("framesent", ({ payload }) => (bytes.sent += payload.length));
    socket.on("framereceived", ({ payload }) => (bytes.received += payload.length));
  });
  await page.goto(await ada.invite());
  await page.getByTestId("my-name").fill("Ben");
  await page.keyboard.press("Enter");
  await expect(page.locator("body")).toHaveAttribute("data-searchable", String(PAGES), WAIT);
  await atRest(page);
  const gzipped = FILES.reduce((sum, { buffer }) => sum + gzipSync(buffer).length, 0);
  console.info("First load:", { PAGES, gzipped, ...bytes, opened: opened.size, heap: await heapMegabytes(page) });
  expect.soft(bytes.received).toBeLessThanOrEqual(4 * gzipped);

  const address = page.url();
  await page.goto("about:blank");
  const write = async (title: string, word: string): Promise<void> => {
    await ada.part("tree").getByText(title).click();
    await expect(ada.part("title")).toHaveValue(title);
    await ada.editor.getByText(/^The end of k/).click();
    await ada.page.keyboard.insertText(` ${word} `);
    await ada.verified();
  };
  await write("Page 10007", "zeppelin");
  Object.assign(bytes, { sent: 0, received: 0 });
  opened.clear();
  await page.goto(address);
  await expect.poll(() => opened.size, WAIT).toBeGreaterThanOrEqual(3);
  await atRest(page);
  console.info("Reload:", { ...bytes, opened: opened.size, heap: await heapMegabytes(page) });
  expect.soft(opened.size, "the tree, the shown page and the changed one").toBe(3);
  await openHit(page, "zeppelin");
  await write("Page 10009", "marzipan");
  await openHit(page, "marzipan");
  await context.setOffline(true);
  await openHit(page, "k42");
  expect(errors).toEqual([]);
  await context.close();
});
