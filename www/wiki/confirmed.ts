/**
 * Marks each paragraph as confirmed or not. A paragraph is confirmed when the replica that holds only verified records has it word for word;
 * until then it is painted: yours and on its way, or somebody's and not proven yet.
 */
import { Extension } from "@tiptap/core";
import { Plugin, PluginKey } from "@tiptap/pm/state";
import { Decoration, DecorationSet } from "@tiptap/pm/view";
import type { EditorView } from "@tiptap/pm/view";
import type * as Y from "yjs";
import { readSelection } from "remuda/tiptap/internal";
import { contentOf } from "./text.js";

const KEY = new PluginKey<DecorationSet>("confirmations");

export const Confirmations = Extension.create({
  name: "confirmations",
  addProseMirrorPlugins: () => [
    new Plugin<DecorationSet>({
      key: KEY,
      state: {
        init: () => DecorationSet.empty,
        apply: (transaction, before) => (transaction.getMeta(KEY) as DecorationSet | undefined) ?? before.map(transaction.mapping, transaction.doc),
      },
      props: { decorations: (state) => KEY.getState(state) },
    }),
  ],
});

/** Compares block by block, and gives how many are confirmed, and how many there are. */
export function mark(view: EditorView, live: Y.Doc, confirmed: Y.Doc): { confirmed: number; all: number } {
  const blocks = (page: Y.Doc): string[] => (contentOf(page).content ?? []).map((block) => JSON.stringify(block));
  const known = new Set(blocks(confirmed));
  const states = blocks(live).map((block) => known.has(block));
  readSelection(view);
  const { doc } = view.state;
  const marks: Decoration[] = [];
  doc.forEach((node, offset, index) => {
    const isConfirmed = states[index] ?? false;
    const attributes = { "data-confirmed": isConfirmed ? "yes" : "no", title: isConfirmed ? "Saved and verified" : "Not confirmed yet" };
    marks.push(Decoration.node(offset, offset + node.nodeSize, attributes));
  });
  view.dispatch(view.state.tr.setMeta(KEY, DecorationSet.create(doc, marks)).setMeta("addToHistory", false));
  return { confirmed: states.filter(Boolean).length, all: states.length };
}

export function unmark(view: EditorView): void {
  view.dispatch(view.state.tr.setMeta(KEY, DecorationSet.empty).setMeta("addToHistory", false));
}
