/** A page recovers without a reload from a lost database, a dialog, a wrong clock and changed rights. */
import { outcome, startDemo } from "../support/demo-user.js";
import { killConnections, STORAGE_FAULTS } from "../support/storage-faults.js";
import { follow, openDocument, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const KIND = { class: "standard", encrypted: true };
const HOUR_MS = 3_600_000;

async function openTab(device) {
  const tab = device.open();
  const client = await tab.imports.remuda.connect("/access", { token: "alice" });
  /** Appends all texts at once. Resolves to the outcome of each. */
  const write = (texts, lane = "chat") => Promise.all(texts.map((text) => outcome(put(client, text, lane))));
  return { tab, client, write };
}

function failuresOf(client) {
  const failures = [];
  client.addEventListener("failure", ({ detail }) => failures.push(detail.failure));
  return failures;
}

for (const fault of STORAGE_FAULTS) {
  test(`appends are stored once and in order when the database connection ${fault}`, async (world) => {
    await startTeam(world, KIND);
    const { tab, client, write } = await openTab(world.device());
    const [{ texts }, [worker]] = [follow(client), tab.workers];
    await write(["one"]);
    killConnections(tab, fault);
    expect(await write(["two", "three"])).toEqual(["ok", "ok"]);
    await write(["four"]);
    await world.eventually(() => expect(texts).toEqual(["one", "two", "three", "four"]));
    expect(worker.isEnded, "the fault has reached the worker").toBe(true);
  });
}

test("calls fail while the database does not open, and work once it does", async (world) => {
  await startTeam(world, KIND);
  const { tab, client, write } = await openTab(world.device());
  await write(["one"]);
  const { prototype } = tab.realm.scope.IDBFactory;
  const { open } = prototype;
  prototype.open = function (...args) {
    const request = open.apply(this, args);
    request.addEventListener("success", (event) => {
      event.stopImmediatePropagation();
      request.result.close();
    });
    return request;
  };
  await tab.leave();
  tab.back();
  expect(await Promise.all([write(["two"]), outcome(client.usage())])).toEqual([
    ["store/unavailable"],
    "store/unavailable",
  ]);
  prototype.open = open;
  await world.eventually(async () => expect(await write(["three"])).toEqual(["ok"]));
});

test("a tab renews its grant while the owner's tab shows a dialog", async (world) => {
  const [team, device] = [await startTeam(world, KIND), world.device()];
  const [owner, other] = [await openTab(device), await openTab(device)];
  await other.write(["one"]);
  // A dialog stops the page, but not its worker.
  owner.tab.realm.pause();
  for (const worker of owner.tab.workers) worker.resume();
  await team.admin.revokeGrants();
  expect(await other.write(["two"])).toEqual(["ok"]);
  owner.tab.realm.resume();
  expect(await owner.write(["three"])).toEqual(["ok"]);
});

for (const [name, skewMs] of Object.entries({ ahead: HOUR_MS, behind: -HOUR_MS })) {
  test(`a device whose clock is an hour ${name} receives and appends, and is told of it`, async (world) => {
    const device = Object.assign(world.device(), { skewMs });
    const user = await startDemo(world, "--writer", "40").open(device.open());
    const reader = user.follow([], { lanes: "all", verification: "full-stream" });
    await world.eventually(() => expect(reader.items.length).toBeGreaterThan(20));
    const sentAtMs = world.now;
    const { sequence } = await user.put("mine");
    await reader.sees("mine");
    const { createdAtMs } = reader.items.find((item) => item.sequence === sequence);
    expect(Math.abs(user.client.status.clockOffsetMs + skewMs)).toBeLessThan(20_000);
    expect(Math.abs(Number(createdAtMs) - sentAtMs), "dated by the provider's clock").toBeLessThan(20_000);
    expect(user.failures).toEqual([]);
  });
}

test("a device whose clock is past its grant's date opens a document, and does not keep renewing", async (world) => {
  const team = await startTeam(world, { encrypted: true, authors: true });
  await team.open(team.join("bob")).type("Hello.").whenDurable();
  const { imports } = Object.assign(team.device("alice"), { skewMs: 3 * HOUR_MS }).open();
  const client = await imports.remuda.connect("/access");
  const [failures, page] = [failuresOf(client), openDocument(imports, client)];
  await page.whenSynced;
  await page.type(" Hi.").whenDurable();
  await world.sleep(10_000);
  const { requests } = team;
  await world.sleep(120_000);
  // Each of the two clients checks its rights twice.
  expect([page.text, failures, team.requests - requests]).toEqual(["Hello. Hi.", [], 4]);
});

test("a device's clock is learned again after each step, and named when it is days off", async (world) => {
  await startTeam(world, KIND);
  const device = world.device();
  const { client, write } = await openTab(device);
  const failures = failuresOf(client);
  await write(["first"]);
  const learns = () =>
    world.eventually(() => expect(Math.abs(device.skewMs + client.status.clockOffsetMs)).toBeLessThan(20_000), 30_000);
  for (const skewMs of [HOUR_MS / 6, -HOUR_MS]) {
    device.skewMs = skewMs;
    // The client has not noticed the step yet.
    expect(await write(["at once"])).toEqual(["ok"]);
    await learns();
  }
  device.skewMs = 72 * HOUR_MS;
  await world.eventually(() => expect(failures.map(({ code }) => code)).toContain("client/clock"), 30_000);
  const waiting = write(["meanwhile"]);
  device.skewMs = 0;
  expect(await waiting).toEqual(["ok"]);
  await learns();
});

for (const hours of [48, 3]) {
  test(`clients resume after the provider's clock was ${hours} hours ahead`, async (world) => {
    const team = await startTeam(world, KIND);
    const restartWithSkew = async (skewMs) => {
      await team.provider.stop();
      Object.assign(team.provider, { skewMs }).start();
    };
    // The first client renews its grant, and the second has only one.
    const renewing = await team.join("alice");
    const { context, streamId, nodes, endpoints, grant, key, dataKeys } = renewing.setup.options;
    const fixed = { context, streamId, node: nodes, endpoint: endpoints, grant, signer: key, dataKeys };
    const clients = [
      renewing,
      await team.node.imports.remuda.connect({ ...fixed, allowLoopback: true, laneNames: true }),
    ];
    const failures = clients.map(failuresOf);
    for (const client of clients) await put(client, "before");
    await restartWithSkew(hours * HOUR_MS);
    for (const list of failures)
      await world.eventually(() => expect(list.map(({ meaning }) => meaning).join()).toContain("Correct the clock"));
    const waiting = clients.map((client) => refusal(put(client, "meanwhile")));
    await restartWithSkew(0);
    for (const client of clients) client.online(true);
    expect(await Promise.all(waiting)).toEqual(["accepted", "accepted"]);
  });
}

test("new rights reach every tab, by a refusal or by renew()", async (world) => {
  const [team, device] = [await startTeam(world, KIND), world.device()];
  team.rights.alice = { lanes: ["chat"] };
  const [owner, other] = [await openTab(device), await openTab(device)];
  const { requests } = team;
  expect(await other.write(["a", "b"], "private")).toEqual(Array(2).fill("provider/lane-scope-denied"));
  expect(team.requests).toBe(requests + 1);

  team.rights.alice = { lanes: ["chat", "private"] };
  expect(await other.write(["invited"], "private")).toEqual(["ok"]);

  team.rights.alice = { lanes: ["private"] };
  await other.client.renew();
  expect(await owner.write(["removed"])).toEqual(["provider/lane-scope-denied"]);
  await owner.tab.close();
  expect(await other.write(["removed"])).toEqual(["provider/lane-scope-denied"]);
  const { texts } = follow(await team.join("bob"), "private");
  await world.eventually(() => expect(texts).toEqual(["invited"]));
});

test("renew() rejects with the cause of a halt that comes before its answer", async (world) => {
  const team = await startTeam(world, KIND);
  const { tab, client } = await openTab(world.device());
  world.network.wrap(team.url, (server) => ({
    fetch: (request, from) => world.timer(4_000).then(() => server.fetch(request, from)),
  }));
  const renewal = outcome(client.renew());
  await world.sleep(2_000);
  await tab.imports.remuda.signOut();
  expect(await renewal).toBe("client/signed-out");
});
