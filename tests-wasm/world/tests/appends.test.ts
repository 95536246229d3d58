/** An append arrives once and in order, through stalls, reloads, restarts and key rotations. */
import { outcome } from "../support/demo-user.js";
import { follow, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const PROVIDERS = { "Remuda's provider": [], "a provider without extensions": ["--no-pipelining"] };

/** Iterates `messages()` in the background. */
async function chat(remuda, options = {}) {
  const [messages, shown] = [await remuda.messages("chat", options), []];
  void outcome(
    (async () => {
      for await (const message of messages) shown.push(message);
    })(),
  );
  return { messages, shown, texts: () => shown.map(({ data }) => data) };
}

async function start(world, kind, flags = []) {
  const team = await startTeam(world, kind, flags);
  const device = team.device("alice");
  const tab = device.open();
  const alice = await tab.imports.remuda.connect("/access");
  const bob = await team.join("bob");
  const [records, reader] = [follow(bob, "chat", { from: "start" }).texts, await chat(bob)];
  await put(alice, "0");
  return { team, device, tab, alice, bob, records, reader };
}

for (const [name, flags] of Object.entries(PROVIDERS)) {
  test(`bytes that arrive after their retry show once, with ${name}`, async (world) => {
    const { device, tab, alice, bob, records, reader } = await start(world, { encrypted: true }, flags);
    device.link.stall(20_000);
    await alice.append({ lane: "chat", payload: "1" });
    await world.sleep(1_000);
    // A frozen tab keeps its connection, and the next tab takes over its outbox.
    for (const realm of [tab.realm, ...tab.workers]) realm.pause();
    await put(await device.open().imports.remuda.connect("/access"), "2");
    await world.sleep(20_000);
    await put(bob, "3");
    await world.eventually(() => expect(reader.texts()).toEqual([0, 1, 2, 3]));
    expect(records).toEqual(flags.length > 0 ? ["0", "1", "2", "1", "3"] : ["0", "1", "2", "3"]);
    const resumed = await chat(bob, { after: reader.shown[2].record.item });
    await world.eventually(() => expect(resumed.texts()).toEqual([3]));
  });

  for (const kind of ["fast", "standard"]) {
    test(`key rotations fail no append in flight on a ${kind} stream, with ${name}`, async (world) => {
      const { team, device, alice, reader } = await start(world, { class: kind, encrypted: true }, flags);
      const tickets = [];
      for (const ways of [["up"], ["down"], ["up", "down"]]) {
        device.link.stall(3_000, ways);
        for (const _ of ways) tickets.push(await alice.append({ lane: "chat", payload: `${tickets.length + 1}` }));
        await world.sleep(500);
        await team.admin.revokeGrants();
        await Promise.all(tickets.map(({ durable }) => durable));
      }
      await world.eventually(() => expect(reader.texts()).toEqual([0, 1, 2, 3, 4]));
    });
  }
}

test("a restarted provider recognises the retry of a writer that cannot read", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const { texts } = follow(await team.join("bob"), "chat", { from: "start" });
  await put(await team.join("bob"), "0");
  team.rights.alice = { verbs: ["APPEND"] };
  const device = team.device("alice");
  const alice = await device.open().imports.remuda.connect("/access");
  await (await alice.append({ lane: "chat", payload: "1" })).provisional;
  device.link.stall(60_000, ["down"]);
  const ticket = await alice.append({ lane: "chat", payload: "2" });
  await world.eventually(() => expect(texts).toContain("2"));
  team.provider.restart();
  await ticket.provisional;
  await alice.append({ lane: "chat", payload: "3" });
  await world.eventually(() => expect(texts).toEqual(["0", "1", "2", "3"]));
});

for (const authors of [true, false]) {
  test(`one member's id suppresses no message of another, ${authors ? "with" : "without"} authors`, async (world) => {
    const { alice, bob, reader } = await start(world, { authors });
    for (const [remuda, payload] of [
      [bob, "1"],
      [alice, authors ? "1" : "2"],
    ])
      await (await remuda.append({ lane: "chat", payload, messageId: "07".repeat(32) })).durable;
    await world.eventually(() => expect(reader.texts()).toEqual([0, 1, authors ? 1 : 2]));
  });
}

test("an append waits in the outbox for a key that the endpoint gives late", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const connect = (device) => device.open().imports.remuda.connect("/access", { token: "alice" });
  const device = world.device();
  await (await connect(device)).close();
  await team.admin.revokeGrants();
  team.portal = 503;
  const alice = await connect(device);
  await world.sleep(10_000);
  const ticket = await alice.append({ lane: "chat", payload: "late" });
  await world.sleep(10_000);
  team.portal = 0;
  await ticket.durable;
  const { texts } = follow(await team.join("bob"), "chat", { from: "start" });
  await world.eventually(() => expect(texts).toEqual(["late"]));
});

test("a client appends nothing once its grant has run out, whatever the provider still accepts", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  team.rights.alice = { ttlMs: 10_000 };
  const { texts } = follow(await team.join("bob"), "chat", { from: "start" });
  const alice = await team.join("alice");
  await put(alice, "before");
  team.portal = 503;
  // The provider allows another minute for clock skew.
  await world.sleep(15_000);
  const ticket = await alice.append({ lane: "chat", payload: "late" });
  expect(await outcome(alice.send({ lane: "chat", payload: "never" }))).toBe("client/no-session");
  await world.sleep(15_000);
  expect([ticket.state, texts]).toEqual(["queued", ["before"]]);
  team.portal = 0;
  await ticket.durable;
});

for (const kind of ["fast", "standard"])
  test(`a retry on a ${kind} stream gets its outcome after the writer has lost its right`, async (world) => {
    const { team, device, alice, records } = await start(world, { class: kind });
    device.link.stall(60_000, ["down"]);
    const stored = await alice.append({ lane: "chat", payload: "1" });
    await world.eventually(() => expect(records).toEqual(["0", "1"]));
    team.rights.alice = { role: "viewer" };
    await team.admin.revokeGrants();
    device.link.cut();
    device.link.restore();
    await stored.durable;
    expect(await outcome(put(alice, "2"))).toBe("provider/verb-denied");
    expect(records).toEqual(["0", "1"]);
  });
