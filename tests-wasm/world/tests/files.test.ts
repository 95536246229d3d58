/** Files, through `connect(url)` with the default settings. */
import { createHash } from "node:crypto";
import type { Remuda } from "remuda";
import type { FileReference } from "remuda/files";
import { vi } from "vitest";
import { intercept } from "../support/interception.js";
import { resultOf } from "../support/stored-text.js";
import { refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";

const CHUNK = 512 << 10;
const CHAT = { lane: "chat" };

const digest = (bytes: Uint8Array | string): string => createHash("sha256").update(bytes).digest("hex");

/** `remuda/files` in the process of the team's clients, and two helpers. */
function filesOf({
  node: {
    imports: { files },
  },
}: Team) {
  return {
    ...files,
    async digestOf(remuda: Remuda, reference: FileReference, options = {}): Promise<string> {
      const blob = await files.getFileBlob(remuda, reference, { cache: false, ...options });
      return digest(new Uint8Array(await blob.arrayBuffer()));
    },
    async listed(remuda: Remuda, options = {}): Promise<string[]> {
      const hashes: string[] = [];
      for await (const { hash } of files.listFiles(remuda, options)) hashes.push(hash);
      return hashes;
    },
  };
}

for (const kind of [{ class: "fast", encrypted: true }, { class: "standard" }] as const) {
  test(`a file reaches the readers of its lane on a ${kind.class} stream`, async (world) => {
    const team = await startTeam(world, kind);
    const { deleteFile, digestOf, getFile, getFileBlob, listed, putFile } = filesOf(team);
    team.rights = { outsider: { lanes: ["other"] }, reader: { verbs: ["CONSUME", "REPLAY"] } };
    const [alice, bob, outsider, reader] = await Promise.all(
      ["alice", "bob", "outsider", "reader"].map((it) => team.join(it)),
    );
    for (const size of [0, CHUNK, CHUNK + 1]) {
      const data = world.random.bytes(size);
      expect(await digestOf(reader, await putFile(alice, data, CHAT))).toBe(digest(data));
    }
    const [text, sent, received] = ["<p>a secret plan".repeat(CHUNK / 8), [], []];
    const file = new File([text], "plan.html", { type: "text/html" });
    const reference = JSON.parse(
      JSON.stringify(await putFile(alice, file, { ...CHAT, onProgress: (it) => sent.push(it) })),
    );
    expect(reference).toMatchObject({ size: 2 * CHUNK, name: "plan.html", type: "text/html" });
    const blob = await getFileBlob(bob, reference, { onProgress: (it) => received.push(it) });
    expect([digest(await blob.text()), blob.type]).toEqual([digest(text), "application/octet-stream"]);
    const steps = [0, CHUNK, 2 * CHUNK].map((loaded) => ({ loaded, total: 2 * CHUNK }));
    expect([
      sent,
      received,
      team.provider.folder.filesWith("a secret plan"),
      team.provider.folder.filesWith("plan.html"),
    ]).toEqual([steps, steps, [], []]);
    await (await alice.append({ ...CHAT, payload: "the lane is the one that appends use" })).durable;

    const refused = [
      getFile(outsider, reference),
      putFile(outsider, "x", CHAT),
      putFile(reader, "x", CHAT),
      deleteFile(bob, reference),
    ];
    for (const message of await Promise.all(refused.map(refusal))) expect(message).toMatch(/^client\/file-denied/);
    expect([await listed(outsider), await listed(bob, { lane: "other" })]).toEqual([[], []]);
    expect(await listed(bob, CHAT)).toHaveLength(4);
    await deleteFile(await team.join("alice"), reference);
    await deleteFile(alice, reference);
    expect(await refusal(getFile(alice, reference))).toMatch(/^client\/file-not-found/);
    await team.admin.removeMember("bob");
    expect(await refusal(putFile(bob, "x", CHAT))).toMatch(/^client\/access-denied/);
    expect(await digestOf(reader, await putFile(alice, "renewed", CHAT))).toBe(digest("renewed"));
  });
}

test("bad input, a full budget and a cancellation leave nothing behind", async (world) => {
  const team = await startTeam(world, { config: { retainedBytesLimit: 4n << 20n } });
  const { getFile, MAX_FILE_BYTES, putFile } = filesOf(team);
  const [alice, network] = [await team.join("alice"), intercept(team)];
  const huge = new Blob(Array(257).fill(new Blob([new Uint8Array(1 << 20)])));
  const reference = { version: 1, hash: "0".repeat(64), key: "0".repeat(64), size: 1 } as const;
  for (const [call, cause] of [
    [() => putFile(alice, huge, CHAT), /^client\/file-too-large/],
    [() => putFile(alice, huge.stream() as never, CHAT), /`data` must be a Blob/],
    [() => putFile(alice, "x", {} as never), /`lane` must be/],
    [() => putFile(alice, "x", { ...CHAT, retryMs: -1 }), /`retryMs` must be/],
    [() => getFile(alice, null), /`reference` must be/],
    [() => getFile(alice, { ...reference, hash: "../../range" }), /`reference.hash` must be/],
    [() => getFile(alice, { ...reference, size: MAX_FILE_BYTES + 1 }), /`reference.size` must be/],
  ] as const)
    expect(await refusal(call())).toMatch(cause);
  expect(network.seen).toEqual([]);
  expect(await refusal(putFile(alice, world.random.bytes(5 << 20), CHAT))).toMatch(/^client\/file-quota/);
  expect(await refusal(putFile(alice, "x", { lane: "ab".repeat(32) }))).toMatch(/the lane does not exist/);
  expect(network.count(/put/)).toBe(0);

  const end = new AbortController();
  const onProgress = ({ loaded }) => loaded > 0 && end.abort(new Error("cancelled"));
  expect(
    await refusal(putFile(alice, world.random.bytes(6 * CHUNK), { ...CHAT, onProgress, signal: end.signal })),
  ).toBe("cancelled");
  await world.eventually(async () => expect((await team.admin.usage()).fileBytes).toBe(0));
});

test("data that changes during its upload is never sent under the same key", async (world) => {
  const team = await startTeam(world);
  const { digestOf, putFile } = filesOf(team);
  const [alice, network] = [await team.join("alice"), intercept(team)];
  const [large, small] = [world.random.bytes(9 * CHUNK), world.random.bytes(2 * CHUNK)];
  const overwriting = (data) => putFile(alice, data, { ...CHAT, onProgress: () => data.fill(0) });
  expect(await refusal(overwriting(large))).toMatch(/^client\/file-changed.*chunk 8/);
  expect(network.count(/put.*\/8$/)).toBe(0);
  const original = digest(small);
  expect(await digestOf(alice, await overwriting(small))).toBe(original);
});

test("a file of one chunk takes two requests up and one down, and is verified", async (world) => {
  const team = await startTeam(world);
  const { digestOf, getFile, listed, putFile } = filesOf(team);
  const [alice, bob, network] = [await team.join("alice"), await team.join("bob"), intercept(team)];
  const other = await putFile(alice, "the lane exists", CHAT);
  network.seen = [];
  const reference = await putFile(alice, "a small file", CHAT);
  expect(network.count(/files/)).toBe(2);
  for (const forged of [{ size: reference.size - 1 }, { size: reference.size + 1 }])
    expect(await refusal(getFile(bob, { ...reference, ...forged }))).toMatch(/^client\/file-corrupt/);
  network.handle = async (_, forward) => new Response(Buffer.from(await (await forward()).arrayBuffer()).reverse());
  expect(await refusal(getFile(bob, other))).toMatch(/^client\/file-corrupt/);
  [network.handle, network.seen] = [null, []];
  for (const _ of ["fetched", "cached"])
    expect(await digestOf(bob, reference, { cache: true })).toBe(digest("a small file"));
  expect(network.count(/files/)).toBe(1);

  network.handle = ({ route }, forward) =>
    forward().then((answer) => (/put/.test(route) ? new Response("", { status: 502 }) : answer));
  expect(await refusal(putFile(alice, "unanswered", { ...CHAT, retryMs: 0 }))).toMatch(/^client\/file-unreachable/);
  network.handle = null;
  await putFile(alice, "unanswered", CHAT);
  expect(await listed(alice), "the retry has found its first upload").toHaveLength(3);
});

test("a download that has failed continues with the chunks that it has verified", async (world) => {
  const team = await startTeam(world);
  const { digestOf, putFile } = filesOf(team);
  const [alice, bob, network] = [await team.join("alice"), await team.join("bob"), intercept(team)];
  const data = world.random.bytes(7 * CHUNK);
  const reference = await putFile(alice, data, { ...CHAT, cache: false });
  network.handle = async ({ route }, forward) =>
    /\/[56]$/.test(route) ? new Response("", { status: 502 }) : forward();
  expect(await refusal(digestOf(bob, reference, { cache: true, retryMs: 0 }))).toMatch(/^client\/file-unreachable/);
  [network.handle, network.seen] = [null, []];
  expect(await digestOf(bob, reference, { cache: true })).toBe(digest(data));
  expect(network.count(/files/)).toBe(2);
});

test("a browser stores eight chunks in a transaction, and lists its cache once for many small files", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const tab = team.device("alice").open();
  const [{ files }, { scope }] = [tab.imports, tab.realm];
  const client = await tab.imports.remuda.connect("/access");
  await files.putFile(client, "the lane exists", CHAT);
  const put = vi.spyOn(scope.IDBObjectStore.prototype, "put");
  const getAll = vi.spyOn(scope.IDBObjectStore.prototype, "getAll");
  const count = async (task) => {
    for (const spy of [put, getAll]) spy.mockClear();
    await task();
    const stores = put.mock.contexts.filter((store) => store.transaction.db.name === "remuda-documents");
    const listings = getAll.mock.calls.filter(([range]) => range?.lower?.at?.(-1) === "entries");
    return { writes: new Set(stores.map((store) => store.transaction)).size, listings: listings.length };
  };
  const many = async () => {
    for (let index = 0; index < 10; index++) await files.putFile(client, `file ${index}`, CHAT);
  };
  expect(await count(many)).toEqual({ writes: 10, listings: 0 });
  const text = "x".repeat(16 * CHUNK);
  // One more write stores the key by which the upload would resume.
  expect(await count(() => files.putFile(client, text, CHAT))).toEqual({ writes: 3, listings: 2 });
  const reference = await files.putFile(client, text, { ...CHAT, cache: false });
  expect(await count(() => files.getFileBlob(client, reference))).toEqual({ writes: 2, listings: 2 });
  for (const spy of [put, getAll]) spy.mockRestore();
});

test("no byte of a damaged chunk is returned", async (world) => {
  const team = await startTeam(world);
  const { digestOf, getFile, getFileBlob, putFile } = filesOf(team);
  const [alice, bob, network] = [await team.join("alice"), await team.join("bob"), intercept(team)];
  const data = world.random.bytes(2 * CHUNK + 9);
  const [reference, other] = [await putFile(alice, data, CHAT), await putFile(alice, data, CHAT)];
  const damage = (route: RegExp, change: (bytes: Buffer) => Buffer): void => {
    network.handle = async (exchange, forward) =>
      route.test(exchange.route) ? new Response(change(Buffer.from(await (await forward()).arrayBuffer()))) : forward();
  };
  for (const change of [(bytes: Buffer) => bytes.reverse(), (bytes: Buffer) => bytes.subarray(1)]) {
    damage(/\/1$/, change);
    const reader = (await getFile(bob, reference)).getReader();
    expect(digest((await reader.read()).value)).toBe(digest(data.subarray(0, CHUNK)));
    expect(await refusal(reader.read())).toMatch(/^client\/file-corrupt.*chunk 1/);
    damage(/get\/\w+$/, change);
    expect(await refusal(getFile(bob, other))).toMatch(/^client\/file-corrupt.*manifest/);
  }
  network.handle = null;
  for (const forged of [{ key: other.key }, { size: reference.size - 1 }])
    expect(await refusal(getFileBlob(bob, { ...reference, ...forged }))).toMatch(/^client\/file-corrupt/);
  expect(await digestOf(bob, reference, { cache: true })).toBe(digest(data));
});

test("transfers continue through a crash, and a failed upload resumes only with the same data", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  const { digestOf, putFile } = filesOf(team);
  const [alice, network, data] = [await team.join("alice"), intercept(team), world.random.bytes(5 * CHUNK)];
  const crashAt = (route: RegExp): void => {
    network.handle = async (exchange, forward) => {
      if (!route.test(exchange.route)) return forward();
      network.handle = null;
      team.provider.kill();
      return forward().finally(() => team.provider.start());
    };
  };
  crashAt(/put.*\/3$/);
  const reference = await putFile(alice, data, CHAT);
  crashAt(/get.*\/3$/);
  expect(await digestOf(alice, reference)).toBe(digest(data));

  const interrupt = async (): Promise<void> => {
    network.handle = async ({ route }, forward) => (/\/4$/.test(route) ? new Response("", { status: 502 }) : forward());
    expect(await refusal(putFile(alice, data, { ...CHAT, retryMs: 0 }))).toMatch(/^client\/file-unreachable/);
    // Chunks that were in flight still reach the provider.
    await world.sleep(100);
    [network.handle, network.seen] = [null, []];
  };
  await interrupt();
  // Two calls at once must not share a file, because deleting one would delete both.
  const both = await Promise.all([putFile(alice, data, CHAT), putFile(alice, data, CHAT)]);
  expect(both.map(({ hash }) => network.count(new RegExp(`put/${hash}`))).sort()).toEqual([expect.any(Number), 5]);
  expect(network.count(/put/)).toBeLessThanOrEqual(8);
  await interrupt();
  data[3 * CHUNK] ^= 1;
  expect(await digestOf(alice, await putFile(alice, data, CHAT))).toBe(digest(data));
  expect(network.count(/put/)).toBe(5);
});

test("the cache drops the least recently used files", async (world) => {
  const team = await startTeam(world);
  const { getFile, getFileBlob, putFile } = filesOf(team);
  const [alice, data] = [await team.join("alice"), new Uint8Array(6 << 20)];
  const [used, unused] = [await putFile(alice, data, CHAT), await putFile(alice, data, CHAT)];
  await getFile(alice, used);
  const last = await putFile(alice, data, CHAT);
  team.provider.kill();
  const outcomes = await Promise.all([used, unused, last].map((it) => refusal(getFileBlob(alice, it, { retryMs: 0 }))));
  expect(outcomes).toEqual(["accepted", expect.stringMatching(/^client\/file-unreachable/), "accepted"]);
});

test("a browser resumes after a reload, reads offline, and forgets at sign-out", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const [device, network, text] = [team.device("alice"), intercept(team), "0123456789".repeat(250_000)];
  const open = async () => {
    const tab = device.open();
    return { tab, files: tab.imports.files, client: await tab.imports.remuda.connect("/access") };
  };
  const first = await open();
  let loaded = 0;
  network.handle = ({ route }, forward) => (/put.*\/4$/.test(route) ? new Promise(() => {}) : forward());
  void first.files.putFile(first.client, text, { ...CHAT, onProgress: (it) => (loaded = it.loaded) });
  await world.eventually(() => expect([loaded, network.count(/put/)]).toEqual([4 * CHUNK, 5]));
  network.handle = null;
  const follower = await open();
  const received = await follower.files.putFile(follower.client, text, { ...CHAT, cache: false });
  await Promise.all([first.tab.close(), follower.tab.close()]);

  const [second, steps] = [await open(), []];
  await second.files.getFileBlob(second.client, received);
  const reference = await second.files.putFile(second.client, text, {
    ...CHAT,
    onProgress: (it) => steps.push(it.loaded),
  });
  expect([steps, reference.hash === received.hash]).toEqual([[4 * CHUNK, 2_500_000], false]);
  await second.tab.close();
  team.provider.kill();

  const { tab, files, client } = await open();
  for (const file of [reference, received])
    expect(digest(await (await files.getFileBlob(client, file)).text())).toBe(digest(text));
  const rows = async () => {
    const database = await resultOf<IDBDatabase>(tab.realm.scope.indexedDB.open("remuda-documents"));
    // Tombstones have text keys, which sort before these.
    const lists = tab.realm.scope.IDBKeyRange.lowerBound([]);
    return resultOf(database.transaction("rows").objectStore("rows").count(lists));
  };
  expect(await rows()).toBe(2 * 7);
  await tab.imports.remuda.signOut();
  expect(await rows()).toBe(0);
});
