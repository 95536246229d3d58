/** Edits are stored first and sent later. */
import { test } from "../support/team.js";
import { expect } from "../support/test.js";

test.use({ isOnDisk: true });

test("a paste larger than the outbox, and what is typed after it, outlive an offline tab", async ({ startTeam }) => {
  const { join } = await startTeam();
  const author = await join();
  await author.sync();
  await author.offline();
  await author.run(() => void team.provider.doc.getMap("images").set("photo", new Uint8Array(17e6)));
  await author.type("caption", "whenStored");
  expect(await author.reload()).toBe("caption");
  expect(await author.run(() => team.provider.doc.getMap<Uint8Array>("images").get("photo")?.length)).toBe(17e6);
  await author.run(() => team.signOut());
  expect(await author.run(async () => (await team.stored()).length)).toBeLessThan(1_000);
});

test("edits of two offline tabs, and from before the connection, are sent without reopening", async ({ startTeam }) => {
  const { join } = await startTeam();
  const [author, reader] = await Promise.all([join(), join()]);
  await author.run(async () => {
    await team.connection();
    new team.RemudaProvider(new Promise(() => undefined), "page", new team.Y.Doc()).doc.getText().insert(0, "early");
    await team.until(async () => (await team.stored()).includes("remuda/yjs/"));
  });
  await author.offline();
  expect(await author.reload()).toBe("early");
  await author.type(" one", "whenStored");
  const tab = await author.newTab();
  await tab.run(() => team.open().whenLoaded);
  await tab.type(" two", "whenStored");
  await author.sees("early one two");
  await tab.run(() => {
    team.provider.disconnect();
    team.text.insert(team.text.length, " last");
    team.provider.destroy();
    return team.provider.whenStored();
  });
  await author.page.close();
  await tab.reload("another");
  await tab.offline(false);
  await reader.sync();
  await reader.sees("early one two last");
});

test("a burst of edits survives a reload in the same task, also before the connection is there", async ({
  startTeam,
}) => {
  const author = await (await startTeam()).join();
  await author.sync();
  await author.offline();
  const typeAndReload = async (): Promise<void> => {
    if (!team.provider) team.open();
    for (let key = 0; key < 300; key++) await team.text.insert(0, "x");
    location.reload();
  };
  for (let round = 0; round < 2; round++)
    await Promise.all([author.page.waitForEvent("load"), Promise.allSettled([author.run(typeAndReload)])]);
  expect(await author.reload()).toHaveLength(600);
});
