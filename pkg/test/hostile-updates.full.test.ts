/** Each hostile shape at its limit, under a memory cap. `REMUDA_SEED` varies the sizes. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { build } from "rolldown";
import { afterAll, beforeAll, expect, test } from "vitest";
import { SNAPSHOTS } from "./hostile-updates.js";

const folder = mkdtempSync(join(tmpdir(), "remuda-hostile-"));
const [input, file] = [fileURLToPath(new URL("hostile-reader.ts", import.meta.url)), join(folder, "reader.mjs")];

beforeAll(() => build({ input, platform: "node", output: { file } }), 120_000);
afterAll(() => rmSync(folder, { recursive: true }));

test.each(Object.keys(SNAPSHOTS))("a heap of 256 MiB reads %s up to the limit", { timeout: 300_000 }, async (name) => {
  const args = ["--max-old-space-size=256", file, name, process.env.REMUDA_SEED ?? "1"];
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 120_000 });
  expect(stdout).toMatch(/^\d{2,} (decode\/length-over-bound|client\/document-too-large)$/);
});
