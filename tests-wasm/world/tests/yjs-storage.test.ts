/** Edits are stored first and sent later. */
import { startDemoTeam } from "../support/demo-members.js";
import { openDocument } from "../support/team.js";
import { expect, test } from "../support/test.js";

test("a paste larger than the outbox, and what is typed after it, outlive an offline tab", async (world) => {
  const author = startDemoTeam(world).join();
  await author.sync();
  author.offline();
  author.page.doc.getMap("images").set("photo", new Uint8Array(17e6));
  await author.page.type("caption").whenStored();
  expect(await author.reopen()).toBe("caption");
  expect(author.page.doc.getMap<Uint8Array>("images").get("photo").length).toBe(17e6);
  await author.tab.imports.remuda.signOut();
  expect((await author.stored()).length).toBeLessThan(1_000);
});

test("edits of two offline tabs, and from before the connection, are sent without reopening", async (world) => {
  const { join } = startDemoTeam(world);
  const [author, reader] = [join(), join()];
  await author.connection();
  openDocument(author.tab.imports, new Promise(() => undefined)).type("early");
  await world.eventually(async () => expect(await author.stored()).toContain("remuda/yjs/"));
  author.offline();
  expect(await author.reopen()).toBe("early");
  await author.page.type(" one").whenStored();
  const second = author.newTab();
  await second.open().whenLoaded;
  await second.page.type(" two").whenStored();
  await author.sees("early one two");
  second.page.disconnect();
  second.page.type(" last").destroy();
  await second.page.whenStored();
  await author.tab.close();
  await second.reopen("another");
  second.offline(false);
  await reader.sync();
  await reader.sees("early one two last");
});
