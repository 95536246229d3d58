/** Offers an editor's user the text that a merge has hidden. */
import type { Editor } from "@tiptap/core";
import { isSame } from "../edit.js";
import type { Page } from "../page.js";
import { noteAbove } from "./note.js";
import { discardPassages, type Passage, showPassages } from "./passages.js";
import { watchHiddenText } from "./watch.js";

/** Text that was typed while a teammate deleted its surroundings, or replaced the same value. It stays stored, but hidden. */
export interface HiddenText {
  /** The same on every device. */
  key: string;
  /** Plain text, with a line for each block. */
  text: string;
  /** Shows it again for everyone. A value takes the place of the teammate's. */
  restore(): void;
  /** Deletes it. */
  discard(): void;
}

/** Starts the name of a typist without a `user`. A later visit cannot recognise them, so everyone is offered their text. */
const ANONYMOUS = "~";

export function offerHiddenText(
  editor: Editor,
  page: Page,
  user: string | null,
  onHiddenText: ((texts: HiddenText[]) => void) | null,
): void {
  const show = onHiddenText ?? noteAbove(editor);
  let offered: Passage[] = [];
  const offer = ({ key, text }: Passage): HiddenText => ({
    key,
    text,
    restore: () => showPassages(page, (it) => it.key === key),
    discard: () => discardPassages(page, (it) => it.key === key),
  });
  const watch = watchHiddenText(page, {
    member: () => user || `${ANONYMOUS}${page.doc.clientID}`,
    mayWrite: () => editor.isEditable,
    onChecked(passages) {
      const isOwn = ({ by }: Passage): boolean => by === user || String(by).startsWith(ANONYMOUS);
      const own = editor.isEditable ? passages.filter(isOwn) : [];
      if (isSame(own, offered)) return;
      offered = own;
      show(own.map(offer));
    },
  });
  // `setEditable` emits `update`.
  editor.on("update", watch.schedule);
  editor.on("destroy", watch.stop);
}
