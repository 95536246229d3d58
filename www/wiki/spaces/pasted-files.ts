/** Each space has its own files. A picture or an attachment that is pasted from another space is therefore uploaded again. */
import type { Editor } from "@tiptap/core";
import { isRedraw } from "../binding/redraw.js";
import { filesIn } from "../files/address.js";
import { showError } from "../note.js";
import type { Workspace } from "../workspace.js";
import type { OpenSpaces } from "./open-spaces.js";

export function copyPastedFiles(editor: Editor, { files }: Workspace, spaces: OpenSpaces): void {
  editor.on("update", ({ transaction }) => {
    // A teammate's edit must not make this browser disclose a file.
    if (isRedraw(transaction) || spaces.all.length === 1) return;
    const inserted = filesIn({ content: transaction.steps.map((step) => step.toJSON().slice ?? {}) });
    for (const { id } of inserted) {
      const source = spaces.all.find(({ workspace }) => workspace.files.has(id));
      if (source) files.copyFrom(source.workspace.files, id).catch(showError);
    }
  });
}
