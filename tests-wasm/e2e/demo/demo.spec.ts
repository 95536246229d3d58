import { expect, expectWhole, firstDifference, Lanes } from "../support/test.js";
import { test } from "../support/wiki.js";

const url = process.env.REMUDA_DEMO;
if (!url) throw new Error("Run this test with `cargo xtask test demo`.");

// The second stage brings a new service worker. With a debugger attached, Chromium can lose a request during the change.
test.use({ serviceWorkers: "block" });
// The first test ends the demo's first stage.
test.describe.configure({ mode: "serial" });

test("the first pages work before the others, and stay open while the native provider takes over", {
  tag: "@quick",
}, async ({ page, context, visit }) => {
  await page.goto(url);
  const lanes = new Lanes(page);
  await expect(lanes.records.first()).toHaveAttribute("data-assurance", "lane-set");

  const auditor = await context.newPage();
  await auditor.goto(`${url}audit.html`);
  await auditor.locator('[data-file="withheld-record.audit"]').click();
  await expect(auditor.getByTestId("verdict")).toHaveAttribute("data-verdict", "violations");

  const ada = await visit(`${url}wiki.html?name=Ada`);
  await ada.connected();
  await ada.write("Written during the build.");
  await ada.verified();

  const feed = await context.newPage();
  for (const name of ["chat", "bps", "watchtower"]) {
    await feed.goto(`${url}${name}.html`);
    await expect(feed.getByTestId("building")).toContainText("still building");
  }
  // `cargo xtask test demo` reads this line, and lets the demo change providers.
  console.log("The first stage works.");
  await expect(feed.getByTestId("verified")).toHaveText(/[1-9]/);

  await lanes.pass((await lanes.item()) + 10);
  await expect(lanes.part("failure")).toBeHidden();
  await ada.write("Written after the build.");
  const ben = await visit(`${url}wiki.html?name=Ben`);
  await ben.sees("Written during the build.");
  await ben.sees("Written after the build.");
  await ben.verified();
});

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
