/** The erasure of a document that has moved, with unsent edits and with restores. */
import type { Remuda } from "remuda";
import type { Tab } from "../support/device.js";
import { type OwnedTeam, startOwned } from "../support/owner.js";
import { storedText } from "../support/stored-text.js";
import { openDocument, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const SECRET = "the password is hunter2";

const start = (world: World) => startOwned(world, { authors: true, config: { retentionMs: Infinity } });

async function visit(tab: Tab) {
  const remuda: Remuda = await tab.imports.remuda.connect("/access", { keepUnsentEdits: true });
  return { tab, remuda, open: (name: string) => openDocument(tab.imports, remuda, name) };
}

async function moveAll(team: OwnedTeam, names: string[]): Promise<void> {
  await using client = await team.admin.connect();
  const { moveDocument } = team.server.imports.admin;
  await Promise.all(names.map((name) => moveDocument({ from: client, to: client, document: name, as: `${name} 2` })));
}

async function read(team: OwnedTeam, name: string): Promise<string> {
  await using client = await team.admin.connect();
  const page = openDocument(team.server.imports, client, name);
  await page.whenSynced;
  page.destroy();
  return page.text;
}

async function recover(team: OwnedTeam): Promise<void> {
  team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true })).stream;
}

test("one client moves several documents at once", async (world) => {
  const team = await start(world);
  const ben = await visit(team.device("ben").open());
  const names = ["one", "two", "three"];
  for (const name of names) await ben.open(name).type(name).whenDurable();
  await moveAll(team, names);
  for (const name of names) expect(await read(team, `${name} 2`)).toBe(name);
});

test("an erased original returns only with a backup from before its erasure, also after another recovery", async (world) => {
  const team = await start(world);
  const ben = await visit(team.device("ben").open());
  await ben.open("plan").type(SECRET).whenDurable();
  const file = await ben.tab.imports.files.putFile(ben.remuda, "figure", { lane: "files" });
  await ben.tab.close();
  await world.sleep(5_000);
  const backup = team.provider.folder.copy();
  const readFile = async (): Promise<string> => {
    await using client = await team.admin.connect();
    return await (await team.server.imports.files.getFileBlob(client, file, { retryMs: 0, cache: false })).text();
  };
  const originals = { documents: ["plan", "unknown"], files: [file.hash] };
  await team.admin.eraseMoved(originals);
  await team.admin.eraseMoved(originals);
  expect(team.provider.folder.filesWith("hunter2")).toEqual([]);
  expect(await refusal(readFile())).toMatch(/^client\/file-not-found/);

  await recover(team);
  expect(await read(team, "plan")).toBe("");
  team.provider.restart(backup);
  await recover(team);
  expect([await read(team, "plan"), await readFile()]).toEqual([SECRET, "figure"]);
});

test("`eraseMoved` names a wrong argument", async (world) => {
  const { admin } = await start(world);
  expect(await refusal(admin.eraseMoved({ documents: "plan" as never }))).toMatch(/invalid-argument.*documents/);
  expect(await refusal(admin.eraseMoved({ files: ["a.png"] }))).toMatch(/invalid-argument.*files/);
});

for (const isOpen of [true, false])
  test(`unsent edits outlast an erasure, and follow into the copy (open: ${isOpen})`, async (world) => {
    const team = await start(world);
    let ben = await visit(team.device("ben").open());
    let page = ben.open("plan").type(SECRET);
    await ben.open("notes").type("other secret").whenDurable();
    await page.whenDurable();
    ben.tab.device.setOnline(false);
    await world.sleep(1_000);
    await page.type(" offline words").whenStored();
    await world.sleep(30_000);
    await moveAll(team, ["plan"]);
    await team.admin.eraseMoved({ documents: ["plan", "notes"] });
    ben.tab.device.setOnline(true);
    await world.sleep(70_000);
    if (!isOpen) {
      await ben.tab.close();
      ben = await visit(ben.tab.device.open());
      await world.sleep(30_000);
      page = ben.open("plan");
      await page.whenLoaded;
    }
    expect(page.text).toBe(`${SECRET} offline words`);
    expect(await storedText(ben.tab)).not.toContain("other secret");

    const durable = page.switchRoom("plan 2").then(() => page.whenDurable());
    page.type(" and more");
    await durable;
    expect([page.error, await read(team, "plan 2")]).toEqual([null, `${SECRET} offline words and more`]);
    await team.admin.eraseMoved({ documents: ["plan 2"] });
    await world.sleep(70_000);
    expect(await storedText(ben.tab)).not.toMatch(/hunter2|offline words/);
  });
