/** All tabs of a user have the same grant and keys, and agree on what is saved. */
import { follow, openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

async function start(world, count = 2) {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const device = team.device("alice");
  const join = async (tab = device.open()) => ({ tab, remuda: await tab.imports.remuda.connect("/access") });
  const tabs = [];
  while (tabs.length < count) tabs.push(await join());
  await put(tabs[0].remuda, "before");
  const agree = (...all) =>
    world.eventually(() => {
      const [first, ...others] = all.map(({ remuda: { session } }) => [`${session.grant}`, session.dataKeys.length]);
      for (const other of others) expect(other).toEqual(first);
    });
  return { team, device, join, tabs, agree };
}

for (const order of ["before", "during", "during, and without a leader after"]) {
  test(`a tab reads on after a rotation ${order} its suspension`, async (world) => {
    const { team, tabs, agree } = await start(world);
    const [first, second] = tabs;
    const { texts } = follow(second.remuda, "chat", { from: "start" });
    follow(first.remuda, "chat", { from: "start" });
    await world.eventually(() => expect(texts).toEqual(["before"]));
    if (order !== "before") await second.tab.leave();
    await team.admin.removeMember("carol", { force: true });
    await put(first.remuda, "rotated");
    if (order === "before") await world.sleep(1_000).then(() => second.tab.leave());
    const isAlone = order.includes("without");
    if (isAlone) {
      await world.sleep(1_000);
      await first.tab.close();
      team.portal = 503;
    }
    second.tab.back();
    await put(second.remuda, "after");
    await world.eventually(() => expect(texts).toEqual(["before", "rotated", "after"]));
    if (!isAlone) await agree(first, second);
  });
}

test("every tab gets the rights of a renewal, and those that a new tab was given", async (world) => {
  const { team, join, tabs, agree } = await start(world, 3);
  const rights = await Promise.all(tabs.map(({ remuda }) => remuda.access()));
  const have = (role) => world.eventually(() => expect(rights.map((it) => it.role)).toEqual([role, role, role]));
  await tabs[2].tab.leave();
  team.rights.alice = { role: "viewer" };
  follow(tabs[0].remuda);
  await team.admin.revokeGrants();
  await world.eventually(() => expect(rights[1].role).toBe("viewer"));
  tabs[2].tab.back();
  await have("viewer");
  team.rights.alice = { role: "admin" };
  await agree(await join(), ...tabs);
  await have("admin");
});

test("a key that the application added while a tab was suspended reaches that tab", async (world) => {
  const { tabs, agree } = await start(world);
  await tabs[1].tab.leave();
  await tabs[0].remuda.addDataKey({ generation: 7, key: new Uint8Array(32) });
  tabs[1].tab.back();
  await agree(...tabs);
});

test("text that another tab has left unsent is not saved until it is durable", async (world) => {
  const { team, device, tabs } = await start(world);
  const [typist, other] = tabs.map(({ tab, remuda }) => openDocument(tab.imports, remuda));
  await Promise.all([typist.whenSynced, other.whenSynced]);
  device.link.cut();
  typist.type("unsent");
  await world.eventually(() => expect(other.text).toBe("unsent"));
  await tabs[0].tab.close();
  let isDurable = false;
  const durable = other.whenDurable().then(() => (isDurable = true));
  await world.sleep(10_000);
  expect([other.pendingDurable, isDurable]).toEqual([1, false]);
  device.link.restore();
  await durable;
  const carol = team.open(team.join("carol"));
  await carol.whenSynced;
  expect(carol.text).toBe("unsent");
});

test("a leader whose token has expired gives way to a tab with a valid one", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const device = world.device();
  const valid = new Set(["old", "new"]);
  team.userOf = (token) => (valid.has(token) ? "alice" : "");
  const stale = await device.open().imports.remuda.connect("/access", { token: "old" });
  const fresh = await device.open().imports.remuda.connect("/access", { token: "new" });
  valid.delete("old");
  await world.skip(2 * 3_600_000);
  await put(fresh, "from the fresh tab");
  await world.sleep(5_000);
  await put(stale, "from the stale tab");
  expect([stale.role, fresh.role]).toEqual(["follower", "owner"]);
});

test("an outage of the access endpoint changes no leader", async (world) => {
  const { team, tabs } = await start(world, 3);
  for (let round = 0; round < 4; round++) {
    team.portal = 503;
    await world.skip(2 * 3_600_000);
    await world.sleep(60_000);
    team.portal = 0;
    await put(tabs[1].remuda, "after");
    await world.sleep(5_000);
    expect(tabs.map(({ remuda }) => remuda.role)).toEqual(["owner", "follower", "follower"]);
  }
});
