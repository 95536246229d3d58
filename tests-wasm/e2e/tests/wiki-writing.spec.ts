/** Searching the archive, attaching, linking, importing text files, pasting checklists, and the drawer. */
import { readFileSync } from "node:fs";
import { look } from "../support/look.js";
import { expect } from "../support/test.js";
import { addPageIn, createSpace } from "../support/wiki-spaces.js";
import { test } from "../support/wiki-team.js";

const file = (name: string, text: string) => ({ name, mimeType: "text/plain", buffer: Buffer.from(text) });

test("search finds an archived page after the others, and says that it is archived", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Harbour", "The old harbour had a crane.");
  await ada.menu("archive-page");
  await ada.addPage("Travel", "Meet at the harbour.");
  await ada.open("Meet at");
  await ada.part("find").click();
  await ada.part("finder-input").fill("harbour");
  await expect(ada.part("found").getByRole("option")).toContainText([/^Travel/, /^HarbourArchived/]);
  await look(ada.page, "search-archived");
  await ada.closeDialogs();
  await ada.open("crane");
  await expect(ada.part("note")).toContainText("This page is archived");
  await expect(ada.editor.locator("mark")).toHaveText("crane");
});

test("an attached file keeps the selected words, and is a link after a code block", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const { editor, page } = ada;
  const attach = (...names: string[]) =>
    ada.choose(
      page.getByRole("button", { name: "Attach a file" }),
      names.map((name) => file(name, name)),
    );
  await ada.addPage("Offer", "See the contract");
  await page.keyboard.press("Control+Shift+ArrowLeft");
  await attach("a.pdf", "b.pdf");
  await expect(editor).toHaveText("See the contract a.pdf b.pdf");
  await page.keyboard.press("Control+a");
  await attach("c.pdf");
  await expect(editor.locator("p")).toHaveText(["See the contract a.pdf b.pdf", "c.pdf"]);

  await ada.addPage("Script", "make all");
  await page.getByRole("button", { name: "Code block" }).click();
  await page.keyboard.press("Control+Shift+ArrowLeft");
  await attach("d.log", "e.log");
  await expect(editor.locator("pre + p a")).toHaveText(["d.log", "e.log"]);
  await expect(editor.locator("pre")).toHaveText("make all");

  await ada.addPage("Table");
  await ada.paste({ "text/plain": "| one | two |\n| --- | --- |\n| three | four |" });
  await editor.getByText("three").click();
  await editor.getByText("four").click({ modifiers: ["Shift"] });
  await attach("f.csv");
  await expect(editor.locator("td")).toHaveText(["three", /four\s*f\.csv/]);
});

test("the link dialog takes a title in any letter case, and of another space", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const addresses: string[] = [];
  const note = () => addresses.push(new URL(ada.page.url()).hash);
  await ada.addPage("Café Rules");
  note();
  await ada.addPage("Budget");
  note();
  await createSpace(ada, "Board");
  await addPageIn(ada, "Board", "Budget", "");
  note();
  await addPageIn(ada, "Board", "Minutes", "See ");
  const [rules, common, own] = addresses;
  const wiki = await ada.part("wiki-name").textContent();
  for (const [typed, address] of [
    ["Café Rules", rules],
    ["cafe rules", rules],
    ["BUDGET", own],
    [`${wiki} / budget`, common],
  ]) {
    await ada.write("");
    await ada.page.getByRole("button", { name: "Link", exact: true }).click();
    await ada.part("link-target").fill(typed);
    await ada.page.keyboard.press("Enter");
    await expect(ada.editor.locator("p").last().locator("a"), typed).toHaveAttribute("href", address);
    await ada.page.keyboard.type(" and more words");
  }
});

test("an import attaches a linked text file, and makes a page of an unlinked one", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const packages = "# pinned\nflask==2.*\n__main__\n";
  await ada.choose(ada.part("first-import"), [
    file("Setup.md", "Install [the packages](requirements.txt)."),
    file("requirements.txt", packages),
    file("Ideas.txt", "A loose note."),
  ]);
  await expect(ada.part("tree").getByRole("treeitem")).toHaveText(["Setup", "Ideas"]);
  const [download] = await Promise.all([ada.page.waitForEvent("download"), ada.editor.getByText("packages").click()]);
  expect(readFileSync(await download.path(), "utf8")).toBe(packages);
});

test("typed text keeps its signs, and Markdown's shortcuts still work", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const { editor, page } = ada;
  const lines = [
    "5 * 3 = 15 and 4 * 2 = 8",
    "SELECT * FROM a; SELECT * FROM b",
    "rm *.log *.tmp *draft*.txt",
    "See README.md and __init__.py for _private_name, a ~~ b ~~ c",
  ];
  await ada.addPage("Typed");
  await editor.click();
  await page.keyboard.type(`${lines.join("\n")}\n*one* **two** https://example.org/a end`);
  await expect(editor.locator("p")).toHaveText([...lines, "one two https://example.org/a end"]);
  await expect(editor.locator("em, strong, s, a")).toHaveText(["one", "two", "https://example.org/a"]);
});

test("a pasted script keeps its signs, also within Markdown", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const { editor } = ada;
  const script = ["# copy", "cp __init__.py \\", "  \\\\host\\share", "find . -exec rm {} \\;"];
  await ada.addPage("Script");
  await ada.paste({ "text/plain": script.join("\n") });
  await expect.poll(() => editor.locator("p").allTextContents()).toEqual(script);
  await expect(editor.locator("a, strong, h1")).toHaveCount(0);

  await ada.addPage("Steps");
  await ada.paste({ "text/plain": "## Steps\n\n- **Edit** __init__.py\n- Empty C:\\temp\\*.log" });
  await expect(editor.locator("li")).toHaveText(["Edit __init__.py", "Empty C:\\temp\\*.log"]);
  await expect(editor.locator("h2, strong, a")).toHaveText(["Steps", "Edit"]);
});

test("a pasted checklist of Confluence keeps its ticks", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  for (const html of [
    '<ul class="inline-task-list"><li class="checked" data-inline-task-id="1">desks</li><li data-inline-task-id="2">movers</li></ul>',
    '<div data-node-type="actionList" data-pm-slice="0 0 []"><div data-task-local-id="1" data-task-state="DONE">desks</div><div data-task-local-id="2" data-task-state="TODO">movers</div></div>',
  ]) {
    await ada.addPage("Move");
    await ada.paste({ "text/html": html });
    await expect(ada.editor.locator("li[data-checked=true] p")).toHaveText("desks");
    await expect(ada.editor.locator("li[data-checked=false] p")).toHaveText("movers");
  }
});

test("at phone width the drawer takes the focus, holds it and gives it back", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const { page } = ada;
  await ada.addPage("Plans", "Text");
  // The drawer slides in only with motion.
  await page.emulateMedia({ reducedMotion: "no-preference" });
  await page.setViewportSize({ width: 390, height: 800 });
  await expect(ada.part("side")).toBeHidden();
  await ada.part("open-side").press("Enter");
  await expect(ada.part("close-side")).toBeFocused();
  await page.keyboard.press("Shift+Tab");
  await expect(ada.part("archive")).toBeFocused();
  await page.keyboard.press("Tab");
  await expect(ada.part("close-side")).toBeFocused();
  await page.keyboard.press("Escape");
  await expect(ada.part("open-side")).toBeFocused();
  await page.keyboard.press("Enter");
  await ada.open("Plans");
  await expect(ada.part("side"), "a search for the open page closes the drawer too").toBeHidden();
});
