/** Marks the quoted words of the open threads in the text. A click on them offers their thread. */
import { type Editor, Extension } from "@tiptap/core";
import { Plugin, PluginKey } from "@tiptap/pm/state";
import { Decoration, DecorationSet } from "@tiptap/pm/view";
import { afterComposition, readSelection, shownLayout } from "remuda/tiptap/internal";
import { byTestId, element } from "../../shared/dom.js";
import { QuoteFinder } from "./quotes.js";
import type { Fields, Thread } from "./threads.js";

const KEY = new PluginKey<DecorationSet>("quoteMarks");

export const QuoteDecorations = Extension.create({
  name: "quoteMarks",
  addProseMirrorPlugins: () => [
    new Plugin<DecorationSet>({
      key: KEY,
      state: {
        init: () => DecorationSet.empty,
        apply: (tr, before) => tr.getMeta(KEY) ?? before.map(tr.mapping, tr.doc),
      },
      props: { decorations: (state) => KEY.getState(state) },
    }),
  ],
});

const outline = (marks: Decoration[]): string =>
  marks
    .map(({ from, to, spec }) => `${from} ${to} ${spec.thread}`)
    .sort()
    .join();

export const quoteFinder = (editor: Editor): QuoteFinder => new QuoteFinder(shownLayout(editor));

export class QuoteMarks {
  readonly #offer = element("button", { type: "button", class: "thread-offer", hidden: "" }, "Show the thread");
  #threads: Thread[] = [];
  #isDue = false;
  #cancelWait: (() => void) | undefined;

  constructor(
    private readonly editor: Editor,
    showThread: (id: string) => void,
    signal: AbortSignal,
  ) {
    const article = byTestId("article");
    article.append(this.#offer);
    this.#offer.addEventListener("click", () => showThread(this.#offer.value));
    article.addEventListener("click", (event) => this.#offerThread(event), { signal });
    editor.view.dom.addEventListener("keydown", () => this.#offer.toggleAttribute("hidden", true));
    editor.on("update", () => this.#schedule());
    signal.addEventListener("abort", () => {
      this.#cancelWait?.();
      this.#offer.remove();
    });
  }

  show(threads: Thread[]): void {
    this.#threads = threads.filter(({ isOpen, comments: [first] }) => isOpen && first.has("quote"));
    this.#schedule();
  }

  /** Returns whether the text still has the comment's quoted words. */
  scrollTo(comment: Fields): boolean {
    const [span] = quoteFinder(this.editor).find(comment.toJSON());
    if (!span) return false;
    const { node } = this.editor.view.domAtPos(span[0], 1);
    (node instanceof Element ? node : node.parentElement)?.scrollIntoView({ block: "center" });
    return true;
  }

  get #drawn(): DecorationSet {
    return KEY.getState(this.editor.state) ?? DecorationSet.empty;
  }

  /** The layout matches the editor only after the running edit. */
  #schedule(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    queueMicrotask(() => this.#draw());
  }

  #draw(): void {
    if (this.editor.isDestroyed) return;
    const { view } = this.editor;
    if (view.composing) {
      this.#cancelWait = afterComposition(view, () => this.#draw());
      return;
    }
    this.#isDue = false;
    const marks = this.#marks();
    if (outline(marks) === outline(this.#drawn.find())) return;
    readSelection(view);
    view.dispatch(view.state.tr.setMeta(KEY, DecorationSet.create(view.state.doc, marks)));
  }

  #marks(): Decoration[] {
    if (this.#threads.length === 0) return [];
    const finder = quoteFinder(this.editor);
    return this.#threads.flatMap(({ id, comments: [first] }) =>
      finder
        .find(first.toJSON())
        .map(([from, to]) => Decoration.inline(from, to, { nodeName: "mark", class: "quoted" }, { thread: id })),
    );
  }

  /** The click also places the caret, so it must not scroll to the thread. */
  #offerThread({ target, clientX, clientY }: MouseEvent): void {
    const mark = target instanceof Element && getSelection()?.isCollapsed && target.closest("mark.quoted");
    const at = mark && this.editor.view.posAtCoords({ left: clientX, top: clientY })?.pos;
    // Of overlapping quotes, the shortest has no other words to click.
    const [found] = at ? this.#drawn.find(at, at).sort((a, b) => a.to - a.from - (b.to - b.from)) : [];
    this.#offer.hidden = !found;
    if (!at || !found) return;
    const article = byTestId("article").getBoundingClientRect();
    this.#offer.value = found.spec.thread;
    this.#offer.style.top = `${this.editor.view.coordsAtPos(at).bottom - article.top}px`;
    this.#offer.style.left = `${Math.min(clientX - article.left, article.width - this.#offer.offsetWidth)}px`;
  }
}
