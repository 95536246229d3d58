/** The files that a restore has lost return from the browsers and the spaces that have them. */
import { readFileSync } from "node:fs";
import type { Programs } from "../support/programs.js";
import { expect } from "../support/test.js";
import type { Member } from "../support/wiki.js";
import { Site } from "../support/wiki-site.js";
import { addImage, call, createSpace, MOVE, moveTo, seesImage } from "../support/wiki-spaces.js";
import { test } from "../support/wiki-team.js";

test.use({ actionTimeout: 60_000 });

/** Ada has written one page. */
async function start(programs: Programs, visit: (url: string) => Promise<Member>) {
  const site = await Site.start(programs);
  const enter = async (name: string, link = site.link): Promise<Member> => {
    const member = await visit(link.replace("#", `?name=${name}#`));
    await member.connected();
    return member;
  };
  /** Returns a new browser of Ada, on the page. */
  const restore = async (backup: string): Promise<Member> => {
    await site.stop();
    await site.run("--restore", backup, "--yes");
    await site.start("--sign-in", "Ada");
    const fresh = await enter("Ada");
    await fresh.page.goto(address);
    return fresh;
  };
  const ada = await enter("Ada");
  await ada.addPage("Plans", "We close the Oslo office. ");
  await ada.verified();
  const address = ada.page.url();
  return { site, enter, restore, ada, address };
}

const leave = (member: Member): Promise<unknown> => member.page.goto("about:blank");

async function attach(member: Member, name: string): Promise<void> {
  const file = { name, mimeType: "text/plain", buffer: Buffer.from(`Text of ${name}`) };
  await member.choose(member.page.getByRole("button", { name: "Attach a file" }), file);
  await expect(member.editor.getByText(name)).toBeVisible();
  await member.verified();
}

function downloads({ page, editor }: Member, name: string): Promise<void> {
  return expect(async () => {
    const download = page.waitForEvent("download", { timeout: 3_000 });
    const [saved] = await Promise.all([download, editor.getByText(name).click({ timeout: 3_000 })]);
    expect(readFileSync(await saved.path(), "utf8")).toBe(`Text of ${name}`);
  }).toPass({ timeout: 40_000 });
}

test("a newer picture returns from a tab that stays open, also after a failed request", async ({ programs, visit }) => {
  const { site, enter, restore, ada } = await start(programs, visit);
  const ben = await enter("Ben", await ada.invite());
  const backup = await site.backUp();
  await addImage(ada, 11);
  await seesImage(ben, 11);
  await ada.verified();
  await ada.context.close();
  const headers = { "access-control-allow-origin": "*" };
  await ben.context.route("**/files", (route) => route.fulfill({ status: 403, headers }), { times: 1 });

  const fresh = await restore(backup);
  await seesImage(fresh, 11);
  await site.run("--export", "wiki.zip");
});

test("a newer picture returns from a reader's browser", async ({ programs, visit }) => {
  const { site, enter, restore, ada, address } = await start(programs, visit);
  const ben = await enter("Ben", await ada.invite());
  const cy = await enter("Cy", await ada.invite("reader"));
  const backup = await site.backUp();
  // Ben gets only the text.
  await ben.context.route("**/files/get/**", (route) => route.abort());
  await addImage(ada, 11);
  await seesImage(cy, 11);
  await expect(ben.editor.getByAltText("11")).toHaveAttribute("data-state", "missing");
  await ada.verified();
  await ben.verified();
  const id = (await ada.editor.getByAltText("11").getAttribute("data-file")).split("/")[1];
  await ada.context.close();
  await leave(ben);
  await ben.context.unrouteAll();

  const fresh = await restore(backup);
  await ben.page.goto(address);
  for (const member of [fresh, ben]) await seesImage(member, 11);
  await site.run("--export", "wiki.zip");
  expect((await call(cy, "PUT", `spaces/wiki/files/${id}`, { other: "content" })).status).toBe(400);
});

test("a picture returns from a browser that has only an earlier upload of it", async ({ programs, visit }) => {
  const { site, enter, restore, ada, address } = await start(programs, visit);
  const [ben, cy] = [await enter("Ben", await ada.invite()), await enter("Cy", await ada.invite())];
  const backup = await site.backUp();
  await addImage(ada, 11);
  await seesImage(ben, 11);
  for (const member of [ada, ben]) await member.verified();
  await leave(ben);
  await cy.context.route("**/files/get/**", (route) => route.abort());
  await seesImage(await restore(backup), 11);
  await cy.addPage("Later", "Cy has the index with the second upload.");
  await cy.page.reload();
  await cy.connected();
  for (const context of ada.context.browser().contexts())
    if (context !== ben.context && context !== cy.context) await context.close();
  await leave(cy);

  const fresh = await restore(backup);
  await cy.page.goto(address);
  await expect(fresh.editor.getByAltText("11")).toHaveAttribute("data-state", "missing");
  await ben.page.goto(address);
  await seesImage(fresh, 11);
});

test("a moved page keeps its files when the browser of its new space returns last", async ({ programs, visit }) => {
  const { site, enter, restore, ada, address } = await start(programs, visit);
  const cy = await enter("Cy", await ada.invite());
  await createSpace(ada, "Board");
  await ada.page.goto(address);
  await attach(ada, "bands.txt");
  const backup = await site.backUp();
  await moveTo(ada, "Board");
  await expect(cy.part("blank")).toContainText(/has moved|No pages yet/);
  for (const member of [ada, cy]) {
    await member.verified();
    await leave(member);
  }

  const fresh = await restore(backup);
  await cy.page.goto(address);
  await expect(fresh.part("crumbs")).toHaveText("BoardPlans", MOVE);
  await downloads(fresh, "bands.txt");
  await fresh.context.close();
  await ada.page.goto(address);
  await ada.connected();
  await ada.write("Back again.");
  await ada.verified();
  await downloads(ada, "bands.txt");
  await site.run("--export", "wiki.zip");
});

test("a moved page gets its newer files from its old space, and from a browser of that space", async ({
  programs,
  visit,
}) => {
  const { site, enter, restore, ada, address } = await start(programs, visit);
  const ben = await enter("Ben", await ada.invite());
  await createSpace(ada, "Board");
  await ada.page.goto(address);
  await ada.addPage("Menu", "Soup. ");
  await attach(ada, "shared.txt");
  const backup = await site.backUp();
  await ada.open("Plans");
  await ada.write("Files: ");
  for (const name of ["shared.txt", "newer.txt"]) await attach(ada, name);
  await ben.page.goto(address);
  await downloads(ben, "newer.txt");
  await leave(ben);
  await moveTo(ada, "Board");
  await ada.verified();

  const fresh = await restore(backup);
  await expect(fresh.part("crumbs")).toHaveText("BoardPlans", MOVE);
  await downloads(fresh, "shared.txt");
  await ben.page.goto(address);
  await downloads(fresh, "newer.txt");
  // The old space keeps only the file of its other page.
  await fresh.open("Menu");
  await fresh.menu("delete-files");
  await expect(fresh.part("other-files")).toHaveText("None.", MOVE);
});
