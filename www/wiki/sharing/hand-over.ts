/** A member who is writing when their page moves continues in the old copy, until the new one can take over. */

import { bookmarksAt, positionOf, shownLayout } from "remuda/tiptap/internal";
import * as Y from "yjs";
import { byTestId } from "../../shared/dom.js";
import type { PageView } from "../page.js";
import type { OpenSpaces } from "../spaces/open-spaces.js";
import { carryTitle, isStillMoving } from "./late-titles.js";

const POLL_MS = 100;

/** `show` opens the page at its new place, and returns the view on screen. */
export async function handOver(spaces: OpenSpaces, view: PageView, show: () => PageView | undefined): Promise<void> {
  const { editor, page, workspace } = view;
  if (!editor || !page) return;
  // The page's new space may be new to this member too.
  await workspace.membership.refresh();
  for (; view.editor === editor; await new Promise((resolve) => setTimeout(resolve, POLL_MS))) {
    const copy = spaces.findEditable(page.lane);
    const target = copy?.workspace.page(copy.page.lane);
    if (view.isComposing || !(target ? target.synced : spaces.isListed)) continue;
    if (target && view.focusedField === byTestId("title")) {
      if (isStillMoving(spaces, workspace, page.lane)) continue;
      carryTitle(spaces, workspace, page.lane);
    }
    if (target && workspace.hasUnsent(page.lane))
      Y.applyUpdate(target.doc, Y.encodeStateAsUpdate(workspace.page(page.lane).doc), view);
    const restoreCaret = rememberCaret(view);
    view.endWriting();
    restoreCaret(show());
    return;
  }
}

/** The returned function gives another view the caret of the title, the text or the new comment. */
function rememberCaret({ editor, focusedField }: PageView): (next: PageView | undefined) => void {
  const fieldId = focusedField?.dataset.testid;
  const { selectionStart = 0, selectionEnd = 0 } = focusedField ?? {};
  const { scrollTop } = byTestId("page");
  const bookmarks = editor?.view.hasFocus() && bookmarksAt(shownLayout(editor), editor.state.selection);
  return (next) => {
    if (!next?.editor?.isEditable) return;
    byTestId("page").scrollTop = scrollTop;
    if (fieldId) {
      const field = byTestId<HTMLTextAreaElement>(fieldId);
      field.focus();
      field.setSelectionRange(selectionStart, selectionEnd);
    } else if (bookmarks) {
      const layout = shownLayout(next.editor);
      const to = positionOf(layout, bookmarks.head) ?? layout.size;
      next.editor.commands.setTextSelection({ from: positionOf(layout, bookmarks.anchor) ?? to, to });
      next.editor.view.focus();
    }
  };
}
