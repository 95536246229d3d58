/** A second user's page appends as soon as it has connected, during an outage and with a profile on disk. */
import { join } from "node:path";
import type { Page } from "@playwright/test";
import { follow, put, startHosted } from "../support/hosted.js";
import { test as base, expect } from "../support/programs.js";

const test = base.extend<{ device: { team; tab(cookie?: string): Promise<Page> } }>({
  device: async ({ programs, playwright, browserName, launchOptions }, use) => {
    const team = await startHosted(programs, { encrypted: true, authors: true });
    const context = await playwright[browserName].launchPersistentContext(
      join(programs.folder, "profile"),
      launchOptions,
    );
    const tab = async (cookie?: string) => {
      if (cookie) await context.addCookies([{ name: "user", value: cookie, url: team.url }]);
      const page = await context.newPage();
      await page.goto(`${team.url}/team.html`);
      return page;
    };
    await use({ team, tab });
    await context.close();
  },
});

/** Starts to connect, and opens a document. */
const open = (page: Page, options = {}) =>
  page.evaluate((options) => {
    window.connecting = team.connect("/access", options);
    window.provider = new team.RemudaProvider(connecting, "page", new team.Y.Doc());
  }, options);
const type = (page: Page, words: string, until = "whenDurable") =>
  page.evaluate(
    async ([words, until]) => {
      await provider.whenLoaded;
      provider.doc.getText().insert(provider.doc.getText().length, words);
      await provider[until]();
    },
    [words, until],
  );
const halted = (page: Page) => page.evaluate(() => provider.remuda?.status.halted?.code);

for (const [user, expected] of [
  ["bob", ["last"]],
  ["alice", ["unconfirmed", "last"]],
] as const) {
  test(`after an outage, Alice's open tab asks who is signed in before it sends appends by ${user}`, async ({
    device: { team, tab },
  }) => {
    const alice = await tab("alice");
    await open(alice);
    await type(alice, "Alice.");
    team.portal = 503;
    await team.host.end();
    const unconfirmed = await tab(user);
    await unconfirmed.evaluate(async () => {
      await (await team.connect("/access")).append({ lane: "chat", payload: "unconfirmed" });
    });
    await unconfirmed.close();
    await team.host.start();
    team.portal = 0;
    if (user === "bob") await expect.poll(() => halted(alice)).toBe("client/user-changed");
    else await expect.poll(() => alice.evaluate(() => provider.remuda.status.connection)).toBe("open");

    const carol = await team.join("carol");
    const { texts } = follow(carol, "chat", { from: "start" });
    await expect.poll(() => texts).toEqual(expected.slice(0, -1));
    await put(carol, "last");
    await expect.poll(() => texts).toEqual(expected);
  });
}
