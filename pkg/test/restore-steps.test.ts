/** The parts of `remuda stream restore` that need no provider. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { StreamUsage } from "../src/admin/provider/operator.js";
import { requireSpace } from "../src/cli/restore-data.js";
import { RestoreProgress } from "../src/cli/restore-progress.js";
import { readSurviving, writeState } from "../src/cli/restore-state.js";

test("the next attempt completes an interrupted change of the state, and keeps a later one", async () => {
  const folder = mkdtempSync(join(tmpdir(), "remuda-restore-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const state = await readSurviving(folder);
  writeFileSync(join(folder, "b.json"), "later");
  await expect(writeState(state, new Map([..."abc"].map((key) => [key, "planned"])))).rejects.toThrow(
    "Stop your servers",
  );
  await writeState(await readSurviving(folder), new Map());
  expect(Object.fromEntries((await readSurviving(folder)).stored)).toEqual({
    a: "planned",
    b: "later",
    c: "planned",
    restoring: "false",
  });
});

test("the disk needs room for the backup and for the successors", () => {
  expect(() => requireSpace("/data", 19e6, 10e6, 9e6)).not.toThrow();
  expect(() => requireSpace("/data", 15e6, 10e6, 9e6)).toThrow(/19.0 MB .* 15.0 MB free.*--force/);
  expect(() => requireSpace("/data", 5e6, 10e6, 9e6)).toThrow(/Make room\.$/);
});

test("the time left follows the bytes, also within a tenant", () => {
  const progress = new RestoreProgress();
  progress.add("large", { recordBytes: 9_900_000 } as StreamUsage);
  progress.add("empty", undefined);
  expect(progress.describe(1_000)).toBe("Progress: 0%, 0 of 2 tenants.");
  progress.advance("large", { step: "copy", count: 5_000, bytes: 1_000_000, obstacle: null });
  expect(progress.describe(60_000)).toBe("Progress: 20%, 0 of 2 tenants, about 4 min left.");
  progress.finish("large");
  expect(progress.describe(300_000)).toBe("Progress: 99%, 1 of 2 tenants, about 2 s left.");
});
