import { expect, expectWhole, firstDifference, Lanes, test } from "../support/test.js";

const url = process.env.REMUDA_DEMO;
if (!url) throw new Error("Run this test with `cargo xtask test demo`.");

test("the demo's page verifies live records and stores them", { tag: "@quick" }, async ({ page, context }) => {
  await page.goto(url);
  const lanes = new Lanes(page);
  await expect(lanes.part("connection")).toHaveAttribute("data-state", "open");
  await expect(lanes.records.first()).toHaveAttribute("data-assurance", "lane-set");
  await lanes.pass((await lanes.item()) + 10);
  const { items } = await lanes.export();
  expect(items.length).toBeGreaterThan(10);
  expectWhole(items);
  await expect(lanes.part("failure")).toBeHidden();

  // Long-poll cannot work without POST, so the page can show only what it has stored.
  await context.route("**", (route) => (route.request().method() === "GET" ? route.continue() : route.abort()));
  await page.goto(`${url}?transport=long-poll`);
  await expect(lanes.part("connection")).toHaveAttribute("data-state", "offline");
  await lanes.pass(items.length - 1);
  expect(firstDifference((await lanes.export()).items, items)).toBeNull();
});
