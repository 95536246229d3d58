/** Private spaces, moves between them, and guest links. */
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import AxeBuilder from "@axe-core/playwright";
import { BlobReader, TextWriter, ZipReader } from "@zip.js/zip.js";
import { recordWire, storedText } from "../support/browser-traces.js";
import { look } from "../support/look.js";
import { freePort } from "../support/ports.js";
import { PRODUCTION } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { expect, SCREENS } from "../support/test.js";
import type { Member } from "../support/wiki.js";
import {
  addImage,
  addPageIn,
  beginMove,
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

test.describe.configure({ timeout: 1_200_000 });
test.use({ actionTimeout: 60_000 });

async function titlesIn(zip: string): Promise<string[]> {
  const entries = await new ZipReader(new BlobReader(new Blob([readFileSync(zip)]))).getEntries();
  const manifest = entries.find(({ filename }) => filename === "wiki.json");
  const text = "getData" in manifest && (await manifest.getData(new TextWriter()));
  return JSON.parse(text).pages.map(({ title }) => title);
}

async function exportedTitles(member: Member): Promise<string[]> {
  const [download] = await Promise.all([member.page.waitForEvent("download"), member.menu("export-all")]);
  return titlesIn(await download.path());
}

test("an owner, two members and a guest go through a move, a removal, a revoked link and a restore", async ({
  programs,
  visit,
}) => {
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
  const server = await programs.start(command, /The wiki is at/);
  const run = async (...flags: string[]): Promise<string> => {
    const { code, stdout, stderr } = await programs.run([...command, ...flags]);
    expect(code, stdout + stderr).toBe(0);
    return stdout;
  };
  const enter = async (link: string, name?: string) => {
    const member = await visit("about:blank");
    const wire = await recordWire(member.page);
    await member.page.goto(name ? link.replace("#", `?name=${name}#`) : link);
    if (name) await member.connected();
    return Object.assign(member, { wire });
  };
  const ada = await enter(/\S+#invite=\S+/.exec(server.output)[0], "Ada");
  const ben = await enter(await ada.invite(), "Ben");
  const cy = await enter(await ada.invite(), "Cy");
  await ben.addPage("Welcome", "For everybody.");
  await ben.addPage("Pay", "Before the move.");
  await addImage(ben, 11);
  await ben.comment("An early comment.");
  const address = ben.page.url();
  await ben.menu("add-below");
  await fillPage(ben, "Bonus", "Below it.");
  await ben.menu("add-below");
  await fillPage(ben, "Blank", "");
  const space = await createSpace(ben, "Quorum", { Cy: "editor" });
  const { streamId } = await (await call(ben, "GET", `spaces/${space}/trust`)).json();

  await test.step("a page moves with its children, comments and files, and offline edits are not lost", async () => {
    for (const member of [ada, ben, cy]) {
      await member.page.goto(address);
      await seesImage(member, 11);
    }
    for (const member of [ada, cy]) await member.context.setOffline(true);
    await ada.write("Ada was offline.");
    await cy.write("Cy was offline.");
    await addImage(cy, 12);
    await cy.part("title").fill("Payroll");
    await moveTo(ben, "Quorum");
    for (const member of [ada, cy]) await member.context.setOffline(false);
    await ben.sees("Cy was offline.");
    for (const width of [11, 12]) await seesImage(ben, width);
    await expect(ben.part("title")).toHaveValue("Payroll");
    await expect(cy.part("crumbs")).toContainText("Quorum");
    await expect(cy.page.locator(".byline")).toHaveText("Ben verified");
    await cy.verified();
    await expect(ada.part("late-edits")).toContainText("only on this device");
    await ada.page.reload();
    await ada.sees("Ada was offline.");
    await ada.part("discard-late-edits").click();
    await ada.part("accept").click();
    await expect(ada.part("blank")).toContainText("This page has moved");
    expect(await exportedTitles(cy)).toEqual(["Payroll", "Bonus", "Blank"]);
  });

  const revoked = await createGuestLink(ben);
  const kept = await createGuestLink(ben);
  const guest = await enter(revoked);
  await test.step("a guest reads the page live, and gets no other key", async () => {
    await seesImage(guest, 11);
    await ben.write("Zanzibar is secret.");
    await ben.comment("Zanzibar in a comment.");
    await ben.part("title").fill("Zanzibar pay");
    await guest.sees("Zanzibar is secret.");
    await expect(guest.part("title")).toHaveValue("Zanzibar pay");
    await expect(guest.part("badge-text")).toHaveText("Live and verified");
    expect([guest.wire.keys.size, ben.wire.keys.size]).toEqual([1, 2]);
    const received = guest.wire.received.join();
    expect([...ben.wire.keys].flat(2).filter((secret) => received.includes(secret))).toEqual([]);
  });

  await test.step("nothing of the space reaches the wiki's owner, who is not in it", async () => {
    const lane = await ben.part("article").getAttribute("data-lane");
    const secrets = ["Quorum", space, streamId, lane, ...ben.wire.keys.get(streamId), "Zanzibar"];
    const found = (text: string): string[] => secrets.filter((secret) => text.includes(secret));
    await ada.page.reload();
    await ada.connected();
    expect(ada.wire.frames).toBeGreaterThan(0);
    expect(found(cy.wire.received.join())).toEqual(secrets.slice(0, -1));
    expect(found(await storedText(cy.page))).toEqual(secrets.slice(0, 4));
    expect(found(ada.wire.received.join() + (await storedText(ada.page)))).toEqual([]);
    expect((await call(ada, "POST", `spaces/${space}/access`, {})).status).toBe(403);
    expect(await exportedTitles(ada)).toEqual(["Welcome"]);
    await ada.part("find").click();
    await ada.part("finder-input").fill("pay");
    await expect(ada.part("finder-dialog")).toContainText("No page has");
    await ada.closeDialogs();
    await cy.open("Zanzibar is secret");
  });

  await ben.verified();
  await run("--backup");
  await test.step("a removal changes the space's key, and a revoked link ends", async () => {
    await ada.remove("Cy");
    await ben.write("After the removal.");
    await guest.sees("After the removal.");
    await expect(cy.part("badge-text")).toHaveText("No access");
    await expect(cy.editor).not.toContainText("After the removal.");
    expect(cy.wire.keys.get(streamId)).not.toContain(ben.wire.keys.get(streamId).at(-1));
    await ben.part("share").click();
    await ben.part("revoke-guest-link").first().click();
    await expect(ben.part("guest-link")).toHaveCount(1);
    await ben.closeDialogs();
    await expect(guest.part("blank")).toContainText("expired or was revoked");
  });

  await test.step("a restore after a lost disk brings the spaces back, and neither the member nor the link", async () => {
    await createSpace(ben, "Later", { Ada: "reader" });
    await addPageIn(ben, "Later", "Notes", "Newer than the backup.");
    await ben.verified();
    for (const member of [ada, ben, cy, guest]) await member.page.goto("about:blank");
    await server.end("SIGTERM");
    const data = join(programs.folder, "wiki");
    for (const name of readdirSync(data))
      if (name !== "backups" && name !== "owner-keys.json")
        rmSync(join(data, name), { recursive: true, maxRetries: 9 });
    const backup = join(data, "backups", readdirSync(join(data, "backups")).at(-1));
    expect(await run("--restore", backup, "--yes")).toMatch(/space .*"Quorum"/);
    await server.start();
    await guest.page.goto(revoked);
    await expect(guest.part("blank")).toContainText("The wiki was restored");
    await ben.page.goto(address);
    await expect(guest.part("blank")).toContainText("expired or was revoked");
    // The tab shows its stored copy, and then reloads for the restored stream.
    await expect(() => ben.connected()).toPass(MOVE);
    await ben.sees("After the removal.");
    await ben.write("After the restore.");
    await guest.page.goto(kept);
    for (const text of ["After the removal.", "After the restore."]) await guest.sees(text);
    await seesImage(guest, 12);
    await cy.page.goto(address);
    await expect(cy.part("badge-text")).toHaveText("No access");
    const phone = await enter(await ben.deviceLink());
    await phone.connected();
    await phone.open("Newer than the backup");
    await run("--export", "all.zip");
    const folder = join(programs.folder, "all.spaces");
    const zips = [join(programs.folder, "all.zip"), ...readdirSync(folder).map((name) => join(folder, name))];
    expect(await Promise.all(zips.map(titlesIn))).toEqual([["Welcome"], ["Notes"], ["Zanzibar pay", "Bonus", "Blank"]]);
  });
});

test("an interrupted move finishes, and its pages move back after a recovery", async ({ team, visit }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await createSpace(ada, "Drafts");
  await addPageIn(ada, "Drafts", "Plan", "The plan.");
  const address = ada.page.url();
  const guest = await visit(await createGuestLink(ada));
  for (const title of ["One", "Two"]) {
    await ada.menu("add-below");
    await fillPage(ada, title, `Step ${title}.`);
  }
  await guest.sees("The plan.");
  await ada.page.goto(address);
  await beginMove(ada, "Wiki");
  await ada.part("tree").getByRole("treeitem").first().waitFor(MOVE);
  await team.stop();
  await expect(ada.part("share-dialog")).toContainText("It finishes the move when it is back");
  await expect(guest.part("badge-text")).toHaveText("Offline");
  await team.start();
  await expect(ada.part("share-dialog")).toContainText("The page has moved", MOVE);
  await ada.closeDialogs();
  await expect(ada.part("crumbs")).toHaveText("Plan", MOVE);
  await expect(ada.part("note")).not.toContainText("moving", MOVE);
  await ada.write("In the open.");
  await guest.sees("In the open.");

  await team.stopServer();
  expect(await team.recover("--yes")).toMatchObject({ code: 0 });
  await team.startServer();
  // The reload waits until the caret has left the text.
  await ada.part("restart").waitFor(MOVE);
  await Promise.all([ada.page.waitForEvent("load", MOVE), ada.editor.blur()]);
  await ada.connected();
  await ada.sees("In the open.");
  await moveTo(ada, "Drafts");
  await expect(ada.part("crumbs")).toContainText("Drafts");
  await ada.write("Private again.");
  await guest.sees("Private again.");
  expect(await exportedTitles(ada)).toEqual(["Plan", "One", "Two"]);
  await ada.menu("archive-page");
  await expect(guest.part("blank")).toContainText("archived");
});

test("a space takes imports and offline edits, and follows its members' roles", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  await ada.addPage("Logo", "Ours.");
  await addImage(ada, 13);
  await seesImage(ada, 13);
  const copied = await ada.editor.evaluate((element) => (element as never as { editor }).editor.getHTML());
  await createSpace(ada, "Board", { Ben: "reader" });
  const buffer = Buffer.from("# Minutes\n\nWe agreed.\n");
  await ada.choose(ada.part("first-import"), { name: "Minutes.md", mimeType: "text/markdown", buffer });
  await ada.write("Pasted: ");
  await ada.paste({ "text/html": copied });
  await ben.open("We agreed");
  await seesImage(ben, 13);
  await expect(ben.part("badge-text")).toHaveText("Read only");
  await setRoles(ada, "Board", { Ben: "editor" });
  await expect(ben.editor).toHaveAttribute("contenteditable", "true");

  await expect(ben.page.locator("body")).toHaveAttribute("data-offline", "ready");
  await team.stop();
  await ben.page.reload();
  await seesImage(ben, 13);
  await ben.write("On the train.");
  await ben.open("Logo");
  await expect(ben.part("badge-text")).toHaveText("Offline, saved here");
  await ben.page.reload();
  await team.start();
  await ada.sees("On the train.");

  await test.step("a member who is taken out keeps unsent text, and sends it after a return", async () => {
    await ben.open("Minutes");
    await ben.verified();
    await ben.context.setOffline(true);
    await ben.write("Too late.");
    await setRoles(ada, "Board", { Ben: "" });
    await ben.context.setOffline(false);
    await expect(ben.part("note")).toContainText("no longer a member of this space");
    await ben.page.reload();
    await ben.sees("Too late.");
    await setRoles(ada, "Board", { Ben: "editor" });
    await ada.sees("Too late.");
  });

  await test.step("a member leaves and returns, and a sign-out deletes the space", async () => {
    await ben.connected();
    await section(ben, "Board").getByTestId("space-settings").click();
    await ben.part("leave-space").click();
    await ben.part("accept").click();
    await expect(ben.part("space")).toHaveCount(0);
    await expect(ben.part("blank")).toContainText("Page not found");
    await ben.verified();
    await ada.write("Without Ben.");
    await setRoles(ada, "Board", { Ben: "reader" });
    await ben.sees("Without Ben.");
    const lane = await ben.part("article").getAttribute("data-lane");
    await ben.manage();
    await ben.part("sign-out").click();
    await ben.part("accept").click();
    await expect(ben.part("blank")).toContainText("Sign in");
    expect((await storedText(ben.page)).match(new RegExp(`.{0,90}(Board|${lane.slice(0, 12)})`, "g"))).toBeNull();
  });
});

test("the dialogs of spaces and the guest's page break no rule of axe, wide and on a phone", async ({
  team,
  visit,
}) => {
  const look = async ({ page }: Member, name: string): Promise<void> => {
    for (const width of [390, 1280]) {
      await page.setViewportSize({ width, height: 800 });
      await page.screenshot({ path: `${SCREENS}/wiki-${name}-${width}.png` });
      expect.soft(await page.evaluate(() => document.documentElement.scrollWidth), name).toBeLessThanOrEqual(width);
    }
    const { violations } = await new AxeBuilder({ page }).analyze();
    expect
      .soft(
        violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`),
        name,
      )
      .toEqual([]);
  };
  const ada = await team.join("Ada Lovelace", team.ownerLink);
  await (await team.join("Benjamin Featherstonehaugh", await ada.invite())).context.close();
  await ada.addPage("Welcome", "For everybody.");
  await ada.addPage("Salary bands", "The bands are reviewed each spring.");
  const guest = await visit(await createGuestLink(ada));
  await ada.menu("move-to-space");
  await ada.part("guest-link").waitFor();
  await expect(ada.part("share-dialog")).toContainText("are then erased from Wiki");
  await look(ada, "share-team");
  await ada.part("move").click();
  await ada.part("space-name").fill("People and pay");
  await ada.page.getByLabel("Role of Benjamin").selectOption("reader");
  await look(ada, "new-space");
  await ada.part("space-name").press("Enter");
  await ada.part("moved").waitFor(MOVE);
  await look(ada, "moved");
  await ada.part("moved").click();
  await ada.part("space-settings").click();
  await look(ada, "space-settings");
  await ada.part("leave-space").click();
  await look(ada, "leave-space");
  await ada.closeDialogs();
  await ada.open("Welcome");
  await ada.open("Salary bands");
  await ada.part("open-side").dispatchEvent("click");
  await look(ada, "spaces");
  await guest.verified();
  await look(guest, "guest");

  const { spaces } = await (await call(ada, "POST", "session", {})).json();
  const path = `spaces/${spaces[0].id}/shares`;
  await call(ada, "POST", path, { page: await ada.part("article").getAttribute("data-lane"), lifeMs: 20_000 });
  const { shares } = await (await call(ada, "GET", path)).json();
  const late = await visit(`${team.url}/wiki.html#guest=${shares[1].code}`);
  await late.sees("each spring");
  await expect(late.part("blank")).toContainText("expired");
  await look(late, "guest-ended");
});

test("a member never has two spaces with one name", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  const isRefused = async (name: string): Promise<void> => {
    await ada.part("space-name").fill(name);
    await ada.part("space-name").press("Enter");
    await expect(ada.part("space-dialog").getByRole("alert").first()).toContainText("A space is already named");
  };
  for (const name of ["Board", "Drafts"]) await createSpace(ada, name);
  await ada.part("add-space").click();
  for (const name of ["Wiki", " board "]) await isRefused(name);
  await look(ada.page, "space-name-taken");
  await ada.closeDialogs();
  await section(ada, "Drafts").getByTestId("space-settings").click();
  await isRefused("Board");
  await ada.closeDialogs();
  // A refusal would tell Ben of Ada's space.
  await createSpace(ben, "Board", { Ada: "editor" });
  await expect(ada.part("space").getByRole("heading")).toHaveText(["Board", "Drafts", "Board (2)"]);
});
