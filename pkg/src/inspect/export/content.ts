/** Reads a payload as JSON, text or bytes. */
import { bytesToHex } from "../../common/hex.js";
import { unpack } from "../../pack/format.js";
import type { ExportEntry } from "./types.js";

export interface Content extends Pick<ExportEntry, "kind" | "text"> {
  json?: unknown[];
}

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** The parts of a packed payload get one line each. */
export function contentOf(payload: Uint8Array): Content {
  const parts = orNull(() => unpack(payload).map((part) => decoder.decode(part)));
  if (!parts || parts.some((part) => part.includes("\0"))) return { kind: "binary", text: bytesToHex(payload) };
  const [text, json] = [parts.join("\n"), orNull(() => parts.map((part): unknown => JSON.parse(part)))];
  return json ? { kind: "json", text, json } : { kind: "text", text };
}

/** Null if the bytes are not in the format that `read` expects. */
function orNull<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}
