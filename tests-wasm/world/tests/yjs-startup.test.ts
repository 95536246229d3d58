/** A provider recovers from a failed start and from failed storage, and says what it waits for. */
import { errorsOf } from "../support/author-and-reader.js";
import { outcome } from "../support/demo-user.js";
import { startDocument } from "../support/document-records.js";
import { breakDocumentStore } from "../support/storage-faults.js";
import { openDocument, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const failing = (part: string, status: number) => (fetch) => (url, init) =>
  String(url).includes(part) ? Promise.resolve(new Response("", { status })) : fetch(url, init);

for (const [code, global, replace] of [
  ["client/access-unreachable", "fetch", failing("/access", 502)],
  ["client/wasm-missing", "fetch", failing(".wasm", 404)],
  ["client/no-worker", "Worker", () => Symbol],
] as const)
  test(`a start that fails with ${code} is reported and retried, and loses no edit`, async (world) => {
    const { imports, realm } = (await startTeam(world)).device("ada").open();
    // A first visit cannot tell whether its sign-in has changed since the failed attempt.
    realm.scope.confirm = () => true;
    const original = realm.scope[global];
    realm.scope[global] = replace(original);
    const connection = imports.remuda.connect("/access").then((remuda) => remuda);
    const page = openDocument(imports, connection).type("early");
    const errors = errorsOf(page);
    expect(await outcome(connection)).toBe(code);
    await world.sleep(2_000);
    expect([page.error?.code, page.saveError?.code]).toEqual([code, code]);
    realm.scope[global] = original;
    await page.whenDurable();
    expect([page.durableDoc.getText().toJSON(), errors, page.error]).toEqual(["early", [code], null]);
  });

test("a failed start is repeated once for all documents of the connection, and not for a destroyed one", async (world) => {
  const team = await startTeam(world);
  team.portal = 502;
  const connection = team.join("ada");
  const destroyed = team.open(connection);
  await outcome(connection);
  destroyed.destroy();
  [team.portal, team.requests] = [0, 0];
  await world.sleep(20_000);
  expect(team.requests).toBe(0);
  const pages = ["a", "b", "c"].map((room) => team.open(connection, room));
  await Promise.all(pages.map(({ whenLoaded }) => whenLoaded));
  const late = team.open(connection);
  await late.whenLoaded;
  expect([new Set([...pages, late].map(({ remuda }) => remuda)).size, team.requests]).toEqual([1, 1]);
});

test("a start that needs a sign-in closes the provider until `connect()`", async (world) => {
  const team = await startTeam(world);
  team.decisions.ada = null;
  const page = team.open(team.join("ada"));
  const errors = errorsOf(page);
  expect(await outcome(page.whenSynced)).toBe("client/access-denied");
  delete team.decisions.ada;
  await world.sleep(20_000);
  expect([errors, page.shouldConnect, team.requests]).toEqual([["client/access-denied"], false, 1]);
  page.connect();
  await page.whenSynced;
  expect(page.error).toBeNull();
});

test("storage that cannot be read is reported, and read again", async (world) => {
  const { member, page } = await startDocument(world);
  page.disconnect();
  await page.type("stored").whenStored();
  await member.reload();
  const repair = breakDocumentStore(member.tab, "getAll", "DataError");
  const next = member.open();
  await world.eventually(() => expect(member.errors).toEqual(["client/document-store"]));
  repair();
  await next.whenLoaded;
  expect([next.text, next.error]).toEqual(["stored", null]);
});

test("a connection that never opens is reported", async (world) => {
  const page = openDocument(world.device().open().imports, new Promise(() => undefined));
  const [errors, shown] = [errorsOf(page), []];
  page.on("sync-status", () => shown.push(page.error?.details));
  await world.sleep(30_000);
  expect([errors, shown.at(-1)]).toEqual([["client/no-progress"], expect.stringContaining("access endpoint")]);
});

test("an unanswered append is reported until it is confirmed", async (world) => {
  const { member, page } = await startDocument(world);
  const [worker] = member.tab.workers;
  worker.pause();
  page.type("a");
  await world.sleep(10_000);
  expect([member.errors, page.saveError?.details]).toEqual([["client/no-progress"], expect.stringContaining("edits")]);
  worker.resume();
  await world.eventually(() => expect([page.pendingDurable, page.error]).toEqual([0, null]));
});

for (const [code, reloads] of [
  ["client/access-unreachable", true],
  ["transport/offline", false],
] as const)
  test(`an outage is named ${code}, is no \`saveError\`, and ends by itself`, async (world) => {
    let tab = (await startTeam(world)).device("ada").open();
    const open = () => openDocument(tab.imports, tab.imports.remuda.connect("/access"));
    let page = open();
    await page.whenSynced;
    await world.sleep(1_000);
    tab.device.link.cut();
    if (reloads) {
      tab = await tab.reload();
      page = open();
    }
    const errors = errorsOf(page.type("a"));
    await world.sleep(8_000);
    expect([errors, page.error?.code, page.saveError]).toEqual([[code], code, null]);
    tab.device.link.restore();
    await world.eventually(() => expect([page.synced, page.error]).toEqual([true, null]));
  });
