/** The pages of lanes, feeds and broadcasts: when they have stopped, at phone width, by keyboard and after a reload. */
import type { Locator, Page } from "@playwright/test";
import { expectUsable } from "../support/demo-pages.js";
import { expect, Lanes, test } from "../support/test.js";

const LONG = `The herd moves to the northern pasture at noon. Bring water, and read ${"x".repeat(70)} first.`;

async function type(page: Page, field: string, text: string): Promise<void> {
  await expect(page.locator("button[type=submit]:visible")).toBeEnabled();
  await page.getByTestId(field).fill(text);
  await page.keyboard.press("Enter");
}

async function expectUncut(page: Page, row: Locator): Promise<void> {
  await page.setViewportSize({ width: 360, height: 800 });
  const text = row.locator(".text");
  await expect(text).toContainText(LONG);
  const { hidden, width } = await text.evaluate((it) => ({
    hidden: it.scrollWidth - it.clientWidth + it.scrollHeight - it.clientHeight,
    width: it.clientWidth,
  }));
  expect(hidden).toBe(0);
  expect(width).toBeGreaterThan(200);
}

test("the first page says that it has stopped, also after Dismiss, and can continue", async ({
  page,
  context,
  provide,
}) => {
  const provider = await provide({ control: true, writer: 10 });
  // With pages from elsewhere, the page cannot end the lie itself.
  const pages = await provide({ writer: 0 });
  const lanes = await Lanes.open(page, pages, { node: provider.url });
  await lanes.pass(3);
  const second = await Lanes.open(await context.newPage(), pages, { node: provider.url });
  await second.pass(3);
  await provider.control("lies", { lies: ["wrong-key"], after: 0 });
  for (const tab of [second, lanes]) {
    // A tab that stops after Dismiss shows the cause again.
    await expect(tab.part("connection")).toHaveText("stopped");
    await tab.part("dismiss").press("Enter");
    await expect(tab.part("failure")).toBeHidden();
    await expect(tab.part("connection")).toHaveText("stopped");
    await expect(tab.part("connection")).toHaveAttribute("data-tone", "bad");
    await expect(tab.part("notice")).toContainText("receives no new records");
    await expect(tab.part("show-why")).toBeFocused();
  }
  await second.page.close();
  await expectUsable(page, "lanes-stopped");

  await provider.control("lies", { lies: [] });
  await lanes.part("show-why").press("Enter");
  await expect(lanes.part("failure")).toHaveAttribute("data-code", "verify/signature");
  const held = await lanes.item();
  await lanes.part("again").press("Enter");
  await lanes.pass(held);
  await expect(lanes.part("connection")).toHaveAttribute("data-tone", "good");
  await expect(lanes.part("notice")).toBeHidden();
  await expect(lanes.part("failure")).toBeHidden();
});

test("the first page of a closed stream does not look live", async ({ page, provide }) => {
  const provider = await provide({ control: true, writer: 10 });
  const lanes = await Lanes.open(page, provider);
  await lanes.pass(3);
  await provider.control("chain", { operation: "close" });
  await lanes.part("dismiss").click();
  await expect(lanes.part("connection")).toHaveText("stopped");
  await expect(lanes.part("notice")).toContainText("receives no new records");
});

test("a failed publish keeps its text, and says so until the next attempt", async ({ page, provide }) => {
  const provider = await provide({ writer: 0, more: ["--feed-backlog", "3"] });
  await page.goto(`${provider.url}/watchtower.html`);
  await expect(page.getByTestId("item")).toHaveCount(3);
  await page.route("**/demo/watchtower/publish", (route) => route.abort());
  await type(page, "publish-text", "Do not lose this");
  const problem = page.getByTestId("publish-problem");
  await expect(problem).toContainText("Publishing failed");
  await expect(page.getByTestId("publish-text")).toHaveValue("Do not lose this");
  const calls = page.getByTestId("requests");
  await expect(calls, "the page has drawn again").not.toHaveText((await calls.textContent()) ?? "");
  await expect(problem).toBeVisible();
  await expectUsable(page, "watchtower-failed");

  await page.unrouteAll();
  await page.getByTestId("publish-text").press("Enter");
  await expect(page.getByTestId("item").first()).toContainText("Do not lose this");
  await expect(page.getByTestId("publish-text")).toHaveValue("");
  await expect(problem).toBeHidden();
});

test("a broadcast whose publisher has stopped says so, and keeps the text", async ({ page, provide }) => {
  const provider = await provide({ writer: 0, more: ["--bps-lie", "other-topics"] });
  await page.goto(`${provider.url}/bps.html`);
  await expect(page.getByTestId("failure")).toBeVisible();
  await expect(page.getByTestId("state")).toHaveText("stopped");
  await type(page, "publish-text", "Do not lose this");
  await expect(page.getByTestId("publish-problem")).toContainText("Publishing failed");
  await expect(page.getByTestId("publish-text")).toHaveValue("Do not lose this");
  await expectUsable(page, "bps-stopped");
});

test("the first page shows a long record whole on a phone, and keeps its count", async ({ page, provide }) => {
  const lanes = await Lanes.open(page, await provide({ writer: 0 }));
  await type(page, "append-text", LONG);
  await expectUncut(page, lanes.records);
  await expectUncut(page, lanes.part("own-record"));
  await expectUsable(page, "lanes");
  await page.reload();
  await expect(lanes.part("verified-records")).toHaveText("1");
});

for (const name of ["watchtower", "bps"]) {
  test(`${name}.html shows a long message whole on a phone, and keeps its count`, async ({ page, provide }) => {
    const provider = await provide({ writer: 0 });
    await page.goto(`${provider.url}/${name}.html`);
    await expect(page.getByTestId("state")).toHaveAttribute("data-tone", "good");
    const newest = page.getByTestId("item").first();
    for (const text of ["Good morning", LONG]) {
      await type(page, "publish-text", text);
      await expect(newest).toContainText(text);
    }
    await expectUncut(page, newest);
    await expectUsable(page, name);
    await page.reload();
    await expect(page.getByTestId("verified")).toHaveText("2");
    await type(page, "publish-text", "One more");
    await expect(page.getByTestId("verified")).toHaveText("3");
  });
}

test("a feed's count includes filtered messages and no lost ones, also after a reload", async ({ page, provide }) => {
  const provider = await provide({ writer: 0, more: ["--feed-backlog", "12", "--feed-capacity", "5"] });
  await page.goto(`${provider.url}/watchtower.html?kind=note`);
  await page.getByTestId("resume").click();
  await expect(page.getByTestId("verified")).toHaveText("5");
  await page.reload();
  await expect(page.getByTestId("verified")).toHaveText("5");
});

test("every page links back to the first", async ({ page, provide }) => {
  const provider = await provide({ writer: 0 });
  for (const path of [
    "chat.html?name=Ada",
    "watchtower.html",
    "watchtower.html?stream=demo-paid",
    "bps.html",
    "audit.html",
  ]) {
    await page.goto(`${provider.url}/${path}`);
    await page.getByRole("link", { name: /All demos|Start page/ }).press("Enter");
    await expect(page).toHaveURL(`${provider.url}/`);
    await expect(page.getByTestId("connection")).toHaveAttribute("data-state", "open");
  }
});
