// @vitest-environment happy-dom
/** Runs `merges.js` of the Tiptap guide with two editors on Tiptap's own binding. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Editor } from "@tiptap/core";
import { Collaboration } from "@tiptap/extension-collaboration";
import { StarterKit } from "@tiptap/starter-kit";
import { ySyncPluginKey } from "@tiptap/y-tiptap";
import { expect, it, onTestFinished } from "vitest";
import * as Y from "yjs";

const guide = readFileSync(join(import.meta.dirname, "../../pkg/docs/build/tiptap.md"), "utf8");
const code = /`merges.js`:\n\n```js\n(.*?)```/s.exec(guide)?.[1]?.replace(/^(import .*|export )/gm, "");
const { ownUndo, beforeMerge } = new Function("Y", "ySyncPluginKey", `${code}; return { ownUndo, beforeMerge };`)(
  Y,
  ySyncPluginKey,
);

function member() {
  const doc = new Y.Doc();
  const [provider, undoManager] = [{ doc, pendingDurable: 0 }, ownUndo(doc)];
  const extensions = [
    StarterKit.configure({ undoRedo: false, trailingNode: false }),
    Collaboration.configure({ document: doc, yUndoOptions: { undoManager } }),
  ];
  const editor = new Editor({ element: document.createElement("div"), extensions });
  onTestFinished(() => editor.destroy());
  const receive = (other: Y.Doc): void => Y.applyUpdate(doc, Y.encodeStateAsUpdate(other), provider);
  return { doc, provider, undoManager, editor, receive };
}

function team(): ReturnType<typeof member>[] {
  const [ada, ben] = [member(), member()];
  ada.editor.commands.setContent("<p>Plan.</p>");
  ada.undoManager.stopCapturing();
  ben.receive(ada.doc);
  ada.editor.chain().setTextSelection(2).toggleBulletList().run();
  return [ada, ben];
}

it("an undo keeps a block only if a teammate has written in it", () => {
  const [ada, ben] = team();
  ada.editor.commands.undo();
  expect(ada.editor.getHTML()).toBe("<p>Plan.</p>");
  ada.editor.commands.redo();
  ben.receive(ada.doc);
  ben.editor.commands.insertContentAt(8, "Agreed.");
  ada.receive(ben.doc);
  ada.editor.commands.undo();
  expect(ada.editor.state.doc.children.map(({ textContent }) => textContent).sort()).toEqual(["Agreed.", "Plan."]);
});

it("the text before a merge is offered if the merge deletes unsent words", () => {
  const [[ada, ben], versions] = [team(), [] as string[]];
  beforeMerge(ben.provider, ben.editor, (page: { textContent: string }) => versions.push(page.textContent));
  ben.editor.commands.insertContentAt(6, "Agreed.");
  ben.provider.pendingDurable = 1;
  ben.receive(ada.doc);
  ada.editor.commands.insertContent("x");
  ben.receive(ada.doc);
  expect(versions).toEqual(["Plan.Agreed."]);
});
