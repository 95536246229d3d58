import { spawnSync } from "node:child_process";
import { mkdir, mkdtemp, readdir, rm, stat, utimes } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import manifest from "../package.json";
import { lockFile } from "../src/node/file-lock.js";

async function newFile() {
  const folder = await mkdtemp(join(tmpdir(), "remuda-lock-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  return join(folder, "file");
}

const setAge = (file, ms) => utimes(`${file}.lock`, new Date(), new Date(Date.now() - ms));

test.each([11_000, -3_600_000])("waiters take over a lock with an age of %i ms one at a time", async (ageMs) => {
  const file = await newFile();
  await mkdir(`${file}.lock`);
  await setAge(file, ageMs);
  let holders = 0;
  const hold = async () => {
    const lock = await lockFile(file, 30_000);
    const others = holders++;
    await sleep(5);
    holders--;
    await lock.release();
    return others;
  };
  expect(await Promise.all(Array.from({ length: 16 }, hold))).toEqual(Array(16).fill(0));
  expect(await readdir(join(file, ".."))).toEqual([]);
});

test("a holder refreshes its lock, and a waiter names it", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval", "Date"] });
  onTestFinished(() => vi.useRealTimers());
  const file = await newFile();
  const lock = await lockFile(file, 0);
  vi.advanceTimersByTime(30_000);
  expect(await lock.isHeld()).toBe(true);
  expect(Math.abs((await stat(`${file}.lock`)).mtimeMs - Date.now())).toBeLessThan(1_000);
  await expect(lockFile(file, 0)).rejects.toThrow(`Another process holds ${file}.lock`);
  await lock.release();
});

test("a holder that was paused knows its loss, and leaves the next holder's lock", async () => {
  const file = await newFile();
  const paused = await lockFile(file, 0);
  await sleep(20);
  await setAge(file, 11_000);
  const next = await lockFile(file, 0);
  expect(await paused.isHeld()).toBe(false);
  await paused.release();
  expect(await next.isHeld()).toBe(true);
  await next.release();
});

test("importing an entry point in Node adds no listener to the process", () => {
  const entries = Object.keys(manifest.exports).filter((name) => !/\.(wasm|json)$|^\.\/worker$|playwright/.test(name));
  const source = `
    const listeners = () => process.eventNames().map((name) => String(name) + process.listenerCount(name));
    const [before, { emit, reallyExit }] = [listeners(), process];
    for (const name of ${JSON.stringify(entries)}) await import(name.replace(".", "remuda"));
    const isPatched = process.emit !== emit || process.reallyExit !== reallyExit;
    console.log(JSON.stringify({ added: listeners().filter((it) => !before.includes(it)), isPatched }));`;
  const options = { cwd: import.meta.dirname, encoding: "utf8" } as const;
  const { stdout, stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", source], options);
  expect(stdout, stderr).toBe('{"added":[],"isPatched":false}\n');
});
