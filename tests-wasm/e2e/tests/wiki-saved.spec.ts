/** The badge says "Saved" only if this browser stores no unsent edit, and a restore takes no work away. */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { look } from "../support/look.js";
import { expect } from "../support/test.js";
import { Member } from "../support/wiki.js";
import { addImage, addPageIn, beginMove, call, createSpace, MOVE, moveTo, setRoles } from "../support/wiki-spaces.js";
import { test } from "../support/wiki-team.js";

test.describe.configure({ timeout: 300_000 });
test.use({ actionTimeout: 60_000 });

test("a tab counts and sends the edits that a closed tab has stored without a word", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Notes", "First.");
  const address = ada.page.url();
  await ada.addPage("Elsewhere", "Second.");
  await ada.verified();
  await ada.page.goto("about:blank");
  await team.stopServer();
  expect(await team.recover("--yes")).toMatchObject({ code: 0 });
  await team.startServer();
  await ada.page.goto(address);
  await expect(() => ada.connected()).toPass(MOVE);
  const ben = await team.join("Ben", await ada.invite());
  await ben.open("Notes");

  for (const isOpen of [true, false]) {
    if (!isOpen) await ada.open("Elsewhere");
    if (!isOpen) await expect(ada.page.locator("body")).toHaveAttribute("data-open-pages", "1", MOVE);
    const tab = new Member(ada.context, await ada.context.newPage());
    // As in a tab that crashes, only the stored edit remains.
    await tab.page.addInitScript(() => {
      const [{ postMessage }, { setItem }] = [BroadcastChannel.prototype, Storage.prototype];
      BroadcastChannel.prototype.postMessage = function (message) {
        if (!this.name.startsWith("remuda/yjs/")) postMessage.call(this, message);
      };
      Storage.prototype.setItem = function (key, value) {
        if (!key.endsWith(" unsent")) setItem.call(this, key, value);
      };
    });
    await tab.page.goto(address);
    await tab.connected();
    const text = `Typed while the page was ${isOpen ? "open" : "closed"}.`;
    team.signalProvider("SIGSTOP");
    await tab.write(text);
    await expect(tab.part("badge-text")).toHaveText("Offline, saved here");
    await tab.page.close();
    await expect(ada.part("badge-text")).toHaveText(/Saving|saved here/);
    team.signalProvider("SIGCONT");
    await ada.verified();
    await ben.sees(text);
  }
});

test("two tabs that type during a long outage get no warning", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Notes", "First.");
  await ada.verified();
  const tab = new Member(ada.context, await ada.context.newPage());
  await tab.page.goto(ada.page.url());
  await tab.connected();
  // The warning would last only from a key until that key is stored.
  const recordNotes = ({ page }: Member) =>
    page.getByTestId("note").evaluateHandle((note) => {
      const texts: string[] = [];
      new MutationObserver(() => texts.push(note.textContent)).observe(note, { childList: true });
      return texts;
    });
  const notes = [await recordNotes(ada), await recordNotes(tab)];

  team.signalProvider("SIGSTOP");
  // A document reports `client/no-progress` after 15 seconds.
  for (const end = Date.now() + 25_000; Date.now() < end; )
    for (const member of [ada, tab]) await member.write("More words.");
  for (const member of [ada, tab]) await expect(member.part("badge-text")).toHaveText("Offline, saved here");
  await look(tab.page, "two-tabs-offline");
  team.signalProvider("SIGCONT");
  for (const texts of notes) expect((await texts.jsonValue()).filter(Boolean)).toEqual([]);
  await ada.verified();
});

test("the badge tells of a lost space's unsent edits until they are discarded for good", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  await ada.addPage("Menu", "Soup on Monday.");
  const ids: string[] = [];
  for (const name of ["Board", "Hiring"]) {
    ids.push(await createSpace(ada, name, { Ben: "editor" }));
    await addPageIn(ada, name, `About ${name}`, `The text of ${name}.`);
    await ben.open(`The text of ${name}`);
    await ben.verified();
  }
  await ben.context.setOffline(true);
  for (const name of ["Board", "Hiring"]) {
    await ben.open(`About ${name}`);
    await ben.write(`Too late for ${name}.`);
  }
  await addImage(ben, 11);
  await ben.open("Menu");
  await expect(ben.part("badge-text")).toHaveText("Offline, saved here");
  await look(ben.page, "badge-offline");
  expect((await call(ada, "DELETE", `spaces/${ids[0]}`)).ok).toBe(true);
  await setRoles(ada, "Hiring", { Ben: "" });
  await ben.context.setOffline(false);
  const note = (name: string) => ben.part("lost-space").filter({ hasText: name });
  const discard = async (name: string): Promise<void> => {
    await note(name).getByTestId("discard-lost-edits").click();
    await look(ben.page, "lost-space-discard");
    await ben.part("accept").click();
    await expect(note(name)).toHaveCount(0);
  };

  await expect(ben.part("lost-space")).toHaveCount(2, MOVE);
  await expect(ben.part("badge-text")).toHaveText("Not all saved");
  await look(ben.page, "lost-space-unsent");
  await ben.part("badge").click();
  await expect(ben.part("assurance")).toContainText("not all sent yet");
  await look(ben.page, "badge-not-all-saved");
  await ben.page.keyboard.press("Escape");
  await discard("Hiring");
  await ben.page.reload();
  await expect(ben.part("badge-text")).toHaveText("Not all saved");
  await note("Board").getByRole("link").click();
  await ben.sees("Too late for Board.");
  await look(ben.page, "lost-space-page");
  await discard("Board");
  await ben.open("Menu");
  await ben.verified();

  await setRoles(ada, "Hiring", { Ben: "editor" });
  await ben.open("The text of Hiring");
  await ben.verified();
  for (const member of [ada, ben]) await expect(member.editor).toHaveText("The text of Hiring.");
});

test("an outsider's edits to a page that a restore has reopened arrive, and a note quotes her title", async ({
  team,
  programs,
}) => {
  const ada = await team.join("Ada", team.ownerLink);
  const cy = await team.join("Cy", await ada.invite());
  await createSpace(ada, "Board");
  await ada.addPage("Pay", "Before the move.");
  const address = ada.page.url();
  await ada.verified();
  await cy.page.goto("about:blank");
  const folders = ["data", "wiki"].map((name) => join(programs.folder, name));
  await team.stop();
  for (const folder of folders) cpSync(folder, `${folder}-copy`, { recursive: true });
  await team.start();
  await ada.page.reload();
  await ada.connected();
  await moveTo(ada, "Board");
  await ada.verified();
  await ada.page.goto("about:blank");
  await team.stop();
  for (const folder of folders) {
    rmSync(folder, { recursive: true });
    cpSync(`${folder}-copy`, folder, { recursive: true });
  }
  await team.startProvider();
  expect(await team.recover("--yes")).toMatchObject({ code: 0 });
  await team.startServer();

  await cy.page.goto(address);
  await expect(() => cy.connected()).toPass(MOVE);
  await cy.write("From Cy.");
  await cy.part("title").fill("Wages");
  await cy.verified();
  await cy.page.reload();
  await cy.connected();
  await cy.page.evaluate(() => {
    const { dataset } = document.body;
    const watch = () => document.querySelector("[data-testid=late-edits]") && Object.assign(dataset, { late: "shown" });
    new MutationObserver(watch).observe(document.body, { childList: true, subtree: true });
  });
  // Ada's browser brings the news of the move.
  await ada.page.goto(address);
  await expect(ada.editor).toContainText("From Cy.", MOVE);
  await expect(cy.part("blank")).toContainText("This page has moved", MOVE);
  await expect(cy.part("note")).toContainText("before your new title for it was sent: “Wages”");
  await expect(cy.page.locator("body")).not.toHaveAttribute("data-late");
  await cy.part("note").getByRole("button", { name: "Dismiss" }).click();
  await expect(cy.part("note")).toBeHidden();
  await cy.verified();
});

test("a member who types through a restore loses no key", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Notes", "First.");
  await ada.verified();
  let typed = "Counting:";
  await ada.write(typed);
  await team.stopServer();
  expect(await team.recover("--yes")).toMatchObject({ code: 0 });
  let hasReloaded = false;
  ada.page.on("load", () => {
    hasReloaded = true;
  });
  await team.startServer();
  for (let count = 0, rest = 5; rest > 0; count++) {
    await ada.page.keyboard.type(` ${count}`, { delay: 100 });
    typed += ` ${count}`;
    if (hasReloaded || (await ada.part("restart").isVisible())) rest--;
  }
  await ada.sees(typed);
  await expect(ada.part("badge-text")).toHaveText("Not saved");
  await look(ada.page, "restart");
  await Promise.all([ada.page.waitForEvent("load"), ada.part("restart").click()]);
  await ada.connected();
  await (await team.join("Ben", await ada.invite())).sees(typed);
});

test("the move dialog says that the server is down, before and during a move", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await createSpace(ada, "Board");
  await ada.addPage("Pay", "For all.");
  await ada.verified();
  await team.stopServer();
  await beginMove(ada, "Board");
  await expect(ada.part("share-dialog").getByRole("alert").last()).not.toBeEmpty();
  await look(ada.page, "move-server-down");
  await ada.closeDialogs();
  await team.startServer();
  const accepted = ada.page.waitForResponse("**/moves");
  await beginMove(ada, "Board");
  await accepted;
  await team.stopServer();
  await expect(ada.part("share-dialog")).toContainText("It finishes the move when it is back");
  await look(ada.page, "move-server-lost");
  await team.startServer();
  await expect(ada.part("share-dialog")).toContainText("The page has moved", MOVE);
});
