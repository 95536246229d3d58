/** The content of a snapshot or a stored row: a list of entries. */
import { concatenate } from "../common/concatenate.js";
import { fitsHeap } from "./capacity.js";
import { tooLargeError } from "./error.js";
import { type Entry, encode, Joiner, PART, UPDATE } from "./message.js";

/** Each packed entry starts with its length (u32) and its time (u64). */
const HEADER_BYTES = 12;
/** Content of any size may have this many entries. Larger content may have more, because each edit takes some bytes. */
const BASE_ENTRIES = 100_000;
const BYTES_PER_ENTRY = 18;
const HEAP_PER_ENTRY = 400;
/** Marks and tables of authors are parsed as JSON. Each of their bytes can take this many bytes of heap. */
const HEAP_PER_NOTE_BYTE = 22;
/** The time of an entry that holds an update above the limits. No record has it. */
const LEFT_OUT_MS = 2 ** 52;

export function leftOutEntry(update: Uint8Array): Entry {
  return [encode(UPDATE, [], update), LEFT_OUT_MS];
}

export function isLeftOut([payload, atMs]: Entry): boolean {
  return atMs === LEFT_OUT_MS && payload[0] === UPDATE;
}

/** The updates that a reader applies. */
export function updatesOf(entries: Entry[]): Uint8Array[] {
  const joiner = new Joiner();
  return entries.flatMap((entry) => (isLeftOut(entry) ? [] : (joiner.take(...entry) ?? [])));
}

export function pack(entries: Entry[]): Uint8Array {
  return concatenate(
    entries.flatMap(([payload, atMs]) => {
      const header = new DataView(new ArrayBuffer(HEADER_BYTES));
      header.setUint32(0, payload.length);
      header.setBigUint64(4, BigInt(atMs));
      return [new Uint8Array(header.buffer), payload];
    }),
  );
}

/** Throws a RangeError if the bytes end within an entry. */
export function unpack(bytes: Uint8Array): Entry[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const entries: Entry[] = [];
  for (let at = 0; at < bytes.length; ) {
    const end = at + HEADER_BYTES + view.getUint32(at);
    if (end > bytes.length) throw new RangeError("an entry of the document is cut short");
    entries.push([bytes.subarray(at + HEADER_BYTES, end), Number(view.getBigUint64(at + 4))]);
    at = end;
  }
  return entries;
}

/**
 * Unpacks a member's snapshot. Null for bytes that are no document.
 * Throws `client/document-too-large` if this process lacks the memory for its entries or its authors.
 */
export function entriesOf(content: Uint8Array): Entry[] | null {
  try {
    const count = countEntries(content);
    if (count > Math.max(BASE_ENTRIES, content.length / BYTES_PER_ENTRY)) return null;
    requireHeap(count * HEAP_PER_ENTRY);
    const entries = unpack(content);
    const notes = entries.filter(([payload, atMs]) => atMs === 0 && (payload[0] ?? 0) > PART);
    requireHeap(notes.reduce((sum, [{ length }]) => sum + length, 0) * HEAP_PER_NOTE_BYTE);
    return entries;
  } catch (thrown) {
    if (thrown instanceof RangeError) return null;
    throw thrown;
  }
}

function countEntries(bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let count = 0;
  for (let at = 0; at < bytes.length; at += HEADER_BYTES + view.getUint32(at)) count += 1;
  return count;
}

function requireHeap(bytes: number): void {
  if (!fitsHeap(bytes)) throw tooLargeError("it does not fit into this process");
}
