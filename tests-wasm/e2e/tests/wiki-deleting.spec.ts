/** An owner deletes pages, files and spaces for good. */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { look } from "../support/look.js";
import { freePort } from "../support/ports.js";
import { PRODUCTION } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { expect } from "../support/test.js";
import type { Member } from "../support/wiki.js";
import { joinAsReader } from "../support/wiki-remains.js";
import {
  addImage,
  addPageIn,
  call,
  createGuestLink,
  createSpace,
  fillPage,
  MOVE,
  moveTo,
  section,
  seesImage,
  setRoles,
} from "../support/wiki-spaces.js";
import { test } from "../support/wiki-team.js";

test.describe.configure({ timeout: 300_000 });
test.use({ actionTimeout: 45_000 });

async function accept(member: Member, picture: string): Promise<void> {
  await look(member.page, picture);
  await member.part("accept").click();
  await expect(member.part("question-dialog")).toHaveCount(0, MOVE);
}

async function isRefused(member: Member, picture: string): Promise<void> {
  await member.part("accept").click();
  await expect(member.part("question-dialog").getByRole("alert")).toContainText("Only an owner of the wiki", MOVE);
  await look(member.page, picture);
  await member.closeDialogs();
}

test("an owner deletes an archived branch and a file, and nobody can read them again", async ({ team, visit }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  const readAll = await joinAsReader(ada);
  await ada.addPage("Menu", "Soup on Monday.");
  await addImage(ada, 11);
  await ada.addPage("Quokka", "We close the Oslo office.");
  for (const width of [11, 12]) await addImage(ada, width);
  const address = ada.page.url();
  const lane = await ada.part("article").getAttribute("data-lane");
  const link = await createGuestLink(ada);
  for (const [title, text] of [
    ["Wombat", "Severance terms."],
    ["Numbat", ""],
  ]) {
    await ada.menu("add-below");
    await fillPage(ada, title, text);
  }
  await ada.page.goto(address);
  await ben.open("Quokka");
  await seesImage(ben, 12);
  await ada.verified();
  expect(await readAll()).toMatchObject({ text: expect.stringContaining("Oslo"), files: 2 });

  const remove = async (member: Member): Promise<number> =>
    (await call(member, "DELETE", `spaces/wiki/pages/${lane}`)).status;
  expect([await remove(ben), await remove(ada)]).toEqual([403, 409]);
  await ada.menu("archive-page");
  await ada.page.goto(address);
  await ada.menu("delete-page");
  await expect(ada.part("question-dialog")).toContainText("the 2 pages below it");
  await accept(ada, "delete-page");
  const remains = await readAll();
  expect(remains).toMatchObject({ text: expect.stringContaining("Soup on Monday"), files: 1 });
  expect(remains.text).not.toMatch(/Quokka|Oslo|Wombat|Severance|Numbat/);
  for (const member of [ada, ben]) await expect(member.part("blank")).toContainText("Ada has deleted it for good");
  await expect((await visit(link)).part("blank")).toContainText("expired or was revoked");
  await ben.part("archive").click();
  await expect(ben.part("archive-dialog")).toContainText("Nothing is archived");
  await ben.closeDialogs();
  await ben.verified();

  await test.step("a file goes from every page and guest link", async () => {
    await ada.open("Menu");
    await seesImage(ada, 11);
    const guest = await visit(await createGuestLink(ada));
    await seesImage(guest, 11);
    await ada.menu("delete-files");
    await look(ada.page, "files");
    await ada.part("page-files").getByTestId("delete-file").click();
    await accept(ada, "delete-file");
    await expect(ada.part("page-files")).toHaveText("None.");
    await ada.closeDialogs();
    await expect(ada.editor.getByAltText("11")).toHaveAttribute("title", "Ada has deleted it for good.");
    await ben.page.reload();
    await ben.open("Menu");
    await expect(ben.editor.getByAltText("11")).toHaveAttribute("title", "Ada has deleted it for good.");
    await ben.verified();
    expect((await readAll()).files).toBe(0);
    await guest.page.reload();
    await guest.sees("Soup on Monday.");
    await expect(guest.editor.getByAltText("11")).toHaveAttribute("data-state", "missing");
  });
});

test("a deleted space and page stay deleted after a restore to an earlier backup", async ({ programs, visit }) => {
  const ports = ["--port", `${await freePort()}`, "--provider-port", `${await freePort()}`];
  const command = [
    process.execPath,
    join(ROOT, "www/server/main.mjs"),
    "--data",
    "wiki",
    ...ports,
    "--provider-program",
    PRODUCTION,
  ];
  const run = async (...flags: string[]): Promise<void> =>
    expect(await programs.run([...command, ...flags])).toMatchObject({ code: 0 });
  const server = await programs.start(command, /The wiki is at/);
  const enter = async (name: string, link: string): Promise<Member> => {
    const member = await visit(link);
    await member.part("my-name").fill(name);
    await member.page.keyboard.press("Enter");
    await member.connected();
    return member;
  };
  const ada = await enter("Ada", /\S+#invite=\S+/.exec(server.output)[0]);
  const ben = await enter("Ben", await ada.invite());
  const readAll = await joinAsReader(ada);
  await ada.addPage("Menu", "Soup on Monday.");
  const home = ada.page.url();
  await ada.addPage("Quokka", "We close the Oslo office.");
  const address = ada.page.url();
  const space = await createSpace(ada, "Board", { Ben: "editor" });
  await addPageIn(ada, "Board", "Minutes", "We agreed.");
  await ben.open("Minutes");
  await ada.page.goto(home);
  await ada.addPage("Emu", "We open one in Lima.");
  await ada.verified();
  await run("--backup");

  // The backup has this page in the common space. It goes with the space to which it moves.
  await moveTo(ada, "Board");
  expect((await call(ben, "DELETE", `spaces/${space}`)).status).toBe(403);
  await section(ada, "Board").getByTestId("space-settings").click();
  await look(ada.page, "space-settings");
  await ada.part("delete-space").click();
  await accept(ada, "delete-space");
  await expect(ben.part("lost-space")).toContainText("Ada has deleted the space “Board”");
  await ada.page.goto(address);
  await ada.menu("archive-page");
  await ada.page.goto(address);
  await ada.menu("delete-page");
  await accept(ada, "delete-page");

  for (const member of [ada, ben]) await member.page.goto("about:blank");
  await server.end("SIGTERM");
  const data = join(programs.folder, "wiki");
  for (const name of readdirSync(data))
    if (name !== "backups" && name !== "owner-keys.json") rmSync(join(data, name), { recursive: true, maxRetries: 9 });
  await run("--restore", join(data, "backups", readdirSync(join(data, "backups")).at(-1)), "--yes");
  await server.start();
  await ada.page.goto(home);
  await ada.sees("Soup on Monday.");
  await expect.poll(async () => (await readAll()).text, MOVE).not.toMatch(/Quokka|Oslo|Emu|Lima/);
  await ada.connected();
  await expect(ada.part("space")).toHaveCount(0);
  expect((await call(ada, "POST", `spaces/${space}/access`, {})).status).toBe(403);
});

test("a page that moved and was then deleted stays deleted after a restore, without any browser", async ({
  programs,
  visit,
}) => {
  const ports = ["--port", `${await freePort()}`, "--provider-port", `${await freePort()}`];
  const main = [process.execPath, join(ROOT, "www/server/main.mjs"), "--data", "wiki"];
  const command = [...main, ...ports, "--provider-program", PRODUCTION];
  const server = await programs.start(command, /The wiki is at/);
  const ada = await visit(/\S+#invite=\S+/.exec(server.output)[0]);
  await ada.part("my-name").fill("Ada");
  await ada.page.keyboard.press("Enter");
  await ada.connected();
  const readAll = await joinAsReader(ada);
  await createSpace(ada, "Board");
  await ada.addPage("Menu", "Soup on Monday.");
  await ada.addPage("Gecko", "We close the Oslo office.");
  await addImage(ada, 11);
  await seesImage(ada, 11);
  await expect.poll(async () => (await readAll()).files, MOVE).toBe(1);
  await ada.verified();
  expect(await programs.run([...command, "--backup"])).toMatchObject({ code: 0 });

  await moveTo(ada, "Board");
  await ada.sees("Oslo");
  const address = ada.page.url();
  await ada.menu("archive-page");
  await ada.page.goto(address);
  await ada.menu("delete-page");
  await accept(ada, "delete-page");
  await ada.page.goto("about:blank");
  await server.end("SIGTERM");
  const backups = join(programs.folder, "wiki", "backups");
  const restore = [...command, "--restore", join(backups, readdirSync(backups).at(-1)), "--yes"];
  expect(await programs.run(restore)).toMatchObject({ code: 0 });
  await server.start();
  const remains = { text: expect.not.stringMatching(/Gecko|Oslo/), files: 0 };
  await expect.poll(readAll, MOVE).toEqual(remains);
  expect((await readAll()).text).toContain("Soup on Monday");
});

test("a page that has passed through a deleted space survives a restore, without the browser that has its copy", async ({
  programs,
  visit,
}) => {
  const ports = ["--port", `${await freePort()}`, "--provider-port", `${await freePort()}`];
  const main = [process.execPath, join(ROOT, "www/server/main.mjs"), "--data", "wiki"];
  const command = [...main, ...ports, "--provider-program", PRODUCTION];
  const server = await programs.start(command, /The wiki is at/);
  const enter = async (link: string, name: string): Promise<Member> => {
    const member = await visit(link.replace("#", `?name=${name}#`));
    await member.connected();
    return member;
  };
  const ada = await enter(/\S+#invite=\S+/.exec(server.output)[0], "Ada");
  const cy = await enter(await ada.invite(), "Cy");
  const readAll = await joinAsReader(ada);
  const drafts = await createSpace(ada, "Drafts");
  await createSpace(ada, "Board");
  await ada.addPage("Menu", "Soup on Monday.");
  await ada.addPage("Emu", "We open an office in Lima.");
  await addImage(ada, 11);
  const lost = ada.page.url();
  await ada.addPage("Gecko", "We close the Oslo office.");
  await addImage(ada, 11);
  const kept = ada.page.url();
  await expect.poll(async () => (await readAll()).files, MOVE).toBe(1);
  await ada.verified();
  expect(await programs.run([...command, "--backup"])).toMatchObject({ code: 0 });

  for (const space of ["Drafts", "Board"]) await moveTo(ada, space);
  await ada.page.goto(lost);
  await ada.sees("Lima");
  await moveTo(ada, "Drafts");
  await cy.page.goto(lost);
  await expect(cy.part("blank")).toContainText("This page has moved");
  expect((await call(ada, "DELETE", `spaces/${drafts}`)).ok).toBe(true);
  for (const member of [ada, cy]) await expect(member.part("blank")).toContainText("This page was deleted", MOVE);
  await cy.verified();
  await cy.page.goto("about:blank");
  await ada.context.close();

  await server.end("SIGTERM");
  const backups = join(programs.folder, "wiki", "backups");
  const restore = [...command, "--restore", join(backups, readdirSync(backups).at(-1)), "--yes"];
  expect(await programs.run(restore)).toMatchObject({ code: 0 });
  const restarted = await programs.start([...command, "--sign-in", "Ada"], /The wiki is at/);
  await expect.poll(async () => (await readAll()).text, MOVE).not.toMatch(/Emu|Lima/);
  // Cy's browser knows only of the first move.
  await cy.page.goto(kept);
  await expect.poll(readAll, MOVE).toEqual({ text: expect.not.stringMatching(/Gecko|Oslo/), files: 0 });
  const newDevice = await enter(/\S+#device=\S+/.exec(restarted.output)[0], "Ada");
  await newDevice.page.goto(kept);
  await expect(newDevice.part("crumbs")).toHaveText("BoardGecko");
  await newDevice.sees("We close the Oslo office.");
  await seesImage(newDevice, 11);
  await cy.page.goto(lost);
  await expect(cy.part("blank")).toContainText("Ada has deleted it for good");
});

test("a member with unsent edits in a deleted space is told so on every page", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  await ada.addPage("Menu", "Soup on Monday.");
  const space = await createSpace(ada, "Board", { Ben: "editor" });
  await addPageIn(ada, "Board", "Minutes", "We agreed.");
  await ben.open("Minutes");
  await ben.sees("We agreed.");
  await ben.context.setOffline(true);
  await ben.write("Not quite.");
  await expect(ben.part("badge-text")).toHaveText("Offline, saved here");
  await ben.open("Menu");
  expect((await call(ada, "DELETE", `spaces/${space}`)).ok).toBe(true);
  await ben.context.setOffline(false);
  await expect(ben.part("lost-space")).toContainText(/deleted the space “Board”.*last edits in it were not sent/, MOVE);
  await ben.part("badge").click();
  await expect(ben.part("assurance-facts")).toContainText("uploaded, except any in a lost space");
  await look(ben.page, "lost-space-facts");
});

test("a picture that two members have uploaded leaves no copy when it moves or is deleted", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  const readAll = await joinAsReader(ada);
  const storedFiles = () => expect.poll(async () => (await readAll()).files, MOVE);
  await createSpace(ada, "Board", {});
  await ada.addPage("Menu", "Soup on Monday.");
  await ada.addPage("Plans", "We close the Oslo office.");
  await ada.verified();
  for (const title of ["Menu", "Plans"]) {
    await ben.open(title);
    await ben.verified();
  }
  for (const member of [ada, ben]) {
    await member.context.setOffline(true);
    for (const [title, width] of [
      ["Menu", 11],
      ["Plans", 12],
    ] as const) {
      await member.open(title);
      await addImage(member, width);
      await seesImage(member, width);
    }
    await expect(member.part("badge-text")).toHaveText("Offline, saved here");
  }
  for (const member of [ada, ben]) await member.context.setOffline(false);
  for (const member of [ada, ben]) await member.verified();
  await storedFiles().toBe(4);

  await moveTo(ada, "Board");
  await storedFiles().toBe(2);
  await ada.open("Menu");
  await ada.menu("delete-files");
  await ada.part("page-files").getByTestId("delete-file").click();
  await accept(ada, "delete-file");
  await storedFiles().toBe(0);
});

test("an editor cannot destroy a shared page through private spaces, and an owner of the wiki can", async ({
  team,
}) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  await ada.addPage("Handbook", "We close the Oslo office.");
  await addImage(ada, 11);
  await ada.verified();
  const address = ada.page.url();
  const first = await createSpace(ben, "First");
  const second = await createSpace(ben, "Second");
  await ben.open("Handbook");
  await seesImage(ben, 11);
  await moveTo(ben, "First");
  expect((await call(ben, "DELETE", `spaces/${first}`)).status).toBe(409);
  await moveTo(ben, "Second");
  expect((await call(ben, "DELETE", `spaces/${first}`)).status).toBe(204);

  for (const button of ["delete-space", "leave-space"]) {
    await section(ben, "Second").getByTestId("space-settings").click();
    await ben.part(button).click();
    await isRefused(ben, `${button}-refused`);
  }
  await ben.menu("delete-files");
  await ben.part("page-files").getByTestId("delete-file").click();
  await isRefused(ben, "delete-file-refused");
  await seesImage(ben, 11);
  await ben.menu("archive-page");
  await ben.page.goto(address);
  await ben.menu("delete-page");
  await isRefused(ben, "delete-page-refused");
  await ben.sees("We close the Oslo office.");

  await setRoles(ben, "Second", { Ada: "owner" });
  expect((await call(ada, "DELETE", `spaces/${second}`)).status).toBe(204);
  await expect(ben.part("lost-space").filter({ hasText: "Second" })).toContainText("Ada has deleted the space", MOVE);
  await ben.page.goto(address);
  await expect(ben.part("blank")).toContainText("Ada has deleted it for good", MOVE);
  await look(ben.page, "deleted-by");
});

test("an editor deletes their own pages and spaces, but not those that a teammate could read", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  const remove = async (space: string): Promise<number> => (await call(ben, "DELETE", `spaces/${space}`)).status;
  const board = await createSpace(ben, "Board", { Ada: "editor" });
  await addPageIn(ada, "Board", "Minutes", "We agreed.");
  await ada.verified();
  await setRoles(ben, "Board", { Ada: "" });
  expect(await remove(board)).toBe(409);

  const drafts = await createSpace(ben, "Drafts");
  const notes = await createSpace(ben, "Notes");
  await addPageIn(ben, "Drafts", "Diary", "Rain again.");
  await ben.verified();
  const diary = ben.page.url();
  await moveTo(ben, "Notes");
  expect(await remove(drafts)).toBe(204);
  await ben.open("Minutes");
  await moveTo(ben, "Notes");
  expect([await remove(board), await remove(notes)]).toEqual([204, 409]);

  await ben.page.goto(diary);
  await ben.sees("Rain again.");
  await ben.menu("archive-page");
  await ben.page.goto(diary);
  await ben.menu("delete-page");
  await accept(ben, "delete-own-page");
  await expect(ben.part("blank")).toContainText("Ben has deleted it for good");

  await addPageIn(ben, "Notes", "Ideas", "None yet.");
  await ben.open("Minutes");
  await ben.part("share").click();
  await ben.part("move-space").selectOption("wiki");
  await ben.part("move").click();
  await ben.part("moved").click(MOVE);
  expect(await remove(notes)).toBe(204);
  await ada.open("Minutes");
  await ada.sees("We agreed.");
});

test("the list of files has their names and pages, and a deleted file says so everywhere", async ({ team, visit }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  const file = { name: "Pay bands 2027.pdf", mimeType: "application/pdf", buffer: Buffer.from("%PDF") };
  for (const title of ["Old", "Pay"]) {
    await ben.addPage(title, "See ");
    await ben.choose(ben.page.getByRole("button", { name: "Attach a file" }), file);
    await expect(ben.editor.getByText(file.name)).toBeVisible();
  }
  await addImage(ben, 11);
  const guest = await visit(await createGuestLink(ben));
  await seesImage(guest, 11);
  await ben.open("Old");
  await ben.editor.getByText("See").click({ position: { x: 2, y: 8 } });
  await ben.page.keyboard.press("Control+A");
  await ben.page.keyboard.insertText("Nothing");
  await ben.verified();
  await ada.addPage("Menu", "Soup.");
  await ada.menu("delete-files");
  const rows = ada.part("other-files").getByRole("listitem");
  await expect(rows.filter({ hasText: file.name })).toContainText("In “Pay”, “Old” (history only)");
  await expect(rows.filter({ hasText: ".svg" })).toContainText("In “Pay”");
  await ada.page.setViewportSize({ width: 390, height: 800 });
  const row = rows.filter({ hasText: file.name });
  const [text, button] = [await row.locator("small").boundingBox(), await row.getByTestId("delete-file").boundingBox()];
  expect(button.y, "a phone shows the buttons below the text").toBeGreaterThanOrEqual(text.y + text.height);
  await ada.page.setViewportSize({ width: 1280, height: 800 });
  await look(ada.page, "file-names");
  for (const name of [file.name, ".svg"]) {
    await rows.filter({ hasText: name }).getByTestId("delete-file").click();
    await accept(ada, "delete-named-file");
  }
  await expect(rows).toHaveText("None.");
  await ada.closeDialogs();

  const isDeleted = async (member: Member, reason: string): Promise<void> => {
    await expect(member.editor.getByAltText("11")).toHaveAttribute("title", reason);
    await member.editor.getByText(file.name).click();
    await expect(member.part("note")).toContainText(`cannot be downloaded. ${reason}`);
  };
  await isDeleted(guest, "It was deleted.");
  await isDeleted(await visit(guest.page.url()), "It was deleted.");
  await look(guest.page, "guest-deleted-file");
  await createSpace(ben, "Board");
  await ben.open("Pay");
  await isDeleted(ben, "Ada has deleted it for good.");
  await moveTo(ben, "Board");
  await expect(ben.part("crumbs")).toHaveText("BoardPay");
  await isDeleted(ben, "Ada has deleted it for good.");
  await look(ben.page, "deleted-file");
});
