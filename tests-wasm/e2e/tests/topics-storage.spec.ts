/** What one topic message costs in IndexedDB, and writes that compete there. */
import { group, openTopics, type TopicsWindow } from "../support/backend.js";
import { expect, test } from "../support/topic-test.js";

declare const window: Window & TopicsWindow;

const MESSAGES = 50;
/** The engine and the consumer each check the database this often, whatever the traffic (STR-078). */
const POLL_MS = 250;

/** Runs in the worker. */
function countTransactions(): void {
  const { transaction } = IDBDatabase.prototype;
  const counts = { all: 0, strict: 0, open: 0, mostOpen: 0 };
  Object.assign(globalThis, { counts });
  IDBDatabase.prototype.transaction = function (...args) {
    counts.all += 1;
    if (args[2]?.durability === "strict") counts.strict += 1;
    const started = transaction.apply(this, args);
    counts.open += 1;
    counts.mostOpen = Math.max(counts.mostOpen, counts.open);
    for (const end of ["complete", "abort"]) started.addEventListener(end, () => counts.open--);
    return started;
  };
}

/** Sends, confirms and consumes one message at a time. */
async function exchange({ topic, count }: { topic: string; count: number }): Promise<void> {
  const messages = window.topics.messages();
  let next = messages.next();
  for (let sent = 0; sent < count; sent++) {
    const { number } = await window.topics.send(topic, new TextEncoder().encode(crypto.randomUUID()));
    await Promise.all([window.topics.confirmed(topic, number), next]);
    next = messages.next();
  }
  await messages.return();
}

async function rowsAfterPruning(): Promise<number> {
  await window.topics.prune({ maxBytes: 0 });
  const result = <T>(request: IDBRequest<T>): Promise<T> =>
    new Promise((resolve) => request.addEventListener("success", () => resolve(request.result)));
  const database = await result(indexedDB.open("remuda"));
  return result(database.transaction("ordered").objectStore("ordered").count()).finally(() => database.close());
}

test("a message takes at most 12 transactions, and leaves only its id", async ({ page, site, startBackend }) => {
  await openTopics(page, site, (await startBackend("our backend")).endpoint, [1]);
  await page.evaluate(exchange, { topic: group(1), count: 3 });
  const rows = await page.evaluate(rowsAfterPruning);
  const [worker] = page.workers();
  const startMs = performance.now();
  await worker.evaluate(countTransactions);
  await page.evaluate(exchange, { topic: group(1), count: MESSAGES });
  const { all, strict } = await worker.evaluate(() => globalThis.counts);
  const polls = (2 * (performance.now() - startMs)) / POLL_MS;
  console.log(`Transactions for each message, with polls: ${all / MESSAGES}, of which ${strict / MESSAGES} are strict`);
  expect((all - polls) / MESSAGES).toBeLessThanOrEqual(12);
  // The send, its attempt, its receipt with its processing, and its delivery.
  expect(strict / MESSAGES).toBeGreaterThanOrEqual(4);
  expect((await page.evaluate(rowsAfterPruning)) - rows).toBe(MESSAGES);
});

test("competing writes all succeed", async ({ page, site, startBackend }) => {
  await openTopics(page, site, (await startBackend("our backend")).endpoint, []);
  const groups = Array.from({ length: 20 }, (_, at) => group(at + 1));
  const failures = await page.evaluate(async (groups) => {
    const { topics } = window;
    const content = new Uint8Array(4);
    const failuresOf = async (write) => {
      const outcomes = await Promise.allSettled(groups.map(write));
      return outcomes.flatMap((it) => (it.status === "rejected" ? it.reason.code : []));
    };
    // A send waits until its group is installed.
    const waiting = await Promise.all(groups.map((topic) => topics.send(topic, content)));
    const cancelling = failuresOf((topic, at) => topics.cancel(topic, waiting[at].number));
    return {
      send: await failuresOf((topic) => topics.send(topic, content)),
      cancel: await cancelling,
      follow: await failuresOf((topic) => topics.follow([topic])),
      unfollow: await failuresOf((topic) => topics.unfollow([topic])),
      create: await failuresOf((topic) => topics.createGroup(topic, { state: content })),
      again: await failuresOf((topic) => topics.createGroup(topic, { state: content })),
    };
  }, groups);
  const again = groups.map(() => "store/conflict");
  expect(failures).toEqual({ send: [], cancel: [], follow: [], unfollow: [], create: [], again });
});

test("a burst of sends does not stop the engine that stores an answer", async ({ page, site, startBackend }) => {
  await openTopics(page, site, (await startBackend("our backend")).endpoint, [1]);
  await page.route("**/Publish", async (route) => {
    await page.evaluate((topic) => {
      const send = (_, at) => window.topics.send(topic, Uint8Array.of(1, at));
      globalThis.burst ??= Promise.all(Array.from({ length: 100 }, send));
    }, group(1));
    await route.continue();
  });
  const outcome = await page.evaluate(async (topic) => {
    const { topics, failures } = window;
    const first = await topics.send(topic, Uint8Array.of(0));
    await topics.confirmed(topic, first.number);
    return { queued: (await globalThis.burst).length, failures };
  }, group(1));
  await page.unrouteAll({ behavior: "wait" });
  expect(outcome).toEqual({ queued: 100, failures: [] });
});

test("many waits for confirmation in a second tab do not starve the engine", async ({ page, site, startBackend }) => {
  const { endpoint } = await startBackend("our backend");
  const follower = await page.context().newPage();
  for (const tab of [page, follower]) await openTopics(tab, site, endpoint, [1]);
  const [worker] = follower.workers();
  await worker.evaluate(countTransactions);
  await follower.evaluate(async (topic) => {
    const send = async (_, at) => {
      const { number } = await window.topics.send(topic, Uint8Array.of(1, at));
      await window.topics.confirmed(topic, number);
    };
    await Promise.all(Array.from({ length: 40 }, send));
  }, group(1));
  // Each commit of the leader waits for the open transactions of this tab.
  expect(await worker.evaluate(() => globalThis.counts.mostOpen)).toBeLessThanOrEqual(6);
});

test("creating a group twice names the cause", async ({ page, site, startBackend }) => {
  await openTopics(page, site, (await startBackend("our backend")).endpoint, [1]);
  const again = page.evaluate((topic) => window.topics.createGroup(topic, { state: new Uint8Array(4) }), group(1));
  await expect(again).rejects.toThrow("This group is already stored");
});
