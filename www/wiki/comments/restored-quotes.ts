/** A restored version types its words anew, so a thread's anchor does not know them. This finds each quote in them. */
import type { Editor } from "@tiptap/core";
import type * as Y from "yjs";
import { quoteFinder } from "./quote-marks.js";
import {
  type Anchor,
  areTuples,
  lettersOf,
  MAX_QUOTE_LENGTH,
  type QuoteFinder,
  restoredRanges,
  type Span,
} from "./quotes.js";
import { type Comment, commentsOf } from "./threads.js";

const lengthOf = (anchor: Anchor): number => anchor.reduce((sum, [, , length]) => sum + length, 0);
const overlap = (left: Span, right: Span): boolean => left[0] < right[1] && right[0] < left[1];

/** `restore` changes the editor's text to that of a version. */
export function keepQuotes(doc: Y.Doc, editor: Editor, restore: () => void): void {
  const before = quoteFinder(editor);
  restore();
  const after = quoteFinder(editor);
  doc.transact(() => {
    for (const fields of commentsOf(doc)) {
      const comment = fields.toJSON() as Comment;
      const span = restoredSpan(comment, before, after);
      if (span) fields.set("restoredAnchor", [...restoredRanges(comment), ...after.anchorAt(span)]);
    }
  });
}

/** Undefined if the restore has not brought back any of the quote. */
function restoredSpan(comment: Comment, before: QuoteFinder, after: QuoteFinder): Span | undefined {
  const { anchor, quote, prefix } = comment;
  if (!anchor || !areTuples(anchor, 3) || typeof quote !== "string") return undefined;
  const remains = after.find(comment);
  const shown = before.find(comment).sort(([left], [right]) => left - right);
  const isCut = quote.length >= MAX_QUOTE_LENGTH;
  const quoted = after.search(quote).map((span) => (isCut ? after.widen(span, lengthOf(anchor)) : span));
  // The words may have been edited since the comment.
  const edited = after.search(shown.map((span) => before.textIn(span)).join(""));
  const isCandidate = (span: Span): boolean =>
    !before.hasAll(after.anchorAt(span)) && (remains.length === 0 || remains.some((it) => overlap(it, span)));
  const context = lettersOf(shown[0] ? before.prefixOf(shown[0]) : String(prefix ?? ""));
  const likeness = (span: Span): number => sharedEnd(context, lettersOf(after.prefixOf(span)));
  return [...quoted, ...edited].filter(isCandidate).sort((left, right) => likeness(right) - likeness(left))[0];
}

function sharedEnd(left: string, right: string): number {
  let length = 0;
  while (length < left.length && left.at(-1 - length) === right.at(-1 - length)) length++;
  return length;
}
