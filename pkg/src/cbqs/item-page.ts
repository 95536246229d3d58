/** Unpacks the items of `crate/wasm/client/src/page.rs`. */
import type { Item } from "./types.js";

/** Bytes hold records that take their other fields from an earlier item of the page. */
export type PackedPage = (Item | Uint8Array)[];

/** The stored items before one (`crate/wasm/client/src/earlier.rs`). */
export interface Preceding<Page = PackedPage> {
  /** Oldest first. The records from before the subscription's start have the numbers 0 and below. */
  page: Page;
  /** Why it has too few records: the provider may have earlier ones, their numbers are gone, or they lie in this hole. */
  lack: "earlier" | "gone" | bigint | null;
}

const HEAD_BYTES = 140;
const DIGITS = "0123456789abcdef";

export function unpack(page: PackedPage): Item[] {
  const items: Item[] = [];
  for (const run of page) {
    if ("kind" in run) {
      items.push(run);
      continue;
    }
    const view = new DataView(run.buffer, run.byteOffset);
    const [evidenceAt, laneAt, messageIdAt] = [hexReader(view), hexReader(view), hexReader(view)];
    for (let at = 0, end = 0; at < run.length; at = end) {
      end = at + HEAD_BYTES + view.getUint32(at + 128);
      const model = items[view.getUint32(at + 132)] as Extract<Item, { kind: "record" | "standard-record" }>;
      const record = {
        ...model,
        item: view.getBigInt64(at),
        sequence: view.getBigUint64(at + 8),
        createdAtMs: view.getBigUint64(at + 16),
        expiresAtMs: view.getBigUint64(at + 24),
        lane: laneAt(at + 64),
        messageId: messageIdAt(at + 96),
        // Each payload owns its buffer, so the application may transfer it.
        payload: run.slice(at + HEAD_BYTES, end),
        sealed: null,
        fingerprint: view.getUint32(at + 136),
      };
      if (record.signedAtMs !== undefined) record.signedAtMs = record.createdAtMs;
      if (record.kind === "record") record.checkpoint = evidenceAt(at + 32);
      else record.receipt = evidenceAt(at + 32);
      items.push(record);
    }
  }
  return items;
}

/** Reads 32 bytes as hex. A repeated id reuses its string. */
function hexReader(view: DataView): (start: number) => string {
  const codes: number[] = [];
  let [text, previous] = ["", 0];
  return (start) => {
    for (let at = 0; text && at < 32; at += 4)
      if (view.getInt32(start + at) !== view.getInt32(previous + at)) text = "";
    if (text) return text;
    for (let at = 0; at < 32; at++) {
      const byte = view.getUint8(start + at);
      codes[2 * at] = DIGITS.charCodeAt(byte >> 4);
      codes[2 * at + 1] = DIGITS.charCodeAt(byte & 15);
    }
    previous = start;
    text = String.fromCharCode(...codes);
    return text;
  };
}
