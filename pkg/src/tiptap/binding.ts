/** Keeps an editor and a stored page equal, and gives the editor its undo. */
import { type EditorState, Plugin, TextSelection, type Transaction } from "@tiptap/pm/state";
import type { EditorView } from "@tiptap/pm/view";
import * as Y from "yjs";
import { type Bookmarks, bookmarksAt, positionOf } from "./bookmarks.js";
import { type Change, type Edit, editPage } from "./edit.js";
import { afterComposition, forkOf, readSelection } from "./input.js";
import { jsonOf } from "./json.js";
import { type Box, type Layout, layoutOf } from "./layout.js";
import { Moves } from "./moves.js";
import type { Page } from "./page.js";
import { patch, patchText } from "./patch.js";
import { isRedraw, REDRAW, UNDO } from "./redraw.js";
import { markRestored } from "./restorations.js";
import { revert } from "./revert.js";
import { stepsOf } from "./steps.js";
import { writePage } from "./write.js";

/** Edits that follow each other within this time are undone together. */
const GROUP_MS = 500;
const MAX_UNDO_STEPS = 500;
const MENU_COMMANDS: Record<string, Direction> = { historyUndo: "undo", historyRedo: "redo" };

export type Direction = "undo" | "redo";

interface UndoStep {
  changes: Change[];
  selection: Bookmarks | null;
}

/** As in ProseMirror's own history, a plugin's transaction counts with the one that it was appended to. */
function isUndoable(tr: Transaction): boolean {
  const cause: Transaction = tr.getMeta("appendedTransaction") ?? tr;
  return tr.getMeta("addToHistory") !== false && cause.getMeta("addToHistory") !== false;
}

export class Binding {
  readonly stacks: Record<Direction, UndoStep[]> = { undo: [], redo: [] };
  readonly #moves = new Moves();
  readonly #written = new WeakSet<Transaction>();
  /** The layout that the editor shows. */
  #layout: Layout;
  #revision = 0;
  /** Where the member last put the selection. It returns there if a teammate cuts that text and pastes it. */
  #selection: Bookmarks | null = null;
  #activity: "idle" | "writing" | "drawing" = "idle";
  #editedAtMs = -Infinity;
  /** A redraw would end an input method's composition. The editor works on a fork of the page until the word is finished. */
  #fork: { page: Page; cancelWait(): void } | null = null;
  readonly #forkClient = new Y.Doc().clientID;

  constructor(readonly page: Page) {
    this.#layout = layoutOf(page);
    this.#revision = this.#layout.revision.number;
  }

  /** Its state lists the member's latest transactions. */
  readonly plugin: Plugin<Transaction[]> = new Plugin<Transaction[]>({
    state: {
      init: () => [],
      apply: (tr, earlier) => (tr.docChanged && !isRedraw(tr) ? [...this.#unwritten(earlier), tr] : earlier),
    },
    // Otherwise every member's plugins would react to a teammate's edit with the same edit of their own.
    filterTransaction: (tr) => this.#activity !== "drawing" || isRedraw(tr) || !tr.docChanged,
    props: {
      handleDOMEvents: {
        beforeinput: (view, event) => {
          const direction = MENU_COMMANDS[event.inputType];
          if (direction) event.preventDefault();
          return direction !== undefined && this.takeBack(view, direction);
        },
      },
    },
    view: (view) => {
      const prepare = (transaction: Y.Transaction): void => this.#prepare(view, transaction);
      const follow = ({ meta }: Y.Transaction): void => {
        const choice: Change[] | undefined = meta.get(this.page.blocks);
        if (choice?.length) this.#rememberAlone(choice);
        this.follow(view);
      };
      // ProseMirror starts this view again when a plugin is added or removed.
      if (this.#fork) this.#forkUntilComposed(view, this.#fork.page);
      this.#noteSelection(view.state);
      this.page.doc.on("beforeTransaction", prepare);
      this.page.doc.on("afterTransaction", follow);
      return {
        update: (_, before) => this.#update(view, before),
        destroy: () => {
          this.page.doc.off("beforeTransaction", prepare);
          this.page.doc.off("afterTransaction", follow);
          this.#fork?.cancelWait();
        },
      };
    },
  });

  get layout(): Layout {
    return this.#layout;
  }

  /** The page that the editor shows and edits. */
  get #shown(): Page {
    return this.#fork?.page ?? this.page;
  }

  /** Runs while the layout still matches the editor. */
  #prepare(view: EditorView, { local, origin }: Y.Transaction): void {
    // The application's own data has no origin. It can be stored in the middle of an edit.
    if (this.#activity !== "idle" || this.#fork || (local && origin === null)) return;
    const { selection } = view.state;
    this.#whileDrawing(() => readSelection(view));
    if (!selection.eq(view.state.selection)) this.#noteSelection(view.state);
    if (!view.composing) return;
    this.#forkUntilComposed(view, forkOf(this.page, this.#forkClient));
    this.#readLayout();
  }

  #forkUntilComposed(view: EditorView, page: Page): void {
    this.#fork = { page, cancelWait: afterComposition(view, () => this.#rejoin(view)) };
  }

  /** Shows the edits that the editor lacks. */
  follow(view: EditorView): void {
    if (this.#activity !== "idle") return;
    const layout = layoutOf(this.#shown);
    const behind = layout === this.#layout ? layout.revision.number - this.#revision : Infinity;
    if (behind > 0) this.#draw(view, view.state.tr, behind === 1 ? layout.revision.blocks : undefined);
  }

  /** Shows the edits that arrived during a composition. */
  #rejoin(view: EditorView): void {
    if (!this.#fork) return;
    readSelection(view);
    this.#fork.cancelWait();
    this.#fork = null;
    this.follow(view);
  }

  /** Skips the steps of which teammates have left nothing. */
  takeBack(view: EditorView, direction: Direction): boolean {
    this.#rejoin(view);
    const stack = view.editable ? this.stacks[direction] : [];
    this.#editedAtMs = -Infinity;
    this.#moves.forget();
    while (stack.length > 0) {
      const step = stack.pop() as UndoStep;
      const changes = this.#edit((edit) => revert(edit, step.changes, view.state.schema));
      if (changes.length === 0) continue;
      this.stacks[direction === "undo" ? "redo" : "undo"].push({ changes, selection: this.#selection });
      if (positionOf(this.#layout, step.selection?.head ?? null) !== null) this.#selection = step.selection;
      this.#draw(view, view.state.tr.scrollIntoView().setMeta(UNDO, true));
      this.#noteSelection(view.state);
      return true;
    }
    return false;
  }

  #unwritten(transactions: Transaction[] = []): Transaction[] {
    return transactions.filter((tr) => !this.#written.has(tr));
  }

  #update(view: EditorView, before: EditorState): void {
    if (this.#activity !== "idle") return;
    const transactions = this.#unwritten(this.plugin.getState(view.state));
    if (transactions.length > 0) {
      this.#noteSelection(before);
      this.#write(view, transactions);
    } else if (!view.state.selection.eq(before.selection)) this.#noteSelection(view.state);
  }

  #noteSelection({ selection }: EditorState): void {
    this.#selection = selection instanceof TextSelection ? bookmarksAt(this.#layout, selection) : null;
  }

  #write(view: EditorView, transactions: Transaction[]): void {
    for (const tr of transactions) this.#written.add(tr);
    const steps = stepsOf(transactions);
    let hasMovedTask = false;
    const changes = this.#edit((edit) => {
      writePage(edit, this.#layout, view.state.doc, steps);
      if (steps.isRestore)
        markRestored(
          edit,
          this.stacks.undo.flatMap((step) => step.changes),
        );
      hasMovedTask = this.#moves.note(edit, steps.isMove);
    });
    if (changes.length > 0 && transactions.some(isUndoable)) this.#remember(changes);
    // For example, a teammate has already pasted the text that this member pastes.
    if (
      hasMovedTask ||
      this.#layout.size !== view.state.doc.content.size ||
      this.#layout.stored.duplicates.length > 0
    ) {
      this.#selection = null;
      this.#draw(view);
    }
    this.#noteSelection(view.state);
  }

  #remember(changes: Change[]): void {
    const { undo, redo } = this.stacks;
    const open = Date.now() - this.#editedAtMs < GROUP_MS && undo.at(-1);
    if (open) open.changes = open.changes.concat(changes);
    else if (undo.push({ changes, selection: this.#selection }) > MAX_UNDO_STEPS) undo.shift();
    redo.length = 0;
    this.#editedAtMs = Date.now();
  }

  /** A choice about hidden text is an undo step of its own. */
  #rememberAlone(changes: Change[]): void {
    this.#editedAtMs = -Infinity;
    this.#remember(changes);
    this.#editedAtMs = -Infinity;
  }

  #edit(change: (edit: Edit) => void): Change[] {
    this.#activity = "writing";
    try {
      return editPage(this.#shown, this.#layout.stored, this.page, change);
    } finally {
      this.#activity = "idle";
      this.#readLayout();
    }
  }

  #readLayout(): void {
    this.#layout = layoutOf(this.#shown);
    this.#revision = this.#layout.revision.number;
  }

  /** With `blocks`, only their text has changed. */
  #draw(view: EditorView, tr = view.state.tr, blocks?: Box[]): void {
    const { schema, storedMarks } = view.state;
    this.#readLayout();
    if (!blocks) patch(tr, schema.nodeFromJSON(jsonOf(this.#layout.root, schema)));
    for (const box of blocks ?? [])
      patchText(
        tr,
        tr.doc.resolve(box.start).parent.content,
        schema.nodeFromJSON(jsonOf(box, schema)).content,
        box.start,
      );
    const head = this.#selection ? positionOf(this.#layout, this.#selection.head) : null;
    if (this.#selection && head !== null) {
      const selection = TextSelection.create(tr.doc, positionOf(this.#layout, this.#selection.anchor) ?? head, head);
      if (!selection.eq(tr.selection)) tr.setSelection(selection);
    } else if (view.state.selection.empty && !tr.selection.empty) {
      // The next key would replace a rule or a cell that has taken the caret's place.
      const { $from } = tr.selection;
      tr.setSelection(TextSelection.between($from, $from));
    }
    if (!tr.docChanged && !tr.selectionSet) return;
    this.#whileDrawing(() => view.dispatch((storedMarks ? tr.setStoredMarks(storedMarks) : tr).setMeta(REDRAW, true)));
  }

  #whileDrawing(draw: () => void): void {
    this.#activity = "drawing";
    try {
      draw();
    } finally {
      this.#activity = "idle";
    }
  }
}
