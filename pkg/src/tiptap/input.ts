/** Protects the input that the browser handles by itself, such as an arrow key or a composed word, from a redraw. */
import type { EditorView } from "@tiptap/pm/view";
import * as Y from "yjs";
import { Page } from "./page.js";

const POLL_MS = 30;

/** The browser moves its caret at once, but reports that in a later task. A redraw in between would move it back. */
export function readSelection(view: EditorView): void {
  if (view.hasFocus()) view.dom.ownerDocument.dispatchEvent(new Event("selectionchange"));
}

/** Returns a function that cancels the wait. The editor can end a composition without any event, as it does on Android. */
export function afterComposition(view: EditorView, run: () => void): () => void {
  const timer = setInterval(() => {
    if (view.composing) return;
    clearInterval(timer);
    run();
  }, POLL_MS);
  return () => clearInterval(timer);
}

/** A copy of the page that receives nothing. Its own edits reach the page at once, as local ones. */
export function forkOf({ doc, field, kinds }: Page, client: number): Page {
  const fork = new Y.Doc();
  Y.applyUpdate(fork, Y.encodeStateAsUpdate(doc));
  fork.clientID = client;
  fork.on("update", (update: Uint8Array, origin: unknown) =>
    doc.transact((transaction) => {
      Y.applyUpdate(doc, update);
      transaction.local = true;
    }, origin),
  );
  return new Page(fork, field, kinds);
}
