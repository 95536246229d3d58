/** A 401 pauses an open client until its user has signed in again. */
import type { Remuda } from "remuda";
import { follow, openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import { throwInWorker } from "../support/workers.js";
import { APP } from "../support/world.js";

/** An open client checks its rights about once a minute. */
const CHECK_MS = 55_000;

function reasonsOf(remuda: Remuda): Set<unknown> {
  const reasons = new Set();
  remuda.addEventListener("failure", ({ detail: { failure } }) => reasons.add(failure.reason));
  return reasons;
}

for (const options of [{}, { token: "bob" }])
  for (const transport of ["web-socket", "long-poll"])
    test(`no tab with ${options.token ? "a token" : "a cookie"} reads or posts over a ${transport}`, async (world) => {
      const team = await startTeam(world, { encrypted: true, authors: true });
      const [alice, device] = [await team.join("alice"), team.device("bob")];
      const connect = () => device.open().imports.remuda.connect("/access", { ...options, transport });
      const tabs = [await connect(), await connect()];
      const reasons = tabs.map(reasonsOf);
      const seen = [alice, ...tabs].map((remuda) => follow(remuda, "chat", { from: "start" }).texts);
      await put(alice, "before");
      const generation = async () => (await team.admin.read()).stream.authorizationGeneration;
      const before = await generation();
      team.decisions.bob = null;
      await world.sleep(CHECK_MS);
      expect(reasons.map((it) => it.has("signed-out"))).toEqual([true, true]);

      await put(alice, "door code");
      const tickets = [];
      for (const remuda of tabs) tickets.push(await remuda.append({ lane: "chat", payload: "still here" }));
      await world.sleep(2 * CHECK_MS);
      expect(seen).toEqual([["before", "door code"], ["before"], ["before"]]);

      delete team.decisions.bob;
      await Promise.all(tickets.map(({ durable }) => durable));
      const all = ["before", "door code", "still here", "still here"];
      await world.eventually(() => expect(seen).toEqual([all, all, all]));
      expect(await generation(), "no grant is revoked").toBe(before);
    });

test("a tab that takes over from a paused one stays paused", async (world) => {
  const team = await startTeam(world);
  const [alice, device] = [await team.join("alice"), team.device("bob")];
  const [first, second] = [device.open(), device.open()];
  await first.imports.remuda.connect("/access");
  const { texts } = follow(await second.imports.remuda.connect("/access"), "chat", { from: "start" });
  await put(alice, "before");
  team.decisions.bob = null;
  await world.sleep(CHECK_MS);
  await put(alice, "door code");
  await first.close();
  await world.sleep(CHECK_MS);
  expect(texts).toEqual(["before"]);
});

for (const options of [{}, { token: "bob" }])
  for (const event of ["a freeze", "a trap", "a reload", "a second tab"])
    test(`the pause of ${options.token ? "a token" : "a cookie"} outlasts ${event} during an outage`, async (world) => {
      const team = await startTeam(world, { encrypted: true, authors: true });
      const [alice, device] = [await team.join("alice"), team.device("bob")];
      const tab = device.open();
      const bob = await tab.imports.remuda.connect("/access", options);
      const ofAlice = follow(alice, "chat", { from: "start" }).texts;
      let ofBob = follow(bob, "chat", { from: "start" }).texts;
      await put(alice, "before");
      team.decisions.bob = null;
      await world.sleep(CHECK_MS);
      await put(alice, "door code");
      await bob.append({ lane: "chat", payload: "still here" });

      const endOutage = world.network.wrap(APP, () => ({ fetch: async () => new Response("", { status: 503 }) }));
      if (event === "a trap") throwInWorker(tab);
      else if (event === "a freeze") {
        await tab.freeze(true);
        await world.sleep(5_000);
        tab.back();
      } else {
        const { imports } = event === "a reload" ? await tab.reload() : device.open();
        ofBob = follow(await imports.remuda.connect("/access", options), "chat", { from: "start" }).texts;
      }
      await world.sleep(CHECK_MS);
      expect([ofAlice, ofBob]).toEqual([["before", "door code"], ["before"]]);

      endOutage();
      delete team.decisions.bob;
      await world.sleep(CHECK_MS);
      const all = ["before", "door code", "still here"];
      expect([ofAlice, ofBob]).toEqual([all, all]);
    });

test("`authorize` learns whether the user has written in any tab since the last check", async (world) => {
  const team = await startTeam(world);
  const device = team.device("bob");
  await device.open().imports.remuda.connect("/access");
  const { imports } = device.open();
  const follower = await imports.remuda.connect("/access");
  const page = openDocument(imports, follower);
  expect(team.activeRequests, "each start").toBe(2);
  const activeAfter = async (ms: number, work?: Promise<unknown>): Promise<number> => {
    team.activeRequests = 0;
    await Promise.all([work, world.sleep(ms)]);
    return team.activeRequests;
  };
  expect(await activeAfter(2 * CHECK_MS, follower.renew())).toBe(0);
  expect(await activeAfter(2 * CHECK_MS, put(follower, "message"))).toBe(1);
  expect(await activeAfter(2 * CHECK_MS, page.type("edit").whenDurable())).toBe(1);
  expect(await activeAfter(10 * CHECK_MS)).toBe(0);
});

for (const work of ["a message", "an edit"])
  test(`\`authorize\` learns of ${work} while the provider is down`, async (world) => {
    const team = await startTeam(world, { encrypted: true, authors: true });
    const { imports } = team.device("bob").open();
    const bob = await imports.remuda.connect("/access");
    const page = openDocument(imports, bob);
    await page.whenSynced;
    team.provider.kill();
    await world.sleep(2 * CHECK_MS);
    for (const round of [1, 2]) {
      team.activeRequests = 0;
      if (work === "an edit") page.type(`edit ${round}`);
      else await bob.append({ lane: "chat", payload: `message ${round}` });
      await world.sleep(CHECK_MS);
      expect(team.activeRequests).toBeGreaterThan(0);
      await world.sleep(CHECK_MS);
      team.activeRequests = 0;
      await world.sleep(4 * CHECK_MS);
      expect(team.activeRequests, "unsent work alone is no activity").toBe(0);
    }
  });

for (const work of ["a message", "a start"])
  test(`\`authorize\` learns of ${work} after its own outage`, async (world) => {
    const team = await startTeam(world);
    const tab = team.device("bob").open();
    const bob = await tab.imports.remuda.connect("/access");
    team.portal = 503;
    if (work === "a message") await put(bob, "message");
    else await (await tab.reload()).imports.remuda.connect("/access");
    await world.sleep(CHECK_MS);
    team.activeRequests = 0;
    team.portal = 0;
    await world.sleep(3 * CHECK_MS);
    expect(team.activeRequests).toBe(1);
  });
