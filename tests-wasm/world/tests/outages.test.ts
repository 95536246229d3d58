/** Time limits, errors and events while a party is down. */
import { outcome } from "../support/demo-user.js";
import type { Tab } from "../support/device.js";
import { captivePortal } from "../support/middleboxes.js";
import { put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const KIND = { encrypted: true, authors: true };
const connect = (tab: Tab, options = {}) => tab.imports.remuda.connect("/access", options);

for (const party of ["network", "endpoint", "provider"])
  test(`a transfer ends by \`retryMs\` after a start without the ${party}`, async (world) => {
    const team = await startTeam(world, KIND);
    const file = await team.node.imports.files.putFile(await team.join("ben"), "text", { lane: "chat" });
    const first = team.device("ada").open();
    await connect(first);
    first.device.link.cut({ endpoint: team.url, provider: team.provider.url }[party]);
    const tab = await first.reload();
    const [remuda, { getFile, putFile, deleteFile, listFiles }] = [await connect(tab), tab.imports.files];
    for (const retryMs of [0, 2_000, undefined]) {
      const [startMs, options] = [world.now, { lane: "chat", retryMs }];
      // The owner answers for a stored file. The deletion of any other needs the provider too.
      const calls = [getFile(remuda, file, options), deleteFile(remuda, { hash: "ab".repeat(32) }, options)];
      const codes = await Promise.all(
        [...calls, putFile(remuda, "text", options), listFiles(remuda, options).next()].map(outcome),
      );
      expect(codes).toEqual(Array(4).fill("client/file-unreachable"));
      expect(world.now - startMs).toBeLessThan(Math.max(retryMs ?? 30_000, 1_000) + 100);
    }
  });

test("a page that started offline sends its changes as soon as the device has a network", async (world) => {
  const team = await startTeam(world);
  const device = team.device("ada");
  await (await connect(device.open())).close();
  for (let round = 0; round < 3; round++) {
    device.setOnline(false);
    const tab = device.open();
    const ticket = await (await connect(tab)).append({ lane: "chat", payload: "text" });
    await world.sleep(60_000);
    device.setOnline(true);
    const startMs = world.now;
    await ticket.durable;
    expect(world.now - startMs).toBeLessThan(2_000);
    await tab.close();
  }
});

test("a start ends by its signal while it waits for the user's answer", async (world) => {
  const team = await startTeam(world);
  const device = team.device("ada");
  await (await connect(device.open())).close();
  device.setOnline(false);
  const tab = device.open();
  await (await connect(tab)).append({ lane: "chat", payload: "text" });
  const next = await tab.reload();
  device.cookie = team.signIn("ada");
  device.setOnline(true);
  const options = { signal: next.realm.scope.abortAfter(2_000), onDisputed: () => new Promise(() => undefined) };
  expect(await refusal(connect(next, options))).toMatch(/timeout/);
  await world.eventually(() => expect(next.workers).toEqual([]));
});

for (const options of [{}, { token: "ada" }])
  for (const moment of ["a renewal", "a start"])
    test(`a removal that ${moment} has met holds offline until a readmission, with ${JSON.stringify(options)}`, async (world) => {
      const team = await startTeam(world, KIND);
      let tab = team.device("ada").open();
      const start = async (isOnline: boolean, more = {}): Promise<string> => {
        tab = await tab.reload();
        tab.device.setOnline(isOnline);
        return connect(tab, { ...options, ...more }).then(
          async (remuda) => (await remuda.access()).role,
          ({ code }) => code,
        );
      };
      const remuda = await connect(tab, options);
      if (moment === "a start") await tab.close();
      await team.admin.removeMember("ada");
      const seen = await (moment === "a start" ? start(true) : outcome(remuda.renew()));
      expect([seen, await start(false), await start(false)]).toEqual(Array(3).fill("client/access-denied"));
      expect(await start(false, { offline: true })).toBeNull();
      await team.admin.addMember({ user: "ada" });
      expect([await start(true), await start(false)]).toEqual(["editor", "editor"]);
    });

test("an expired sign-in, a proxy's 403 and another user's refusal leave the offline start alone", async (world) => {
  const team = await startTeam(world);
  const tab = world.device().open();
  const start = (token: string) => outcome(connect(tab, { token }).then((remuda) => remuda.close()));
  await start("ada");
  team.decisions = { ada: null, ben: "forbidden" };
  expect([await start("ada"), await start("ben")]).toEqual(Array(2).fill("client/access-denied"));
  team.portal = 403;
  expect([await start("ada"), await start("ada")]).toEqual(["ok", "ok"]);
});

for (const start of ["online", "offline"])
  test(`every tab gets each event of an append once, after an ${start} start`, async (world) => {
    const device = (await startTeam(world, KIND)).device("ada");
    const first = await connect(device.open());
    await put(first, "creates the lane").then(() => first.close());
    device.setOnline(start === "online");
    const clients = [await connect(device.open()), await connect(device.open())];
    device.setOnline(false);
    await world.sleep(1_000);
    const seen = clients.map((remuda) => {
      const states = new Map<string, string[]>();
      remuda.addEventListener("append", ({ detail }) =>
        states.set(detail.messageId, [...(states.get(detail.messageId) ?? []), detail.state]),
      );
      return states;
    });
    const [kept, dismissed] = await Promise.all(
      ["kept", "dismissed"].map((payload) => clients[0].append({ lane: "chat", payload })),
    );
    await world.sleep(1_000);
    await clients[1].dismiss(dismissed.entry);
    expect(await outcome(dismissed.durable)).toBe("outbox/withdrawn");
    clients.push(await connect(device.open()));
    const queued = () => world.sleep(1_000).then(() => clients.map(({ status }) => status.outbox.queued));
    expect(await queued()).toEqual([1, 1, 1]);
    device.setOnline(true);
    await kept.durable;
    expect(await queued()).toEqual([0, 0, 0]);
    for (const states of seen)
      expect([...states.values()].map(String)).toEqual(["queued,sent,provisional,durable", "queued,failed"]);
  });

test("a failed start names its cause", async (world) => {
  const team = await startTeam(world);
  const tab = team.device("ada").open();
  team.portal = 500;
  expect(await refusal(connect(tab))).toMatch(/^client\/access-unreachable: .* answered with an error.*HTTP 500/);
  team.portal = 0;
  tab.device.link.cut();
  expect(await refusal(connect(tab))).toMatch(/Check the network, and that it is running\./);
  expect(await refusal(tab.imports.remuda.connect("http://127.0.0.1:3001"))).toMatch(/this page's origin/);
  tab.device.setOnline(false);
  expect(await refusal(connect(tab))).toMatch(/^client\/access-unreachable: The device is offline/);

  tab.device.setOnline(true);
  await connect(tab);
  tab.device.setOnline(false);
  const uncached = await tab.reload();
  uncached.realm.scope.Worker = class {
    onerror: (event: object) => void;
    postMessage = () => world.timer(1).then(() => this.onerror({}));
    terminate = () => undefined;
  };
  expect(await refusal(connect(uncached))).toMatch(/^client\/no-worker: The page is offline.*service worker/);
});

test("an owner is told that the provider has refused a request as too large", async (world) => {
  const team = await startTeam(world);
  captivePortal(world, team.provider.url, 413);
  expect(await refusal(team.admin.usage())).toMatch(/^admin\/refused.*HTTP 413: the request is too large/);
});
