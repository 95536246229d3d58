/** A tab learns from the storage which documents have unsent edits, also if the tab that made them announced nothing. */
import { openDocument, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

async function start(world: World) {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const device = team.device("alice");
  const join = async () => {
    const tab = device.open();
    const remuda = await tab.imports.remuda.connect("/access");
    const { lanesOf, unsentDocuments } = tab.imports.yjs;
    const page = openDocument(tab.imports, remuda);
    await page.whenLoaded;
    const { document: lane } = await lanesOf(remuda, page.roomname);
    return { tab, remuda, page, lane, unsent: (): Promise<string[]> => unsentDocuments(remuda) };
  };
  /** A disconnected provider stores its edits, and tells no other tab. */
  const typeUnheard = async ({ tab, page }: Awaited<ReturnType<typeof join>>, text: string): Promise<void> => {
    page.disconnect();
    await page.type(text).whenStored();
    await tab.close();
  };
  const arrives = async (text: string): Promise<void> => {
    const carol = team.open(team.join("carol"));
    await world.eventually(() => expect(carol.text).toBe(text));
  };
  const first = await join();
  await first.page.whenSynced;
  return { team, device, first, join, typeUnheard, arrives };
}

test("an open document takes the stored edits that it has not heard of, and sends them", async (world) => {
  const { first, join, typeUnheard, arrives } = await start(world);
  expect(await first.unsent()).toEqual([]);
  await typeUnheard(await join(), "unheard");
  expect(await first.unsent()).toEqual([first.lane]);
  expect([first.page.text, first.page.pendingDurable]).toEqual(["unheard", 1]);
  await first.page.whenDurable();
  expect(await first.unsent()).toEqual([]);
  await arrives("unheard");
  await world.sleep(2_000);
  first.page.disconnect();
  expect(await first.unsent()).toEqual([]);
});

test("a new connection sends such edits by itself", async (world) => {
  const { device, first, join, typeUnheard, arrives } = await start(world);
  const second = await join();
  device.link.cut();
  await typeUnheard(second, "unheard");
  await world.eventually(() => expect(first.remuda.status.connection).toBe("waiting"));
  device.link.restore();
  await arrives("unheard");
});

test("the held edits of a tab that started offline are listed until they are durable", async (world) => {
  const { device, first, join, arrives } = await start(world);
  device.link.cut();
  const second = await join();
  await second.page.type("held").whenStored();
  await second.tab.close();
  expect(await first.unsent()).toEqual([first.lane]);
  expect(first.page.text).toBe("");
  device.link.restore();
  await arrives("held");
  await world.eventually(async () => expect(await first.unsent()).toEqual([]));
});

test("discarded edits do not return", async (world) => {
  const { device, first, join, typeUnheard } = await start(world);
  const second = await join();
  device.link.cut();
  await typeUnheard(second, "unwanted");
  await first.unsent();
  await Promise.all([first.page.discardEdits(), first.unsent()]);
  expect([await first.unsent(), first.page.text]).toEqual([[], ""]);
});

test("the edits of a tab that is still on a replaced stream are taken over", async (world) => {
  const { team, first, join, typeUnheard, arrives } = await start(world);
  await first.page.type("before").whenDurable();
  team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true })).stream;
  const second = await join();
  await second.page.whenSynced;
  await world.eventually(async () => expect(await second.unsent()).toEqual([]));
  await typeUnheard(first, " after");
  expect(await second.unsent()).toEqual([second.lane]);
  await arrives("before after");
});
