/** Marks the words that a search has found in the page, until the member edits it or moves the caret. */
import { Extension } from "@tiptap/core";
import type { Node } from "@tiptap/pm/model";
import { Plugin, PluginKey } from "@tiptap/pm/state";
import { Decoration, DecorationSet, type EditorView } from "@tiptap/pm/view";
import { isRedraw } from "remuda/tiptap/internal";
import { locate } from "../terms.js";

/** Its state is the folded words to look for. The page's text may arrive after they are set. */
const KEY = new PluginKey<readonly string[]>("searchHit");

export const markHit = (view: EditorView, words: readonly string[]): void =>
  view.dispatch(view.state.tr.setMeta(KEY, words));

function decorate(doc: Node, words: readonly string[] = []): DecorationSet | null {
  if (words.length === 0) return null;
  // One character for each position.
  let text = "";
  doc.descendants((node, at) => {
    if (node.text) text = text.padEnd(at, "\n") + node.text;
  });
  const found = locate(text, words);
  return (
    found && DecorationSet.create(doc, [Decoration.inline(found.from, found.to, { nodeName: "mark", class: "hit" })])
  );
}

export const SearchHit = Extension.create({
  name: "searchHit",
  addProseMirrorPlugins: () => [
    new Plugin<readonly string[]>({
      key: KEY,
      state: {
        init: () => [],
        apply: (tr, words) => tr.getMeta(KEY) ?? ((tr.docChanged || tr.selectionSet) && !isRedraw(tr) ? [] : words),
      },
      props: { decorations: (state) => decorate(state.doc, KEY.getState(state)) },
    }),
  ],
});
