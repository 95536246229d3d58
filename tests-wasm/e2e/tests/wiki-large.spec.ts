/** What a wiki of many pages costs. It prints its figures. `REMUDA_PAGES` sets the size, and an import sends 256 pages a minute. */

import { gzipSync } from "node:zlib";
import type { Page } from "@playwright/test";
import { manualTexts } from "../../../pkg/test/blocks.js";
import { FULL } from "../../support/machine.mjs";
import { expect } from "../support/test.js";
import { test } from "../support/wiki-team.js";

const PAGES = Number(process.env.REMUDA_PAGES ?? 400);
const MAX_OPEN_PAGES = 384;
const WAIT = { timeout: 120_000 + 400 * PAGES };

test.describe.configure({ timeout: 3 * WAIT.timeout });
test.skip(!FULL, "runs with --full");

const TEXTS = manualTexts().filter(({ length }) => length < 8_000);
const FILES = Array.from({ length: PAGES }, (_, at) => ({
  name: `${10_000 + at}.md`,
  mimeType: "text/markdown",
  buffer: Buffer.from(`# Page ${10_000 + at}\n\n${TEXTS[at % TEXTS.length]}\n\nThe end of k${at}.`),
}));

async function atRest(page: Page): Promise<void> {
  await expect(page.getByTestId("badge")).toHaveText("Saved", WAIT);
  // Each failed attempt of `expect` would describe the whole tree of pages.
  await page.locator("body[data-open-pages='1'] [data-testid=loading][hidden]").waitFor({ state: "attached", ...WAIT });
}

async function heapMegabytes(page: Page): Promise<number> {
  const session = await page.context().newCDPSession(page);
  await session.send("HeapProfiler.collectGarbage");
  return Math.round((await session.send("Runtime.getHeapUsage")).usedSize / 1e6);
}

/** Samples a tab until the returned function is called. The heap includes garbage. */
async function watchPeaks(page: Page): Promise<() => Promise<{ seconds: number; peakHeap: number; peakOpen: number }>> {
  const session = await page.context().newCDPSession(page);
  const [startMs, peaks] = [Date.now(), { peakHeap: 0, peakOpen: 0 }];
  const sample = async (): Promise<void> => {
    const { usedSize } = await session.send("Runtime.getHeapUsage");
    const open = await page.locator("body").getAttribute("data-open-pages");
    peaks.peakHeap = Math.max(peaks.peakHeap, Math.round(usedSize / 1e6));
    peaks.peakOpen = Math.max(peaks.peakOpen, Number(open));
  };
  // A sample fails while the tab navigates.
  const timer = setInterval(() => Promise.allSettled([sample()]), 500).unref();
  return async () => {
    clearInterval(timer);
    await sample();
    expect.soft(peaks.peakOpen).toBeLessThanOrEqual(MAX_OPEN_PAGES);
    return { seconds: Math.round((Date.now() - startMs) / 1_000), ...peaks };
  };
}

async function openHit(page: Page, words: string): Promise<void> {
  await page.getByTestId("find").click();
  await page.getByTestId("finder-input").fill(words);
  await expect(page.getByTestId("found").locator("mark").first()).toHaveText(words, WAIT);
  await page.keyboard.press("Enter");
  await expect(page.locator("mark.hit")).toHaveText(words);
  await expect(page.locator("mark.hit")).toBeInViewport();
}

test("an import outlasts a reload, and a reload opens only the shown page and those that changed", async ({
  team,
  browser,
}) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.part("more").click();
  const [chooser] = await Promise.all([ada.page.waitForEvent("filechooser"), ada.part("import").click()]);
  await chooser.setFiles(FILES);
  const importing = await watchPeaks(ada.page);
  await expect(ada.part("note")).toContainText("Imported", WAIT);
  console.info("Import:", await importing(), { heap: await heapMegabytes(ada.page) });
  const sending = await watchPeaks(ada.page);
  await ada.page.reload();
  await openHit(ada.page, `k${PAGES - 1}`);
  await expect(ada.part("badge")).toHaveText("Saved", WAIT);
  // Saved must cover the closed pages too, so the importer sends nothing while the new member loads.
  console.info("Sending after a reload:", await sending(), { heap: await heapMegabytes(ada.page) });
  const [invite, home] = [await ada.invite(), ada.page.url()];
  await ada.page.goto("about:blank");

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
  await page.goto(invite);
  const loading = await watchPeaks(page);
  await page.getByTestId("my-name").fill("Ben");
  await page.keyboard.press("Enter");
  await page.locator(`body[data-searchable='${PAGES}']`).waitFor(WAIT);
  await atRest(page);
  const gzipped = FILES.reduce((sum, { buffer }) => sum + gzipSync(buffer).length, 0);
  console.info("First load:", await loading(), {
    PAGES,
    gzipped,
    ...bytes,
    opened: opened.size,
    heap: await heapMegabytes(page),
  });
  expect.soft(bytes.received).toBeLessThanOrEqual(4 * gzipped);
  expect.soft(bytes.sent, "the importer has published the snapshots").toBeLessThan(gzipped / 2);

  const address = page.url();
  await page.goto("about:blank");
  await ada.page.goto(home);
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
  const reloading = await watchPeaks(page);
  await page.goto(address);
  await expect.poll(() => opened.size, WAIT).toBeGreaterThanOrEqual(3);
  await atRest(page);
  console.info("Reload:", await reloading(), { ...bytes, opened: opened.size, heap: await heapMegabytes(page) });
  expect.soft(opened.size, "the tree, the shown page and the changed one").toBe(3);
  await openHit(page, "zeppelin");
  await write("Page 10009", "marzipan");
  await openHit(page, "marzipan");
  await context.setOffline(true);
  await openHit(page, "k42");
  await page.getByTestId("more").click();
  const exporting = await watchPeaks(page);
  await page.getByTestId("export-all").click();
  await expect(page.getByTestId("note")).toContainText(`Exported ${PAGES.toLocaleString("en")} pages.`, WAIT);
  console.info("Export:", await exporting());
  expect(errors).toEqual([]);
  await context.close();
});
