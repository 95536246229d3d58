/** What a browser does to a page and its database, in a real one. */
import type { Page } from "@playwright/test";
import { join } from "node:path";
import { follow, life, openClient } from "../support/client.js";
import { ROOT } from "../support/root.js";
import { Lanes, expect, test } from "../support/test.js";

test("without a network it waits, and with one it tries at once", async ({ page, context, provide }) => {
  const provider = await provide({ writer: 0, control: true });
  const lanes = await Lanes.open(page, provider);
  await expect(await lanes.append("before")).toHaveAttribute("data-state", "durable");
  await context.setOffline(true);
  await provider.control("link", { cut: true });
  await expect(lanes.part("connection")).toHaveAttribute("data-state", "offline");
  const own = await lanes.append("meanwhile");
  await expect(own).toHaveAttribute("data-state", "queued");
  await context.setOffline(false);
  await expect(own).toHaveAttribute("data-state", "durable");
});

declare global {
  interface Window {
    held: IDBDatabase;
  }
}

const passes = async (page: Page, item: number) => expect.poll(async () => (await life(page)).last).toBeGreaterThan(item);

test("a trap of the WebAssembly costs nothing: another worker goes on from the database", async ({ page, provide }) => {
  await openClient(page, await provide({ pages: join(ROOT, "pkg") }));
  await follow(page);
  await passes(page, 10);
  const [worker] = page.workers();
  // One of its own, uncaught: `(func (export "f") unreachable)`.
  await worker!.evaluate(() => {
    const code = [0, 97, 115, 109, 1, 0, 0, 0, 1, 4, 1, 96, 0, 0, 3, 2, 1, 0, 7, 5, 1, 1, 102, 0, 0, 10, 5, 1, 3, 0, 0, 11];
    const { f } = new WebAssembly.Instance(new WebAssembly.Module(new Uint8Array(code))).exports as { f(): void };
    setTimeout(f);
  });
  await expect.poll(async () => (await life(page)).failures).toEqual(["client/trap"]);
  await passes(page, (await life(page)).last + 20);
  expect(await life(page)).toMatchObject({ end: null, storage: ["ready", "recovering", "ready"] });
});

test("a database that is deleted is made anew, also behind a tab that holds an older one; what is gone is said to be", async ({ page, provide }) => {
  await openClient(page, await provide({ pages: join(ROOT, "pkg") }));
  await follow(page);
  await passes(page, 40);
  await page.evaluate(async () => {
    indexedDB.deleteDatabase("remuda");
    // Behind the deletion in line, and deaf to whoever wants a newer version.
    const request = indexedDB.open("remuda", 1);
    window.held = await new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
  });
  await expect.poll(async () => (await life(page)).storage).toContain("blocked");
  await page.evaluate(() => window.held.close());
  await expect.poll(async () => (await life(page)).storage.at(-1), { timeout: 30_000 }).toBe("ready");
  await expect.poll(async () => (await life(page)).end).toBe("client/items-gone");
  await follow(page);
  await passes(page, 10);
});

test("a full disk is told, nothing of a batch is kept by half, and it goes on once there is room", async ({ page, context, provide }) => {
  const provider = await provide({ writer: 400, pages: join(ROOT, "pkg") });
  const devtools = await context.newCDPSession(page);
  // Before there is a database: what it was told of free space, a browser believes for a while.
  await devtools.send("Storage.overrideQuotaForOrigin", { origin: provider.url, quotaSize: 200_000 });
  await openClient(page, provider);
  await follow(page);
  await expect.poll(async () => (await life(page)).end).toBe("store/quota");
  expect((await life(page)).storage.at(-1)).toBe("quota");
  await devtools.send("Storage.overrideQuotaForOrigin", { origin: provider.url });
  const { last } = await life(page);
  await follow(page);
  await passes(page, last + 20);
  expect((await life(page)).storage.at(-1)).toBe("ready");
});
