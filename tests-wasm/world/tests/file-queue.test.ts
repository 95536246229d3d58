/** Files that are added offline. Pages sign in by cookie, so each offline start is unconfirmed. */
import type { AccessOptions } from "remuda";
import type { FileReference } from "remuda/files";
import { collect, outcome } from "../support/demo-user.js";
import type { Tab } from "../support/device.js";
import { intercept } from "../support/interception.js";
import { breakDocumentStore } from "../support/storage-faults.js";
import { storedText } from "../support/stored-text.js";
import { startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

/** Two chunks. */
const PHOTO = "photo ".repeat(100_000);
const LANE = { lane: "log" };

async function visit(tab: Tab, options?: AccessOptions) {
  const remuda = await tab.imports.remuda.connect("/access", options);
  const read = async (reference: FileReference, more?: object): Promise<string> => {
    const parts = await collect(await tab.imports.files.getFile(remuda, reference, more));
    return Buffer.concat(parts).toString();
  };
  return { tab, remuda, read, queue: await tab.imports.files.fileQueue(remuda) };
}

async function queueOffline(world: World) {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const device = team.device("ada");
  const first = await visit(device.open());
  device.setOnline(false);
  const page = await visit(await first.tab.reload());
  const uploaded = async (): Promise<number> => {
    await world.sleep(30_000);
    return (await collect(team.node.imports.files.listFiles(await team.join("auditor")))).length;
  };
  return { team, device, page, uploaded, photo: await page.queue.add(PHOTO, LANE) };
}

for (const sender of ["the same page", "a reloaded page", "a later visit"])
  test(`a file that was queued offline is readable at once, and ${sender} uploads it`, async (world) => {
    let { team, device, page, photo } = await queueOffline(world);
    if (sender !== "the same page") page = await visit(await page.tab.reload());
    expect(page.queue.files).toEqual([{ reference: photo, ...LANE, error: null }]);
    expect((await page.read(photo)) === PHOTO).toBe(true);
    const stored = await storedText(page.tab);
    expect([stored.includes("photo photo"), stored.includes(photo.key)]).toEqual([false, false]);

    const ben = await visit(team.device("ben").open());
    expect(await outcome(ben.read(photo, { retryMs: 3_000 }))).toBe("client/file-not-found");
    const awaited = ben.read(photo);
    if (sender === "a later visit") await page.tab.close();
    device.setOnline(true);
    if (sender === "a later visit") page = await visit(device.open());
    await page.queue.whenUploaded();
    device.setOnline(false);
    expect([(await awaited) === PHOTO, (await page.read(photo)) === PHOTO]).toEqual([true, true]);
    expect((await storedText(page.tab)).length).toBeLessThan(1.5 * PHOTO.length);
  });

test("two tabs show one queue, and send each chunk once", async (world) => {
  const { team, device, page } = await queueOffline(world);
  const [other, requests] = [await visit(device.open()), intercept(team)];
  for (let count = 0; count < 5; count++) await other.queue.add(`small ${count}`, LANE);
  await world.eventually(() => expect(page.queue.files).toEqual(other.queue.files));
  await page.queue.discard(other.queue.files[1].reference);
  device.setOnline(true);
  await Promise.all([page, other].map(({ queue }) => queue.whenUploaded()));
  expect(requests.count(/files\/put/)).toBe(2 + 4);
});

test("another tab finishes the upload of a tab that has frozen", async (world) => {
  const team = await startTeam(world);
  const device = team.device("ada");
  const first = await visit(device.open());
  await world.sleep(1_000);
  const note = await first.queue.add("note", LANE);
  await world.sleep(3);
  await first.tab.freeze(false);
  const second = await visit(device.open());
  expect(second.queue.files).toHaveLength(1);
  await second.queue.whenUploaded();
  expect(await second.read(note, { cache: false })).toBe("note");
});

test("a file is never uploaded as another user", async (world) => {
  const { team, device, page, photo, uploaded } = await queueOffline(world);
  device.cookie = team.signIn("ben");
  device.setOnline(true);
  expect([await outcome(page.queue.whenUploaded()), page.queue.files]).toEqual(["client/user-changed", []]);
  for (const user of ["ben", "ada"]) {
    device.cookie = team.signIn(user);
    // Ada says that the file is not hers.
    const next = await visit(device.open(), { onDisputed: () => false });
    expect([next.queue.files, await uploaded()]).toEqual([[], 0]);
    expect(await outcome(next.read(photo))).toBe("client/file-not-found");
    await next.tab.close();
  }
});

for (const isOwn of [true, false])
  test(`after another sign-in, a queued file follows the user's answer: ${isOwn}`, async (world) => {
    const { team, device, page, uploaded } = await queueOffline(world);
    await page.tab.close();
    device.cookie = team.signIn("ada");
    device.setOnline(true);
    const asked: number[] = [];
    await visit(device.open(), { onDisputed: ({ appends }) => asked.push(appends) && isOwn });
    expect([await uploaded(), asked]).toEqual([Number(isOwn), [1]]);
  });

test("a refused file stays with its error, and a removed member can save it until signing out", async (world) => {
  const { team, device, page, photo } = await queueOffline(world);
  team.rights.ada = { role: "viewer" };
  device.setOnline(true);
  expect(await outcome(page.queue.whenUploaded())).toBe("client/file-denied");
  await team.admin.removeMember("ada");
  await outcome(page.remuda.renew());
  expect(await outcome(page.queue.add("late", LANE))).toBe("client/access-denied");
  expect((await page.read(photo)) === PHOTO).toBe(true);
  await page.tab.imports.remuda.signOut();
  await world.eventually(() => expect(page.queue.files).toEqual([]));
  expect((await storedText(page.tab)).length).toBeLessThan(10_000);
});

test("a file that cannot be stored is not queued, and a deleted one is not uploaded", async (world) => {
  const { device, page, photo, uploaded } = await queueOffline(world);
  const repair = breakDocumentStore(page.tab, "put", "QuotaExceededError");
  expect(await outcome(page.queue.add("more", LANE))).toBe("store/quota");
  repair();
  expect(await outcome(page.queue.add("more", {} as never))).toBe("client/invalid-argument");
  await outcome(page.tab.imports.files.deleteFile(page.remuda, photo, { retryMs: 0 }));
  device.setOnline(true);
  expect([await uploaded(), page.queue.files]).toEqual([0, []]);
});

test("a file stays queued until `onUploaded` has succeeded", async (world) => {
  const team = await startTeam(world);
  let calls = 0;
  const onUploaded = (): unknown => calls++ === 0 && Promise.reject(new Error("not now"));
  const queue = await team.node.imports.files.fileQueue(await team.join("bot"), { onUploaded });
  await queue.add("text", LANE);
  await expect(queue.whenUploaded()).rejects.toThrow("not now");
  queue.retry();
  await queue.whenUploaded();
  expect(calls).toBe(2);
});

test("a file that a tab queues for a stream that was replaced days ago moves to the successor", async (world) => {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const device = team.device("ada");
  await (await visit(device.open())).tab.close();
  const stale = await visit(device.open(), { offline: true });
  team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true })).stream;
  await (await visit(device.open())).tab.close();
  await world.skip(2 * 86_400_000);
  await (await visit(device.open())).tab.close();
  const reference = await stale.queue.add("late", LANE);
  await stale.tab.close();
  await (await visit(device.open())).queue.whenUploaded();
  expect(await (await visit(team.device("ben").open())).read(reference, { retryMs: 0 })).toBe("late");
});

test("a queued file follows a recovery, and stays out of another stream", async (world) => {
  const { team, device, page, uploaded } = await queueOffline(world);
  const { createStream, recoverStream } = team.server.imports.admin;
  await page.tab.close();
  device.setOnline(true);
  team.admin = await createStream({ ...team.owner, name: "other", encrypted: true });
  const { tab } = await visit(device.open());
  expect(await uploaded()).toBe(0);
  team.admin = (await recoverStream({ ...team.owner, confirm: () => true })).stream;
  await visit(await tab.reload());
  expect(await uploaded()).toBe(1);
});
