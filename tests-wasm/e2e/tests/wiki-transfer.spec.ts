/** Moving a team's documents into the wiki and out of it. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { FULL } from "../../support/machine.mjs";
import { expect } from "../support/test.js";
import { test } from "../support/wiki-team.js";

const SVG = '<svg xmlns="http://www.w3.org/2000/svg" width="20" height="20" onload="throw new Error()"/>';
const LONG = Array.from({ length: 200 }, (_, index) => `Paragraph ${index}.`).join("\n\n");

function writeFolder(folder: string, files: Record<string, string | Buffer>): string {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content);
  }
  return folder;
}

test("a folder comes in, and the whole wiki goes out by page and by command", async ({ team, programs }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const { editor, page } = ada;
  const top = ada.part("tree").locator("> li > a");
  const docs = writeFolder(join(programs.folder, "docs"), {
    "README.md": "---\ntitle: Handbook\n---\n[![Logo](logo.svg)](team/setup.md#last-step) [gone](<b>.md)",
    "logo.svg": SVG,
    "team/setup.md": `# Setup\n\n${LONG}\n\n## Last step`,
    "team/old.md": Buffer.from([0xf0, 0xd2, 0xc9, 0xd7, 0xc5, 0xd4]),
    "<img src=x>.pdf": "%PDF",
  });

  await test.step("an unclear encoding is asked for, and the report names what was left out", async () => {
    await ada.part("more").click();
    await ada.choose(ada.part("import-folder"), docs);
    await ada.part("encoding").selectOption("koi8-r");
    await expect(ada.part("encoding-preview")).toHaveText("Привет");
    await page.getByRole("button", { name: "Import", exact: true }).click();
    await ada.part("import-report").click();
    await expect(ada.part("report-dialog")).toContainText(/Imported 4 pages.*<img src=x>.pdfNot imported.*koi8-r/);
    await page.keyboard.press("Escape");
  });

  await test.step("a linked image leads to a heading of another page, which prints in full", async () => {
    await expect(editor.getByAltText("Logo")).toHaveJSProperty("naturalWidth", 20);
    await editor.getByAltText("Logo").click();
    await expect(ada.part("crumbs").locator("li")).toHaveText(["Handbook", "team", "Setup"]);
    await expect(editor.getByText("Last step")).toBeInViewport();
    const sheets = (await page.pdf({ format: "A4" })).toString("latin1").match(/\/Type \/Page\b/g);
    expect(sheets?.length).toBeGreaterThan(6);
    await ada.part("comment-text").fill("Still true?");
    await ada.part("comment-add").click();
    await ada.verified();
  });

  await test.step("both exports import as the same pages", async () => {
    const [download] = await Promise.all([page.waitForEvent("download"), ada.menu("export-all")]);
    await expect(ada.part("note")).toContainText(/Exported 4 pages.Dismiss/);
    expect(await team.run("--export", "backup.zip")).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/Pages: 4/),
    });
    for (const [index, path] of [await download.path(), join(programs.folder, "backup.zip")].entries()) {
      await ada.part("more").click();
      await ada.choose(ada.part("import"), { name: "a.zip", mimeType: "application/zip", buffer: readFileSync(path) });
      await expect(top.nth(index + 1)).toHaveAttribute("aria-current", "page");
      await editor.getByAltText("Logo").click();
      await expect(ada.part("comment")).toContainText("Still true?");
      await expect(top.nth(index + 1)).toHaveAttribute("aria-expanded", "true");
    }
  });

  await test.step("without its provider, the command fails and keeps the last backup", async () => {
    const before = readFileSync(join(programs.folder, "backup.zip"));
    await team.stop();
    expect(await team.run("--export", "backup.zip")).toMatchObject({ code: 1 });
    expect(readFileSync(join(programs.folder, "backup.zip"))).toEqual(before);
  });
});

test("an import keeps text between %%, attaches uploads and names unconverted syntax", async ({ team, programs }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const { editor, page } = ada;
  const book = writeFolder(join(programs.folder, "book"), {
    "README.md": `## %%time\n\nIt times the cell.\n\n## %%writefile

{% hint style="info" %}\n[Plan](.gitbook/assets/plan.pdf) [Budget](/.attachments/budget.csv)\n{% endhint %}`,
    ".gitbook/assets/plan.pdf": "the plan",
    ".attachments/budget.csv": "the budget",
  });
  await ada.part("more").click();
  await ada.choose(ada.part("import-folder"), book);
  await ada.part("import-report").click();
  await expect(ada.part("report-dialog")).toContainText('kept as text: {% hint style="info" %}');
  await page.keyboard.press("Escape");
  await expect(editor).toContainText("It times the cell.");
  for (const name of ["Plan", "Budget"]) {
    const [download] = await Promise.all([page.waitForEvent("download"), editor.getByRole("link", { name }).click()]);
    expect(readFileSync(await download.path(), "utf8")).toBe(`the ${name.toLowerCase()}`);
  }
});

test("an offline import is sent later, and a reload says that it has cut another import short", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const start = async (name: string, buffer: Buffer): Promise<void> => {
    await ada.part("more").click();
    await ada.choose(ada.part("import"), { name, mimeType: "text/markdown", buffer });
  };
  await expect(ada.page.locator("body")).toHaveAttribute("data-offline", "ready");
  await ada.context.setOffline(true);
  await start("Tides.md", Buffer.from("High at noon."));
  await expect(ada.part("note")).toContainText("Imported 1 page");
  await expect(ada.part("badge-text")).toHaveText("Offline, saved here");
  await start("Old.md", Buffer.from([0xf0, 0xd2, 0xc9, 0xd7, 0xc5, 0xd4]));
  await expect(ada.part("encoding")).toBeVisible();
  await ada.page.reload();
  await expect(ada.part("note")).toContainText("The import was interrupted");
  await ada.context.setOffline(false);
  await ada.verified();
  await (await team.join("Ben", await ada.invite())).sees("High at noon.");
});

test("each visit after a crash says that the import was cut short, until that is dismissed", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const buffer = Buffer.from([0xf0, 0xd2, 0xc9, 0xd7, 0xc5, 0xd4]);
  await ada.part("more").click();
  await ada.choose(ada.part("import"), { name: "Old.md", mimeType: "text/markdown", buffer });
  await expect(ada.part("encoding")).toBeVisible();
  const next = await ada.context.newPage();
  const note = next.getByTestId("note");
  const visit = async (): Promise<void> => {
    await next.goto(team.url);
    await expect(next.locator("body")).toHaveAttribute("data-state", "connected");
  };
  await visit();
  await expect(note, "the import is still running").toBeHidden();
  await next.goto("about:blank");
  await expect(ada.page.goto("chrome://crash")).rejects.toThrow();
  for (let count = 0; count < 2; count++) {
    await visit();
    await expect(note).toContainText("The import was interrupted");
  }
  await note.getByRole("button", { name: "Dismiss" }).click();
  await expect(note).toBeHidden();
  await visit();
  await expect(note).toBeHidden();
});

test("1,000 pages import with progress, and the badge never says Not saved", async ({ team, programs }) => {
  test.skip(!FULL, "the provider creates 256 lanes a minute");
  test.setTimeout(900_000);
  const ada = await team.join("Ada", team.ownerLink);
  const files = Array.from({ length: 1_000 }, (_, index) => [
    `${index % 20}/${index}.md`,
    `# Page ${index}\n\n${"Some words about the tide. ".repeat(60)}[Next](../${(index + 1) % 20}/${index + 1}.md)`,
  ]);
  const seen = await ada.page.evaluateHandle(() => {
    const seen = new Set<string>();
    const look = (): void => {
      for (const part of document.querySelectorAll(".badge, .note"))
        seen.add(part.textContent.trim().replace(/[\d,]+/g, "N"));
    };
    new MutationObserver(look).observe(document.body, { subtree: true, childList: true });
    return seen;
  });
  await ada.part("more").click();
  await ada.choose(ada.part("import-folder"), writeFolder(join(programs.folder, "docs"), Object.fromEntries(files)));
  await expect(ada.part("note")).toContainText("Imported 1,021 pages", { timeout: 300_000 });
  await expect(ada.part("badge-text")).toHaveText("Saved", { timeout: 500_000 });
  const texts = await seen.evaluate((seen) => [...seen]);
  expect(texts).toEqual(expect.arrayContaining(["Reading page N of N…", "Adding page N of N…"]));
  expect(texts).not.toContain("Not saved");
  expect(await team.run("--export", "backup.zip")).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/Pages: 1021/),
  });
});
