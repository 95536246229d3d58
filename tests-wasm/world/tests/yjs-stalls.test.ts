/** A document says why it cannot start. */
import { BrowserUser } from "../support/browser-user.js";
import { startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

test("a document syncs once its access endpoint is back", async (world) => {
  const team = await startTeam(world);
  team.portal = 502;
  const connection = team.join("ada");
  const provider = team.open(connection).type("early");
  await expect(connection).rejects.toMatchObject({ code: "client/access-unreachable" });
  await world.eventually(() => expect(provider.error?.code).toBe("client/access-unreachable"));
  team.portal = 0;
  await provider.whenDurable();
  expect([provider.durableDoc.getText().toJSON(), provider.error]).toEqual(["early", null]);
});

for (const [delayMs, codes] of [
  [2_000, ["transport/offline"]],
  [10_000, ["transport/offline", "client/no-progress"]],
]) {
  test(`a document that syncs ${delayMs} ms after an outage reports ${codes}`, async (world) => {
    const user = await BrowserUser.start(world);
    const { url } = user.team.provider;
    user.device.link.cut(url);
    const { page } = await user.open();
    const reported = [];
    page.on("connection-error", ({ code }) => reported.push(code));
    await world.sleep(20_000);
    const remove = world.network.wrap(url, (server) => ({
      fetch: async (request, from) => {
        if (request.url.includes("/snapshots/")) await world.timer(delayMs);
        return server.fetch(request, from);
      },
    }));
    user.device.link.restore();
    await page.whenSynced;
    remove();
    expect([[...new Set(reported)], page.error]).toEqual([codes, null]);
  });
}

for (const outageMs of [17_000, 60_000]) {
  test(`a tab that opens at the end of an outage of ${outageMs} ms syncs without an error`, async (world) => {
    const user = await BrowserUser.start(world);
    await (await user.open()).page.whenSynced;
    user.device.link.cut(user.team.provider.url);
    await world.sleep(outageMs);
    const { page } = await user.open();
    const reported = [];
    page.on("connection-error", ({ code }) => reported.push(code));
    user.device.link.restore();
    const start = world.now;
    await page.whenSynced;
    expect([reported, world.now - start < 8_000]).toEqual([[], true]);
  });
}

test("a document keeps the error of its endpoint's outage until a slow connection opens", async (world) => {
  const user = await BrowserUser.start(world);
  user.team.portal = 503;
  user.device.link.cut(user.team.provider.url);
  const { page } = await user.open();
  const reported = [];
  page.on("connection-error", ({ code }) => reported.push(code));
  await world.sleep(45_000);
  user.device.link.latencyMs = [400, 400];
  user.team.portal = 0;
  user.device.link.restore();
  await page.whenSynced;
  expect([...new Set(reported)]).toEqual(["client/access-unreachable"]);
});
