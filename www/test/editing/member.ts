/** One member's editor on the real schema and binding, with the wiki's handling of merges. */
import { type ChainedCommands, Editor } from "@tiptap/core";
import type { Node, Slice } from "@tiptap/pm/model";
import * as Y from "yjs";
import { pageBinding } from "../../wiki/binding/binding.js";
import { Catalog } from "../../wiki/catalog.js";
import { CONTENT } from "../../wiki/content/schema.js";
import { keepDisplaced } from "../../wiki/merges/keep.js";

export const LANE = "lane";

export class Member {
  readonly doc = new Y.Doc();
  readonly catalog = new Catalog(this.doc);
  readonly editor: Editor;
  /** The text that the note about a merge quotes. */
  note = "";

  /** The Yjs client decides the order of concurrent edits. */
  constructor(
    readonly name: string,
    client: number,
    stored: Y.Doc,
  ) {
    const { doc } = this;
    doc.clientID = client;
    const page = {
      doc,
      durableDoc: doc,
      pendingDurable: 0,
      whenLoaded: Promise.resolve(),
      on: (_: string, it: never) => it,
    };
    keepDisplaced(page, {
      member: () => name,
      mayWrite: () => true,
      page: () => page,
      onError: (error) => Promise.reject(error),
      onStranded: (stranded) => {
        this.note = stranded?.text ?? "";
      },
    });
    Y.applyUpdate(doc, Y.encodeStateAsUpdate(stored));
    this.editor = new Editor({
      element: document.createElement("div"),
      injectCSS: false,
      extensions: [...CONTENT, pageBinding(doc)],
      editorProps: { handleScrollToSelection: () => true },
    });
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
