/** Each release's PostgreSQL database, backup, Node storage folders, authors, files and redirections open whole. */
import { join } from "node:path";
import {
  type ClusterExpected,
  FILE,
  inDatabase,
  log,
  MESSAGE_ID,
  moved,
  offline,
  signed,
  startDatabase,
  startProvider,
} from "../release/cluster.js";
import { type Deploy, test } from "../release/deployment.js";
import { FIXTURES, readManifest, releasesWith } from "../release/fixture.js";
import { startAccessServer } from "../release/host.js";
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";

const fileText = FILE.text.repeat(FILE.times);
const textOf = (runs: string[][]) => runs.map(([, text]) => text).join("");

for (const release of releasesWith("cluster")) {
  const fixture = join(FIXTURES, release, "cluster");
  const { expected } = readManifest<ClusterExpected>(fixture);

  async function restore(deploy: Deploy) {
    const deployment = await deploy({ pages: PAGES, from: fixture, hasHost: true });
    await startDatabase(deployment, fixture);
    await startAccessServer(deployment);
    return { deployment, page: await deployment.signed(), bot: deployment.bot() };
  }

  async function expectNewcomerToReadAll(page) {
    expect(await page.chat(signed("reader"), "last")).toEqual(expected.chat);
    expect(await page.chat(log("reader"), "last")).toEqual(expected.log);
    expect(await page.runs(signed("reader"), "notes")).toEqual(expected.notes);
    expect((await page.download(signed("reader"), expected.file)) === fileText).toBe(true);
    expect(textOf(await page.runs(moved("reader"), "after"))).toBe("After the recovery.");
  }

  test(`${release}: a provider and its owner continue on PostgreSQL, with browsers and bots`, async ({ deploy }) => {
    const { deployment, page, bot } = await restore(deploy);

    await test.step("the browser and the storage folder open without a provider", async () => {
      expect(await page.chat(offline(signed("alice")), "last")).toEqual(expected.chat);
      expect(await page.runs(offline(signed("alice")), "notes")).toEqual(expected.notes);
      expect((await page.download(offline(signed("alice")), expected.file)) === fileText).toBe(true);
      expect(await bot.chat(offline(signed("bot")), "last")).toEqual(expected.chat);
      expect(await bot.download(offline(signed("bot")), expected.smallFile)).toBe("From the bot.");
    });

    await startProvider(deployment, ...inDatabase(deployment));
    await expectNewcomerToReadAll(page);
    await expect(page.post(signed("mallory"), "refused")).rejects.toThrow("client/access-denied");

    await test.step("the bot sends its stored append, and repeats no message", async () => {
      expect(await bot.post(log("bot"), "again", MESSAGE_ID)).toBe(expected.sequence);
      await bot.post(log("bot"), "new");
      expect(await page.chat(log("alice"), "new")).toEqual([...expected.log, ["bot", "unsent"], ["bot", "new"]]);
      expect(await bot.converse(readManifest(fixture).provider, "second")).toEqual(["first", "second"]);
    });

    await test.step("a browser that missed the recovery follows the redirection", async () => {
      await page.write(moved("carol"), "plan", "", "whenArchived");
      await page.post(moved("carol"), "new");
      expect(textOf(await page.runs(moved("reader"), "plan"))).toBe("Copied. Unsent.");
      expect((await page.chat(moved("reader"), "new")).map(([, text]) => text)).toEqual(["unsent", "new"]);
    });
  });

  test(`${release}: a backup serves every stream, file and topic`, async ({ deploy }) => {
    const { deployment, page, bot } = await restore(deploy);
    await startProvider(deployment, "--data", "backup");
    await expectNewcomerToReadAll(page);
    expect(await bot.converse(readManifest(fixture).provider, "second")).toEqual(["first", "second"]);
  });
}
