/** On the first page, a visitor makes the provider lie and takes the evidence to the auditor. */
import { basename, join } from "node:path";
import type { Page } from "@playwright/test";
import { expectUsable } from "../support/demo-pages.js";
import { expect, expectWhole, Lanes, SCREENS, test } from "../support/test.js";

const LIES = [
  ["Sign a broken history", "A checkpoint does not follow the one before it", "The provider signed a broken history"],
  ["Withhold a record", "some were withheld", "violation found"],
  ["Sign with another key", "A signature was not made by the key", "violation found"],
] as const;

test("each lie is caught in plain words, and the auditor finds it in the evidence", async ({
  page,
  context,
  provide,
}) => {
  const provider = await provide({ writer: 20 });
  const lanes = await Lanes.open(page, provider);
  for (const [label, words, verdict] of LIES) {
    await lanes.pass(await lanes.item());
    await lanes.part("lie-kind").selectOption({ label });
    await page.getByRole("button", { name: "Make the provider lie" }).press("Enter");
    await expect(lanes.part("failure")).toContainText(words);
    await expect(lanes.part("failure")).toBeFocused();
    await expect(lanes.part("connection")).toHaveText("stopped");

    const [auditor] = await Promise.all([context.waitForEvent("page"), lanes.part("open-evidence").press("Enter")]);
    await expect(auditor.getByTestId("verdict")).toHaveAttribute("data-result", "violations");
    await expect(auditor.getByTestId("verdict-title")).toContainText(verdict);

    const [download] = await Promise.all([page.waitForEvent("download"), lanes.part("save-evidence").press("Enter")]);
    await auditor.getByTestId("again").click();
    await auditor.getByTestId("file").setInputFiles(await download.path());
    await expect(auditor.getByTestId("verdict")).toContainText(basename(await download.path()));
    await expect(auditor.getByTestId("verdict-title")).toContainText(verdict);
    await auditor.close();

    await lanes.part("end-lie").press("Enter");
    await expect(lanes.part("failure")).toBeHidden();
    await expect(lanes.part("connection")).toHaveAttribute("data-tone", "good");
  }
  await lanes.pass(await lanes.item());
  expectWhole((await lanes.export()).items);
});

test("a picture of a caught lie, which outlives a reload and can then be ended", async ({ page, provide }) => {
  await page.setViewportSize({ width: 360, height: 640 });
  const lanes = await Lanes.open(page, await provide({ writer: 20 }));
  await lanes.pass(80);
  await lanes.part("lie-toggle").click();
  await expect(lanes.part("failure").getByRole("heading")).toBeInViewport();
  await expect(lanes.part("end-lie")).toBeVisible();
  await page.setViewportSize({ width: 1120, height: 700 });
  await page.getByRole("heading", { level: 1 }).click();
  await page.screenshot({ path: join(SCREENS, "caught-lie.png") });
  await expectUsable(page, "lie");

  await page.reload();
  await expect(lanes.part("end-lie")).toBeVisible();
  const held = Number((await lanes.position()).item);
  await page.getByRole("button", { name: "End the lie", exact: true }).click();
  await lanes.pass(held);
  await expect(lanes.part("failure")).toBeHidden();
});

test("tabs and browsers agree on whether the provider lies", async ({ page, context, browser, provide }) => {
  const provider = await provide({ writer: 20 });
  const first = await Lanes.open(page, provider);
  await first.pass(3);
  const second = await Lanes.open(await context.newPage(), provider);
  const elsewhere = await Lanes.open(await browser.newPage(), provider);
  const all = [first, second, elsewhere];
  for (const [starter, ender] of [
    [first, first],
    [second, elsewhere],
    [elsewhere, second],
  ] as const) {
    for (const tab of all) await tab.pass(await tab.item());
    await starter.part("lie-toggle").click();
    for (const tab of all) {
      await expect(tab.part("lie-toggle")).toHaveText("End the lie");
      await expect(tab.part("connection")).toHaveText("stopped");
      await expect(tab.part("open-evidence")).toBeVisible();
    }
    await ender.part("end-lie").click();
    for (const tab of all) {
      await expect(tab.part("lie-toggle")).toHaveText("Make the provider lie");
      await expect(tab.part("failure")).toBeHidden();
      await expect(tab.part("connection")).toHaveAttribute("data-tone", "good");
    }
  }
  await elsewhere.page.close();
});

test("the evidence of each lie outlives the lie and a reload", async ({ page, context, provide }) => {
  const lanes = await Lanes.open(page, await provide({ writer: 20 }));
  for (const [label, words] of [LIES[0], LIES[2]]) {
    await lanes.pass(await lanes.item());
    await lanes.part("lie-kind").selectOption({ label });
    await lanes.part("lie-toggle").click();
    await expect(lanes.part("failure")).toContainText(words);
    if (label === LIES[0][0]) {
      await expect(lanes.part("kept-choice").locator("option")).toHaveCount(1);
      await page.reload();
      await expect(lanes.part("failure")).toContainText(words);
    }
    await lanes.part("end-lie").click();
    await expect(lanes.part("failure")).toBeHidden();
  }
  await page.reload();
  await expect(lanes.part("kept")).toContainText(LIES[2][1]);
  await expect(lanes.part("kept-choice").locator("option")).toHaveCount(2);
  await expect(lanes.part("append-send")).toBeEnabled();
  await expectUsable(page, "kept-evidence");
  await lanes.part("kept-choice").selectOption({ index: 1 });
  await expect(lanes.part("kept")).toContainText(LIES[0][1]);
  const [auditor] = await Promise.all([context.waitForEvent("page"), lanes.part("open-evidence").click()]);
  await expect(auditor.getByTestId("verdict-title")).toHaveText(LIES[0][2]);
});

test("each sample has the same verdict after the evidence of a lie", async ({ page, context, provide }) => {
  const provider = await provide({ writer: 20 });
  const verdictsOf = async (auditor: Page): Promise<string[]> => {
    const samples = auditor.locator("button.sample");
    await expect(samples.first()).toBeVisible();
    const verdicts: string[] = [];
    for (const sample of await samples.all()) {
      await sample.click();
      await expect(auditor.getByTestId("result")).toHaveAttribute("data-state", "drawn");
      verdicts.push(await auditor.locator(".verdict-words").innerText());
      await auditor.getByTestId("again").click();
    }
    return verdicts;
  };
  const lanes = await Lanes.open(page, provider);
  await lanes.pass(3);
  await lanes.part("lie-toggle").click();
  const [auditor] = await Promise.all([context.waitForEvent("page"), lanes.part("open-evidence").click()]);
  await expect(auditor.getByTestId("result")).toHaveAttribute("data-state", "drawn");
  await auditor.getByTestId("again").click();
  const verdicts = await verdictsOf(auditor);
  expect(verdicts.filter((text) => /does not match your trust root|unconfirmed key/.test(text))).toEqual([]);
  await page.goto(`${provider.url}/audit.html`);
  expect(verdicts).toEqual(await verdictsOf(page));
});

test("only the page's own provider, without other streams that could lie, is offered for a lie", async ({
  page,
  provide,
}) => {
  const [controlled, other] = [await provide({ control: true }), await provide({ control: true })];
  const expectNoControl = async (lanes: Lanes): Promise<void> => {
    await lanes.pass(10);
    await lanes.pass((await lanes.item()) + 10);
    await expect(lanes.part("lie")).toBeHidden();
  };
  await expectNoControl(await Lanes.open(page, controlled, { node: other.url }));

  // An application creates its stream while the page is open.
  const lanes = await Lanes.open(page, controlled);
  await expect(lanes.part("lie")).toBeVisible();
  await page.route("**/demo/info", async (route) => {
    const info = await (await route.fetch()).json();
    await route.fulfill({ json: { ...info, streams: [{ streamId: "ab".repeat(32), hasEnded: false }] } });
  });
  await lanes.part("lie-toggle").click();
  await expectNoControl(lanes);
  expect(await (await fetch(`${controlled.url}/demo/info`)).json()).toMatchObject({ lies: [] });
});

test("the provider limits a visitor to three lies, from its own page, and opens no other control", async ({
  provide,
}) => {
  const [demo, quiet] = [await provide({ writer: 20 }), await provide({ writer: 0 })];
  const ask = async (url: string, route: string, body: object, origin = url): Promise<number> => {
    const headers = { "content-type": "application/json", origin };
    return (await fetch(url + route, { method: "POST", headers, body: JSON.stringify(body) })).status;
  };
  const lie = { lie: "wrong-key" };
  expect(await ask(demo.url, "/demo/lie", lie, quiet.url)).toBe(403);
  expect(await ask(demo.url, "/demo/lie", { lie: "erase-without-order" })).toBe(400);
  expect(await ask(demo.url, "/demo/control/lies", { lies: ["wrong-key"] })).toBeGreaterThanOrEqual(404);
  expect(await ask(quiet.url, "/demo/lie", lie)).toBeGreaterThanOrEqual(404);
  expect(await (await fetch(`${demo.url}/demo/info`)).json()).toMatchObject({ lies: [] });
  expect(await ask(demo.url, "/demo/lie", lie)).toBe(204);
  expect(await (await fetch(`${demo.url}/demo/info`)).json()).toMatchObject({ lies: ["wrong-key"] });
});
