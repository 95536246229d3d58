/** A user's feeds in the default database. */
import { expect, test } from "../support/app.js";
import { ON_DISK } from "../support/disk.js";

test.use(ON_DISK);

test("signing out in another tab ends a user's feed and removes its data", async ({ site }) => {
  await site.stream("--feed-backlog", "3");
  const [page, other] = [await site.tab(), await site.tab()];
  await page.evaluate(async () => {
    const { streamId } = await app.demo(0, "watchtower");
    window.feedOptions = { endpoint: "/s0", allowLoopback: true, user: "a", stream: streamId };
    const feed = await app.watchtower.openFeed(feedOptions);
    await feed.items().next();
    window.feedEnded = app.outcome(Array.fromAsync(feed.items()));
  });
  await other.evaluate(() => app.remuda.signOut("a"));
  const after = await page.evaluate(async () => {
    const ended = await feedEnded;
    const feed = await app.watchtower.openFeed({ ...feedOptions, endpoint: "/s0/nowhere", movedFrom: "/s0" });
    return [ended, (await feed.usage()).bytes];
  });
  expect(after).toEqual(["client/signed-out", 0]);
});
