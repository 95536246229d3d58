/** Feeds and encrypted groups recover from a lost database and from a deploy, as streams do. */
import { FULL } from "../../support/machine.mjs";
import { test as withSite } from "../support/app.js";
import { freezeAndResume, loseStorage, removeFiles } from "../support/device-faults.js";
import { BrowserMember } from "../support/mls.js";
import { expect, test } from "../support/topic-test.js";

// The provider serves these pages with `worker-src 'self'`, which forbids the retained script.
withSite.use({ bypassCSP: true });

withSite("a feed continues after a lost database and after a deploy", async ({ site }) => {
  await site.stream("--feed-backlog", "2", "--feed-rate", "5");
  const page = await site.tab();
  await page.evaluate(async () => {
    const stream = (await app.demo(0, "watchtower")).streamId;
    const feed = await app.watchtower.openFeed({ endpoint: "/s0", allowLoopback: true, stream });
    window.items = [];
    window.ended = app.outcome(
      (async () => {
        for await (const { item } of feed.items()) items.push(Number(item));
      })(),
    );
  });
  const continues = async (): Promise<void> => {
    const count = await page.evaluate(() => items.length);
    await expect.poll(() => page.evaluate(() => items.length)).toBeGreaterThan(count + 1);
  };
  await continues();
  await removeFiles(page);
  for (const fault of ["throws", "aborts"] as const) {
    await loseStorage(page, fault);
    await continues();
  }
  await freezeAndResume(page);
  await continues();
  const items = await page.evaluate(() => window.items);
  expect(items).toEqual(items.map((_, index) => index + 1));
});

test("a group member receives after its database connection was lost", async ({ page, context, site, connect }) => {
  test.skip(!FULL, "the feed covers the same runtime");
  const alice = await BrowserMember.open(page, site, connect.url, "alice");
  const bob = await BrowserMember.open(await context.newPage(), site, connect.url, "bob");
  const group = await alice.call("createGroup");
  await alice.confirm("addMembers", group, [bob.installation]);
  await bob.sync();
  await loseStorage(bob.page, "throws");
  await alice.confirm("send", group, "after the loss");
  await expect.poll(() => bob.texts()).toEqual(["after the loss"]);
  await bob.confirm("send", group, "reply");
  await expect.poll(() => alice.texts()).toEqual(["after the loss", "reply"]);
});
