import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { bytesToHex } from "../src/common/hex.js";
import { ChunkCipher, Manifest, sha256 } from "../src/files/format.js";

test("the client writes the example of spec/FILES.md", async () => {
  const chunk = await (await ChunkCipher.of("07".repeat(32), 5)).encrypt(0, new TextEncoder().encode("hello"));
  const { hash } = await Manifest.of(5, [await sha256(chunk)]);
  const specification = readFileSync(new URL("../../spec/FILES.md", import.meta.url), "utf8");
  expect(specification).toContain(`chunk[0]  ${bytesToHex(chunk)}\nhash      ${hash}\n`);
});
