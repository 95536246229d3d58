/** The owner's state fails closed, and the access endpoint's cost does not grow with the team. */

import { cpSync, rmSync } from "node:fs";
import { ed25519, x25519 } from "@noble/curves/ed25519.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import type { StateStore, StreamAdmin } from "remuda/admin";
import { documented, startOwned } from "../support/owner.js";
import { follow, PLAIN, put, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

/** The public keys of a new device. */
function device(world: World) {
  const [holder, member] = [world.random.bytes(32), world.random.bytes(32)];
  return { holderKey: bytesToHex(ed25519.getPublicKey(holder)), memberKey: bytesToHex(x25519.getPublicKey(member)) };
}

const ask = (world: World, stream: StreamAdmin, user: string): Promise<string> =>
  refusal(stream.access({ user, ...device(world) }));

for (const encrypted of [true, false]) {
  test(`missing and older state admit nobody until the list is confirmed (encrypted: ${encrypted})`, async (world) => {
    const team = await startOwned(world, { encrypted });
    const { openStream } = team.server.imports.admin;
    const [{ state }, older] = [team.owner, `${team.owner.state}-older`];
    for (const user of ["alice", "bob"]) expect(await ask(world, team.admin, user)).toBe("accepted");
    cpSync(state, older, { recursive: true });
    for (const _attempt of [1, 2])
      expect(await refusal(team.admin.removeMember("bbo"))).toMatch(/^client\/invalid-argument.*never been a member/);
    await team.admin.removeMember("bob");
    for (const other of [older, `${state}-missing`, undefined]) {
      const stream = await openStream({ ...team.owner, state: other });
      expect(await ask(world, stream, "bob")).toMatch(/^admin\/state-stale.*confirm-members/);
      expect(await refusal(stream.addMember({ user: "carol" }))).toMatch(/^admin\/state-stale/);
    }
    expect(await ask(world, team.admin, "alice")).toBe("accepted");

    rmSync(state, { recursive: true });
    await team.admin.removeMember("never seen");
    expect(await ask(world, team.admin, "bob"), "a removal does not make the state current").toMatch(
      /^admin\/state-stale/,
    );
    expect((await team.run(documented("Lost or outdated state")[0])).code).toBe(0);
    expect(await refusal(team.join("bob"))).toMatch(/^client\/access-denied.*Ask the owner/);
    await put(await team.join("alice"), "hello");
    await team.admin.addMember({ user: "dave" });
    expect([await ask(world, team.admin, "dave"), await ask(world, team.admin, "never seen")]).toEqual([
      "accepted",
      expect.stringMatching(/^admin\/member-removed/),
    ]);
  });

  test(`servers that share only compareAndSet keep every change (encrypted: ${encrypted})`, async (world) => {
    const rows = new Map<string, string>();
    const state: StateStore = {
      get: async (key) => rows.get(key),
      compareAndSet: async (key, expected, value) =>
        (rows.get(key) ?? null) === expected && Boolean(rows.set(key, value)),
    };
    const [first, ...others] = [0, 1, 2].map(() => world.process("server").imports.admin);
    const owner = { node: world.provider().url, keys: first.generateOwnerKeys(), name: "team", state, ...PLAIN };
    const servers = [await first.createStream({ ...owner, encrypted })];
    for (const other of others) servers.push(await other.openStream(owner));
    await Promise.all(servers.map((server, index) => ask(world, server, `old ${index}`)));
    await Promise.all(
      servers.flatMap((server, index) => [server.removeMember(`old ${index}`), ask(world, server, `new ${index}`)]),
    );
    for (const [index, server] of servers.entries()) {
      expect(await ask(world, server, `old ${(index + 1) % 3}`)).toMatch(/^admin\/member-removed/);
      expect(await ask(world, server, `new ${index}`)).toBe("accepted");
    }
  });
}

test("a late write under an expired lock does not undo a removal", async (world) => {
  const rows = new Map<string, string>();
  let beforeSet: (() => Promise<void>) | null = null;
  const state: StateStore = {
    get: (key) => rows.get(key),
    async set(key, value) {
      const pause = beforeSet;
      beforeSet = null;
      await pause?.();
      rows.set(key, value);
    },
    lock: (_, task) => task(),
  };
  const { createStream, generateOwnerKeys, openStream } = world.process().imports.admin;
  const owner = { node: world.provider().url, keys: generateOwnerKeys(), name: "team", state, ...PLAIN };
  const [slow, other] = [await createStream(owner), await openStream(owner)];
  expect(await ask(world, slow, "bob")).toBe("accepted");
  beforeSet = () => other.removeMember("bob");
  await ask(world, slow, "carol");
  expect(await ask(world, slow, "bob")).toMatch(/^admin\/state-stale/);
});

test("requests share two provider reads, and abandoned requests store nothing", async (world) => {
  const [host, server] = [world.provider(), world.process("server")];
  const { accessHandler, createStream, generateOwnerKeys } = server.imports.admin;
  const rows = new Map<string, string>();
  const counts = { reads: 0, locks: 0 };
  const stream = await createStream({
    ...{ node: host.url, keys: generateOwnerKeys(), name: "team", encrypted: true, authors: false },
    state: {
      get: (key) => rows.get(key),
      set: (key, value) => rows.set(key, value),
      lock(_, task) {
        counts.locks++;
        return task();
      },
    },
    async readChain({ streamId }) {
      counts.reads++;
      const response = await server.realm.scope.fetch(`${host.url}/cbqs/broker-state?stream=${streamId}`);
      return response.ok ? response.arrayBuffer() : null;
    },
  });
  const known = { user: "alice", ...device(world) };
  Object.assign(counts, { reads: 0, locks: 0 });
  await stream.access(known);
  expect([counts.reads, (await stream.usage()).sessions], "a new device").toEqual([2, 0]);
  Object.assign(counts, { reads: 0, locks: 0 });
  await Promise.all(Array.from({ length: 100 }, () => stream.access(known)));
  expect(counts).toEqual({ reads: 2, locks: 0 });

  const left = new AbortController();
  const authorize = () => {
    left.abort();
    return { user: "bob" };
  };
  const handler = accessHandler({ stream, authorize });
  const init = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(device(world)) };
  expect((await handler(new Request(host.url, { ...init, signal: left.signal }))).status).toBe(408);
  expect([counts.reads, (await stream.members()).length]).toEqual([2, 1]);
});

test("a device without history keeps every key since it joined", async (world) => {
  const team = await startOwned(world, { class: "standard", encrypted: true });
  team.rights.erin = { history: false };
  await team.admin.revokeGrants();
  const request = { user: "erin", history: false, ...device(world) };
  const generations = async () => (await team.admin.access(request)).dataKeys.map(({ generation }) => generation);
  expect(await generations()).toEqual(["1"]);
  const [erin, events] = [await team.join("erin"), []];
  erin.addEventListener("key", ({ detail }) => events.push([detail.state, detail.generation]));
  const { texts } = follow(erin);
  await put(erin, "one");
  await team.admin.revokeGrants();
  await put(await team.join("alice"), "two");
  await world.eventually(() => expect(texts).toEqual(["one", "two"]));
  expect([await generations(), events]).toEqual([["1", "2"], [["opened", 2n]]]);
});
