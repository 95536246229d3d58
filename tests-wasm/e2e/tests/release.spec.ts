/** Data written by each release opens whole with today's code, and work continues from it. */
import { join } from "node:path";
import type {} from "../pages/release/main.js";
import { FIXTURES, releasesWith, restoreFixture, SCENARIOS, type ScenarioName, WIKI_TEXT } from "../release/fixture.js";
import { PAGES } from "../support/pages.js";
import { expect } from "../support/test.js";
import { Member, test, WIKI } from "../support/wiki.js";

const RESUMED: Record<ScenarioName, unknown> = {
  fast: ["unsent 1", "unsent 2", "new"],
  encrypted: { replayed: ["acknowledged", "dead", "unsent"], leased: "unsent" },
  yjs: "sent, unsent",
  feed: ["6", "7"],
  bps: ["first", "second", "third"],
  topics: ["unacknowledged", "unsent"],
  mls: {
    alice: ["first", "after the removal", "while Bob was away", "unsent", "from Bob", "with Dave"],
    bob: ["first", "after the removal", "while Bob was away", "unsent", "from Bob", "with Dave"],
    carol: ["first"],
    dave: ["with Dave"],
  },
};

test.use({ serviceWorkers: "block" });

for (const name of Object.keys(SCENARIOS) as ScenarioName[]) {
  const folders = [name, `upgraded-${name}`].flatMap((it) => releasesWith(it).map((release) => `${release}/${it}`));
  for (const folder of folders) {
    test(`${folder}: data reads the same offline and continues`, async ({ page, provide }) => {
      const options = { writer: 0, control: true, pages: PAGES, more: SCENARIOS[name] };
      const { provider, expected } = await restoreFixture(join(FIXTURES, folder), page, provide, options);
      await page.goto(`${provider.url}/release.html`);
      expect(await page.evaluate((name) => window.release.read(name), name)).toMatchObject(expected);
      expect(await page.evaluate((name) => window.release.resume(name), name)).toEqual(RESUMED[name]);
    });
  }
}

test("c33c22d: the wiki shows its stored text and sends its offline edit", async ({ context, page, provide }) => {
  const { provider } = await restoreFixture(join(FIXTURES, "c33c22d", "wiki"), page, provide, WIKI);
  await provider.control("link", { offline: true });
  const member = new Member(context, page);
  await page.goto(`${provider.url}/wiki.html?name=Author&database=wiki`);
  for (const text of Object.values(WIKI_TEXT)) await member.sees(text);
  await provider.control("link", { offline: false });
  await page.reload();
  await member.connected();
  for (const text of Object.values(WIKI_TEXT)) await member.sees(text);
});

test("c33c22d: a wiki opens whole after a key change and after its records expired", async ({
  context,
  page,
  provide,
}) => {
  const { provider } = await restoreFixture(join(FIXTURES, "c33c22d", "wiki-expired"), page, provide, WIKI);
  const member = new Member(context, page);
  // The second database is empty, so it shows what a new browser receives.
  for (const database of ["wiki", "empty"]) {
    await page.goto(`${provider.url}/wiki.html?database=${database}`);
    await member.connected();
    await member.open("Old notes");
    await member.sees("In the snapshot.");
    await member.sees("Only in the browser.");
    await expect(member.part("comment").first()).toContainText("An old comment.");
    // The comment is now a thread. The first browser replies, and the second one gets the reply.
    if (database === "wiki") {
      await member.part("comment-reply").click();
      await member.part("comment-reply-text").fill("A new reply.");
      await member.part("comment-reply-add").click();
    }
    await expect(member.part("thread").getByTestId("comment")).toContainText(["An old comment.", "A new reply."]);
    await member.verified();
    await member.open("Expenses");
    await member.verified();
    await expect.poll(() => page.evaluate(() => JSON.stringify(localStorage))).not.toContain("rotationSeed");
  }
});

test("c33c22d: signing out deletes the data that its user adopted", async ({ page, provide }) => {
  const { provider } = await restoreFixture(join(FIXTURES, "c33c22d", "encrypted"), page, provide, {
    writer: 0,
    pages: PAGES,
    more: SCENARIOS.encrypted,
  });
  await page.goto(`${provider.url}/release.html`);
  await page.evaluate(() => window.release.read("encrypted"));
  await page.goto(`${provider.url}/app.html`);
  const [before, after] = await page.evaluate(async () => {
    const result = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
    const count = async (name, store, range?) =>
      result((await result(indexedDB.open(name))).transaction(store).objectStore(store).count(range));
    const counts = () =>
      Promise.all([
        count("remuda", "rows"),
        // Tombstones have text keys, which sort before these.
        count("remuda", "outbox", IDBKeyRange.lowerBound(new Uint8Array(0))),
        count("remuda-data-keys", "keys", IDBKeyRange.bound("stream:", "t")),
      ]);
    return [await counts(), await app.remuda.signOut("named").then(counts)];
  });
  expect(before).not.toContain(0);
  expect(after).toEqual([0, 0, 0]);
});

test("c33c22d: a user who is new to this browser does not adopt its data", async ({ page, provide }) => {
  const { provider, expected } = await restoreFixture(join(FIXTURES, "c33c22d", "fast"), page, provide, {
    writer: 0,
    pages: PAGES,
  });
  await page.route("**/s0/demo/*", (route) => route.continue({ url: route.request().url().replace("/s0", "") }));
  await page.goto(`${provider.url}/app.html`);
  expect(await page.evaluate(async () => (await app.open({ name: "newcomer" })).outbox())).toEqual([]);
  await page.goto(`${provider.url}/release.html`);
  expect(await page.evaluate(() => window.release.read("fast"))).toMatchObject(expected);
});

test("c33c22d: a new browser gets a document from a provider folder without snapshots", async ({
  browser,
  page,
  provide,
}) => {
  const { provider } = await restoreFixture(join(FIXTURES, "c33c22d", "yjs"), page, provide, {
    writer: 0,
    pages: PAGES,
  });
  const newcomer = await browser.newPage();
  await newcomer.goto(`${provider.url}/team.html`);
  expect(await newcomer.evaluate(() => team.open("notes").whenSynced.then(() => team.text.toJSON()))).toBe("sent");
  await newcomer.close();
});
