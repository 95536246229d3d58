/** A page's comments in an export. An import writes the text anew, so an export places each quote by its positions. */

import { Layout } from "remuda/tiptap/internal";
import * as Y from "yjs";
import { anchorAt, QuoteFinder, type Span } from "../comments/quotes.js";
import { type Comment, commentsOf } from "../comments/threads.js";
import { layoutOf, pageOf } from "../layout.js";

export interface ExportedComment extends Omit<Comment, "anchor" | "restoredAnchor"> {
  /** Where the quote is in the page's exported content. */
  spans?: Span[];
}

export function exportComments(doc: Y.Doc): ExportedComment[] {
  const comments: Comment[] = commentsOf(doc).toJSON();
  const finder = comments.some(({ anchor }) => anchor) ? new QuoteFinder(layoutOf(doc)) : null;
  return comments.map(({ anchor, restoredAnchor, ...comment }) =>
    anchor && finder ? { ...comment, spans: finder.find({ anchor, restoredAnchor }) } : comment,
  );
}

/** For a page whose Markdown was edited after the export. The wiki then looks for each quote's words. */
export const withoutPositions = (comments: ExportedComment[]): ExportedComment[] =>
  comments.map(({ spans: _, ...comment }) => comment);

/** Call it after the text is in `doc`. */
export function importComments(doc: Y.Doc, comments: ExportedComment[]): void {
  if (comments.length === 0) return;
  const layout = new Layout(pageOf(doc));
  const anchored = comments.map(({ spans, ...comment }) =>
    spans ? { ...comment, anchor: anchorAt(layout, spans) } : comment,
  );
  commentsOf(doc).push(anchored.map((comment) => new Y.Map(Object.entries(comment))));
}
