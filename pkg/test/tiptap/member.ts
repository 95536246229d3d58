/** One member's editor on the binding. */
import { type ChainedCommands, Editor, type Extensions } from "@tiptap/core";
import { Image } from "@tiptap/extension-image";
import { TaskItem, TaskList } from "@tiptap/extension-list";
import { TableKit } from "@tiptap/extension-table";
import type { Node, Slice } from "@tiptap/pm/model";
import { StarterKit } from "@tiptap/starter-kit";
import * as Y from "yjs";
import { Collaboration, type HiddenText } from "../../src/tiptap.js";

export const CONTENT: Extensions = [
  StarterKit.configure({ undoRedo: false, trailingNode: false }),
  TaskList,
  TaskItem.configure({ nested: true }),
  TableKit,
  Image.configure({ inline: true }),
];

/** Returns the extensions of a member's editor. */
export type Setup = (member: Member) => Extensions;

export const withContent =
  (content: Extensions): Setup =>
  (member) => {
    const onHiddenText = (texts: HiddenText[]): void => {
      member.hidden = texts;
    };
    return [...content, Collaboration.configure({ document: member.doc, user: member.name, onHiddenText })];
  };

export class Member {
  readonly doc = new Y.Doc();
  readonly editor: Editor;
  hidden: HiddenText[] = [];

  /** The Yjs client decides the order of concurrent edits. */
  constructor(
    readonly name: string,
    client: number,
    stored: Y.Doc,
    setup = withContent(CONTENT),
  ) {
    this.doc.clientID = client;
    const extensions = setup(this);
    Y.applyUpdate(this.doc, Y.encodeStateAsUpdate(stored));
    this.editor = new Editor({
      element: document.createElement("div"),
      injectCSS: false,
      extensions,
      editorProps: { handleScrollToSelection: () => true },
    });
  }

  /** The text that the note about a merge quotes. */
  get note(): string {
    return this.hidden.map(({ text }) => text).join("\n");
  }

  restoreAll(): void {
    for (const { restore } of this.hidden) restore();
  }

  discardAll(): void {
    for (const { discard } of this.hidden) discard();
  }

  get page(): Node {
    return this.editor.state.doc;
  }

  /** Puts the caret after or before `text`. */
  at(text: string, side: "end" | "start" = "end"): this {
    let found: number | undefined;
    this.page.descendants((node, at) => {
      if (node.text?.includes(text)) found ??= at + node.text.indexOf(text) + (side === "end" ? text.length : 0);
    });
    if (found === undefined) throw new Error(`${this.name} does not see "${text}" in ${this.page}`);
    this.editor.commands.setTextSelection(found);
    return this;
  }

  /** Selects from the start of one text to the end of another. */
  select(first: string, last = first): this {
    const { from } = this.at(first, "start").editor.state.selection;
    const { to } = this.at(last).editor.state.selection;
    return this.run((chain) => chain.setTextSelection({ from, to }));
  }

  /** Returns the clipboard's HTML. */
  cutSelection(): string {
    const { view, state } = this.editor;
    const { dom } = view.serializeForClipboard(state.selection.content());
    view.dispatch(state.tr.deleteSelection().setMeta("uiEvent", "cut"));
    return dom.innerHTML;
  }

  run(commands: (chain: ChainedCommands) => ChainedCommands): this {
    commands(this.editor.chain()).run();
    return this;
  }

  type(text: string): this {
    this.editor.view.dispatch(this.editor.state.tr.insertText(text));
    return this;
  }

  press(key: string, shiftKey = false): this {
    const { view } = this.editor;
    view.someProp("handleKeyDown", (handle) => handle(view, new KeyboardEvent("keydown", { key, shiftKey })));
    return this;
  }

  /** Cuts all the text of the caret's block. */
  cut(): Slice {
    const { tr, selection } = this.editor.state;
    const [from, to] = [selection.$from.start(), selection.$from.end()];
    this.editor.view.dispatch(tr.delete(from, to).setMeta("uiEvent", "cut"));
    return tr.before.slice(from, to);
  }

  paste(slice: Slice): this {
    this.editor.view.dispatch(this.editor.state.tr.replaceSelection(slice));
    return this;
  }

  async receive({ doc }: { doc: Y.Doc }): Promise<void> {
    Y.applyUpdate(this.doc, Y.encodeStateAsUpdate(doc, Y.encodeStateVector(this.doc)));
    await Promise.resolve();
  }
}

/** A member can react to a merge with an edit, so this exchanges edits until none is left. */
export async function sync(ada: Member, ben: Member): Promise<void> {
  do {
    await ada.receive(ben);
    await ben.receive(ada);
  } while (!Y.equalSnapshots(Y.snapshot(ada.doc), Y.snapshot(ben.doc)));
}
