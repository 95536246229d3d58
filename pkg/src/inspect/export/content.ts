/** Reads a payload as JSON, text or bytes. */
import { bytesToHex } from "../../common/hex.js";
import { unpack } from "../../pack/format.js";
import type { ExportEntry } from "./types.js";

export interface Content extends Pick<ExportEntry, "kind" | "text" | "target" | "ignoredFor"> {
  json?: unknown;
}

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** One content for each part of a packed payload, and otherwise one for the whole. */
export function contentsOf(payload: Uint8Array): Content[] {
  const parts = orNull(() => unpack(payload));
  return (parts?.length ? parts : [payload]).map(contentOf);
}

export function contentOf(part: Uint8Array): Content {
  const text = orNull(() => decoder.decode(part));
  if (text === null || text.includes("\0")) return { kind: "binary", text: bytesToHex(part) };
  return orNull((): Content => ({ kind: "json", text, json: JSON.parse(text) })) ?? { kind: "text", text };
}

/** Null if the bytes are not in the format that `read` expects. */
export function orNull<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}
