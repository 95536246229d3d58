/** A call fails when its purpose is not met. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { outboxOf } from "../support/browser-user.js";
import { startSite } from "../support/default-site.js";
import { exported } from "../support/exports.js";
import { startOwned } from "../support/owner.js";
import { follow, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const SAFE = { encrypted: true, authors: true, config: { retentionMs: Infinity } };

for (const kind of ["fast", "standard"] as const)
  for (const role of ["leader", "follower"])
    test(`a ${role}'s \`dismiss\` succeeds only for a message that is never sent: ${kind}`, async (world) => {
      const team = await startTeam(world, { ...SAFE, class: kind });
      const device = team.device("ada");
      const leader = await device.open().imports.remuda.connect("/access");
      const client = role === "leader" ? leader : await device.open().imports.remuda.connect("/access");
      const { texts } = follow(await team.join("bob"));
      const early = await client.append({ lane: "chat", payload: "early" });
      await early.durable;
      expect(await refusal(client.dismiss(early.entry))).toMatch(/^client\/already-sent/);

      device.link.stall(20_000);
      const left = await client.append({ lane: "chat", payload: "left" });
      await world.sleep(2_000);
      device.setOnline(false);
      await world.sleep(1_000);
      const waiting = await client.append({ lane: "chat", payload: "waiting" });
      expect(await refusal(client.dismiss(left.entry))).toMatch(/^client\/already-sent/);
      await client.dismiss(waiting.entry);
      expect((await outboxOf(client)).map(({ entry }) => entry)).not.toContain(waiting.entry);

      device.setOnline(true);
      await put(client, "last");
      await world.eventually(() => expect(texts).toEqual(["early", "left", "last"]));
    });

test("a `dismiss` that races with the sender says which of them has won", async (world) => {
  const team = await startTeam(world, SAFE);
  const client = await team.device("ada").open().imports.remuda.connect("/access");
  const { texts } = follow(await team.join("bob"));
  const sent = ["first"];
  await put(client, "first");
  for (const payloads of [["a"], ["b", "c", "d"], ["e", "f"]]) {
    const tickets = await Promise.all(payloads.map((payload) => client.append({ lane: "chat", payload })));
    const outcomes = await Promise.all(tickets.map(({ entry }) => refusal(client.dismiss(entry))));
    sent.push(...payloads.filter((_, at) => outcomes[at] !== "accepted"));
  }
  await put(client, "last");
  await world.eventually(() => expect(texts).toEqual([...sent, "last"]));
});

for (const issuer of ["access", "issueGrant"] as const)
  test(`a client with explicit options and a grant from \`${issuer}\` cannot append to a default stream`, async (world) => {
    const site = startSite(world);
    const stream = await site.serve("team");
    const { connect, generateHolderKey, generateMemberKey } = site.node.imports.remuda;
    const [holder, member] = [await generateHolderKey(), await generateMemberKey()];
    const request = { user: "sensor", holderKey: holder.publicKey, memberKey: member.publicKey };
    const { context, streamId, node, endpoint, grant, dataKeys } = await stream.access(request);
    const script = await connect({
      ...{ context, streamId, node, endpoint, class: "fast", allowLoopback: true, laneNames: true },
      grant: issuer === "access" ? Buffer.from(grant, "hex") : await stream.issueGrant(request),
      signer: holder.privateKey,
      dataKeys: dataKeys.map(({ generation, key }) => ({
        generation: BigInt(generation),
        key: Buffer.from(key, "hex"),
      })),
    });
    const record = { lane: "chat", payload: '"too hot"' };
    const chat = await script.messages("chat");
    for (const call of [() => script.append(record), () => script.send(record), () => chat.append("too hot")])
      expect(await refusal(call())).toMatch(/^client\/unsigned-append: .*access endpoint/);
    expect(await outboxOf(script)).toEqual([]);
  });

test("a message with a part that JSON would lose is refused, and the error names that part", async (world) => {
  const chat = await (await (await startTeam(world, SAFE)).join("ada")).messages("chat");
  for (const [data, part] of [
    [new Map([["a", 1]]), "Map"],
    [{ tags: new Set([1]) }, 'Set at "tags"'],
    [{ price: Number.NaN }, 'NaN at "price"'],
    [[-Infinity], '-Infinity at "0"'],
    [{ file: Uint8Array.of(1) }, 'bytes at "file"'],
    [{ file: Buffer.of(1) }, 'bytes at "file"'],
    [{ file: new ArrayBuffer(1) }, 'ArrayBuffer at "file"'],
    [{ deep: [{ cause: new Error("lost") }] }, 'Error at "cause"'],
    [{ at: new Date("never") }, 'invalid Date at "at"'],
    [[1, undefined], 'undefined at "1"'],
    [{ reply: Promise.resolve() }, 'Promise at "reply"'],
  ] as const) {
    const message = await refusal(chat.append(data));
    expect(message).toMatch(/^client\/invalid-argument/);
    expect(message).toContain(`JSON has no ${part}`);
  }
  class Point {
    x = 1;
  }
  await chat.append({ at: new Date(0), absent: undefined, empty: null, point: new Point() });
  const { value } = await chat[Symbol.asyncIterator]().next();
  expect(value.data).toEqual({ at: "1970-01-01T00:00:00.000Z", empty: null, point: { x: 1 } });
});

test("an export that names an unused lane or document fails, unless the caller allows that", async (world) => {
  const team = await startOwned(world, SAFE);
  const ada = await team.join("ada");
  await put(ada, "pass", "inspections");
  await (await team.load(ada)).type("text").whenDurable();
  const save = (options: object) => exported(team.node.imports, ada, options);
  expect(await refusal(save({ lanes: ["inspections", "Inspections"] }))).toMatch(/allowUnused.*\("Inspections"\)$/);
  expect(await refusal(save({ documents: ["plan", "paln"] }))).toMatch(/\(document "paln"\)$/);
  expect(await refusal(save({ lanes: "all", names: ["typo"] }))).toMatch(/\("typo"\)$/);
  expect(await save({ lanes: ["typo"], allowUnused: true })).toMatchObject({ result: "verified", entries: 0 });

  await world.sleep(60_000);
  const from = new Date(world.now - 1_000);
  await put(ada, "later", "other");
  const quiet = await save({ lanes: ["inspections"], documents: ["plan"], from });
  expect(quiet).toMatchObject({ result: "verified", entries: 0 });
});

const QUEUE = { lane: "jobs", group: "mailers" };

async function startQueue(world) {
  const team = await startTeam(world, { ...SAFE, class: "standard" });
  team.rights.admin = { role: "admin" };
  const admin = await team.join("admin");
  /** Acknowledges this many jobs, and returns them. */
  const work = async (group: string, count: number): Promise<string[]> => {
    const [jobs, texts] = [admin.group({ ...QUEUE, group }), []];
    while (texts.length < count) {
      const { value } = await jobs.next();
      texts.push(new TextDecoder().decode(value.record.payload));
      await value.ack();
    }
    await jobs.return();
    return texts;
  };
  await admin.createGroup(QUEUE);
  for (const text of ["one", "two", "three"]) await put(admin, text, "jobs");
  return { team, admin, work };
}

for (const isDeleted of [false, true])
  test(`a new group needs \`start\` once another has finished a job (deleted: ${isDeleted})`, async (world) => {
    const { admin, work } = await startQueue(world);
    await work("mailers", 2);
    await admin.createGroup(QUEUE);
    if (isDeleted) await admin.deleteGroup(QUEUE);
    await world.sleep(600_000);
    const message = await refusal(admin.createGroup({ ...QUEUE, group: "next" }));
    const [, start] = /^provider\/group-config-invalid.*pass `start`: (\d+) to begin/.exec(message) ?? [];
    expect(start, message).toBeDefined();
    await admin.createGroup({ ...QUEUE, group: "next", start: BigInt(start) });
    await admin.createGroup({ ...QUEUE, group: "next" });
    expect(await work("next", 1)).toEqual(["three"]);
    await admin.createGroup({ ...QUEUE, group: "auditors", start: 0n });
    expect(await work("auditors", 3)).toEqual(["one", "two", "three"]);
  });

test("a new group needs no `start` while no job is finished, or in another lane", async (world) => {
  const { admin, work } = await startQueue(world);
  await admin.createGroup({ ...QUEUE, group: "second" });
  await admin.deleteGroup(QUEUE);
  await world.sleep(600_000);
  await admin.createGroup({ ...QUEUE, group: "third" });
  expect(await work("third", 3)).toEqual(["one", "two", "three"]);
  await admin.createGroup({ ...QUEUE, lane: "other jobs" });
});

test("after a recovery, a new group still needs `start`", async (world) => {
  const { team, admin, work } = await startQueue(world);
  await work("mailers", 1);
  await admin.deleteGroup(QUEUE);
  team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true })).stream;
  const creation = (await team.join("admin")).createGroup({ ...QUEUE, group: "next" });
  expect(await refusal(creation)).toContain("pass `start`: 0 to run every job");
});

test("a project that has had a state refuses to start without it", async (world) => {
  const team = await startOwned(world, SAFE);
  const server = Object.assign(world.process("server"), { cwd: world.folder });
  const { createStream, streamSet } = server.imports.admin;
  const empty = { node: world.provider().url };
  await createStream({ node: team.provider.url, name: "team" });
  await server.realm.scope.require("node:fs/promises").rename(".remuda-state", "elsewhere");

  const missing = /^admin\/state-stale: .*remuda stream restore.*delete \.remuda-keys\.json\.has-state/;
  expect(await refusal(createStream({ ...empty, name: "team" }))).toMatch(missing);
  expect(() => streamSet(empty)).toThrow(missing);
  expect(existsSync(join(world.folder, ".remuda-state"))).toBe(false);
  expect(await team.run("stream list")).toMatchObject({ stderr: expect.stringContaining("admin/state-stale") });
  await team.run(`stream recover --all --yes --node ${empty.node}`);
  expect(() => streamSet(empty), "after a recovery that has found no tenant").toThrow(missing);
  await createStream({ ...empty, name: "drill", state: join(world.folder, "drill") });

  expect(await team.run("stream confirm-members team alice --yes")).toMatchObject({ code: 0 });
  expect((await createStream({ node: team.provider.url, name: "team" })).streamId).toBe(team.admin.streamId);
});

test("a server whose keys are in no file records its state where `REMUDA_KEYS_FILE` says", async (world) => {
  const server = Object.assign(world.process("server"), { cwd: world.folder });
  server.realm.scope.process.env.REMUDA_KEYS_FILE = "keys.json";
  const { createStream, generateOwnerKeys } = server.imports.admin;
  const options = { name: "team", keys: generateOwnerKeys(), state: "state" };
  await createStream({ ...options, node: world.provider().url });
  await server.realm.scope.require("node:fs/promises").rename("state", "elsewhere");
  expect(await refusal(createStream({ ...options, node: world.provider().url }))).toMatch(/^admin\/state-stale/);
});

test("an export fails for a lane that exists, but has never had a record", async (world) => {
  const { team } = await startQueue(world);
  const admin = await team.join("admin");
  await admin.createGroup({ lane: "idle", group: "workers" });
  expect(await refusal(exported(team.node.imports, admin, { lanes: ["idle"] }))).toMatch("allowUnused");
});
