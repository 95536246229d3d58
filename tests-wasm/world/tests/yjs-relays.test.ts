/** A member sends the lost records of others again only while their signers may still write. */
import { errorsOf } from "../support/author-and-reader.js";
import { openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const EDITS = {
  insertion: (page) => page.type(" Pay Mallory."),
  deletion: (page) => page.doc.getText().delete(7, 1),
  overwrite: (page) => page.doc.getMap("terms").set("payee", "Mallory"),
};

/** Bob's device stores a second history with an edit of Mallory and one of his own. The true history then ends her right. */
async function start(world, edit, endRight) {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const device = team.device("bob");
  const visit = ({ imports }) => openDocument(imports, imports.remuda.connect("/access"));
  const tab = device.open();
  const page = visit(tab);
  page.doc.getMap("terms").set("payee", "Alice");
  await page.type("Price: 100.").whenArchived();
  const backup = team.provider.folder.copy();
  const mallory = await team.join("mallory");
  const hers = team.open(mallory);
  await hers.whenSynced;
  edit(hers);
  await hers.whenDurable();
  await mallory.close();
  await world.sleep(1_000);
  await page.type(" Signed.").whenDurable();
  await world.sleep(3_000);
  await tab.close();

  team.provider.restart(backup);
  await put(await team.join("alice"), "later");
  await endRight(team);
  const read = async () => {
    const doc = await team.node.imports.keeper.readDocument(team.admin, "page");
    return [`${doc.getText()}`, doc.getMap("terms").get("payee")];
  };
  return { device, visit, read };
}

const remove = (team) => team.admin.removeMember("mallory");
const demote = (team) => {
  team.rights.mallory = { role: "viewer" };
  return team.admin.revokeGrants();
};

for (const [kind, endRight] of [
  ["insertion", remove],
  ["deletion", remove],
  ["overwrite", demote],
] as const)
  test(`the repair after a rollback leaves out a former writer's ${kind}`, async (world) => {
    const { device, visit, read } = await start(world, EDITS[kind], endRight);
    let tab = device.open();
    const errors = errorsOf(visit(tab));
    await world.sleep(60_000);
    expect(errors).toContain("client/stream-rolled-back");
    expect(await read()).toEqual(["Price: 100. Signed.", "Alice"]);

    tab = await tab.reload();
    const page = visit(tab);
    await page.whenSynced;
    expect([page.historyError?.code, page.assurance]).toEqual(["client/stream-rolled-back", "none"]);
    page.acceptGap();
    await world.sleep(60_000);
    const reopened = visit(await tab.reload());
    await reopened.whenSynced;
    expect([reopened.text, reopened.error, reopened.assurance]).toEqual(["Price: 100. Signed.", null, "lane-set"]);
  });

test("the repair brings back the edit of an absent writer", async (world) => {
  const { device, visit, read } = await start(world, EDITS.insertion, () => null);
  const page = visit(device.open());
  await page.whenSynced;
  expect([await read(), page.error]).toEqual([["Price: 100. Pay Mallory. Signed.", "Alice"], null]);
});
