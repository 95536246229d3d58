/** A first visit to a team wiki: what it downloads, and in which order. `yjs-many.test.ts` of the world counts the pages' bytes. */
import type { Response } from "@playwright/test";
import { FULL } from "../../support/machine.mjs";
import { look } from "../support/look.js";
import { expect } from "../support/test.js";
import { markTextShown } from "../support/text-shown.js";
import { test } from "../support/wiki-team.js";

test.skip(!FULL, "runs with --full");

test("the open page shows first and the others follow with progress, after at most 1.5 MB of files", async ({
  team,
  browser,
}) => {
  const ada = await team.join("Ada", team.ownerLink);
  const file = (n: number) => ({ name: `Page ${n}.md`, mimeType: "text/markdown", buffer: Buffer.from(`Text ${n}.`) });
  await ada.part("more").click();
  const [chooser] = await Promise.all([ada.page.waitForEvent("filechooser"), ada.part("import").click()]);
  await chooser.setFiles(Array.from({ length: 12 }, (_, n) => file(10 + n)));
  await expect(ada.part("note")).toContainText("Imported 12 pages");
  await ada.verified();
  const items = await ada.part("tree").getByRole("treeitem").all();
  const otherLanes = await Promise.all(items.slice(1).map((item) => item.getAttribute("data-lane")));

  const context = await browser.newContext();
  const responses: Response[] = [];
  context.on("response", (response) => {
    if (response.url().startsWith(team.url)) responses.push(response);
  });
  let release: () => void;
  const released = new Promise<void>((resolve) => (release = resolve));
  await context.route(/\/open$/, async (route) => {
    const body = route.request().postDataBuffer();
    if (otherLanes.some((lane) => body.includes(lane))) await released;
    await route.continue();
  });
  const page = await context.newPage();
  await markTextShown(page, "Text 10.");
  await page.goto(await ada.invite());
  await page.getByTestId("my-name").fill("Ben");
  await page.keyboard.press("Enter");
  await expect(page.getByTestId("editor")).toContainText("Text 10.");
  const shownAt = await page.evaluate(
    () => performance.timeOrigin + performance.getEntriesByName("text-shown")[0].startTime,
  );
  await expect(page.getByTestId("loading")).toHaveText(/^\s*Loading pages: 1 of 12\s*$/);
  await page.getByTestId("open-side").dispatchEvent("click");
  await look(page, "loading");
  release();
  await expect(page.getByTestId("loading")).toBeHidden();
  await page.getByTestId("find").click();
  // A page is indexed shortly after it arrives.
  await expect(async () => {
    await page.getByTestId("finder-input").fill("Text 21");
    await expect(page.getByTestId("found")).toContainText("Text 21.", { timeout: 1_000 });
  }).toPass();
  await context.close();

  // The service worker downloads the files for offline use as soon as the page has shown.
  const early = responses.filter((response) => response.request().timing().startTime <= shownAt);
  const sizes = [...new Map(early.map((it) => [it.url(), Number(it.headers()["content-length"] ?? 0)]))];
  const [, wasm] = sizes.find(([url]) => url.includes("remuda_client_bg"));
  const total = sizes.reduce((sum, [, bytes]) => sum + bytes, 0);
  console.info(`Before the first page: ${total} bytes, of which ${wasm} are the client's module`);
  expect(wasm).toBeLessThanOrEqual(510_000);
  expect(total).toBeLessThanOrEqual(1_500_000);
});
