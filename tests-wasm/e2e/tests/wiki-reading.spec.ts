/** Small things that a reader notices: the direction of text, lists that stay still, and the place of a search hit. */
import { FULL } from "../../support/machine.mjs";
import { look } from "../support/look.js";
import { expect } from "../support/test.js";
import { test } from "../support/wiki-team.js";

test.skip(!FULL, "runs with --full");

const ARABIC = "نستخدم Linux في المكتب.";

test("right-to-left text runs from the right, also in the history", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("دليل Linux");
  const blocks = [
    ARABIC,
    `- ${ARABIC}\n- English`,
    `> ${ARABIC}`,
    `- [x] ${ARABIC}`,
    "|الاسم|b|\n|-|-|\n|1|2|",
    "The end.",
  ];
  await ada.paste({ "text/plain": blocks.join("\n\n") });
  await ada.comment(ARABIC);
  for (const selector of [
    "[data-testid=title]",
    ".said",
    ".ProseMirror > p",
    ".ProseMirror ul",
    ".ProseMirror blockquote",
  ])
    await expect(ada.page.locator(selector).first()).toHaveCSS("direction", "rtl");
  for (const text of ["English", "The end."]) await expect(ada.editor.getByText(text)).toHaveCSS("direction", "ltr");
  await look(ada.page, "right-to-left");
  await ada.editor.press("Control+a");
  await ada.page.keyboard.press("Delete");
  await ada.menu("history");
  await expect(ada.part("version-preview").locator("ul").first()).toHaveCSS("direction", "rtl");
  await look(ada.page, "history-tasks");
});

test("a teammate's edits leave the list still, and a hit in a comment is shown", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const buffer = Buffer.from("Some words.\n\n".repeat(40));
  await ada.part("more").click();
  await ada.choose(
    ada.part("import"),
    Array.from({ length: 50 }, (_, at) => ({ name: `Page ${100 + at}.md`, mimeType: "text/markdown", buffer })),
  );
  await expect(ada.part("note")).toContainText("Imported 50 pages");
  await ada.open("Page 101");
  await ada.comment("Ask the notary.");
  await ada.verified();
  const ben = await team.join("Ben", await ada.invite());
  await ben.open("notary");
  await expect(ben.part("comment").locator("mark")).toBeInViewport();
  await ben.page.reload();
  const link = ben.part("tree").getByText("Page 130");
  await link.scrollIntoViewIfNeeded();
  const place = await link.boundingBox();
  await ada.open("Page 100");
  await ada.part("title").fill("Renamed");
  await expect(ben.part("tree")).toContainText("Renamed");
  await ada.menu("archive-page");
  await expect(ben.part("tree")).not.toContainText("Renamed");
  expect(Math.abs((await link.boundingBox()).y - place.y)).toBeLessThan(1);
});
