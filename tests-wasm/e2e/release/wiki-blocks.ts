/** The `wiki-blocks` fixture: a page with each stored form of `pkg/src/tiptap/README.md`, and an edited title. */
import type { Editor, JSONContent } from "@tiptap/core";
import { DEMO_PAGES } from "../support/pages.js";
import { expect } from "../support/test.js";
import type { Member } from "../support/wiki.js";
import type { Deploy } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { joinWiki, startWikiServer } from "./team-wiki.js";

type EditorElement = HTMLElement & { editor: Editor };

export const TITLE = "Harbour plans";
const MARKDOWN = [
  "Start **bold**.",
  "Split.Apart.",
  "Joined.",
  "Together.",
  "Heading",
  "- Outer\n- Inner",
  "| Port | Height |\n|---|---|\n| Leith | 5.6 |\n| Oban | 4.0 |",
  "- [ ] Task",
  "Line.Break.",
  "Moved words. Erased. Restored.",
  "Target.",
  "Offline.Half.",
].join("\n\n");

export type WikiBlocksExpected = Awaited<ReturnType<typeof captureWikiBlocks>>;

export const contentOf = (member: Member): Promise<JSONContent> =>
  member.editor.evaluate(({ editor }: EditorElement) => editor.getJSON());

/** Selects `words`, or puts the caret before them. */
function select(member: Member, words: string, extent: "all" | "start"): Promise<void> {
  return member.editor.evaluate(
    ({ editor }: EditorElement, { words, length }) => {
      let from = -1;
      editor.state.doc.descendants(({ text }, position) => {
        if (text?.includes(words)) from = position + text.indexOf(words);
      });
      if (from < 0) throw new Error(`The page lacks "${words}".`);
      editor.commands.setTextSelection({ from, to: from + length });
      editor.view.focus();
    },
    { words, length: extent === "all" ? words.length : 0 },
  );
}

export async function pressBefore(member: Member, words: string, key: string): Promise<void> {
  await select(member, words, "start");
  await member.page.keyboard.press(key);
}

async function changeBlocks(member: Member): Promise<void> {
  const { keyboard } = member.page;
  // These edits come first in their visit, so each undo takes back only one of them.
  await select(member, "Restored.", "all");
  await keyboard.press("Backspace");
  await keyboard.press("Control+z");
  await pressBefore(member, "bold", "Enter");
  await keyboard.press("Control+z");

  await pressBefore(member, "Apart.", "Enter");
  await pressBefore(member, "Together.", "Backspace");
  await pressBefore(member, "Heading", "Control+Alt+2");
  await pressBefore(member, "Inner", "Tab");
  await pressBefore(member, "Break.", "Shift+Enter");
  await member.editor.getByRole("checkbox").check();
  for (const [cell, command] of [
    ["Leith", "Add row above"],
    ["Leith", "Add column right"],
    ["Oban", "Delete row"],
  ]) {
    await select(member, cell, "start");
    await member.part("edit-table").selectOption(command);
    await expect(member.editor).toBeFocused();
  }
  await pressBefore(member, "Leith", "Tab");
  await keyboard.insertText("New cell");
  await select(member, "Moved words. ", "all");
  await keyboard.press("Control+x");
  await pressBefore(member, "Target.", "Control+v");
  await select(member, "Erased. ", "all");
  await keyboard.press("Backspace");
}

export async function captureWikiBlocks(fixture: string, deploy: Deploy) {
  const deployment = await deploy({ pages: DEMO_PAGES, hasHost: true });
  const host = await deployment.host();
  const server = await startWikiServer(deployment);
  const ada = await joinWiki(deployment.page, "Ada", /\S+#invite=\S+/.exec(server.output)[0]);
  await ada.part("more").click();
  const buffer = Buffer.from(`# Harbour notes\n\n${MARKDOWN}\n`);
  await ada.choose(ada.part("import"), { name: "notes.md", mimeType: "text/markdown", buffer });
  await ada.sees("Target.");
  await ada.verified();
  await changeBlocks(ada);
  await ada.part("title").fill(TITLE);
  const invite = await ada.invite();
  await ada.verified();
  const sent = await contentOf(ada);

  await host.end("SIGTERM");
  await pressBefore(ada, "Half.", "Enter");
  await expect(ada.part("badge-text")).toHaveText("Offline, saved here");
  const expected = { invite, sent, stored: await contentOf(ada) };
  await ada.page.reload();
  await ada.sees("Moved words. Target.");
  await expect.poll(() => contentOf(ada)).toEqual(expected.stored);
  await saveBrowser(fixture, ada.page, deployment.origin);
  await server.end();
  deployment.save(fixture, ["provider", "wiki"], expected);
  return expected;
}
