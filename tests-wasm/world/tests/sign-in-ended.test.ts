/** A 401 pauses an open client until its user has signed in again. */
import type { Remuda } from "remuda";
import { follow, openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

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
