/** The content of a snapshot or a stored row: a list of entries. */
import { concatenate } from "../common/concatenate.js";
import { capacity } from "./capacity.js";
import { tooLargeError } from "./error.js";
import { type Entry, PART } from "./message.js";

/** Each packed entry starts with its length (u32) and its time (u64). */
const HEADER_BYTES = 12;
const MAX_ENTRIES = 100_000;
/** Marks and tables of authors are parsed as JSON. This many of their bytes take the memory of one object. */
const NOTE_BYTES_PER_OBJECT = 32;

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

/** Throws a RangeError if the bytes end within an entry, or have more than `maxEntries`. */
export function unpack(bytes: Uint8Array, maxEntries = Infinity): Entry[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const entries: Entry[] = [];
  for (let at = 0; at < bytes.length; ) {
    const end = at + HEADER_BYTES + view.getUint32(at);
    if (end > bytes.length) throw new RangeError("an entry of the document is cut short");
    if (entries.length === maxEntries) throw new RangeError("the document has too many entries");
    entries.push([bytes.subarray(at + HEADER_BYTES, end), Number(view.getBigUint64(at + 4))]);
    at = end;
  }
  return entries;
}

/**
 * Unpacks a member's snapshot. Null for bytes that are no document, or that exceed the limits.
 * Throws `client/document-too-large` if this process lacks the memory for its authors.
 */
export function entriesOf(content: Uint8Array): Entry[] | null {
  try {
    const entries = unpack(content, MAX_ENTRIES);
    const notes = entries.filter(([payload, atMs]) => atMs === 0 && (payload[0] ?? 0) > PART);
    const objects = notes.reduce((sum, [{ length }]) => sum + length, 0) / NOTE_BYTES_PER_OBJECT;
    if (objects > capacity()) throw tooLargeError("it does not fit into this process");
    return entries;
  } catch (thrown) {
    if (thrown instanceof RangeError) return null;
    throw thrown;
  }
}
