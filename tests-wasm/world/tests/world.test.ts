/** The world itself: it repeats exactly, and its tabs, storage and network behave as a browser's do. */
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { test as vitest } from "vitest";
import { follow, openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import { World } from "../support/world.js";

/** Two tabs and a bot edit an encrypted document through a crash, a reload and a removal. */
async function busyDay(world: World): Promise<string> {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const device = team.device("alice");
  const open = (tab) => openDocument(tab.imports, tab.imports.remuda.connect("/access"));
  const first = device.open();
  const [alice, again, bob] = [open(first), open(device.open()), team.open(team.join("bob"))];
  await alice.type("a").whenDurable();
  await world.eventually(() => expect([again.text, bob.text]).toEqual(["a", "a"]));
  team.provider.kill();
  await again.type("b").whenStored();
  const reloaded = open(await first.reload());
  await world.eventually(() => expect(reloaded.text).toBe("ab"));
  team.provider.start();
  await world.eventually(() => expect(bob.text).toBe("ab"));
  await team.admin.removeMember("bob");
  await reloaded.type("c").whenDurable();
  const carol = team.open(team.join("carol"));
  await carol.whenSynced;
  expect([carol.text, bob.text]).toEqual(["abc", "ab"]);
  return world.network.trace;
}

vitest(
  "a seed repeats every byte at the same time, whenever garbage is collected, and another seed does not",
  async () => {
    const trace = await new World(1).run(busyDay);
    setFlagsFromString("--expose-gc");
    const [again, collect] = [new World(1), runInNewContext("gc")];
    let tasks = 0;
    again.clock.afterTask = () => ++tasks % 1_000 === 0 && collect();
    expect(await again.run(busyDay)).toBe(trace);
    expect(tasks).toBeGreaterThan(1_000);
    expect(await new World(2).run(busyDay)).not.toBe(trace);
  },
);

vitest("a story fails if it hangs, or if a realm throws", async () => {
  await expect(new World(1).run(() => new Promise(() => {}))).rejects.toThrow("does not happen");
  const throws = async (world: World) => {
    const { scope } = world.device().open().realm;
    scope.setTimeout(() => Promise.reject(new Error("uncaught")));
    await world.sleep(10);
  };
  await expect(new World(1).run(throws)).rejects.toThrow("uncaught");
});

test("a crashed tab loses its open transaction and its lock, and keeps what it committed", async (world) => {
  const device = world.device();
  const result = (request) =>
    new Promise((resolve) => request.addEventListener("success", () => resolve(request.result)));
  const open = ({ realm }) => {
    const request = realm.scope.indexedDB.open("test", 1);
    request.onupgradeneeded = () => request.result.createObjectStore("rows");
    return result(request);
  };
  const [doomed, other] = [device.open(), device.open()];
  const database = await open(doomed);
  const write = (key) => result(database.transaction("rows", "readwrite").objectStore("rows").put(1, key));
  await new Promise((held) => doomed.realm.scope.navigator.locks.request("lock", () => new Promise(() => held())));
  const waiting = other.realm.scope.navigator.locks.request("lock", () => "granted");
  await write("committed");
  await write("open");
  doomed.crash();
  expect(await waiting).toBe("granted");
  expect(await result((await open(other)).transaction("rows").objectStore("rows").getAllKeys())).toEqual(["committed"]);
});

test("a page in the back/forward cache runs no timer until it returns", async (world) => {
  const tab = world.device().open();
  let ticks = 0;
  tab.realm.scope.setInterval(() => ticks++, 1_000);
  await tab.leave();
  await world.sleep(10_000);
  expect(ticks).toBe(0);
  tab.back();
  await world.sleep(1_500);
  expect(ticks).toBe(2);
});

test("a stalled connection delivers late, and a cut one loses what was in flight", async (world) => {
  const [server, { link, realm }] = [world.process(), world.process()];
  const url = "http://127.0.0.1:1/";
  server.serve(url, async () => new Response("pong"));
  const [startMs, late] = [world.now, realm.scope.fetch(url)];
  await world.sleep(1);
  link.stall(5_000);
  expect(await (await late).text()).toBe("pong");
  expect(world.now - startMs).toBeGreaterThan(5_000);
  const lost = realm.scope.fetch(url);
  await world.sleep(1);
  link.cut();
  await expect(lost).rejects.toThrow("Failed to fetch");
});

test("a Node client's storage folder keeps an unsent append for the next process", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  const options = { token: "bot", storage: { path: join(world.folder, "bot") } };
  const first = world.process();
  const bot = await first.imports.remuda.connect(team.url, options);
  await put(bot, "one");
  first.link.cut();
  await bot.append({ lane: "chat", payload: "two" });
  await bot.close();
  await world.process().imports.remuda.connect(team.url, options);
  const { texts } = follow(await team.join("reader"), "chat", { from: "start" });
  await world.eventually(() => expect(texts).toEqual(["one", "two"]));
});
