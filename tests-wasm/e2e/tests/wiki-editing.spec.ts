/** Writing in the wiki: formatting, paste, Markdown files, history, search and the tree. */
import { readFileSync } from "node:fs";
import { FULL } from "../../support/machine.mjs";
import { expect, SCREENS } from "../support/test.js";
import { test } from "../support/wiki-team.js";

const MARKDOWN = `# Tide notes

###### Small print

**Bold**, \`a < b\` and [a link](https://example.org/tides).

\\# not a heading

1\\. not a list

\`\`\`\`
\`\`\`
\`\`\`\`

- one
  - nested

| Port  | Height |
| ----- | ------ |
| Leith | 5.6    |

- [x] checked

\`\`\`js
if (tide)
  sail();
\`\`\`

![mark](mark.svg)
`;

const file = (name: string, buffer: Buffer, mimeType = "text/markdown") => ({ name, buffer, mimeType });

test("formatted text survives paste, export, import and a reload", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const { editor, page } = ada;

  await test.step("pasted HTML keeps its structure but no script link", async () => {
    await ada.addPage("<b>Pasted</b>");
    await ada.paste({
      "text/html": `${[1, 2, 3, 4, 5, 6].map((n) => `<h${n}>Level ${n}</h${n}>`).join("")}
        <table><tr><td>12</td><td>50</td></tr></table>
        <p><b style="font-weight:normal">plain <span style="font-weight:700">heavy</span></b>
        <a href="javascript:alert(1)">script</a> <img src="mark.svg" alt="diagram"></p>`,
    });
    for (const level of [1, 2, 3, 4, 5, 6]) await expect(editor.locator(`h${level}`)).toHaveText(`Level ${level}`);
    await expect(editor.locator("td")).toHaveText(["12", "50"]);
    await expect(editor.locator("strong")).toHaveText("heavy");
    await expect(editor.getByAltText("diagram")).toBeVisible();
    await expect(editor.locator("a")).toHaveCount(0);
    await expect(ada.part("tree")).toHaveText("<b>Pasted</b>");
    await editor.getByText("50").click();
    await ada.part("edit-table").selectOption("Add row below");
    await expect(editor.locator("tr")).toHaveCount(2);
  });

  await test.step("pasted Markdown is converted, and text that only resembles HTML is kept", async () => {
    await ada.addPage("Markdown");
    await ada.paste({
      "text/plain": "## Plan\n\nPier 4\nLeith\n\n- use Vec<String> or a <button> here\n- [run](javascript:alert(1))\n",
    });
    await expect(editor.locator("li")).toHaveText(["use Vec<String> or a <button> here", "[run](javascript:alert(1))"]);
    expect(await editor.innerText()).toContain("Pier 4\nLeith");
    await expect(editor.locator("a")).toHaveCount(0);
    await editor.click({ position: { x: 20, y: (await editor.evaluate(({ clientHeight }) => clientHeight)) - 8 } });
    await ada.paste({ "text/plain": "call __init__ with 2 *3* 4" });
    await expect(editor.locator("> p").last()).toHaveText("call __init__ with 2 *3* 4");
  });

  await test.step("files import as people save them, and export as they were", async () => {
    await ada.part("more").click();
    await ada.choose(ada.part("import"), [
      file("notes.md", Buffer.from(`\ufeff${MARKDOWN.replaceAll("\n", "\r\n")}`, "utf16le")),
      file("photo.md", Buffer.from([137, 80, 0, 0])),
      file("old.md", Buffer.from("---\ntags: food\n---\n# Café\n", "latin1")),
      file("empty.md", Buffer.alloc(0)),
    ]);
    await expect(ada.part("note")).toContainText("Imported 3 pages. Could not import photo.md.");
    await expect(ada.part("tree").getByRole("treeitem")).toContainText(["Tide notes", "Café", "empty"]);
    await ada.part("more").click();
    const [download] = await Promise.all([page.waitForEvent("download"), ada.part("export").click()]);
    expect(download.suggestedFilename()).toBe("Tide notes.md");
    expect(readFileSync(await download.path(), "utf8").replace(/\n{3,}/g, "\n\n")).toBe(MARKDOWN);
  });

  await test.step("an image keeps its size, and a file that is none is refused", async () => {
    const png = await page.screenshot({ path: `${SCREENS}/wiki-formatted.png` });
    await ada.addPage("Photo");
    await ada.choose(page.getByRole("button", { name: "Image" }), [
      file("broken.png", Buffer.from("text"), "image/png"),
      file("harbour.png", Buffer.concat([png, Buffer.alloc(400_000)]), "image/png"),
    ]);
    await expect(ada.part("note")).toContainText("broken.png cannot be shown");
    await expect(editor.getByAltText("harbour")).toHaveAttribute("data-file", /harbour.png$/);
    await ada.verified();
    await page.reload();
    await expect(editor.getByAltText("harbour")).toHaveJSProperty("naturalWidth", 1280);
  });
});

test("pages are linked, found, moved and restored", async ({ team }) => {
  test.skip(!FULL, "runs with --full");
  const ada = await team.join("Ada", team.ownerLink);
  const { editor, page } = ada;
  const item = (name: string) => ada.part("tree").getByRole("treeitem", { name });
  await ada.addPage("Office", "Café. 東京都の会議室を予約する。我们明天开会讨论预算。");
  await ada.addPage("Index");

  await test.step("a link opens another page in this tab", async () => {
    await page.getByRole("button", { name: "Link" }).click();
    await ada.part("link-target").fill("javascript:alert(1)");
    await page.keyboard.press("Enter");
    await expect(ada.part("link-dialog")).toContainText("Enter a page title");
    await ada.part("link-target").fill("Office");
    await page.keyboard.press("Enter");
    await editor.getByRole("link", { name: "Office" }).click();
    await expect(ada.part("title")).toHaveValue("Office");
  });

  await test.step("search ignores accents, splits unspaced scripts and follows a rename", async () => {
    await ada.part("title").fill("Quokka");
    await ada.open("Quokka");
    await ada.part("find").click();
    for (const [query, match] of Object.entries({ CAFE: "Café", 会議室: "会議室", 预算: "预算", 算: "算" })) {
      await ada.part("finder-input").fill(query);
      await expect(ada.part("found").locator("mark")).toHaveText(match);
    }
    await ada.part("finder-input").fill("Office");
    await expect(ada.part("found").locator("strong")).toHaveText(["Index"]);
    await page.keyboard.press("Escape");
  });

  await test.step("a page moves by menu and by dragging", async () => {
    await ada.menu("move-page");
    await ada.part("place-parent").selectOption({ label: "Index" });
    await page.getByRole("button", { name: "Move", exact: true }).click();
    await expect(ada.part("crumbs").locator("li")).toHaveText(["Index", "Quokka"]);
    await expect(item("Index")).toHaveAttribute("aria-expanded", "true");
    await item("Quokka")
      .last()
      .dragTo(item("Index"), { targetPosition: { x: 60, y: 3 } });
    await expect(ada.part("tree").locator("> li > a")).toHaveText(["Quokka", "Index"]);
  });

  await test.step("overwritten text is restored, and so is the text that replaced it", async () => {
    await editor.click();
    await page.keyboard.press("Control+a");
    await page.keyboard.type("Oops");
    await ada.verified();
    await page.reload();
    await expect(editor).toHaveText("Oops");
    for (const text of [/^Café.*预算。$/, /^Oops$/]) {
      await ada.menu("history");
      await expect(ada.part("versions")).toContainText("Ada");
      await expect(ada.part("version-preview")).toHaveText(text);
      await page.getByRole("button", { name: "Restore this version" }).click();
      await expect(editor).toHaveText(text);
    }
  });
});
