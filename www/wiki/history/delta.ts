/** Describes a page's JSON by its differences from an earlier version, in time linear in its length. */

/** New text, or a range of the base to copy. */
export type Delta = (string | [from: number, length: number])[];

/** Pieces end at a sentence, a line of code, or the start of a text block. */
const BOUNDARY = /(?<=[.!?] |。|\\n)|(?=\{"type":"(?:paragraph|heading|codeBlock)")/;
/** Of the places where a piece recurs, this many on each side of the expected one are compared. */
const CANDIDATES = 16;
/** A damaged delta must not exhaust the memory. */
const MAX_LENGTH = 200 << 20;

const isLowSurrogate = (text: string, at: number): boolean => (text.charCodeAt(at) & 0xfc00) === 0xdc00;

/** Describes `text` as the start and the end of `base` between `from` and `to`, with new text in between. */
function trimmed(text: string, base: string, from: number, to: number): Delta {
  let [head, tail] = [0, 0];
  while (head < text.length && text[head] === base[from + head]) head++;
  // Yjs stores text as UTF-8, which cannot hold half a character.
  if (isLowSurrogate(text, head)) head--;
  while (tail < text.length - head && text[text.length - 1 - tail] === base[to - 1 - tail]) tail++;
  if (isLowSurrogate(text, text.length - tail)) tail--;
  return [[from, head], text.slice(head, text.length - tail), [to - tail, tail]];
}

/** The index of the first of the ascending `values` that is at least `value`. */
function lowerBound(values: number[], value: number): number {
  let [low, high] = [0, values.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((values[middle] ?? 0) < value) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function deltaOf(base: string, text: string): Delta {
  const [old, pieces] = [base.split(BOUNDARY), text.split(BOUNDARY)];
  const [places, offsets] = [new Map<string, number[]>(), [0]];
  for (const [at, piece] of old.entries()) {
    if (!places.get(piece)?.push(at)) places.set(piece, [at]);
    offsets.push((offsets[at] ?? 0) + piece.length);
  }
  const offsetOf = (at: number): number => offsets[at] ?? base.length;
  const parts: Delta = [];
  let [expected, fresh] = [0, ""];
  for (let at = 0; at < pieces.length; ) {
    const known = places.get(pieces[at] ?? "") ?? [];
    const nearest = lowerBound(known, expected);
    let [start, length] = [0, 0];
    for (const from of [
      ...known.slice(nearest, nearest + CANDIDATES),
      ...known.slice(Math.max(0, nearest - CANDIDATES), nearest),
    ]) {
      let run = 1;
      while (at + run < pieces.length && pieces[at + run] === old[from + run]) run++;
      if (run > length) [start, length] = [from, run];
    }
    if (length === 0) {
      fresh += pieces[at++];
      continue;
    }
    parts.push(...trimmed(fresh, base, offsetOf(expected), offsetOf(start)));
    parts.push([offsetOf(start), offsetOf(start + length) - offsetOf(start)]);
    [expected, fresh, at] = [start + length, "", at + length];
  }
  parts.push(...trimmed(fresh, base, offsetOf(expected), base.length));
  const delta: Delta = [];
  for (const part of parts.filter((part) => (typeof part === "string" ? part : part[1]))) {
    const last = delta.at(-1);
    if (typeof part !== "string" && Array.isArray(last) && last[0] + last[1] === part[0]) last[1] += part[1];
    else delta.push(part);
  }
  return delta;
}

/** Throws if the delta does not fit the base. */
export function applyDelta(base: string, delta: Delta): string {
  let size = 0;
  const parts = delta.map((part) => {
    const text = typeof part === "string" ? part : base.slice(part[0], part[0] + part[1]);
    size += text.length;
    if (size > MAX_LENGTH || (typeof part !== "string" && text.length !== part[1]))
      throw new Error("The delta does not fit its base.");
    return text;
  });
  return parts.join("");
}
