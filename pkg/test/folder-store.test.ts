import { mkdir, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { folderStore } from "../src/admin/state/folder-store.js";
import { StateFile } from "../src/admin/state/state.js";

async function newFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), "remuda-state-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  return folder;
}

test("a write needs the value that it read, and deletes the draft of a crashed writer", async () => {
  const folder = await newFolder();
  const store = folderStore(folder);
  await mkdir(join(folder, "stream.json.drafts"));
  await writeFile(join(folder, "stream.json.drafts/crashed"), "half");
  expect(await store.compareAndSet("stream", null, "one")).toBe(true);
  expect(await store.compareAndSet("stream", null, "two")).toBe(false);
  expect(await store.compareAndSet("stream", "other", "two")).toBe(false);
  expect([await store.get("stream"), await readdir(folder)]).toEqual(["one", ["stream.json"]]);
});

test("writers that share no lock lose no change", async () => {
  const folder = await newFolder();
  const files = Array.from({ length: 8 }, () => new StateFile(folderStore(folder), "stream"));
  await Promise.all(
    files.flatMap((file) => Array.from({ length: 5 }, () => file.change((state) => state.published++))),
  );
  expect((await files[0]?.load())?.published).toBe(40);
});

test("a task that has lost its lock keeps the change of the next holder", async () => {
  const folder = await newFolder();
  const [slow, other] = [new StateFile(folderStore(folder), "stream"), new StateFile(folderStore(folder), "stream")];
  await slow.exclusive(async (change) => {
    await rm(join(folder, "stream.json.lock"), { recursive: true });
    await other.exclusive((change) => change((state) => state.published++));
    await change((state) => state.published++);
  });
  expect((await slow.load()).published).toBe(2);
});

test.each(["", "null", "{}", '{"version":2}', '{"version":2,"members":[]}', '{"version":3}', '{"version":4}'])(
  "the state %j is refused, not taken as empty",
  async (text) => {
    await expect(new StateFile(new Map([["stream", text]]), "stream").load()).rejects.toMatchObject({
      code: "admin/state",
    });
  },
);
