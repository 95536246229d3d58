/** A teammate's work on a page that moves to another space. */
import { cpSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, SCREENS } from "../support/test.js";
import type { Member } from "../support/wiki.js";
import { beginMove, createGuestLink, createSpace, fillPage, MOVE, moveTo } from "../support/wiki-spaces.js";
import { test as withTeam } from "../support/wiki-team.js";

/** All three have the page Pay open. Cy is not in the space Board. */
const test = withTeam.extend<{ people: Record<"ada" | "ben" | "cy", Member> }>({
  people: async ({ team }, use) => {
    const ada = await team.join("Ada", team.ownerLink);
    const ben = await team.join("Ben", await ada.invite());
    const cy = await team.join("Cy", await ada.invite());
    await createSpace(ada, "Board", { Ben: "editor" });
    await ada.addPage("Pay", "Before the move.");
    for (const member of [ben, cy]) {
      await member.page.goto(ada.page.url());
      await member.sees("Before the move.");
    }
    await use({ ada, ben, cy });
  },
});

test.use({ actionTimeout: 60_000 });

test("a teammate types through a move, and an outsider keeps a half-written comment", async ({ people }) => {
  const { ada, ben, cy } = people;
  await cy.part("comment-text").fill("I was about to say");
  let typed = "Counting:";
  await ben.write(typed);
  await beginMove(ada, "Board");
  for (let count = 0, rest = 3; rest > 0; count++) {
    await ben.page.keyboard.type(` ${count}`, { delay: 100 });
    typed += ` ${count}`;
    if ((await ben.part("crumbs").textContent()).includes("Board")) rest--;
  }
  await ada.part("moved").click(MOVE);
  await expect.soft(ada.editor).toContainText(typed);
  await ben.verified();
  await expect(cy.part("note")).toContainText("I was about to say");
  for (const width of [390, 1280]) {
    await cy.page.setViewportSize({ width, height: 800 });
    await cy.page.screenshot({ path: `${SCREENS}/wiki-moved-comment-${width}.png` });
  }
  await cy.page.getByRole("button", { name: "Discard my comment" }).click();
  await expect(cy.part("note")).toBeHidden();
});

test("a teammate renames a page through its move, and a page that was added offline can follow", async ({ people }) => {
  const { ada, ben } = people;
  let typed = "Pay";
  await ben.part("title").press("End");
  await beginMove(ada, "Board");
  for (let count = 0, rest = 3; rest > 0; count++) {
    await ben.page.keyboard.type(` ${count}`, { delay: 150 });
    typed += ` ${count}`;
    if ((await ben.part("crumbs").textContent()).includes("Board")) rest--;
  }
  await ada.part("moved").click(MOVE);
  await expect.soft(ben.part("title")).toBeFocused();
  await expect.soft(ada.part("title")).toHaveValue(typed);

  await ada.addPage("Hiring", "Two roles.");
  await ben.open("Two roles");
  await ben.context.setOffline(true);
  await ben.menu("add-below");
  await fillPage(ben, "Offers", "Written offline.");
  await moveTo(ada, "Board");
  await ben.context.setOffline(false);
  await expect(ben.part("left-behind")).toContainText("Every member of this wiki can read it.Move it to Board");
  for (const width of [390, 1280]) {
    await ben.page.setViewportSize({ width, height: 800 });
    await ben.page.screenshot({ path: `${SCREENS}/wiki-left-behind-${width}.png` });
  }
  await ben.part("follow-parent").click();
  await expect(ben.part("crumbs")).toHaveText("BoardHiringOffers", MOVE);
  await ben.sees("Written offline.");
  await expect(ben.part("left-behind")).toHaveCount(0);
});

test("offline edits, an attachment and a guest link outlast a move and a restore to an earlier backup", async ({
  people,
  team,
  programs,
  visit,
}) => {
  const { ada, ben, cy } = people;
  const address = ada.page.url();
  for (const [name, member] of Object.entries({ Ben: ben, Cy: cy })) {
    await member.context.setOffline(true);
    await member.write(`${name} was offline.`);
    await expect(member.part("badge-text")).toHaveText("Offline, saved here");
    await member.page.goto("about:blank");
    await member.context.setOffline(false);
  }
  await ada.write("See ");
  await ada.choose(ada.page.getByRole("button", { name: "Attach a file" }), {
    name: "bands.txt",
    mimeType: "text/plain",
    buffer: Buffer.from("A to F"),
  });
  await ada.sees("bands.txt");
  await ada.verified();
  const link = await createGuestLink(ada);
  const folders = ["data", "wiki"].map((name) => join(programs.folder, name));
  await team.stop();
  for (const folder of folders) cpSync(folder, `${folder}-copy`, { recursive: true });
  await team.start();
  await ada.page.reload();
  await ada.connected();
  await moveTo(ada, "Board");
  await ada.write("After the move.");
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
  // Ben's edit is saved before anybody brings the news of the move. Cy's comes after it.
  for (const member of [ben, ada]) {
    await member.page.goto(address);
    await expect(() => member.connected()).toPass(MOVE);
  }
  await ben.sees("After the move.");
  await expect.soft(ada.editor).toContainText("Ben was offline.");
  await cy.page.goto(address);
  await expect(cy.part("late-edits")).toBeVisible();
  await cy.sees("Cy was offline.");
  await cy.part("discard-late-edits").click();
  await cy.part("accept").click();
  await expect(cy.part("blank")).toContainText("This page has moved");
  const guest = await visit(link);
  await guest.sees("After the move.");
  await expect(async () => {
    const saving = guest.page.waitForEvent("download", { timeout: 5_000 });
    const [download] = await Promise.all([saving, guest.editor.getByText("bands.txt").click()]);
    expect(readFileSync(await download.path(), "utf8")).toBe("A to F");
  }).toPass(MOVE);
});
