/** A page recovers without a reload from a deploy that removes its files, and from a dialog. */
import type { BrowserContext, Page } from "@playwright/test";
import { FULL } from "../../support/machine.mjs";
import { freezeAndResume, removeFiles } from "../support/device-faults.js";
import { startHosted } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";

const KIND = { class: "standard", encrypted: true };

async function tab(context: BrowserContext, url: string): Promise<Page> {
  const page = await context.newPage();
  await page.goto(`${url}/app.html`);
  await page.evaluate(async () => {
    window.client = await app.remuda.connect("/access", { token: "alice" });
  });
  return page;
}

const write = (page: Page, payload: string): Promise<string> =>
  page.evaluate((payload) => app.outcome(client.append({ lane: "chat", payload }).then((it) => it.durable)), payload);

test("a page resumes, connects and signs out after a deploy has removed its files", async ({ context, programs }) => {
  const page = await tab(context, (await startHosted(programs, KIND)).url);
  await write(page, "before");
  await removeFiles(page);
  await freezeAndResume(page);
  expect(await write(page, "after")).toBe("ok");
  expect(await page.evaluate(() => app.outcome(app.remuda.connect("/access", { token: "alice" })))).toBe("ok");
  expect(await page.evaluate(() => app.outcome(app.remuda.signOut()))).toBe("ok");
});

test("a start that lacked its files works once they are back", async ({ page, programs }) => {
  test.skip(!FULL, "starts four times");
  await page.goto(`${(await startHosted(programs, KIND)).url}/app.html`);
  const start = (): Promise<string> =>
    page.evaluate(() => app.outcome(app.remuda.connect("/access", { token: "alice" })));
  for (const [files, code] of [
    [/\.wasm$/, "client/wasm-missing"],
    [/worker.*\.js$/, "client/no-worker"],
  ]) {
    await page.reload();
    await page.route(files, (route) => route.fulfill({ status: 404 }));
    expect(await start()).toBe(code);
    await page.unroute(files);
    expect(await start()).toBe("ok");
  }
});
