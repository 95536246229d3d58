/** Finds the words that a comment quotes, also after edits in and around them. */
import { append, type Layout, type Range, runsIn } from "remuda/tiptap/internal";

/** The origins of the quoted characters. They stay the same when the text is moved or restored. */
export type Anchor = Range[];
/** Positions in the editor. */
export type Span = [from: number, to: number];

/** A comment stores at most this many characters of its quote. */
export const MAX_QUOTE_LENGTH = 160;
const PREFIX_LENGTH = 40;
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

/** The fields of a comment that place its quote. Any member can write them. */
interface Placed {
  anchor?: unknown;
  restoredAnchor?: unknown;
  quote?: unknown;
}

export const restoredRanges = ({ restoredAnchor }: Placed): Anchor =>
  areTuples(restoredAnchor, 3) ? (restoredAnchor as Anchor) : [];

/** A quote has other white space than the text where it spans blocks, line breaks or pictures. */
export const lettersOf = (text: string): string => text.replace(/\s/g, "");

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
  /** The position of each character other than white space. */
  #letters: number[] | undefined;

  constructor(private readonly layout: Layout) {
    for (const [block, box] of layout.textBlocks.entries()) {
      this.#text = this.#text.padEnd(box.start, "\n");
      for (const { origin, text, node } of runsIn(box).filter(({ text }) => text)) {
        append(this.#pieces, origin.client, { clock: origin.clock, length: text.length, at: this.#text.length, block });
        this.#text += node ? "\n" : text;
      }
    }
  }

  /** Empty if the words were deleted. Without an anchor, the first occurrence of the quote counts. */
  find(comment: Placed): Span[] {
    const { anchor, quote } = comment;
    if (areTuples(anchor, 3)) return this.#anchored([...(anchor as Anchor), ...restoredRanges(comment)]);
    const [first] = typeof quote === "string" ? this.search(quote) : [];
    return first ? [first] : [];
  }

  anchorAt(span: Span): Anchor {
    return anchorAt(this.layout, [span]);
  }

  /** Whether every character of the anchor shows. */
  hasAll(anchor: Anchor): boolean {
    return anchor.every(([client, first, length]) => {
      const shared = ({ clock, length: size }: Piece): number =>
        Math.max(0, Math.min(first + length, clock + size) - Math.max(first, clock));
      return (this.#pieces.get(client) ?? []).reduce((sum, piece) => sum + shared(piece), 0) >= length;
    });
  }

  textIn([from, to]: Span): string {
    return this.#text.slice(from, to);
  }

  /** The text just before a span. It tells equal words apart. */
  prefixOf([from]: Span): string {
    return this.textIn([Math.max(0, from - PREFIX_LENGTH), from]);
  }

  /** Extends a span to this many characters, without counting the borders of blocks. */
  widen([from, to]: Span, length: number): Span {
    let end = from;
    for (let left = length; left > 0 && end < this.#text.length; end++) if (this.#text[end] !== "\n") left--;
    return [from, Math.max(to, end)];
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

  /** Every occurrence of the words, whatever their white space. */
  search(words: string): Span[] {
    const letters = lettersOf(words);
    if (!letters) return [];
    const text = lettersOf(this.#text);
    this.#letters ??= Array.from(this.#text.matchAll(/\S/g), ({ index }) => index);
    const spans: Span[] = [];
    for (let at = text.indexOf(letters); at >= 0; at = text.indexOf(letters, at + letters.length))
      spans.push([this.#letters[at] as number, (this.#letters[at + letters.length - 1] as number) + 1]);
    return spans;
  }
}
