import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { bytesToHex } from "../src/common/hex.js";
import { passiveType } from "../src/files/download.js";
import { ChunkCipher, Manifest, sha256 } from "../src/files/format.js";

test("the client writes the example of spec/FILES.md", async () => {
  const chunk = await (await ChunkCipher.of("07".repeat(32), 5)).encrypt(0, new TextEncoder().encode("hello"));
  const { hash } = await Manifest.of(5, [await sha256(chunk)]);
  const specification = readFileSync(new URL("../../spec/FILES.md", import.meta.url), "utf8");
  expect(specification).toContain(`chunk[0]  ${bytesToHex(chunk)}\nhash      ${hash}\n`);
});

test.each([
  ["audio/webm;codecs=opus", "audio/webm;codecs=opus"],
  ["video/webm;codecs=vp8,opus", "video/webm;codecs=vp8,opus"],
  ['Video/MP4 ; codecs="avc1.42E01E, mp4a.40.2"', 'video/mp4; codecs="avc1.42E01E, mp4a.40.2"'],
  ["text/plain; charset=utf-8", "text/plain; charset=utf-8"],
  ["text/plain;a=b,text/html", "text/plain"],
  ["text/plain;name=ü", "text/plain"],
  ["text/plain,text/html", "application/octet-stream"],
  ["text/html;charset=utf-8", "application/octet-stream"],
  ["image/svg+xml", "application/octet-stream"],
  [undefined, "application/octet-stream"],
])("a blob of the type %s gets %s", (given, kept) => expect(passiveType(given)).toBe(kept));
