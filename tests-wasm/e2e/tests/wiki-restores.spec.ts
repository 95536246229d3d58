/** Restores of a backup in which a deleted space has pages that left it before its deletion. */
import { cpSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "../support/test.js";
import type { Member } from "../support/wiki.js";
import { ScriptedOwner, Site } from "../support/wiki-site.js";
import { addImage, addPageIn, call, createSpace, fillPage, MOVE, moveTo, seesImage } from "../support/wiki-spaces.js";
import { test } from "../support/wiki-team.js";

test.use({ actionTimeout: 60_000 });

const HOME = "wiki";

async function restore(site: Site, backup: string, ...startFlags: string[]): Promise<void> {
  await site.stop();
  await site.run("--restore", backup, "--yes");
  await site.start(...startFlags);
}

const whenErased = (site: Site, space: string): Promise<void> =>
  expect.poll(() => site.hasErased(space), MOVE).toBe(true);

test("a branch that has left a deleted space survives a restore, without any browser that has it", async ({
  programs,
  visit,
}) => {
  const site = await Site.start(programs);
  const enter = async (): Promise<Member> => {
    const member = await visit(site.link.replace("#", "?name=Ada#"));
    await member.connected();
    return member;
  };
  const ada = await enter();
  await createSpace(ada, "Board");
  const drafts = await createSpace(ada, "Drafts");
  await addPageIn(ada, "Drafts", "Emu", "We open an office in Lima.");
  await addPageIn(ada, "Drafts", "Gecko", "We close the Oslo office.");
  await addImage(ada, 11);
  await seesImage(ada, 11);
  const address = ada.page.url();
  await ada.menu("add-below");
  await fillPage(ada, "Terms", "Six months of pay.");
  await ada.verified();
  const backup = await site.backUp();
  await ada.page.goto(address);
  await ada.sees("Oslo");
  await moveTo(ada, "Board");
  expect((await call(ada, "DELETE", `spaces/${drafts}`)).ok).toBe(true);
  await ada.context.close();

  await restore(site, backup, "--sign-in", "Ada");
  const fresh = await enter();
  expect((await call(fresh, "POST", `spaces/${drafts}/access`, {})).status).toBe(403);
  await expect(fresh.page.getByRole("treeitem", { name: "Gecko" })).toBeVisible();
  await fresh.page.goto(address);
  await expect(fresh.part("crumbs")).toHaveText("BoardGecko");
  await fresh.sees("We close the Oslo office.");
  await seesImage(fresh, 11);
  await fresh.open("Six months");
  await expect(fresh.part("crumbs")).toHaveText("BoardGeckoTerms");
  await expect(fresh.page.getByRole("treeitem")).toHaveText([/Gecko/, /Terms/]);
  await whenErased(site, drafts);
});

test("each page returns to its last space, also after an interruption and a second restore", async ({ programs }) => {
  const site = await Site.start(programs);
  const ada = await ScriptedOwner.join(site.link);
  const drafts = await ada.addSpace("Drafts");
  for (const title of ["Stays", "Twice", "Later", "Returns", "Deleted", "Doomed", "Bare"])
    await ada.addPage(drafts, title);
  const backup = await site.backUp();
  const board = await ada.addSpace("Board");
  const doomed = await ada.addSpace("Doomed");
  for (const title of ["Twice", "Later", "Returns", "Deleted", "Bare"]) await ada.move(title, drafts, HOME);
  await ada.move("Doomed", drafts, doomed);
  await ada.move("Twice", HOME, board);
  await ada.move("Returns", HOME, drafts);
  await ada.call("DELETE", `spaces/${drafts}`);
  await ada.move("Later", HOME, board);
  await ada.deletePage(HOME, "Deleted");
  await ada.deleteFile(HOME, "Bare");
  await ada.call("DELETE", `spaces/${doomed}`);
  const hasPages = async (): Promise<void> => {
    await whenErased(site, drafts);
    expect(await ada.read(board)).toEqual({ Twice: ["Twice"], Later: ["Later"] });
    expect(await ada.read(HOME)).toEqual({ Bare: [] });
  };

  await site.stop();
  await site.run("--restore", backup, "--yes");
  // The server deletes no space while a backup runs.
  const mark = join(site.data, `backup-${process.pid}.running`);
  writeFileSync(mark, "");
  await site.start();
  await expect.poll(async () => Object.keys(await ada.read(board)), MOVE).not.toEqual([]);
  expect((await ada.request("POST", `spaces/${drafts}/access`, {})).status).toBe(403);
  await site.server.end("SIGKILL");
  expect(await site.hasErased(drafts)).toBe(false);
  rmSync(mark);
  await expect(() => site.start()).toPass(MOVE);
  await hasPages();

  await restore(site, backup);
  await hasPages();
});

/** A wiki in which a branch has left a space after a backup. That space is deleted, with its other page. */
async function afterDeletion(site: Site) {
  const ada = await ScriptedOwner.join(site.link);
  const drafts = await ada.addSpace("Drafts");
  for (const title of ["Stays", "Pay"]) await ada.addPage(drafts, title);
  await ada.addPage(drafts, "Bonus", "Pay");
  const backup = await site.backUp();
  const board = await ada.addSpace("Board");
  await ada.move("Pay", drafts, board);
  await ada.call("DELETE", `spaces/${drafts}`);
  const { receipt } = await ada.session();
  await site.stop();
  const hasPages = async (): Promise<void> => {
    await whenErased(site, drafts);
    expect(await ada.read(board)).toEqual({ Pay: ["Pay"], "Pay / Bonus": ["Bonus"] });
  };
  return { ada, drafts, backup, receipt, hasPages };
}

test("after a lost disk, a receipt leads the pages out of the space that it deletes", async ({ programs }) => {
  const site = await Site.start(programs);
  const { ada, backup, receipt, hasPages } = await afterDeletion(site);
  for (const name of readdirSync(site.data))
    if (name !== "backups" && name !== "owner-keys.json")
      rmSync(join(site.data, name), { recursive: true, maxRetries: 9 });
  await restore(site, backup);
  await ada.session(receipt);
  await hasPages();
});

test("without team.json, the deleted space stays hidden and stored until a receipt arrives", async ({ programs }) => {
  const site = await Site.start(programs);
  const { ada, drafts, backup, receipt, hasPages } = await afterDeletion(site);
  rmSync(join(site.data, "team.json"));
  await site.run("--restore", backup, "--yes");
  await restore(site, backup);
  await expect.poll(() => site.server.output).toContain("Ask one of its members to open the wiki");
  expect((await ada.request("POST", `spaces/${drafts}/access`, {})).status).toBe(403);
  await ada.session(receipt);
  await hasPages();
});

test("`--recover` on an earlier copy of the provider's folder keeps the pages too", async ({ programs }) => {
  const site = await Site.start(programs);
  const { backup, hasPages } = await afterDeletion(site);
  const provider = join(site.data, "provider");
  rmSync(provider, { recursive: true, maxRetries: 9 });
  cpSync(backup, provider, { recursive: true });
  await site.run("--recover", "--yes");
  await site.start();
  await hasPages();
});

test("a file that was deleted after its page's move stays deleted, unless a later move has brought it", async ({
  programs,
}) => {
  const site = await Site.start(programs);
  const ada = await ScriptedOwner.join(site.link);
  const [drafts, old, board] = [await ada.addSpace("Drafts"), await ada.addSpace("Old"), await ada.addSpace("Board")];
  await ada.addPage(drafts, "Bare");
  await ada.addPage(old, "Kept");
  await ada.addPage(board, "Kept");
  const backup = await site.backUp();
  await ada.move("Bare", drafts, HOME);
  await ada.deleteFile(HOME, "Bare");
  await ada.deletePage(board, "Kept");
  await ada.move("Kept", old, board);
  await ada.call("DELETE", `spaces/${old}`);

  await restore(site, backup);
  await whenErased(site, old);
  // A read fails while the server repeats the deletion of a page.
  await expect(async () => {
    // No browser brings the move, so the page is where the backup has it.
    expect(await ada.read(drafts)).toEqual({ Bare: [] });
    expect(await ada.read(board)).toEqual({ Kept: ["Kept"] });
  }).toPass(MOVE);
});
