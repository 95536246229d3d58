/**
 * Makes sure that a page's space has the pictures and attachments that are pasted into it.
 * A move erases the files that no other page uses, and cannot know of an unsent paste. The browser therefore stores a spare copy.
 */
import type { Editor } from "@tiptap/core";
import { isRedraw } from "remuda/tiptap/internal";
import { filesIn } from "../files/address.js";
import type { Spare } from "../files/spare-copies.js";
import { whenCurrent } from "../heads.js";
import { showError } from "../note.js";
import { filesOfPage } from "../sharing/page-files.js";
import type { Workspace } from "../workspace.js";
import type { OpenSpaces } from "./open-spaces.js";

const ROUND_MS = 1_000;

export function copyPastedFiles(editor: Editor, workspace: Workspace, lane: string, spaces: OpenSpaces): void {
  const { files } = workspace;
  editor.on("update", ({ transaction }) => {
    // A teammate's edit must not make this browser disclose a file.
    if (isRedraw(transaction)) return;
    const inserted = filesIn({ content: transaction.steps.map((step) => step.toJSON().slice ?? {}) });
    for (const { id } of inserted) {
      const mayLeave = !files.isOnline || files.isLeaving(id);
      if (mayLeave && files.references.has(id)) storeSpare(workspace, { id, lane }).catch(showError);
      // Each space has its own files.
      const source = spaces.all.find((it) => it.workspace.files.has(id));
      if (source) files.copyFrom(source.workspace.files, id).catch(showError);
    }
  });
}

async function storeSpare({ files, space }: Workspace, spare: Spare): Promise<void> {
  const [copy] = await Promise.allSettled([files.read(spare.id)]);
  // The page already shows that this browser lacks the file.
  if (copy.status === "rejected") return;
  try {
    await space.spares.put(spare, copy.value);
  } catch (cause) {
    throw new Error("This browser could not store the pasted file. Check it when you are online again.", { cause });
  }
}

/** Uploads each spare copy whose file a move has erased, and deletes the others once they are not needed. */
export async function settleSpares(spaces: OpenSpaces, workspace: Workspace): Promise<void> {
  const { closed, space } = workspace;
  while (!closed.aborted) {
    for (const spare of spaces.isListed ? space.spares.all : []) {
      try {
        await navigator.locks.request(`${space.storageName} spare files`, () => settle(spaces, workspace, spare));
      } catch (error) {
        // The request for the tree's head fails while a move replaces the tree.
        console.warn("A pasted file is not checked yet.", error);
      }
    }
    await new Promise((resolve) => setTimeout(resolve, ROUND_MS));
  }
}

async function settle(spaces: OpenSpaces, workspace: Workspace, spare: Spare): Promise<void> {
  const { catalog, files, space, tree } = workspace;
  const { id, lane } = spare;
  if (!files.isOnline || !tree.synced || workspace.hasUnsent(lane)) return;
  // The page with the paste may have moved too.
  const place = spaces.findEditable(lane);
  if (!place) return catalog.page(lane)?.hasLeft && spaces.isSynced ? space.spares.delete(spare) : undefined;
  const page = place.workspace.page(place.page.lane);
  if (!page.synced || page.pendingDurable > 0 || !(await isSent(workspace, lane))) return;
  await whenCurrent(tree);
  if (files.isLeaving(id)) return;
  const target = place.workspace.files;
  const isLost = files.hasMoved(id) && !target.has(id) && filesOfPage(page.doc).some((file) => file.id === id);
  const content = isLost ? await space.spares.get(spare) : null;
  if (content) await target.replace(id, content, files);
  if (target.stored) await space.spares.delete(spare);
}

/** A page's stored edits count only after it has loaded. */
async function isSent(workspace: Workspace, lane: string): Promise<boolean> {
  await workspace.page(lane).whenLoaded;
  return !workspace.hasUnsent(lane);
}
