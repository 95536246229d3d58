/** A large document update travels as several records (`pkg/src/documents/message.ts`). A reader needs all of them. */
import type { LogRecord } from "./ledger.js";
import type { Item } from "./model.js";

const PART = 1;
const HEADER_BYTES = 13;
/** The first byte and the length of an author's signature, by `spec/AUTHORS.md`. */
const AUTHORED = { tag: 0xa7, bytes: 84 };

export interface Part {
  update: number;
  index: number;
  count: number;
}

export function partIn(plaintext: Buffer): Part | undefined {
  const content = plaintext.subarray(plaintext[0] === AUTHORED.tag ? AUTHORED.bytes : 0);
  if (content[0] !== PART || content.length < HEADER_BYTES) return undefined;
  const part = { update: content.readUInt32BE(1), index: content.readUInt32BE(5), count: content.readUInt32BE(9) };
  return part.index < part.count ? part : undefined;
}

/** The items that readers can get once `record` is in the log. */
export function completedBy({ part, stream, items }: LogRecord, log: LogRecord[]): Item[] {
  if (!part || items.some(({ kind }) => kind !== "edit")) return items;
  const parts = log.filter((it) => it.stream === stream && it.part?.update === part.update && !it.isLost);
  const indexes = new Set(parts.map((it) => it.part.index));
  return indexes.size === part.count ? parts.flatMap((it) => it.items) : [];
}
