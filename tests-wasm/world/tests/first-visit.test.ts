/** What a visitor waits for, and what it downloads. */
import { gate } from "../support/author-and-reader.js";
import { holdModules } from "../support/module-download.js";
import { follow, openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

for (const kind of ["standard", "fast"] as const)
  test(`a first record of a ${kind} stream waits for no session, and the module for no grant`, async (world) => {
    const team = await startTeam(world, { class: kind, encrypted: true });
    const [writer, device, worker] = [await team.join("writer"), team.device("reader"), gate()];
    await put(writer, "early");
    const tab = device.open();
    tab.realm.scope.Worker = class extends tab.realm.scope.Worker {
      constructor(script: URL) {
        super(script);
        worker.open();
      }
    };
    team.delay = Promise.all([holdModules(tab, Promise.resolve()), worker.opened]);
    device.link.handshakeMs = 2_000;
    const { texts } = follow(await tab.imports.remuda.connect("/access"), "chat", { from: "start" });
    await world.eventually(() => expect(texts).toEqual(["early"]));
    await put(writer, "between");
    expect(world.network.requests.filter(({ from, line }) => from === "reader" && /^WS/.test(line))).toEqual([]);
    await world.eventually(() => expect(texts).toEqual(["early", "between"]));
    await put(writer, "live");
    await world.eventually(() => expect(texts).toEqual(["early", "between", "live"]));
  });

test("a stored document shows before the module has loaded, and only to its user", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const device = team.device("alice");
  let tab = device.open();
  const open = (options = {}) => openDocument(tab.imports, tab.imports.remuda.connect("/access"), "page", options);
  const first = open();
  await first.whenSynced;
  await first.type("stored").whenDurable();

  tab = await tab.reload();
  const module = gate();
  const download = holdModules(tab, module.opened);
  const early = open();
  await download;
  await world.eventually(() => expect(early.text).toBe("stored"));
  early.type(" and early");
  module.open();
  await early.whenDurable();
  expect(early.durableDoc.getText().toJSON()).toBe("stored and early");

  device.cookie = "user=bob";
  tab = await tab.reload();
  const foreign = open({ connect: false });
  await foreign.whenLoaded;
  expect(foreign.text).toBe("");
});

test("packed payloads reach another user whole and in order", async (world) => {
  const team = await startTeam(world, { class: "standard", encrypted: true });
  const { Packer, unpack } = team.node.imports.pack;
  const packer = new Packer(await team.join("writer"), { lane: "log" });
  const lines = Array.from({ length: 3_000 }, (_, number) => `line ${number} `.repeat(5));
  const tickets = new Set(await Promise.all(lines.map((line) => packer.append(line))));
  expect(tickets.size).toBeLessThan(5);
  const read = [];
  for await (const item of (await team.join("reader")).subscribe({ lanes: ["log"] })) {
    if (item.record === "application") read.push(...unpack(item.payload).map((part) => new TextDecoder().decode(part)));
    if (read.length >= lines.length) break;
  }
  expect(read).toEqual(lines);
});
