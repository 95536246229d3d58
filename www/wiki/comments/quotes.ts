/** Finds the words that a comment quotes, also after edits in and around them. */
import { append, type Layout, type Range, runsIn } from "remuda/tiptap/internal";

/** The origins of the quoted characters. They stay the same when the text is moved or restored. */
export type Anchor = Range[];
/** Positions in the editor. */
export type Span = [from: number, to: number];

/** Bounds the size of a comment on a long selection that many edits have written. */
const MAX_RANGES = 200;

/** Whether `value` is a list whose entries each have `length` whole numbers. */
export const areTuples = (value: unknown, length: number): boolean =>
  Array.isArray(value) && value.every((it) => Array.isArray(it) && it.length === length && it.every(Number.isInteger));

export function anchorAt({ textBlocks }: Layout, spans: readonly Span[]): Anchor {
  const anchor: Anchor = [];
  for (const box of textBlocks) {
    let at = box.start;
    for (const { origin, text } of runsIn(box)) {
      for (const [from, to] of spans) {
        const start = Math.max(from, at);
        const length = Math.min(to, at + text.length) - start;
        if (length <= 0) continue;
        const clock = origin.clock + start - at;
        const last = anchor.at(-1);
        if (last?.[0] === origin.client && last[1] + last[2] === clock) last[2] += length;
        else anchor.push([origin.client, clock, length]);
      }
      at += text.length;
    }
  }
  return anchor.slice(0, MAX_RANGES);
}

interface Piece {
  clock: number;
  length: number;
  at: number;
  block: number;
}

/** Valid until the page changes. */
export class QuoteFinder {
  /** The text that shows, by the client of its origin. */
  readonly #pieces = new Map<number, Piece[]>();
  /** One character for each position. */
  #text = "";

  constructor({ textBlocks }: Layout) {
    for (const [block, box] of textBlocks.entries()) {
      this.#text = this.#text.padEnd(box.start, "\n");
      for (const { origin, text, node } of runsIn(box).filter(({ text }) => text)) {
        append(this.#pieces, origin.client, { clock: origin.clock, length: text.length, at: this.#text.length, block });
        this.#text += node ? "\n" : text;
      }
    }
  }

  /** Empty if the words were deleted. Without an anchor, the first occurrence of the quote counts. */
  find({ anchor, quote }: { anchor?: unknown; quote?: unknown }): Span[] {
    if (areTuples(anchor, 3)) return this.#anchored(anchor as Anchor);
    return typeof quote === "string" ? this.#search(quote) : [];
  }

  /** One span for each block, so that it includes the words that were typed among the quoted ones. */
  #anchored(anchor: Anchor): Span[] {
    const spans = new Map<number, Span>();
    for (const [client, first, length] of anchor) {
      for (const piece of this.#pieces.get(client) ?? []) {
        const from = piece.at + Math.max(0, first - piece.clock);
        const to = piece.at + Math.min(piece.length, first + length - piece.clock);
        if (from >= to) continue;
        const [knownFrom, knownTo] = spans.get(piece.block) ?? [from, to];
        spans.set(piece.block, [Math.min(from, knownFrom), Math.max(to, knownTo)]);
      }
    }
    return [...spans.values()];
  }

  /** A quote has other white space than the text where it spans blocks, line breaks or pictures. */
  #search(quote: string): Span[] {
    const letters = quote.replace(/\s/g, "");
    const index = letters ? this.#text.replace(/\s/g, "").indexOf(letters) : -1;
    if (index < 0) return [];
    return [[this.#positionOfLetter(index), this.#positionOfLetter(index + letters.length - 1) + 1]];
  }

  #positionOfLetter(index: number): number {
    let left = index;
    for (const { 0: word, index: at } of this.#text.matchAll(/\S+/g)) {
      if (left < word.length) return at + left;
      left -= word.length;
    }
    return this.#text.length;
  }
}
