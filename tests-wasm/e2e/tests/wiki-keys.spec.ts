/** Keys and input methods in the wiki's editor, while a teammate works in the same paragraph. */
import type { TiptapEditorHTMLElement as Host } from "@tiptap/core";
import { expect } from "../support/test.js";
import type { Member } from "../support/wiki.js";
import { test } from "../support/wiki-team.js";

/** Without the names on the carets. */
const textOf = ({ editor }: Member) => editor.evaluate((host: Host) => host.editor?.state.doc.textContent);
const caretOf = ({ editor }: Member) => editor.evaluate((host: Host) => host.editor?.state.selection.head);

function select({ editor }: Member, from: number, to = from): Promise<void> {
  return editor.evaluate(
    (host: Host, range) => {
      host.editor?.view.focus();
      host.editor?.commands.setTextSelection(range);
    },
    { from, to },
  );
}

test("a teammate's edits and caret leave a composition and the arrow keys alone", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Trip", "Plan");
  const ben = await team.join("Ben", await ada.invite());
  await ben.sees("Plan");
  const expectText = async (text: string): Promise<void> => {
    for (const member of [ada, ben]) await expect.poll(() => textOf(member)).toBe(text);
  };
  const start = async (text: string): Promise<void> => {
    await ada.editor.evaluate((host: Host, html) => host.editor?.commands.setContent(html), `<p>${text}</p>`);
    await expectText(text.replaceAll("</p><p>", ""));
  };
  const input = await ada.context.newCDPSession(ada.page);
  const compose = async (text: string): Promise<void> => {
    await input.send("Input.imeSetComposition", { text, selectionStart: text.length, selectionEnd: text.length });
    await expect.poll(() => textOf(ben)).toContain(text);
  };

  for (const [from, to, key, expected] of [
    [4, 4, "x", "axbc日本def"],
    [2, 6, "Enter", "abc日本def"],
    [2, 4, "Control+Alt+2", "abc日本def"],
  ] as const) {
    await test.step(`Ben has selected ${from} to ${to}, and presses ${key} elsewhere`, async () => {
      await start("abcdef");
      await select(ada, 4);
      await select(ben, from, to);
      await ada.verified();
      await expect(ada.page.locator(".caret")).toHaveCount(1);
      await compose("に");
      await compose("にほ");
      await select(ben, 2);
      await ben.page.keyboard.press(key);
      await ben.verified();
      await compose("にほん");
      await compose("日本");
      await input.send("Input.insertText", { text: "日本" });
      await expectText(expected);
      await ada.verified();
    });
  }

  await test.step("no arrow key is lost while Ben types", async () => {
    await start("word ".repeat(30).concat("end"));
    await select(ada, 1);
    await select(ben, 150);
    const typing = ben.page.keyboard.type("x".repeat(50), { delay: 10 });
    for (let count = 0; count < 50; count++) await ada.page.keyboard.press("ArrowRight", { delay: 10 });
    await typing;
    await expect.poll(() => caretOf(ada)).toBe(51);
  });

  await test.step("Down keeps its column across an empty line", async () => {
    await start("abcdef</p><p></p><p>abcdef");
    await select(ada, 5);
    await ada.page.keyboard.press("ArrowDown");
    await select(ben, 17);
    await ben.page.keyboard.press("x");
    await expectText("abcdefabcdefx");
    await ada.page.keyboard.press("ArrowDown");
    await expect.poll(() => caretOf(ada)).toBe(15);
  });
});

test("Tab in a table's last cell adds a row", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Costs");
  await ada.paste({ "text/html": "<table><tr><td>Rent</td><td>70</td></tr></table>" });
  await ada.editor.getByText("70").click();
  await ada.page.keyboard.press("Tab");
  await ada.page.keyboard.type("Fuel");
  await expect(ada.editor.locator("td")).toHaveText(["Rent", "70", "Fuel", ""]);
});
