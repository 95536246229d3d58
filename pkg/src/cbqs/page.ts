/** Unpacks the items of `crate/wasm/client/src/page.rs`. */
import type { Item } from "./types.js";

/** Bytes hold records that take their other fields from the item before them. */
export type PackedPage = (Item | Uint8Array)[];

const HEAD_BYTES = 132;
const DIGITS = "0123456789abcdef";

export function unpack(page: PackedPage): Item[] {
  const items: Item[] = [];
  const [evidenceAt, laneAt, messageIdAt] = [hexReader(), hexReader(), hexReader()];
  for (const run of page) {
    if ("kind" in run) {
      items.push(run);
      continue;
    }
    const first = items.at(-1) as Extract<Item, { kind: "record" | "standard-record" }>;
    const view = new DataView(run.buffer, run.byteOffset);
    for (let at = 0, end = 0; at < run.length; at = end) {
      end = at + HEAD_BYTES + view.getUint32(at + 128);
      const record = {
        ...first,
        item: view.getBigUint64(at),
        sequence: view.getBigUint64(at + 8),
        createdAtMs: view.getBigUint64(at + 16),
        expiresAtMs: view.getBigUint64(at + 24),
        lane: laneAt(run, at + 64),
        messageId: messageIdAt(run, at + 96),
        // Each payload owns its buffer, so the application may transfer it.
        payload: run.slice(at + HEAD_BYTES, end),
        sealed: null,
      };
      if (record.kind === "record") record.checkpoint = evidenceAt(run, at + 32);
      else record.receipt = evidenceAt(run, at + 32);
      items.push(record);
    }
  }
  return items;
}

/** Reads 32 bytes as hex. A repeated id reuses its string. */
function hexReader(): (bytes: Uint8Array, start: number) => string {
  const codes: number[] = [];
  let text = "";
  return (bytes, start) => {
    for (let at = 0; at < 64; at++) {
      const code = DIGITS.charCodeAt(((bytes[start + (at >> 1)] as number) >> (at & 1 ? 0 : 4)) & 15);
      if (codes[at] !== code) text = "";
      codes[at] = code;
    }
    text ||= String.fromCharCode(...codes);
    return text;
  };
}
