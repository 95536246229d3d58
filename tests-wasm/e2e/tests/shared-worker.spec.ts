/** A page's streams share one worker, and each client still ends on its own. */
import type { Page } from "@playwright/test";
import { expect, test } from "../support/app.js";
import { freezeAndResume } from "../support/device-faults.js";
import { ON_DISK } from "../support/disk.js";

test.use(ON_DISK);

/** `(func (export "f") unreachable)` */
const TRAP = "0061736d0100000001040160000003020100070501016600000a05010300000b";

const workers = (page: Page) => expect.poll(() => page.workers().length);
const locks = (page: Page) => page.evaluate(async () => (await navigator.locks.query()).held.length);

/** Opens the clients `a` and `b`, of two streams and two users. */
async function openTwo(site): Promise<Page> {
  await site.stream();
  await site.stream();
  const page = await site.tab();
  await page.evaluate(async () => {
    [window.a, window.b] = await Promise.all([app.open({ name: "a" }), app.open({ stream: 1, name: "b" })]);
    window.readers = { a: await a.follow().live(), b: await b.follow().live() };
    window.works = (name, text) => window[name].put(text).then(() => readers[name].sees(text));
  });
  await workers(page).toBe(1);
  return page;
}

test("closing a client frees its locks and leaves the others, and the last one ends the worker", async ({ site }) => {
  const page = await openTwo(site);
  const [held, [worker]] = [await locks(page), page.workers()];
  await page.evaluate(async () => {
    const early = await app.outcome(
      app.open({ name: "c", signal: AbortSignal.timeout(1) }).then((it) => it.client.close()),
    );
    await Promise.all([app.outcome(a.put("unfinished")), a.client.close(), early]);
    await works("b", "after the other has closed");
  });
  await expect.poll(() => locks(page)).toBe(held / 2);
  const after = await page.evaluate(async () => {
    window.a = await app.open({ name: "a" });
    await a.put("again");
    return [a.client.role, a.failures, b.failures];
  });
  expect(after).toEqual(["owner", [], []]);
  expect(page.workers()).toEqual([worker]);
  await page.evaluate(() => Promise.all([a.client.close(), b.client.close()]));
  await workers(page).toBe(0);
});

test("signing out ends only that user's client, and the next user gets a new worker", async ({ site }) => {
  const page = await openTwo(site);
  const [old] = page.workers();
  const seen = await page.evaluate(async () => {
    await works("a", "private");
    await app.remuda.signOut("a");
    await works("b", "after the sign-out");
    window.next = await app.open({ name: "a" });
    await b.client.close();
    return [await readers.a.ended, b.failures, await next.stored()];
  });
  expect(seen).toEqual(["client/signed-out", [], []]);
  await workers(page).toBe(1);
  expect(page.workers()).not.toContain(old);
});

test("appends that wait for the database at a sign-out leave nothing behind", async ({ site }) => {
  const page = await openTwo(site);
  const seen = await page.evaluate(async () => {
    // This transaction blocks the outbox until the sign-out has queued its own, which covers six stores.
    const database = await new Promise<IDBDatabase>((resolve) => {
      indexedDB.open("remuda").onsuccess = ({ target }) => resolve((target as IDBOpenDBRequest).result);
    });
    const outbox = () => database.transaction("outbox", "readwrite").objectStore("outbox");
    const count = () => new Promise((resolve) => (outbox().count().onsuccess = (it) => resolve(it.target.result)));
    const [before, blocker, { transaction }] = [await count(), outbox(), IDBDatabase.prototype];
    let isQueued = false;
    IDBDatabase.prototype.transaction = function (...args) {
      isQueued ||= this.name === "remuda" && args[0].length === 6;
      return transaction.apply(this, args);
    };
    const block = () => {
      if (!isQueued) blocker.count().onsuccess = block;
    };
    block();
    for (const text of ["in its transaction", "waiting for the next"]) {
      void app.outcome(a.append(text));
      await a.subscribe().key();
    }
    await app.remuda.signOut("a");
    const added = (await count()) - before;
    await works("b", "after the sign-out");
    return [added, b.failures];
  });
  expect(seen).toEqual([0, []]);
});

test("after a trap or a suspension, every client continues in one new worker", async ({ site }) => {
  const page = await openTwo(site);
  const trap = () =>
    page.workers()[0].evaluate((hex) => {
      const code = Uint8Array.from(hex.match(/../g), (pair) => Number.parseInt(pair, 16));
      setTimeout(new WebAssembly.Instance(new WebAssembly.Module(code)).exports.f as () => void);
    }, TRAP);
  for (const end of [trap, () => freezeAndResume(page)]) {
    await Promise.all([page.workers()[0].waitForEvent("close"), page.waitForEvent("worker"), end()]);
    await page.evaluate((text) => Promise.all([works("a", text), works("b", text)]), String(end));
    await workers(page).toBe(1);
  }
  expect(await page.evaluate(() => [a.failures, b.failures])).toEqual([["client/trap"], ["client/trap"]]);
});
