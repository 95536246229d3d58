/** The server erases no moved page while a backup runs. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { isBackingUp, markWhileRunning } from "../server/running-backups.mjs";

function folder(): string {
  const data = mkdtempSync(join(tmpdir(), "wiki-"));
  onTestFinished(() => rmSync(data, { recursive: true }));
  return data;
}

it("a backup has a mark while it runs", () => {
  const data = folder();
  expect(markWhileRunning(data, () => readdirSync(data))).toEqual([`backup-${process.pid}.running`]);
  expect(readdirSync(data)).toEqual([]);
});

it("a mark counts only while its process lives", () => {
  const data = folder();
  writeFileSync(join(data, `backup-${spawnSync(process.execPath, ["-v"]).pid}.running`), "");
  expect([isBackingUp(data), readdirSync(data)]).toEqual([false, []]);
  writeFileSync(join(data, `backup-${process.ppid}.running`), "");
  expect(isBackingUp(data)).toBe(true);
});
