/** A member sends the lost records of others again unless their signers had lost the right to write. */
import { errorsOf } from "../support/author-and-reader.js";
import { SLOW_BATCHES } from "../support/document-records.js";
import { openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const EDITS = {
  insertion: (page) => page.type(" Pay Mallory."),
  deletion: (page) => page.doc.getText().delete(7, 1),
  overwrite: (page) => page.doc.getMap("terms").set("payee", "Mallory"),
};

/** Bob's device stores a second history with an edit of Mallory and one of his own. In the true one, her right ends `before` or `after` that. */
async function start(world, edit, { before, after }) {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const device = team.device("bob");
  const visit = ({ imports }) => openDocument(imports, imports.remuda.connect("/access"));
  const tab = device.open();
  const page = visit(tab);
  page.doc.getMap("terms").set("payee", "Alice");
  await page.type("Price: 100.").whenArchived();
  const witness = team.device("erin");
  const witnessTab = witness.open();
  await visit(witnessTab).whenSynced;
  const mallory = await team.join("mallory");
  const hers = team.open(mallory);
  await hers.whenSynced;
  const second = team.provider.fork();
  const isDeceived = (from) => ["bob", "erin", "node"].includes(from.name);
  const undeceive = world.network.wrap(team.provider.url, (server) => ({
    fetch: (request, from) => (isDeceived(from) ? second : server).fetch(request, from),
    socket: (request, client, from) => (isDeceived(from) ? second : server).socket(request, client, from),
  }));
  team.provider.restart();
  for (const connection of world.network.connections({ url: team.provider.url })) connection.reset();
  // The revocation's place then lies after her edit.
  const bot = await team.admin.connect();
  for (let count = 0; count < 9; count++) await put(bot, "later");
  await bot.close();
  // Her client would halt if the endpoint told it of the removal first.
  let answer: (value?: unknown) => void;
  team.delay = new Promise((resolve) => (answer = resolve));
  await before?.(team);
  edit(hers);
  await hers.whenDurable();
  await mallory.close();
  answer();
  await world.sleep(1_000);
  await page.type(" Signed.").whenDurable();
  await world.sleep(3_000);
  await tab.close();
  await witnessTab.close();

  undeceive();
  await after?.(team);
  const read = async () => {
    const doc = await team.node.imports.keeper.readDocument(team.admin, "page");
    return [`${doc.getText()}`, doc.getMap("terms").get("payee")];
  };
  return { device, witness, visit, read };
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
    const { device, witness, visit, read } = await start(world, EDITS[kind], { before: endRight });
    let tab = device.open();
    const errors = errorsOf(visit(tab));
    await world.sleep(60_000);
    visit(witness.open());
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

for (const [name, after] of Object.entries({ absent: undefined, removed: remove, demoted: demote }))
  test(`the repair brings back an edit whose writer is ${name} afterwards`, async (world) => {
    const { device, visit, read } = await start(world, EDITS.insertion, { after });
    const page = visit(device.open());
    await page.whenSynced;
    expect([await read(), page.error]).toEqual([["Price: 100. Pay Mallory. Signed.", "Alice"], null]);
  });

for (const [part, from, length, expected] of [
  ["the start", 6, 4, "Base. two"],
  ["the end", 9, 4, "Base. one"],
  ["all", 5, 8, "Base."],
] as const)
  test(`an absent author accepts that a member has relayed its lost edit and deleted ${part} of it`, async (world) => {
    const team = await startTeam(world, { encrypted: true, authors: true }, SLOW_BATCHES);
    const [alice, bob] = [team.open(await team.join("alice")), team.open(await team.join("bob"))];
    await alice.whenSynced;
    await alice.type("Base.").whenDurable();
    await world.sleep(3_000);
    alice.type(" one two");
    await world.eventually(() => expect(bob.text).toBe("Base. one two"));
    alice.disconnect();
    team.provider.restart();
    bob.doc.getText().delete(from, length);
    await world.sleep(15_000);
    expect([bob.durableDoc.getText().toJSON(), alice.pendingDurable]).toEqual([expected, 1]);

    alice.connect();
    await world.sleep(15_000);
    expect([alice.text, bob.text, alice.pendingDurable]).toEqual([expected, expected, 0]);
  });
