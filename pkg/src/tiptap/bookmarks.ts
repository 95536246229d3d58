/** Names a place in a page so that it survives the edits of others. */
import type { Layout } from "./layout.js";

/** The place after the character with this origin, or the start of a block. */
export type Bookmark = { client: number; clock: number } | { block: string };

/** A selection. */
export interface Bookmarks {
  anchor: Bookmark | null;
  head: Bookmark | null;
}

/** The bookmarks of a selection in the editor that shows this layout. */
export const bookmarksAt = (layout: Layout, { anchor, head }: { anchor: number; head: number }): Bookmarks => ({
  anchor: bookmarkAt(layout, anchor),
  head: bookmarkAt(layout, head),
});

/** A position between blocks counts as the end of the text before it. */
function bookmarkAt({ textBlocks }: Layout, position: number): Bookmark | null {
  const box = textBlocks.filter(({ start }) => start <= position).at(-1) ?? textBlocks[0];
  if (!box) return null;
  let [bookmark, left]: [Bookmark, number] = [{ block: box.id }, position - box.start];
  for (const { origin, text } of box.segments.flatMap(({ runs }) => runs)) {
    if (text && left > 0) bookmark = { client: origin.client, clock: origin.clock + Math.min(left, text.length) - 1 };
    left -= text.length;
  }
  return bookmark;
}

/** A deleted character gives the place where it was. Null if its block is gone too. */
export function positionOf({ textBlocks }: Layout, bookmark: Bookmark | null): number | null {
  if (!bookmark || typeof bookmark !== "object") return null;
  const { block, client, clock } = { block: null, client: -1, clock: -1, ...bookmark };
  let deletedAt: number | null = null;
  for (const box of textBlocks) {
    // The paragraph of an empty page or cell is named after that parent.
    if (`${box.parent?.id}/` === block) return box.start;
    let at = box.start;
    for (const { id, runs } of box.segments) {
      if (id === block) return at;
      for (const { origin, length, text } of runs) {
        const isHere = origin.client === client && origin.clock <= clock && clock < origin.clock + length;
        if (isHere && text) return at + Math.trunc(clock) - origin.clock + 1;
        if (isHere) deletedAt = at;
        at += text.length;
      }
    }
  }
  return deletedAt;
}
