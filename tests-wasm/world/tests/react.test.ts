/** The hooks of `remuda/react`. */
import type { Remuda } from "remuda";
import { demo, STANDARD, startDemo, write } from "../support/demo-user.js";
import { renderHook } from "../support/react.js";
import { openDocument, type Page, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

test("a connection is opened once for its dependencies, shown only with them, and closed after them", async (world) => {
  await startTeam(world);
  const [tab, opened] = [world.device().open(), [] as Remuda[]];
  const open = async (token: string): Promise<Remuda> =>
    opened[opened.push(await tab.imports.remuda.connect("/access", { token, user: token })) - 1];
  const view = renderHook(
    tab,
    ({ useConnection }, user) => `${user} ${opened.indexOf(useConnection(() => open(user), [user]).value)}`,
    "a",
  );
  const states = (): Promise<string[]> => world.sleep(2_000).then(() => opened.map(({ status }) => status.connection));
  expect(await states()).toEqual(["open"]);
  view.render("b");
  expect(await states()).toEqual(["closed", "open"]);
  view.unmount();
  expect(await states()).toEqual(["closed", "closed"]);
  expect([...new Set(view.results)]).toEqual(["a -1", "a 0", "b -1", "b 1"]);
});

for (const [status, code, requests] of [
  [502, "client/access-unreachable", 2],
  [401, "client/access-denied", 1],
] as const)
  test(`a connection that fails with ${code} is shown with it, and opened again if that may pass`, async (world) => {
    const team = Object.assign(await startTeam(world), { portal: status as number });
    const tab = team.device("ada").open();
    const view = renderHook(tab, ({ useConnection }) => useConnection(() => tab.imports.remuda.connect("/access"), []));
    await world.eventually(() => expect(view.latest().error.code).toBe(code));
    team.portal = 0;
    await world.sleep(10_000);
    expect([team.requests, view.latest().value !== null]).toEqual([requests, requests > 1]);
  });

test("the status, the items and the outbox follow the client, and paging never empties the list", async (world) => {
  const [{ provider, open }, tab] = [startDemo(world, ...STANDARD), world.device().open()];
  const { client, lane, put } = await open(tab);
  await write(provider, "text", 5);
  const view = renderHook(
    tab,
    ({ useStatus, useItems, useOutbox }, limit) => {
      const { items, ...state } = useItems(client, { lanes: [lane(0)], verification: "receipts", limit });
      const [{ connection }, outbox] = [useStatus(client), useOutbox(client).map(({ state }) => state)];
      return { ...state, connection, outbox, items: items.map(({ item }) => item).join() };
    },
    2,
  );
  const shows = (expected: object) => world.eventually(() => expect(view.latest()).toMatchObject(expected));
  await shows({ connection: "open", items: "4,5", caughtUp: true, outbox: [] });
  expect(view.results.splice(0)[0].caughtUp).toBe(false);
  await put("own");
  await shows({ items: "5,6", outbox: ["durable"] });
  view.render(3);
  await shows({ items: "4,5,6" });
  await view.latest().loadEarlier(2);
  await demo(provider, "control/lies", { lies: ["forge-receipt-key"], after: 0 });
  await write(provider, "forged");
  await shows({ items: "2,3,4,5,6", error: { code: "verify/signature" } });
  expect(view.results.map(({ items }) => items)).not.toContain("");
});

test("a document is made once, shows its state, and is destroyed with its component", async (world) => {
  const tab = (await startTeam(world)).device("ada").open();
  const [remuda, made] = [await tab.imports.remuda.connect("/access"), [] as Page[]];
  const open = (): Page => made[made.push(openDocument(tab.imports, remuda)) - 1];
  const view = renderHook(tab, ({ useDocument }) => useDocument(open, []));
  await world.eventually(() => expect(view.latest().isConnected).toBe(true));
  tab.device.setOnline(false);
  made[0].type("a");
  await world.eventually(() => expect([view.latest().isConnected, view.latest().pendingDurable]).toEqual([false, 1]));
  view.unmount();
  await world.eventually(() => expect(made.map(({ isDestroyed }) => isDestroyed)).toEqual([true]));
});

test("a connection follows each recovery, with its unsent message", async (world) => {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const device = team.device("ada");
  const tab = device.open();
  const view = renderHook(tab, ({ useConnection, useMessages }) => {
    const { value: remuda } = useConnection(() => tab.imports.remuda.connect("/access"), []);
    return { remuda, chat: useMessages(remuda, "chat") };
  });
  const texts = () => view.latest().chat.messages.map(({ data }) => data);
  await world.eventually(() => expect(view.latest().remuda.status.connection).toBe("open"));
  await (await view.latest().chat.append("saved")).durable;
  const backup = team.provider.folder.copy();
  for (const isRestored of [true, false]) {
    const before = texts();
    await world.sleep(2_000);
    if (isRestored) team.provider.restart(backup);
    else {
      device.setOnline(false);
      await view.latest().chat.append("unsent");
    }
    const { stream } = await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true });
    team.admin = stream;
    device.setOnline(true);
    await world.eventually(() => {
      expect(view.latest().remuda.session.streamId).toBe(stream.streamId);
      expect(texts()).toEqual(isRestored ? ["saved"] : [...before, "unsent"]);
    }, 120_000);
  }
});
