/** Up and Down keep their column across a short line. The browser forgets that column at a redraw, so this restores it. */
import { Plugin, TextSelection } from "@tiptap/pm/state";
import type { EditorView } from "@tiptap/pm/view";
import { readSelection } from "./input.js";
import { isRedraw } from "./redraw.js";

/** Consecutive presses of Up and Down. */
interface Series {
  /** The caret's x before the first key. */
  goal: number;
  /** Whether the last key has yet to move the caret. */
  isPending: boolean;
  isRedrawn: boolean;
}

export function keepColumn(): Plugin {
  let view: EditorView;
  let series: Series | null = null;
  const keydown = (target: EditorView, { key, altKey, ctrlKey, metaKey, isComposing }: KeyboardEvent): void => {
    view = target;
    if (series) readSelection(view);
    if (!["ArrowUp", "ArrowDown"].includes(key) || altKey || ctrlKey || metaKey || isComposing) {
      series = null;
      return;
    }
    readSelection(view);
    const { left } = view.coordsAtPos(view.state.selection.head);
    // At a wrap, only the browser knows which line has the caret.
    const isAtWrap = Math.abs(view.coordsAtPos(view.state.selection.head, -1).left - left) > 2;
    series = isAtWrap ? null : { goal: left, isRedrawn: false, ...series, isPending: true };
  };
  const pointerdown = (): void => {
    series = null;
  };
  return new Plugin({
    props: { handleDOMEvents: { keydown, pointerdown } },
    appendTransaction(transactions, _before, { selection, doc, tr }) {
      if (!series) return null;
      if (transactions.every((it) => isRedraw(it) || !(it.selectionSet || it.docChanged))) {
        series.isRedrawn = true;
        return null;
      }
      const { goal, isPending, isRedrawn } = series;
      if (!isPending || doc !== view.state.doc || !(selection instanceof TextSelection)) {
        series = null;
        return null;
      }
      series.isPending = false;
      const head = isRedrawn ? positionInLine(view, selection.head, goal) : selection.head;
      if (head === selection.head || !doc.resolve(head).sameParent(selection.$head)) return null;
      return tr.setSelection(TextSelection.create(doc, selection.empty ? head : selection.anchor, head));
    },
  });
}

/** The position at `goal` in the line of `head`. Where text wraps, `head` is in two lines. The key leads to the nearer new one. */
function positionInLine(view: EditorView, head: number, goal: number): number {
  const { nodeBefore } = view.state.doc.resolve(head);
  const after = view.coordsAtPos(head, 1);
  const mayWrap = nodeBefore?.text && !nodeBefore.text.endsWith("\n");
  const before = mayWrap ? view.coordsAtPos(head, -1) : after;
  const from = view.state.selection.head;
  const old = view.coordsAtPos(from);
  const middles = (head > from ? [before, after] : [after, before]).map((line) => (line.top + line.bottom) / 2);
  const top = middles.find((middle) => middle < old.top || middle > old.bottom);
  // In the first or last line of the page, the key moves the caret to its edge.
  if (top === undefined) return head;
  const found = view.posAtCoords({ left: goal, top })?.pos ?? head;
  return found !== head && found > 0 && view.coordsAtPos(found).top > top ? found - 1 : found;
}
