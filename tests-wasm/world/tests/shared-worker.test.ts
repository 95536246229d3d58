/** A page's streams share one worker, and each client still ends on its own. */
import { outcome, startDemo } from "../support/demo-user.js";
import { resultOf } from "../support/stored-text.js";
import { expect, test } from "../support/test.js";

/** Opens the clients `a` and `b`, of two streams and two users. */
async function openTwo(world) {
  const [streams, tab] = [[startDemo(world), startDemo(world)], world.device().open()];
  const join = async (name, index) => {
    const user = await streams[index].open(tab, { name });
    const reader = await user.follow().live();
    return { ...user, reader, works: (text) => user.put(text).then(() => reader.sees(text)) };
  };
  const [a, b] = await Promise.all(["a", "b"].map(join));
  expect(tab.workers.length).toBe(1);
  const hasWorkers = (count) => world.eventually(() => expect(tab.workers.length).toBe(count));
  return { tab, a, b, hasWorkers, worker: tab.workers[0], open: (options) => streams[0].open(tab, options) };
}

test("closing a client frees its locks and leaves the others, and the last one ends the worker", async (world) => {
  const { tab, a, b, hasWorkers, worker, open } = await openTwo(world);
  const locks = async () => (await tab.realm.scope.navigator.locks.query()).held.length;
  const held = await locks();
  await outcome(open({ name: "c", signal: tab.realm.scope.abortAfter(1) }).then((it) => it.client.close()));
  await Promise.all([outcome(a.put("unfinished")), a.client.close()]);
  await b.works("after the other has closed");
  await world.eventually(async () => expect(await locks()).toBe(held / 2));
  const again = await open({ name: "a" });
  await again.put("again");
  expect([again.client.role, again.failures, b.failures]).toEqual(["owner", [], []]);
  expect([tab.workers.length, worker.isEnded]).toEqual([1, false]);
  await Promise.all([again.client.close(), b.client.close()]);
  await hasWorkers(0);
});

test("signing out ends only that user's client, and the next user gets a new worker", async (world) => {
  const { tab, a, b, hasWorkers, worker, open } = await openTwo(world);
  await a.works("private");
  await tab.imports.remuda.signOut("a");
  await b.works("after the sign-out");
  const next = await open({ name: "a" });
  await b.client.close();
  expect([await a.reader.ended, b.failures, await next.stored()]).toEqual(["client/signed-out", [], []]);
  await hasWorkers(1);
  expect(worker.isEnded).toBe(true);
});

test("appends that wait for the database at a sign-out leave nothing behind", async (world) => {
  const { tab, a, b } = await openTwo(world);
  const { indexedDB, IDBDatabase } = tab.realm.scope;
  // This transaction blocks the outbox until the sign-out has queued its own, which covers six stores.
  const database = await resultOf(indexedDB.open("remuda"));
  const outbox = () => database.transaction("outbox", "readwrite").objectStore("outbox");
  const [before, blocker, { transaction }] = [await resultOf(outbox().count()), outbox(), IDBDatabase.prototype];
  let [isSigningOut, isQueued] = [false, false];
  IDBDatabase.prototype.transaction = function (...args) {
    isQueued ||= isSigningOut && this.name === "remuda" && args[0].length === 6;
    return transaction.apply(this, args);
  };
  const block = () => {
    if (!isQueued) blocker.count().onsuccess = block;
  };
  block();
  for (const text of ["in its transaction", "waiting for the next"]) {
    void outcome(a.append(text));
    await a.subscribe().key();
  }
  isSigningOut = true;
  await tab.imports.remuda.signOut("a");
  // The one new row is the session's tombstone.
  expect(await resultOf(outbox().count())).toBe(before + 1);
  await b.works("after the sign-out");
  expect(b.failures).toEqual([]);
});

test("after a trap or a suspension, every client continues in one new worker", async (world) => {
  const { tab, a, b, hasWorkers } = await openTwo(world);
  const error = new WebAssembly.RuntimeError("unreachable");
  const ends = {
    trap: ({ scope }) => scope.dispatchEvent(Object.assign(new Event("error"), { error })),
    suspension: () => tab.leave().then(() => tab.back()),
  };
  for (const [name, end] of Object.entries(ends)) {
    const [worker] = tab.workers;
    await end(worker);
    await world.eventually(() => expect(worker.isEnded).toBe(true));
    await Promise.all([a.works(name), b.works(name)]);
    await hasWorkers(1);
  }
  expect([a.failures, b.failures]).toEqual([["client/trap"], ["client/trap"]]);
});

test("an owner that is closed is replaced at once, and one that is frozen within its lease; it follows when it wakes", async (world) => {
  const [{ open }, device] = [startDemo(world), world.device()];
  const tabs = [device.open(), device.open(), device.open()];
  await (await open(tabs[0])).put("first");
  const frozen = await open(tabs[1]);
  const reader = await frozen.follow().live();
  expect(frozen.client.role).toBe("follower");
  await tabs[0].close();
  await world.eventually(() => expect(frozen.client.role).toBe("owner"), 100);

  const other = await open(tabs[2]);
  await other.follow().live();
  expect(other.client.role).toBe("follower");
  await world.sleep(1_000);
  // The worker stands still and keeps its lock, as in a page that the system put to sleep.
  const [worker] = tabs[1].workers;
  worker.pause();
  await world.eventually(() => expect(other.client.role).toBe("owner"), 18_000);
  await other.put("meanwhile");
  worker.resume();
  await world.eventually(() => expect(frozen.client.role).toBe("follower"));
  await other.put("awake");
  await reader.sees("awake");
  expect(reader.texts().slice(-2)).toEqual(["meanwhile", "awake"]);
});
