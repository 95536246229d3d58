/** The frames between the plain clients and their server: a line of JSON, then the bodies. */
import type { Bytes } from "./store.js";

export type Header =
  /** Asks for the messages from `first` on, or for the `last` ones, and then for new ones. */
  | { type: "follow"; lane: string; first: number; last?: number | undefined }
  | { type: "earlier"; lane: string; first: number; count: number }
  | { type: "append"; lane: string; id: number }
  | { type: "saved"; id: number }
  | { type: "messages"; lane: string; first: number };

export function concat(parts: ArrayLike<number>[]): Bytes {
  const all = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}

export function encodeFrame(header: Header, bodies: Bytes[] = []): Bytes {
  const line = `${JSON.stringify([header, bodies.map(({ length }) => length)])}\n`;
  return concat([new TextEncoder().encode(line), ...bodies]);
}

export function decodeFrame(frame: Bytes): [Header, Bytes[]] {
  let at = frame.indexOf("\n".charCodeAt(0)) + 1;
  const [header, lengths]: [Header, number[]] = JSON.parse(new TextDecoder().decode(frame.subarray(0, at)));
  const bodies = lengths.map((length) => {
    at += length;
    return frame.subarray(at - length, at);
  });
  return [header, bodies];
}
