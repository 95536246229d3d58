import type { BrowserContext, Page } from "@playwright/test";
import { FULL } from "../../support/machine.mjs";
import { startHosted } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";

async function tab(context: BrowserContext, url: string, state: number): Promise<Page> {
  await context.addCookies([{ name: "user", value: "alice", url }]);
  const page = await context.newPage();
  await page.goto(`${url}/app.html`);
  await page.evaluate(async (state) => {
    window.client = await app.remuda.connect("/access");
    window.room = app.presence(client, { lane: "chat", state });
  }, state);
  return page;
}

test("files and presence work with the provider in memory", async ({ context, programs }) => {
  test.skip(!FULL, "runs with --full");
  const page = await context.newPage();
  await page.goto(`${(await startHosted(programs)).url}/app.html`);
  const outcome = await page.evaluate(async () => {
    const provider = await (await app.testing()).memoryProvider();
    const [{ id: lane }] = provider.lanes;
    const [alice, bob] = [
      await app.remuda.connect(provider.options),
      await app.remuda.connect(await provider.member()),
    ];
    app.presence(alice, { lane, state: await app.files.putFile(alice, "hello", { lane }) });
    const room = app.presence(bob, { lane });
    await app.until(() => room.peers.length > 0);
    return (await app.files.getFileBlob(bob, room.peers[0].state, { cache: false })).text();
  });
  expect(outcome).toBe("hello");
});

test("eight tabs leave connections for a file", async ({ context, programs }) => {
  test.skip(!FULL, "runs with --full");
  const [team, pages] = [await startHosted(programs), [] as Page[]];
  for (let index = 0; index < 8; index++) pages.push(await tab(context, team.url, index));
  for (const page of pages) await expect.poll(() => page.evaluate(() => room.peers.length)).toBe(7);
  const upload = () =>
    app.outcome(app.files.putFile(client, "x", { lane: "chat", signal: AbortSignal.timeout(10_000) }));
  expect(await pages[7].evaluate(upload)).toBe("ok");
});
