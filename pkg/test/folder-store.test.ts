import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { folderStore } from "../src/admin/folder-store.js";

test("a lost lock fails its own task, and the process and the store go on", async () => {
  const folder = await mkdtemp(join(tmpdir(), "remuda-state-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const store = folderStore(folder);
  const write = () => Promise.resolve(store.set("stream", "{}")).catch((error) => error.code);
  const task = store.lock("stream", async () => {
    await rm(join(folder, "stream.json.lock"), { recursive: true });
    await expect.poll(write, { timeout: 50_000, interval: 250 }).toBe("admin/state");
  });
  await expect(task).rejects.toMatchObject({ code: "admin/state" });
  expect(await store.lock("stream", write)).toBeUndefined();
}, 60_000);
