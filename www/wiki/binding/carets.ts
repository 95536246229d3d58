/** Shares the member's selection, and shows those of the others. */
import { type Editor, Extension } from "@tiptap/core";
import type { Node } from "@tiptap/pm/model";
import { Plugin } from "@tiptap/pm/state";
import { Decoration, DecorationSet, type EditorView } from "@tiptap/pm/view";
import type { Awareness } from "y-protocols/awareness";
import type * as Y from "yjs";
import { element } from "../../shared/dom.js";
import { tinted } from "../people.js";
import { shownLayout } from "./binding.js";
import { type Bookmarks, bookmarksAt, positionOf } from "./bookmarks.js";
import { isSame } from "./edit.js";
import { afterComposition, readSelection } from "./input.js";
import type { Layout } from "./layout.js";
import { isRedraw } from "./redraw.js";

/** A member's awareness state. */
export interface Presence {
  user?: { name: string; color: string; holderKey: string };
  /** The lane of the open page. The tree's awareness carries the carets of all pages. */
  page?: string;
  selection?: Bookmarks | null;
}

export interface CaretParts {
  doc: Y.Doc;
  awareness: Awareness;
  lane: string;
  /** The carets of this member's other tabs are not shown. */
  holderKey: string;
}

export function carets(parts: CaretParts): Extension {
  return Extension.create({
    name: "carets",
    addProseMirrorPlugins() {
      return [caretPlugin(this.editor, parts)];
    },
  });
}

function caretPlugin(editor: Editor, { awareness, lane, holderKey }: CaretParts): Plugin {
  const others = (): Required<Presence>[] =>
    ([...awareness.getStates().values()] as Required<Presence>[]).filter(
      ({ page, user, selection }) => page === lane && selection && user && user.holderKey !== holderKey,
    );
  const draw = (shown: Node): DecorationSet =>
    DecorationSet.create(
      shown,
      others().flatMap((it) => decorate(shownLayout(editor), it)),
    );
  const share = (selection: Bookmarks | null): void => {
    if (!isSame(selection, awareness.getLocalState()?.selection)) awareness.setLocalStateField("selection", selection);
  };
  const update = (view: EditorView): void =>
    share(view.hasFocus() ? bookmarksAt(shownLayout(editor), view.state.selection) : null);
  const plugin: Plugin<DecorationSet> = new Plugin({
    state: {
      init: (_, state) => draw(state.doc),
      apply: (tr, before) => (isRedraw(tr) || tr.getMeta(plugin) ? draw(tr.doc) : before.map(tr.mapping, tr.doc)),
    },
    props: { decorations: (state) => plugin.getState(state) },
    view(view) {
      let drawn = others();
      let cancelWait: (() => void) | undefined;
      const follow = (): void => {
        if (isSame(drawn, others())) return;
        cancelWait?.();
        if (view.composing) {
          cancelWait = afterComposition(view, follow);
          return;
        }
        drawn = others();
        readSelection(view);
        view.dispatch(view.state.tr.setMeta(plugin, true));
      };
      // The member's own state changes in the middle of the editor's update.
      const onChange = (_changes: unknown, origin: unknown): void => {
        if (origin !== "local") follow();
      };
      awareness.on("change", onChange);
      const destroy = (): void => {
        awareness.off("change", onChange);
        cancelWait?.();
        share(null);
      };
      return { update, destroy };
    },
  });
  return plugin;
}

function decorate(layout: Layout, { user: { name, color }, selection }: Required<Presence>): Decoration[] {
  const head = positionOf(layout, selection?.head ?? null);
  if (head === null) return [];
  const anchor = positionOf(layout, selection?.anchor ?? null) ?? head;
  const caret = (): HTMLElement =>
    tinted(element("span", { class: "caret" }, element("span", { dir: "auto" }, name)), color);
  const style = /^#[0-9a-f]{6}$/.test(color) ? `background-color: ${color}33` : "";
  return [
    Decoration.widget(head, caret, { key: `${color} ${name}`, side: 10 }),
    Decoration.inline(Math.min(anchor, head), Math.max(anchor, head), { style }),
  ];
}
