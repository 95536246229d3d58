/** The IndexedDB transactions that a page makes until a short document is synced. */
import type { Tab } from "../support/device.js";
import { openDocument, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

/** Returns the number of transactions in each database that the page itself opens. */
async function countStart(tab: Tab): Promise<Record<string, number>> {
  const { prototype } = tab.realm.scope.IDBDatabase;
  const { transaction } = prototype;
  const counts: Record<string, number> = {};
  prototype.transaction = function (...args: unknown[]) {
    const [, name] = this.name.split("remuda-");
    if (name) counts[name] = (counts[name] ?? 0) + 1;
    return transaction.apply(this, args);
  };
  const page = openDocument(tab.imports, tab.imports.remuda.connect("/access"));
  await page.whenSynced;
  prototype.transaction = transaction;
  expect(page.text).toBe("text");
  return counts;
}

test("a start reads its small rows together", async (world) => {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const written = team.open(await team.join("author"), "page");
  await written.whenSynced;
  await written.type("text").whenDurable();
  const device = team.device("reader");
  const tab = device.open();
  const first = await countStart(tab);
  await world.sleep(2_000);
  tab.close();
  const again = await countStart(device.open());
  expect(first).toEqual({ "data-keys": 20, documents: 4, "holder-keys": 3, "member-keys": 3 });
  expect(again).toEqual({ "data-keys": 10, documents: 4, "holder-keys": 1, "member-keys": 1 });
});
