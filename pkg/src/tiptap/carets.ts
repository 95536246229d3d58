/** Shares the member's selection, and shows those of the others. */
import { type Editor, Extension } from "@tiptap/core";
import type { Node } from "@tiptap/pm/model";
import { Plugin } from "@tiptap/pm/state";
import { Decoration, DecorationSet, type EditorView } from "@tiptap/pm/view";
import type { Awareness } from "y-protocols/awareness";
import { RemudaError } from "../common/error.js";
import { type Bookmarks, bookmarksAt, positionOf } from "./bookmarks.js";
import { bindingOf, shownLayout } from "./collaboration.js";
import { isSame } from "./edit.js";
import { afterComposition, readSelection } from "./input.js";
import type { Layout } from "./layout.js";
import { isRedraw } from "./redraw.js";

/** The field `user` of an awareness state. A teammate can send any values. */
export interface CaretUser {
  name?: string;
  /** As `#rrggbb`. */
  color?: string;
}

/** The options of {@link CollaborationCaret}. */
export interface CollaborationCaretOptions {
  /** A `RemudaProvider`, or another object with its `awareness`. Required. */
  provider: { awareness: Awareness } | null;
  /** Becomes the field `user` of the local awareness state. Without it, set that field yourself. */
  user: CaretUser | null;
  /** Draws a teammate's caret. The default has the classes `collaboration-carets__caret` and `collaboration-carets__label`. */
  render(user: CaretUser): HTMLElement;
  /** Whether to show the caret of an awareness state. By default, all others show. */
  filter(state: Record<string, unknown>): boolean;
}

interface Caret {
  user: CaretUser;
  /** The wiki's earlier releases name no field. */
  selection: Bookmarks & { field?: string };
}

/** Shares the user's selection, and shows those of teammates. It needs `Collaboration`, and replaces Tiptap's extension of this name. */
export const CollaborationCaret: Extension<CollaborationCaretOptions> = Extension.create<CollaborationCaretOptions>({
  name: "remudaCollaborationCaret",
  addOptions: () => ({ provider: null, user: null, render: labelledCaret, filter: () => true }),
  addProseMirrorPlugins() {
    const { provider, user } = this.options;
    if (!provider?.awareness)
      throw RemudaError.client("client/invalid-argument", "`CollaborationCaret` needs the option `provider`");
    if (user) provider.awareness.setLocalStateField("user", user);
    return [caretPlugin(this.editor, provider.awareness, this.options)];
  },
});

function labelledCaret({ name, color = "" }: CaretUser): HTMLElement {
  const label = document.createElement("span");
  label.className = "collaboration-carets__label";
  label.textContent = name ?? "";
  label.style.backgroundColor = color;
  const caret = document.createElement("span");
  caret.className = "collaboration-carets__caret";
  caret.style.borderColor = color;
  caret.append(label);
  return caret;
}

function caretPlugin(editor: Editor, awareness: Awareness, { render, filter }: CollaborationCaretOptions): Plugin {
  const { field } = bindingOf(editor).page;
  const isHere = ({ user, selection }: Partial<Caret>): boolean =>
    Boolean(user && selection) && (selection?.field ?? field) === field;
  const others = (): Caret[] =>
    [...awareness.getStates()].flatMap(([client, state]) =>
      client !== awareness.clientID && isHere(state) && filter(state) ? (state as Caret) : [],
    );
  const draw = (shown: Node): DecorationSet =>
    DecorationSet.create(
      shown,
      others().flatMap((it) => decorate(shownLayout(editor), it, render)),
    );
  let isSharing = false;
  const share = (bookmarks: Bookmarks | null): void => {
    const shared = awareness.getLocalState()?.selection;
    // Another editor of the document may have the focus now.
    if (!bookmarks && !(isSharing && shared?.field === field)) return;
    isSharing = bookmarks !== null;
    const selection = bookmarks && { ...bookmarks, field };
    if (!isSame(selection, shared)) awareness.setLocalStateField("selection", selection);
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

function decorate(
  layout: Layout,
  { user, selection }: Caret,
  render: CollaborationCaretOptions["render"],
): Decoration[] {
  const head = positionOf(layout, selection.head ?? null);
  if (head === null) return [];
  const anchor = positionOf(layout, selection.anchor ?? null) ?? head;
  const { name, color = "" } = user;
  const style = /^#[0-9a-f]{6}$/i.test(color) ? `background-color: ${color}33` : "";
  return [
    Decoration.widget(head, () => render(user), { key: `${color} ${name}`, side: 10 }),
    Decoration.inline(Math.min(anchor, head), Math.max(anchor, head), { style }),
  ];
}
