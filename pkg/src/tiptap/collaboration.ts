/** The Tiptap extension around a binding. */
import { type Command, type Editor, Extension } from "@tiptap/core";
import type * as Y from "yjs";
import { RemudaError } from "../common/error.js";
import { Binding, type Direction } from "./binding.js";
import { keepColumn } from "./column.js";
import { jsonOf } from "./json.js";
import { kindsOf } from "./kinds.js";
import type { Layout } from "./layout.js";
import { DEFAULT_FIELD, openPage } from "./page.js";
import { type HiddenText, offerHiddenText } from "./recovery/offer.js";

/** The options of {@link Collaboration}. */
export interface CollaborationOptions {
  /** The document that stores the content. Required. */
  document: Y.Doc | null;
  /** The name of the content in the document. Each editor of one document needs its own. Default `default`. */
  field: string;
  /** A stable id of the user, which the document stores. Only this user is then offered their hidden text. Without it, every editor is. */
  user: string | null;
  /** Replaces the note above the editor. Called with all hidden texts whenever they change. */
  onHiddenText: ((texts: HiddenText[]) => void) | null;
  /** @internal False if the application calls `watchHiddenText` itself. */
  recovery: boolean;
}

declare module "@tiptap/core" {
  interface Commands<ReturnType> {
    remudaCollaboration: {
      /** Takes back the user's last edit, and leaves those of teammates. */
      undo: () => ReturnType;
      /** Repeats the edit that was undone last. */
      redo: () => ReturnType;
    };
  }
}

/** The extensions that would undo or store the same edits again, and how to remove each. */
const RIVALS = new Map([
  ["undoRedo", "Pass `undoRedo: false` to StarterKit"],
  ["collaboration", "Remove `@tiptap/extension-collaboration`"],
  ["collaborationCaret", "Import `CollaborationCaret` from `remuda/tiptap`"],
]);

const bindings = new WeakMap<Editor, Binding>();

export function bindingOf(editor: Editor): Binding {
  const binding = bindings.get(editor);
  if (!binding)
    throw RemudaError.client("client/invalid-argument", "add `Collaboration` of `remuda/tiptap` to the editor");
  return binding;
}

/** The layout that an editor shows. During a composition, it lacks the teammates' latest edits. */
export const shownLayout = (editor: Editor): Layout => bindingOf(editor).layout;

function bind(editor: Editor, { document, field, user, onHiddenText, recovery }: CollaborationOptions): void {
  for (const { name } of editor.extensionManager.extensions) {
    const fix = RIVALS.get(name);
    if (fix)
      throw RemudaError.client("client/invalid-argument", `\`${name}\` conflicts with \`Collaboration\`. ${fix}`);
  }
  if (!document) throw RemudaError.client("client/invalid-argument", "`Collaboration` needs the option `document`");
  if (user !== null && user !== undefined && typeof user !== "string")
    throw RemudaError.client("client/invalid-argument", "the option `user` of `Collaboration` must be a string");
  const binding = new Binding(openPage(document, field ?? DEFAULT_FIELD, kindsOf(editor.schema)));
  bindings.set(editor, binding);
  editor.options.content = jsonOf(binding.layout.root, editor.schema);
  // The document can change while the editor is not mounted.
  editor.on("mount", () => binding.follow(editor.view));
  if (recovery) offerHiddenText(editor, binding.page, user, onHiddenText);
}

const takeBack =
  (direction: Direction) =>
  (): Command =>
  ({ editor, tr, view, dispatch }) => {
    const binding = bindingOf(editor);
    if (!dispatch) return binding.stacks[direction].length > 0;
    tr.setMeta("preventDispatch", true);
    return binding.takeBack(view, direction);
  };

/**
 * Stores an editor's content in a Yjs document, and gives the editor its undo. It replaces Tiptap's extension of this name.
 * A teammate's words stay in a block that is converted, split, joined or moved. The editor's `content` option is ignored.
 *
 * The editor's constructor throws `client/invalid-argument` for a schema that cannot be stored, and names the nodes and marks.
 */
export const Collaboration: Extension<CollaborationOptions> = Extension.create<CollaborationOptions>({
  name: "remudaCollaboration",
  priority: 1_000,
  addOptions: () => ({ document: null, field: DEFAULT_FIELD, user: null, onHiddenText: null, recovery: true }),
  onBeforeCreate() {
    bind(this.editor, this.options);
  },
  addCommands: () => ({ undo: takeBack("undo"), redo: takeBack("redo") }),
  addKeyboardShortcuts: () => ({
    "Mod-z": ({ editor }) => editor.commands.undo(),
    "Mod-y": ({ editor }) => editor.commands.redo(),
    "Shift-Mod-z": ({ editor }) => editor.commands.redo(),
  }),
  addProseMirrorPlugins() {
    return [bindingOf(this.editor).plugin, keepColumn()];
  },
});
