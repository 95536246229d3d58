/** Updates and snapshots that are small, or compress well, and cost a reader much. Each takes its size. */
import { concatenate } from "../src/common/concatenate.js";
import { type Claim, tableEntry } from "../src/documents/author-table.js";
import { pack } from "../src/documents/content.js";
import { type Entry, encode, UPDATE } from "../src/documents/message.js";

type Part = number[] | Uint8Array;
export type Shape = (count: number) => Uint8Array;

const uint = (value: number): number[] =>
  value < 128 ? [value] : [128 + (value % 128), ...uint(Math.floor(value / 128))];
const join = (...parts: Part[]): Uint8Array => concatenate(parts as Uint8Array[]);
const text = (value: string): Uint8Array => join(uint(value.length), new TextEncoder().encode(value));

function times(count: number, part: (index: number) => Part): Uint8Array {
  const bytes = new Uint8Array(count * part(count).length + 16);
  let at = 0;
  for (let index = 0; index < count; index++) {
    const next = part(index);
    bytes.set(next, at);
    at += next.length;
  }
  return bytes.subarray(0, at);
}

const CLIENT = 7;
const ROOT = [1, ...text("root")];
const LETTER = [1, 120];
const structs = (count: number, all: Part, deletions: Part = [0]): Uint8Array =>
  join([1], uint(count), [CLIENT, 0], all, deletions);
/** Each struct lies before the previous one, so Yjs cannot merge them. */
const list = (count: number, kind: number, content: Part, deletions?: Part): Uint8Array =>
  structs(
    count,
    times(count, (at) => [...(at ? [0x40 + kind, CLIENT, ...uint(at - 1)] : [kind, ...ROOT]), ...content]),
    deletions,
  );
const single = (kind: number, ...content: Part[]): Uint8Array => structs(1, join([kind], ROOT, ...content));
const clients = (count: number, rest: Part): Uint8Array =>
  join(
    uint(count),
    times(count, (at) => [1, ...uint(at + 9), ...rest]),
    [0],
  );
const deletions = (count: number, range: (index: number) => Part): Uint8Array =>
  join([1, CLIENT], uint(count), times(count, range));

export const UPDATES: Record<string, Shape> = {
  letters: (count) => list(count, 4, LETTER),
  types: (count) => list(count, 7, [1]),
  subdocuments: (count) => list(count, 9, [0, 118, 0]),
  roots: (count) =>
    structs(
      count,
      times(count, (at) => [4, 1, 3, at & 127, (at >> 7) & 127, at >> 14, ...LETTER]),
    ),
  clients: (count) => clients(count, [0, 0, 1]),
  "waiting clients": (count) => clients(count, [5, 0, 1]),
  "rival insertions": (count) => clients(count, [0, 4, ...ROOT, ...LETTER]),
  "empty objects": (count) =>
    single(
      8,
      uint(count),
      times(count, () => [118, 0]),
    ),
  "empty buffers": (count) =>
    single(
      8,
      uint(count),
      times(count, () => [116, 0]),
    ),
  "objects in JSON": (count) => single(5, text(`[${"{},".repeat(count)}0]`)),
  "nested values": (count) =>
    single(
      8,
      [1],
      times(count, () => [117, 1]),
      [126],
    ),
  "nested JSON": (count) => single(5, text("[".repeat(count) + "]".repeat(count))),
  "nested types": (count) =>
    structs(
      count,
      times(count, (at) => [7, ...(at ? [0, CLIENT, ...uint(at - 1)] : ROOT), 0]),
      deletions(1, () => [0, 1]),
    ),
  deletions: (count) =>
    structs(
      1,
      join([4], ROOT, text("x".repeat(2 * count))),
      deletions(count, (at) => [...uint(2 * at), 1]),
    ),
  "repeated deletions": (count) =>
    list(
      10_000,
      4,
      LETTER,
      deletions(count, () => [0, ...uint(10_000)]),
    ),
  gaps: (count) =>
    structs(
      2 * count,
      times(count, () => [10, 1, 0, 1]),
    ),
};

/** An update of about `bytes` that announces `count` structs, and ends after the first. */
export const announcing = (count: number, bytes: number): Uint8Array =>
  structs(count, join([3], ROOT, uint(bytes), new Uint8Array(bytes)), []);

export const entryOf = (update: Uint8Array): Entry => [encode(UPDATE, [], update), 0];

export const SNAPSHOTS: Record<string, Shape> = {
  ...Object.fromEntries(
    Object.entries(UPDATES).map(([name, shape]) => [name, (count) => pack([entryOf(shape(count))])]),
  ),
  "empty entries": (count) => new Uint8Array(12 * count),
  "waiting updates": (count) =>
    times(count, (at) => pack([entryOf(join([1, 1, CLIENT], uint(2 * at + 1), [0, 1, 0]))])),
  "overlapping authors": (count) => {
    const claims = Array.from({ length: count }, (_, at): Claim => [CLIENT, at, at + count, `${at}`, true]);
    return pack([tableEntry({ vouchers: [], claims })]);
  },
};
