/** Reads a Yjs update into its structs, and writes it again. The content of a struct stays encoded. */
import { concatenate } from "../common/concatenate.js";
import { Meter } from "./meter.js";

/** Some kinds of struct, and the flags in a struct's first byte. */
export const KIND = { gc: 0, deleted: 1, string: 4, skip: 10 };
export const HAS_ORIGIN = 0x80;
export const HAS_RIGHT = 0x40;
const KIND_BITS = 31;

export interface Id {
  client: number;
  clock: number;
}

/** The clocks `from` to `to`, exclusive, of a client. */
interface Span {
  client: number;
  from: number;
  to: number;
}

export interface Struct extends Span {
  kind: number;
  flags: number;
  /** The encoded neighbours, or the parent and the key. A collected struct has none. */
  position?: Uint8Array;
  content: Uint8Array;
  /** The encoded values of a list. */
  elements?: Uint8Array[];
  origin?: Id;
  right?: Id;
  /** Only a struct without neighbours names its parent. A top-level type has no id. */
  parent?: Id;
}

export interface Update {
  structs: Struct[];
  deletions: Span[];
}

/** Null if the update is malformed, or above the limits of a document. */
export function readUpdate(bytes: Uint8Array): Update | null {
  const update: Update = { structs: [], deletions: [] };
  const isRead = new Meter().scan(bytes, (kind, client, from, to, offsets) => {
    if (kind === "deleted") update.deletions.push({ client, from, to });
    else update.structs.push({ client, from, to, ...readStruct(bytes, offsets) });
  });
  return isRead ? update : null;
}

export function writeUpdate({ structs, deletions }: Update): Uint8Array {
  const writeStructs = (run: Struct[]): Uint8Array[] => {
    const { client, from } = run[0] as Struct;
    const encoded = run.flatMap((struct, index) => {
      const hole = struct.from - (run[index - 1]?.to ?? from);
      return [...(hole > 0 ? [numbers(KIND.skip, hole)] : []), writeStruct(struct)];
    });
    return [numbers(encoded.length, client, from), ...encoded];
  };
  const writeDeletions = (run: Span[]): Uint8Array[] => [
    numbers((run[0] as Span).client, run.length),
    ...run.map(({ from, to }) => numbers(from, to - from)),
  ];
  const [inserted, deleted] = [runsOf(structs), runsOf(deletions)];
  return concatenate([
    numbers(inserted.length),
    ...inserted.flatMap(writeStructs),
    numbers(deleted.length),
    ...deleted.flatMap(writeDeletions),
  ]);
}

/** Encodes whole numbers with seven bits in each byte. */
export function numbers(...values: number[]): Uint8Array {
  const bytes: number[] = [];
  for (let rest of values) {
    for (; rest > 127; rest = Math.floor(rest / 128)) bytes.push(128 + (rest % 128));
    bytes.push(rest);
  }
  return Uint8Array.from(bytes);
}

function readStruct(bytes: Uint8Array, offsets: number[]): Omit<Struct, keyof Span> {
  const [start = 0, contentStart = start + 1, ...ends] = offsets;
  const info = bytes[start] as number;
  const kind = info & KIND_BITS;
  const position = bytes.subarray(start + 1, contentStart);
  const content = bytes.subarray(contentStart, ends.at(-1));
  const elements = ends.slice(1).map((end, index) => bytes.subarray(ends[index], end));
  const ids = kind === KIND.gc ? {} : readPosition(info, position);
  return { kind, flags: info - kind, position, content, elements, ...ids };
}

function readPosition(info: number, position: Uint8Array): Pick<Struct, "origin" | "right" | "parent"> {
  let at = 0;
  const number = (): number => {
    let value = 0;
    for (let scale = 1, byte = 128; byte > 127; scale *= 128) {
      byte = position[at++] ?? 0;
      value += (byte & 127) * scale;
    }
    return value;
  };
  const id = (): Id => ({ client: number(), clock: number() });
  if (info & (HAS_ORIGIN | HAS_RIGHT))
    return { ...(info & HAS_ORIGIN && { origin: id() }), ...(info & HAS_RIGHT && { right: id() }) };
  const isTopLevel = number() === 1;
  return isTopLevel ? {} : { parent: id() };
}

function writeStruct({ kind, flags, position = new Uint8Array(), content }: Struct): Uint8Array {
  return concatenate([Uint8Array.of(flags | kind), position, content]);
}

/** Groups the neighbouring spans of one client whose clocks ascend. */
function runsOf<T extends Span>(spans: T[]): T[][] {
  const runs: T[][] = [];
  for (const span of spans) {
    const run = runs.at(-1);
    const last = run?.at(-1);
    if (run && last?.client === span.client && last.to <= span.from) run.push(span);
    else runs.push([span]);
  }
  return runs;
}
