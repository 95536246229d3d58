/** Nothing that a member brings or types is lost: imports, pastes from other programs, and comments. */
import { look } from "../support/look.js";
import { expect } from "../support/test.js";
import { test } from "../support/wiki-team.js";

const PNG = Buffer.from(
  "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==",
  "base64",
);
const LOCAL = '<img src="file:///C:/Temp/clip_image001.png">';

const wordItem = (mark: string, level: number, text: string, list = 0): string =>
  `<p class=MsoListParagraph style='mso-list:l${list} level${level} lfo1'><![if !supportLists]><span style='font-family:${mark === "·" ? "Symbol" : "Arial"}'><span style='mso-list:Ignore'>${mark}<span>&nbsp;&nbsp; </span></span></span><![endif]>${text}<o:p></o:p></p>\n`;
const webItem = (level: number, text: string, start: number): string =>
  `<div><ol start="${start}"><li data-aria-level="${level}" data-listid="1"><p>${text}</p></li></ol></div>`;

/** HTML on the clipboard, and the page that it gives, without paragraph tags. */
const PASTES: [string, string][] = [
  ["<p>10<sup>6</sup> H<span style='vertical-align:sub'>2</span>O</p>", "10<sup>6</sup> H<sub>2</sub>O"],
  ["<p>m<span style='position:relative;top:-3pt;mso-text-raise:3pt'>2</span></p>", "m<sup>2</sup>"],
  ["<style>.f5{vertical-align:super}</style><p>10<span class=f5>6</span></p>", "10<sup>6</sup>"],
  ["<p>5 <span style='font-family:Symbol'>m</span>g</p>", "5 μg"],
  [
    "<p><math><semantics><msup><mn>10</mn><mn>6</mn></msup><annotation>10^6</annotation></semantics></math></p>",
    "10<sup>6</sup>",
  ],
  [
    wordItem("3.", 1, "A") +
      wordItem("a.", 2, "B") +
      wordItem("o", 3, "C") +
      wordItem("4.", 1, "D") +
      wordItem("·", 1, "E", 1),
    '<ol start="3"><li>A<ol type="a"><li>B<ul><li>C</li></ul></li></ol></li><li>D</li></ol><ul><li>E</li></ul>',
  ],
  [`${wordItem("1.", 1, "A")}<p>B</p>${wordItem("2.", 1, "C")}`, '<ol><li>A</li></ol>B<ol start="2"><li>C</li></ol>'],
  [webItem(1, "A", 1) + webItem(2, "B", 1) + webItem(1, "C", 2), "<ol><li>A<ol><li>B</li></ol></li><li>C</li></ol>"],
  [
    '<b style="font-weight:normal"><ul><li aria-level=1><p>A</p></li><ul><li aria-level=2><p>B</p></li></ul></ul></b>',
    "<ul><li>A<ul><li>B</li></ul></li></ul>",
  ],
];

test("an import, pastes and comments lose nothing, and signing out clears every tab", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const { editor, page } = ada;
  const replaceText = async (data: Record<string, string>): Promise<void> => {
    await editor.press("Control+a");
    await editor.press("Delete");
    await ada.paste(data);
  };

  await test.step("an empty wiki offers Import", async () => {
    await look(page, "empty");
    const file = (name: string, text: string) => ({ name, mimeType: "text/markdown", buffer: Buffer.from(text) });
    await ada.choose(ada.part("first-import"), [
      file(
        "Start.md",
        "---\ntags: [plan, 2027]\nowner: Ada\n---\n> [!warning] Mind the gap\n> See [[Notes]].\n\nWe pay 100.",
      ),
      file("Notes.md", ""),
    ]);
    await expect(editor.locator("[data-kind=properties] th")).toHaveText(["tags", "owner"]);
    await ada.menu("add-property");
    await expect(editor).toBeFocused();
    await page.keyboard.insertText("status");
    await expect(editor.locator("[data-kind=properties] th")).toHaveText(["tags", "owner", "status"]);
    await ada.menu("history");
    await expect(ada.part("version-changes").locator("ins")).toContainText("status");
    await look(page, "differences");
    await ada.closeDialogs();
  });

  await test.step("a draft outlasts another page and a reload, and its author edits and deletes it", async () => {
    await ada.part("comment-text").fill("First\nthoughts");
    await editor.locator("[data-callout=warning]").getByText("Notes").click();
    await expect(ada.part("comment-text")).toHaveValue("");
    await page.goBack();
    await ada.part("comment-add").click();
    await ada.part("comment-edit").click();
    await ada.part("comment-edit-text").fill("Second thoughts");
    await ada.part("comment-text").fill("x".repeat(4_001));
    await ada.part("comment-add").click();
    await expect(ada.part("comments")).toContainText("at most 4,000");
    await ada.part("comment-text").fill("Unsent");
    await ada.verified();
    await page.reload();
    await expect(ada.part("comment-text")).toHaveValue("Unsent");
    await ada.part("comment-save").click();
    await expect(ada.part("comment")).toContainText(/Ada verified.*\(edited\)Second thoughts/);
    await look(page, "imported");
    await ada.part("comment-delete").click();
    await ada.part("accept").click();
    await expect(ada.part("comment")).toHaveCount(0);
  });

  await test.step("a comment's buttons outlast its proof and a later comment", async () => {
    await ada.part("comment-add").click();
    const edit = await ada.part("comment-edit").elementHandle();
    await ada.part("comment-text").fill("Later");
    await ada.part("comment-add").click();
    await expect(ada.part("comment")).toContainText([/Ada verified.*Unsent/, /Ada verified.*Later/]);
    await edit.click();
    await expect(ada.part("comment-edit-text")).toHaveValue("Unsent");
    await look(page, "comments");
  });

  await test.step("lists, powers and indices arrive", async () => {
    for (const [html, expected] of PASTES) {
      await ada.addPage("Pasted");
      await ada.paste({ "text/html": html });
      expect.soft((await editor.innerHTML()).replace(/<\/?p( [^>]*)?>/g, "")).toBe(expected);
    }
    await ada.addPage("Tasks");
    await ada.paste({
      "text/html": `<ul><li role=checkbox aria-checked=true><img src="data:image/png;base64,AAAA"><p>A</p></li><li><input type=checkbox> B</li></ul>`,
    });
    await expect(editor.locator("li[data-checked=true] p")).toHaveText("A");
    await expect(editor.locator("li[data-checked=false] p")).toHaveText("B");
  });

  await test.step("a picture is stored, or else reported", async () => {
    const stored = editor.locator("img[data-state=shown]");
    await ada.addPage("Pictures");
    const rtf = `{\\rtf1{\\*\\shppict{\\pict{\\*\\picprop{\\sp 1}}\\picw1\\pngblip{\\*\\blipuid 00}\n${PNG.toString("hex")}}}{\\nonshppict{\\pict\\wmetafile8 00}}}`;
    await ada.paste({ "text/html": `<p>Word ${LOCAL}</p>`, "text/rtf": rtf });
    await expect(stored).toHaveJSProperty("naturalWidth", 1);
    for (const html of [LOCAL, `<p>Text ${LOCAL}</p>`]) {
      await replaceText({ "text/plain": "none" });
      await ada.paste({ "text/html": html }, [...PNG]);
      await expect(stored).toHaveCount(1);
    }
    await replaceText({ "text/html": `<p>Word ${LOCAL}</p>` });
    await expect(editor).toHaveText("Word [Picture not pasted: clip_image001.png]");
    await expect(ada.part("note")).toContainText("1 picture could not be pasted");
    await ada.context.route("https://pictures.test/*", (route) =>
      route.fulfill({
        body: PNG,
        headers: { "access-control-allow-origin": route.request().url().includes("open") ? "*" : "https://other.test" },
      }),
    );
    await replaceText({
      "text/html": '<p><img src="https://pictures.test/open"><img src="https://pictures.test/closed"></p>',
    });
    await expect(ada.part("note")).toContainText(
      "1 picture could not be stored in the wiki, such as https://pictures.test/closed",
    );
    await expect(stored).toHaveCount(1);
  });

  await test.step("signing out clears the other tab and the drafts", async () => {
    const other = await ada.context.newPage();
    await other.goto(page.url());
    await expect(other.getByTestId("tree")).toContainText("Pictures");
    // Makes the tab redraw after it has cleared itself and before it has reloaded.
    await other.evaluate(() => addEventListener("storage", () => dispatchEvent(new Event("online"))));
    await ada.manage();
    await ada.part("sign-out").click();
    await ada.part("accept").click();
    await expect(other.getByTestId("blank")).toContainText("Sign in to");
    await expect(other.locator("body")).not.toContainText("Pictures");
    expect(await other.evaluate(() => JSON.stringify(localStorage))).not.toContain("Unsent");
    expect(JSON.stringify(await other.evaluate(() => indexedDB.databases()))).not.toContain("-pages");
  });
});
