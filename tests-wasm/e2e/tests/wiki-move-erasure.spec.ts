/** A move takes its pages out of the old space, and its dialog says what happens. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Route } from "@playwright/test";
import { look } from "../support/look.js";
import { freePort } from "../support/ports.js";
import { PRODUCTION } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { expect } from "../support/test.js";
import type { Member } from "../support/wiki.js";
import { joinAsReader } from "../support/wiki-remains.js";
import {
  addImage,
  beginMove,
  createGuestLink,
  createSpace,
  fillPage,
  MOVE,
  moveTo,
  seesImage,
  setRoles,
} from "../support/wiki-spaces.js";
import { test } from "../support/wiki-team.js";

test.describe.configure({ timeout: 240_000 });
test.use({ actionTimeout: 60_000 });

async function attach(member: Member, name: string, content: string): Promise<void> {
  const file = { name, mimeType: "text/plain", buffer: Buffer.from(content) };
  await member.choose(member.page.getByRole("button", { name: "Attach a file" }), file);
  await member.sees(name);
}

function hasAttachment(member: Member, name: string, content: string): Promise<void> {
  return expect(async () => {
    const saving = member.page.waitForEvent("download", { timeout: 5_000 });
    const [download] = await Promise.all([saving, member.editor.getByText(name).click()]);
    expect(readFileSync(await download.path(), "utf8")).toBe(content);
  }).toPass(MOVE);
}

/** The stored bytes of each pasted file that the browser may have to upload again. */
function spareCopies({ page }: Member): Promise<string[]> {
  return page.evaluate(async () => {
    const names = (await caches.keys()).filter((name) => name.endsWith("spare files"));
    const responses = await Promise.all(names.map(async (name) => (await caches.open(name)).matchAll()));
    return Promise.all(responses.flat().map((response) => response.text()));
  });
}

test("a later reader gets no text, title or file of a moved page, and a teammate's late work survives", async ({
  team,
}) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  await createSpace(ada, "Board", { Ben: "editor" });
  await ada.addPage("Menu", "Soup on Monday");
  await addImage(ada, 11);
  // The next page must find this image uploaded.
  await seesImage(ada, 11);
  await ada.verified();
  await ada.addPage("Zanzibar plans", "We close the Oslo office");
  for (const width of [11, 12]) await addImage(ada, width);
  await ada.comment("Quietly, please");
  const address = ada.page.url();
  await ben.page.goto(address);
  await seesImage(ben, 12);
  await ben.context.setOffline(true);
  // A page that unloads is no longer kept offline, so a retry of its upload could arrive. A held request has no retry.
  await ben.context.route(/\/files\//, () => undefined);
  await ben.write("And Bergen");
  await addImage(ben, 13);
  await seesImage(ben, 13);
  await ben.part("title").fill("Timbuktu plans");
  await ben.addPage("Rota", "Written offline");
  await expect(ben.part("badge-text")).toHaveText("Offline, saved here");
  await ben.page.goto("about:blank");
  await ben.context.unrouteAll({ behavior: "ignoreErrors" });
  await ben.context.setOffline(false);

  const secrets = /Zanzibar|Timbuktu|Oslo|Quietly|Bergen/;
  const readEarly = await joinAsReader(ada);
  expect(await readEarly()).toEqual({ text: expect.stringMatching(/Zanzibar.*Oslo/s), files: 2 });
  await moveTo(ada, "Board");
  const read = await joinAsReader(ada);
  const remains = await read();
  expect(remains.text).toMatch(/Menu/);
  expect(remains.text).toMatch(/Soup on Monday/);
  expect(remains.text.match(secrets)).toBeNull();
  // The menu has the first image too.
  expect(remains.files).toBe(1);

  await ben.page.goto(address);
  await ada.sees("And Bergen");
  await expect(ada.part("title")).toHaveValue("Timbuktu plans");
  for (const width of [11, 12, 13]) await seesImage(ada, width);
  await ada.open("Written offline");
  await ben.verified();
  await expect.poll(async () => (await read()).files, MOVE).toBe(1);
  expect((await read()).text.match(secrets)).toBeNull();

  const cy = await team.join("Cy", await ada.invite());
  await expect(cy.part("tree").getByRole("treeitem")).toHaveText(["Menu", "Rota"]);
  await seesImage(cy, 11);
  await cy.part("badge").click();
  const [auditor] = await Promise.all([cy.context.waitForEvent("page"), cy.part("audit").click()]);
  await expect(auditor.getByTestId("verdict")).toHaveAttribute("data-result", "verified", MOVE);
  await expect(auditor.getByTestId("verdict-title")).toContainText("2 of 2 pages");
  await cy.page.goto(address);
  await expect(cy.part("blank")).toContainText("This page has moved");
});

for (const menuMoves of [false, true]) {
  const fate = menuMoves ? "moves elsewhere" : "stays";
  test(`a picture that is copied offline to a page that ${fate} survives its first page's move, and a closed tab`, async ({
    team,
  }) => {
    const ada = await team.join("Ada", team.ownerLink);
    const ben = await team.join("Ben", await ada.invite());
    await createSpace(ada, "Board", {});
    await createSpace(ada, "Kitchen", { Ben: "editor" });
    await ada.addPage("Menu", "Soup on Monday");
    const menu = ada.page.url();
    await ada.addPage("Plans", "We close the Oslo office");
    await addImage(ada, 21);
    await ada.verified();
    await ben.open("Menu");
    await ben.sees("Soup on Monday");
    await ben.open("Plans");
    await seesImage(ben, 21);

    await ben.context.setOffline(true);
    await ben.editor.click();
    for (const key of ["ControlOrMeta+a", "ControlOrMeta+c"]) await ben.page.keyboard.press(key);
    await ben.open("Menu");
    await ben.write("Copied: ");
    await ben.page.keyboard.press("ControlOrMeta+v");
    await seesImage(ben, 21);
    await expect(ben.part("badge-text")).toHaveText("Offline, saved here");
    await expect.poll(() => spareCopies(ben)).toEqual([expect.not.stringContaining("svg")]);
    await ben.page.goto("about:blank");
    await moveTo(ada, "Board");
    await ada.page.goto(menu);
    await ada.sees("Soup on Monday");
    if (menuMoves) await moveTo(ada, "Kitchen");
    await ben.context.setOffline(false);
    await ben.page.goto(team.url);

    const cy = await team.join("Cy", await ada.invite());
    if (menuMoves) await setRoles(ada, "Kitchen", { Cy: "reader" });
    await cy.page.goto(menu);
    await cy.sees("Copied:");
    await seesImage(cy, 21);
    await expect.poll(() => spareCopies(ben)).toEqual([]);
  });
}

test("a comment that a browser has verified stays verified after a move", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  const cy = await team.join("Cy", await ada.invite());
  await createSpace(ada, "Board", { Ben: "editor", Cy: "editor" });
  await ada.addPage("Pay", "For all.");
  const address = ada.page.url();
  for (const member of [ben, cy]) {
    await member.page.goto(address);
    await member.sees("For all.");
  }
  await ben.comment("An early comment.");
  await expect(cy.page.locator(".byline")).toHaveText("Ben verified");
  for (const member of [ben, cy]) await member.page.goto("about:blank");
  // Ada's snapshot has the comment and a deletion, so the move copies it instead of the signed records.
  await expect(ada.page.locator(".byline")).toHaveText("Ben verified");
  await ada.write("A draft.");
  const published = ada.page.waitForResponse(/\/snapshots\/.*\/put/, MOVE);
  await ada.page.keyboard.press("Backspace");
  await published;
  await moveTo(ada, "Board");
  await cy.page.goto(address);
  await expect(cy.part("crumbs")).toContainText("Board");
  for (const member of [ada, cy]) await expect(member.page.locator(".byline")).toHaveText("Ben verified");
  const newDevice = await team.open(await cy.deviceLink());
  await newDevice.page.goto(address);
  await expect(newDevice.page.locator(".byline")).toContainText("Ben according to");
});

test("a page that is written offline stays below a parent that moves away and back", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  await createSpace(ada, "Board");
  await ada.addPage("Pay", "For all.");
  await ben.open("For all");
  await ben.sees("For all.");
  await ben.context.setOffline(true);
  await ben.menu("add-below");
  await fillPage(ben, "Bonus", "Written offline.");
  for (const space of ["Board", "Wiki"]) await moveTo(ada, space);
  await ben.context.setOffline(false);
  await ada.open("Written offline");
  for (const member of [ada, ben]) await expect(member.part("crumbs")).toHaveText("PayBonus");
  await ben.verified();
  await expect(ben.part("left-behind")).toHaveCount(0);
});

test("a late title does not replace a teammate's title of a page that has moved", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  await createSpace(ada, "Board", { Ben: "editor" });
  await ada.addPage("Costs", "100 euros");
  await ben.open("Costs");
  await ben.sees("100 euros");
  await ben.context.setOffline(true);
  await ben.part("title").fill("Budget");
  await ada.part("title").fill("Roadmap");
  await moveTo(ada, "Board");
  await ben.context.setOffline(false);
  await expect(ben.part("note")).toContainText("before your new title for it was sent: “Budget”", MOVE);
  for (const member of [ada, ben]) await expect(member.part("title")).toHaveValue("Roadmap");
});

test("restores to backups from after and from before a move keep the page, without its writer's browser", async ({
  programs,
  visit,
}) => {
  const ports = ["--port", `${await freePort()}`, "--provider-port", `${await freePort()}`];
  const program = [process.execPath, join(ROOT, "www/server/main.mjs")];
  const command = [...program, "--data", "wiki", ...ports, "--provider-program", PRODUCTION];
  const server = await programs.start(command, /The wiki is at/);
  const run = async (...flags: string[]): Promise<void> => {
    const { code, stdout, stderr } = await programs.run([...command, ...flags]);
    expect(code, stdout + stderr).toBe(0);
  };
  const backups = join(programs.folder, "wiki/backups");
  const backUp = async (): Promise<string> => {
    await run("--backup");
    return join(backups, readdirSync(backups).sort().at(-1));
  };
  const enter = async (link: string, name: string): Promise<Member> => {
    const member = await visit(link.replace("#", `?name=${name}#`));
    await member.connected();
    return member;
  };
  /** Returns a browser of Ada that has never opened the wiki. */
  const restore = async (backup: string): Promise<Member> => {
    await server.end("SIGTERM");
    await run("--restore", backup, "--yes");
    const restarted = await programs.start([...command, "--sign-in", "Ada"], /The wiki is at/);
    server.end = restarted.end.bind(restarted);
    return enter(/\S+#device=\S+/.exec(restarted.output)[0], "Ada");
  };
  const hasPage = async (member: Member, crumbs: string): Promise<void> => {
    await member.page.goto(address);
    await expect(member.part("crumbs")).toHaveText(crumbs, MOVE);
    await member.sees("We close the Oslo office");
    await hasAttachment(member, "bands.txt", "A to F");
  };

  const ada = await enter(/\S+#invite=\S+/.exec(server.output)[0], "Ada");
  const cy = await enter(await ada.invite(), "Cy");
  await createSpace(ada, "Board");
  await ada.addPage("Menu", "Soup on Monday");
  await ada.addPage("Zanzibar", "We close the Oslo office ");
  await attach(ada, "bands.txt", "A to F");
  await ada.verified();
  const address = ada.page.url();
  const before = await backUp();
  await moveTo(ada, "Board");
  const after = await backUp();
  await cy.page.goto(address);
  await expect(cy.part("blank")).toContainText("This page has moved");
  await cy.verified();
  await cy.page.goto("about:blank");
  await ada.context.close();

  const second = await restore(after);
  await hasPage(second, "BoardZanzibar");
  await second.context.close();

  const third = await restore(before);
  await hasPage(third, "Zanzibar");
  await third.open("Soup on Monday");
  // Cy's browser knows of the move, but has nothing of the copy.
  await cy.page.goto(address);
  await hasPage(third, "BoardZanzibar");
  const read = await joinAsReader(third);
  await expect(async () => {
    const { text, files } = await read();
    expect([text.match(/Zanzibar|Oslo/), text.includes("Soup on Monday"), files]).toEqual([null, true, 0]);
  }).toPass(MOVE);
});

test("the dialog names the guest links below a page, and one that it has not named ends", async ({ team, visit }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  await createSpace(ada, "Board", { Ben: "editor" });
  await ada.addPage("Pay", "For all.");
  const address = ada.page.url();
  const links = [];
  for (const title of ["Bonus", "Bands"]) {
    await ada.page.goto(address);
    await ada.menu("add-below");
    await fillPage(ada, title, `About ${title}.`);
    links.push(await createGuestLink(ada));
  }
  await ada.page.goto(address);
  await ada.part("share").click();
  const rows = ada.part("branch-links").getByRole("listitem");
  await expect(rows).toContainText(["Bonus", "Bands"]);
  await expect(ada.part("share-dialog")).toContainText("2 guest links will show later edits too");
  await expect(ada.part("share-dialog")).not.toContainText("no guest link");
  await rows.last().scrollIntoViewIfNeeded();
  await look(ada.page, "move-branch-links");
  await rows.first().getByTestId("revoke-guest-link").click();
  await expect(rows).toHaveCount(1);
  await ben.open("About Bonus");
  links.push(await createGuestLink(ben));
  await ada.part("move-space").selectOption({ label: "Board" });
  await ada.part("move").click();
  await ada.part("moved").click(MOVE);

  const [revoked, named, unseen] = links;
  await (await visit(named)).sees("About Bands.");
  for (const link of [revoked, unseen])
    await expect((await visit(link)).part("blank")).toContainText("expired or was revoked");
});

test("a dialog that a teammate's move has outdated refuses, whether its tab knows of that move or not", async ({
  team,
}) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  await createSpace(ada, "Board");
  await createSpace(ben, "Drafts");
  await ada.addPage("Pay", "For all.");
  await ben.open("For all");
  await ben.part("share").click();
  await ben.part("move-space").selectOption({ label: "Drafts" });
  await moveTo(ada, "Board");
  await expect(ben.part("blank")).toContainText("This page has moved");
  const dialog = ben.part("share-dialog");
  for (const button of ["move", "create-guest-link"]) await ben.part(button).click();
  await expect(dialog.getByRole("alert").filter({ hasText: "has left its space" })).toHaveCount(2);
  await look(ben.page, "move-outdated");
  await ben.closeDialogs();

  await ada.addPage("Hiring", "Two roles.");
  await ben.open("Two roles");
  const held: Route[] = [];
  await ben.context.route("**/moves", (route) => held.push(route));
  await beginMove(ben, "Drafts");
  await expect.poll(() => held.length).toBe(1);
  const accepted = ada.page.waitForResponse("**/moves");
  await beginMove(ada, "Board");
  await accepted;
  await held[0].continue();
  await expect(dialog).toContainText(/already moving to another space|did not take place/, MOVE);
  await ada.part("moved").click(MOVE);
  await expect(dialog).not.toContainText("The page has moved");
});
