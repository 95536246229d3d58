/** Each `streamSet` stands for a server process: they share nothing but the state. */
import { afterAll, expect, test } from "vitest";
import type { StateStore, StreamAdmin, StreamSetOptions } from "../dist/admin-node.js";
import { accessHandler, generateOwnerKeys, streamSet } from "../dist/admin-node.js";
import { connect, generateHolderKey, generateMemberKey } from "../dist/node.js";
import { startProvider } from "../dist/testing/node.js";

const provider = await startProvider();
afterAll(() => provider.close());

const [holder, member] = await Promise.all([generateHolderKey(), generateMemberKey()]);
const admit = (stream: StreamAdmin, user: string) =>
  stream.access({ user, holderKey: holder.publicKey, memberKey: member.publicKey });
const generationOf = async (stream: StreamAdmin) => (await stream.read()).stream.authorizationGeneration;
const REMOVED = { code: "admin/member-removed" };

/** An owner of its own. `beforeWrite` can delay or fail a write to the state. */
function newOwner() {
  const values = new Map<string, string>();
  const hooks = { beforeWrite: async (_value: string): Promise<unknown> => undefined };
  const state: StateStore = {
    get: (key) => values.get(key),
    async compareAndSet(key, expected, value) {
      await hooks.beforeWrite(value);
      return (values.get(key) ?? null) === expected && Boolean(values.set(key, value));
    },
  };
  const keys = generateOwnerKeys();
  return {
    hooks,
    start: (more?: Partial<StreamSetOptions>) => streamSet({ node: provider.url, keys, state, ...more }),
  };
}

test("one handler creates streams on demand, and one call removes a user from all", async () => {
  const start = () => streamSet({ ...provider.owner, encrypted: true });
  const [one, other] = [start(), start()];
  const [acme, same, elsewhere] = await Promise.all([one.get("acme"), one.get("acme"), other.get("acme")]);
  expect(same).toBe(acme);
  expect(elsewhere.streamId).toBe(acme.streamId);
  const url = await provider.serveAccess(
    accessHandler({
      authorize: () => ({ user: "bob" }),
      stream: (request) => other.get(new URL(request.url).search.slice(1)),
    }),
  );
  await using bob = await connect(`${url}?globex`);
  await (await bob.append({ lane: "chat", payload: "hello" })).durable;
  await bob
    .subscribe({ lanes: ["chat"], from: "start" })
    [Symbol.asyncIterator]()
    .next();
  await admit(acme, "alice");

  expect(await start().removeMember("bob")).toEqual(["globex"]);
  expect((await (await one.get("globex")).read()).stream.encryptionGeneration).toBe(1n);
  expect(await generationOf(acme)).toBe(1n);
  await expect.poll(() => bob.status.halted?.code, { timeout: 30_000 }).toBe("client/access-denied");
  for (const name of ["acme", "globex", "later"]) await expect(connect(`${url}?${name}`)).rejects.toThrow(/removed/);
});

test("a removal resumes after a failure of the provider or of the state", async () => {
  const { hooks, start } = newOwner();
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

test("a first request that overlaps a removal gets no grant", async () => {
  const { hooks, start } = newOwner();
  const stream = await start().get("a");
  hooks.beforeWrite = async () => {
    hooks.beforeWrite = async () => undefined;
    expect(await start().removeMember("bob")).toEqual([]);
  };
  await expect(admit(stream, "bob")).rejects.toMatchObject(REMOVED);
  expect(await stream.members()).toEqual([{ user: "bob", memberKeys: [], isRemoved: true }]);
});

test("a readmission leaves a single stream's removal, and closed or deleted streams block nothing", async () => {
  const streams = newOwner().start();
  const [kept, banned, closed, deleted] = await Promise.all(["a", "b", "c", "d"].map((name) => streams.get(name)));
  for (const stream of [kept, banned, closed, deleted]) await admit(stream, "bob");
  await Promise.all([banned.removeMember("bob"), closed.closeStream(), deleted.deleteStream()]);
  expect(await streams.removeMember("bob")).toEqual(["a", "c", "d"]);
  await expect(admit(kept, "bob")).rejects.toMatchObject(REMOVED);

  await streams.addMember({ user: "bob" });
  expect(await admit(kept, "bob")).toMatchObject({ user: "bob" });
  await expect(admit(banned, "bob")).rejects.toMatchObject(REMOVED);
});

test("a failed opening is tried again, and bad arguments are refused", async () => {
  const { hooks, start } = newOwner();
  const streams = start();
  hooks.beforeWrite = () => Promise.reject(new Error("disk full"));
  await expect(streams.get("a")).rejects.toMatchObject({ code: "admin/state" });
  hooks.beforeWrite = async () => undefined;
  expect(await admit(await streams.get("a"), "bob")).toMatchObject({ user: "bob" });

  for (const name of ["", "x".repeat(257), 1]) await expect(streams.get(name as string)).rejects.toThrow(/`name`/);
  await expect(streams.removeMember("")).rejects.toThrow(/`user`/);
  for (const state of [undefined, new Map()]) expect(() => start({ state })).toThrow(/`state`/);
});
