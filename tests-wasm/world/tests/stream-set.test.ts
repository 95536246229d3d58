/** Each `streamSet` stands for a server process: they share nothing but the state. */
import { MemoryState, PLAIN, put } from "../support/team.js";
import { expect, test } from "../support/test.js";
import { APP } from "../support/world.js";

const generationOf = async (stream) => (await stream.read()).stream.authorizationGeneration;
const REMOVED = { code: "admin/member-removed" };

/** `hooks.beforeWrite` can delay or fail a write to the state. */
async function newOwner(world) {
  const [provider, server, rows] = [world.provider(), world.process("server"), new MemoryState()];
  const { admin, remuda } = server.imports;
  const hooks = { beforeWrite: async () => undefined };
  const state = {
    get: (key) => rows.get(key),
    async compareAndSet(...args) {
      await hooks.beforeWrite();
      return rows.compareAndSet(...args);
    },
  };
  const [keys, holder, member] = [
    admin.generateOwnerKeys(),
    await remuda.generateHolderKey(),
    await remuda.generateMemberKey(),
  ];
  return {
    server,
    hooks,
    start: (more = {}) => admin.streamSet({ node: provider.url, keys, state, ...PLAIN, ...more }),
    admit: (stream, user) => stream.access({ user, holderKey: holder.publicKey, memberKey: member.publicKey }),
  };
}

test("one handler creates streams on demand, and one call removes a user from all", async (world) => {
  const { server, admit, ...owner } = await newOwner(world);
  const start = () => owner.start({ encrypted: true });
  const [one, other] = [start(), start()];
  const [acme, same, elsewhere] = await Promise.all([one.get("acme"), one.get("acme"), other.get("acme")]);
  expect(same).toBe(acme);
  expect(elsewhere.streamId).toBe(acme.streamId);
  server.serve(
    APP,
    server.imports.admin.accessHandler({
      authorize: () => ({ user: "bob" }),
      stream: (request) => other.get(new URL(request.url).search.slice(1)),
    }),
  );
  const { connect } = world.process().imports.remuda;
  const bob = await connect(`${APP}/access?globex`);
  await put(bob, "hello");
  await bob
    .subscribe({ lanes: ["chat"], from: "start" })
    [Symbol.asyncIterator]()
    .next();
  await admit(acme, "alice");

  expect(await start().removeMember("bob")).toEqual(["globex"]);
  expect((await (await one.get("globex")).read()).stream.encryptionGeneration).toBe(1n);
  expect(await generationOf(acme)).toBe(1n);
  await world.eventually(() => expect(bob.status.halted?.code).toBe("client/access-denied"), 30_000);
  for (const name of ["acme", "globex", "later"])
    await expect(connect(`${APP}/access?${name}`)).rejects.toThrow(/removed/);
});

test("a removal resumes after a failure of the provider or of the state", async (world) => {
  const { hooks, start, admit } = await newOwner(world);
  const streams = await Promise.all(["a", "b", "c"].map((name) => start().get(name)));
  for (const stream of streams) await Promise.all([admit(stream, "alice"), admit(stream, "bob")]);
  let writes = 0;
  hooks.beforeWrite = async () => ++writes > 3 && Promise.reject(new Error("disk full"));
  await expect(start().removeMember("bob")).rejects.toMatchObject({ code: "admin/state" });
  hooks.beforeWrite = async () => undefined;
  const submit = () => Promise.reject(new Error("down"));
  await expect(start({ submit }).removeMember("bob")).rejects.toThrow();
  expect(await Promise.all(streams.map(generationOf))).toEqual([1n, 1n, 1n]);

  await admit(streams[0], "alice");
  expect(await generationOf(streams[0])).toBeGreaterThan(1n);
  expect(await start().removeMember("bob")).toEqual(["a", "b", "c"]);
  const generations = await Promise.all(streams.map(generationOf));
  expect(generations).not.toContain(1n);
  await start().removeMember("bob");
  expect(await Promise.all(streams.map(generationOf))).toEqual(generations);
});

test("a first request that overlaps a removal gets no grant", async (world) => {
  const { hooks, start, admit } = await newOwner(world);
  const stream = await start().get("a");
  hooks.beforeWrite = async () => {
    hooks.beforeWrite = async () => undefined;
    expect(await start().removeMember("bob", { force: true })).toEqual([]);
  };
  await expect(admit(stream, "bob")).rejects.toMatchObject(REMOVED);
  expect(await stream.members()).toEqual([{ user: "bob", memberKeys: [], isRemoved: true }]);
});

test("a readmission leaves a single stream's removal, and closed or deleted streams block nothing", async (world) => {
  const { start, admit } = await newOwner(world);
  const streams = start();
  const [kept, banned, closed, deleted] = await Promise.all(["a", "b", "c", "d"].map((name) => streams.get(name)));
  for (const stream of [kept, banned, closed, deleted]) await admit(stream, "bob");
  await Promise.all([banned.removeMember("bob"), closed.closeStream(), deleted.deleteStream()]);
  expect(await streams.removeMember("bob")).toEqual(["a", "c", "d"]);
  await expect(admit(kept, "bob")).rejects.toMatchObject(REMOVED);

  await streams.addMember({ user: "bob" });
  expect(await admit(kept, "bob")).toMatchObject({ user: "bob" });
  await expect(admit(banned, "bob")).rejects.toMatchObject(REMOVED);
});

test("a failed opening is tried again, and bad arguments are refused", async (world) => {
  const { hooks, start, admit } = await newOwner(world);
  const streams = start();
  hooks.beforeWrite = () => Promise.reject(new Error("disk full"));
  await expect(streams.get("a")).rejects.toMatchObject({ code: "admin/state" });
  hooks.beforeWrite = async () => undefined;
  expect(await admit(await streams.get("a"), "bob")).toMatchObject({ user: "bob" });

  for (const name of ["", "x".repeat(257), 1]) await expect(streams.get(name)).rejects.toThrow(/`name`/);
  await expect(streams.removeMember("")).rejects.toThrow(/`user`/);
  for (const _attempt of [1, 2]) await expect(streams.removeMember("bbo")).rejects.toThrow("has never been a member");
  expect(await streams.removeMember("bbo", { force: true })).toEqual([]);
  for (const state of [undefined, new Map()]) expect(() => start({ state })).toThrow(/`state`/);
});
