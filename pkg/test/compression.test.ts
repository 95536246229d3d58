import { randomBytes } from "node:crypto";
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { compress, decompress } from "../src/cbqs/store/compression.js";
import { entriesOf, pack } from "../src/documents/content.js";

const CONTENT = pack([[new TextEncoder().encode("A page of the wiki. ".repeat(10_000)), 0]]);

function framed(length: number, gzipped: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from(`ffffffff${length.toString(16).padStart(8, "0")}`, "hex"), gzipped]);
}

test("compressed content opens whole, and a reader without compression finds no document in it", async () => {
  const compressed = await compress(CONTENT);
  expect(compressed.length).toBeLessThan(CONTENT.length / 100);
  expect(Buffer.compare(await decompress(compressed), CONTENT)).toBe(0);
  expect(entriesOf(compressed)).toBeNull();
});

test("content that does not shrink is stored as earlier releases stored it", async () => {
  for (const content of [new Uint8Array(), pack([[randomBytes(200_000), 0]])]) {
    expect(await compress(content)).toBe(content);
    expect(await decompress(content)).toBe(content);
  }
});

test.each([
  ["decode/length-over-bound", "a length above 64 MiB", framed((64 << 20) + 1, gzipSync(CONTENT))],
  ["decode/trailing-bytes", "more than the stated length", framed(100, gzipSync(CONTENT))],
  ["decode/truncated", "less than the stated length", framed(CONTENT.length + 1, gzipSync(CONTENT))],
  ["decode/truncated", "damaged gzip", framed(CONTENT.length, gzipSync(CONTENT).subarray(0, 100))],
])("%s refuses %s", async (code, _, content) => {
  await expect(decompress(content)).rejects.toMatchObject({ code });
});
