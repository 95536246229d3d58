/** The default note about hidden text. */
import type { Editor } from "@tiptap/core";

interface Offer {
  text: string;
  restore(): void;
  discard(): void;
}

/** Returns a function that draws the note, or removes it if there is no text. */
export function noteAbove(editor: Editor): (offers: Offer[]) => void {
  let note: HTMLElement | undefined;
  let current: Offer[] = [];
  const draw = (offers: Offer[]): void => {
    current = offers;
    note?.remove();
    // An editor that is not mounted counts as destroyed.
    if (offers.length === 0 || editor.isDestroyed) return;
    note = document.createElement("div");
    note.className = "remuda-hidden-text";
    note.setAttribute("role", "alert");
    note.append("This text is hidden, because its place was changed at the same time.", ...offers.map(rowOf));
    // The button goes away, and the next key may be an undo.
    note.onclick = ({ target }) => {
      if (target instanceof HTMLButtonElement) editor.view.focus();
    };
    editor.view.dom.before(note);
  };
  editor.on("mount", () => draw(current));
  editor.on("unmount", () => note?.remove());
  editor.on("destroy", () => note?.remove());
  return draw;
}

function rowOf({ text, restore, discard }: Offer): HTMLElement {
  const quote = Object.assign(document.createElement("q"), { textContent: text.trim(), dir: "auto" });
  quote.style.whiteSpace = "pre-wrap";
  const row = document.createElement("p");
  row.append(quote, " ", button("Put it back", restore), " ", button("Discard", discard));
  return row;
}

const button = (textContent: string, onclick: () => void): HTMLElement =>
  Object.assign(document.createElement("button"), { type: "button", textContent, onclick });
