/** Makes sure that a page's space has the pictures and attachments that are pasted into it. */
import type { Editor } from "@tiptap/core";
import { isRedraw } from "../binding/redraw.js";
import { filesIn } from "../files/address.js";
import { whenCurrent } from "../heads.js";
import { showError } from "../note.js";
import { contentOf } from "../text.js";
import type { Workspace } from "../workspace.js";
import type { OpenSpaces } from "./open-spaces.js";

const RETRY_MS = 1_000;

export function copyPastedFiles(editor: Editor, workspace: Workspace, lane: string, spaces: OpenSpaces): void {
  const { files } = workspace;
  editor.on("update", ({ transaction }) => {
    // A teammate's edit must not make this browser disclose a file.
    if (isRedraw(transaction)) return;
    const inserted = filesIn({ content: transaction.steps.map((step) => step.toJSON().slice ?? {}) });
    for (const { id } of inserted) {
      if (!files.isOnline && files.references.has(id)) keepThroughMove(workspace, lane, id).catch(showError);
      // Each space has its own files.
      const source = spaces.all.find((it) => it.workspace.files.has(id));
      if (source) files.copyFrom(source.workspace.files, id).catch(showError);
    }
  });
}

/** A move erases the files that no other page uses, and cannot know of an offline paste. This tab then uploads its copy. */
async function keepThroughMove(workspace: Workspace, lane: string, id: string): Promise<void> {
  const { catalog, closed, files, tree } = workspace;
  const [copy] = await Promise.allSettled([files.read(id)]);
  if (copy.status === "rejected") return;
  // The request fails until the browser is online, and while a move replaces the tree.
  for (let isCurrent = false; !isCurrent; ) {
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    if (closed.aborted) return;
    if (!files.isOnline || !tree.synced || workspace.index.unsent.has(lane)) continue;
    const [check] = await Promise.allSettled([whenCurrent(tree)]);
    isCurrent = check.status === "fulfilled";
  }
  if (!files.hasMoved(id) || catalog.page(lane)?.hasLeft !== false) return;
  const page = workspace.page(lane);
  await page.whenLoaded;
  if (filesIn(contentOf(page.doc)).some((file) => file.id === id)) await files.replace(id, copy.value);
}
