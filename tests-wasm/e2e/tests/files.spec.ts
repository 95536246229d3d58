/** Files on `remuda-provider`, through `connect(url)` with the default settings. */
import { createHash, randomBytes } from "node:crypto";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { BrowserContext, Page } from "@playwright/test";
import type { Remuda } from "remuda";
import { createStream, migrateStream, recoverStream } from "remuda/admin";
import { deleteFile, type FileReference, getFile, getFileBlob, listFiles, MAX_FILE_BYTES, putFile } from "remuda/files";
import { FULL } from "../../support/machine.mjs";
import { refusal, startHosted } from "../support/hosted.js";
import { intercept } from "../support/interception.js";
import { startOwned } from "../support/owner.js";
import { expect, PRODUCTION, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";

const CHUNK = 512 << 10;
const CHAT = { lane: "chat" };

const digest = (bytes: Uint8Array | string): string => createHash("sha256").update(bytes).digest("hex");

async function digestOf(remuda: Remuda, reference: FileReference, options = {}): Promise<string> {
  return digest(
    new Uint8Array(await (await getFileBlob(remuda, reference, { cache: false, ...options })).arrayBuffer()),
  );
}

async function listed(remuda: Remuda, options = {}): Promise<string[]> {
  const hashes: string[] = [];
  for await (const { hash } of listFiles(remuda, options)) hashes.push(hash);
  return hashes;
}

for (const kind of [{ class: "fast", encrypted: true }, { class: "standard" }] as const) {
  test(`a file reaches the readers of its lane on a ${kind.class} stream`, async ({ programs }) => {
    const team = await startOwned(programs, kind);
    team.rights = { outsider: { lanes: ["other"] }, reader: { verbs: ["CONSUME", "REPLAY"] } };
    const [alice, bob, outsider, reader] = await Promise.all(
      ["alice", "bob", "outsider", "reader"].map((it) => team.join(it)),
    );
    for (const size of [0, CHUNK, CHUNK + 1]) {
      const data = randomBytes(size);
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
    expect([sent, received, team.filesWith("a secret plan"), team.filesWith("plan.html")]).toEqual([
      steps,
      steps,
      [],
      [],
    ]);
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

test("bad input, a full budget and a cancellation leave nothing behind", async ({ programs }) => {
  const team = await startHosted(programs, { config: { retainedBytesLimit: 4n << 20n } });
  const [alice, network] = [await team.join("alice"), intercept(programs)];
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
  expect(await refusal(putFile(alice, randomBytes(5 << 20), CHAT))).toMatch(/^client\/file-quota/);
  expect(await refusal(putFile(alice, "x", { lane: "ab".repeat(32) }))).toMatch(/the lane does not exist/);
  expect(network.count(/put/)).toBe(0);

  const end = new AbortController();
  const onProgress = ({ loaded }) => loaded > 0 && end.abort(new Error("cancelled"));
  expect(await refusal(putFile(alice, randomBytes(6 * CHUNK), { ...CHAT, onProgress, signal: end.signal }))).toBe(
    "cancelled",
  );
  await expect.poll(async () => (await team.admin.usage()).fileBytes).toBe(0);
  const data = randomBytes(2 * CHUNK);
  expect(await refusal(putFile(alice, data, { ...CHAT, onProgress: () => data.fill(0) }))).toMatch(
    /^client\/file-changed/,
  );
});

test("no byte of a damaged chunk is returned", async ({ programs }) => {
  const team = await startHosted(programs);
  const [alice, bob, network] = [await team.join("alice"), await team.join("bob"), intercept(programs)];
  const data = randomBytes(2 * CHUNK + 9);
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

test("transfers continue through a crash, and a failed upload resumes only with the same data", async ({
  programs,
}) => {
  const team = await startHosted(programs, { class: "standard" });
  const [alice, network, data] = [await team.join("alice"), intercept(programs), randomBytes(5 * CHUNK)];
  const crashAt = (route: RegExp): void => {
    network.handle = async (exchange, forward) => {
      if (!route.test(exchange.route)) return forward();
      network.handle = null;
      await team.host.end();
      return forward().finally(() => team.host.start());
    };
  };
  crashAt(/put.*\/3$/);
  const reference = await putFile(alice, data, CHAT);
  crashAt(/get.*\/3$/);
  expect(await digestOf(alice, reference)).toBe(digest(data));

  const interrupt = async (): Promise<void> => {
    network.handle = async ({ route }, forward) => (/\/4$/.test(route) ? new Response("", { status: 502 }) : forward());
    expect(await refusal(putFile(alice, data, { ...CHAT, retryMs: 0 }))).toMatch(/^client\/file-unreachable/);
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

test("references outlive a restore, a recovery and a migration to the other class", async ({ programs }) => {
  const team = await startOwned(programs, { encrypted: true }, ["--backups", "backups"]);
  const [alice, data] = [await team.join("alice"), randomBytes(CHUNK + 1)];
  const [named, own] = [await putFile(alice, data, CHAT), await putFile(alice, "mine", CHAT)];
  const { lane } = await alice.createLane();
  const closed = await putFile(alice, "in a closed lane", { lane });
  await alice.closeLane(lane);
  const { folder } = (await team.run("stream backup")).json;
  const late = await putFile(alice, "after the backup", CHAT);
  await alice.close();
  await team.host.end();
  await programs.start([PRODUCTION, "--data", folder, "--listen", new URL(team.host.url).host]);

  const recovery = await recoverStream({ ...team.owner, confirm: () => true });
  team.admin = recovery.stream;
  team.rights.bob = { lanes: ["chat"] };
  const bob = await team.join("bob");
  expect([recovery.files, await digestOf(bob, named)]).toEqual([3, digest(data)]);
  expect(await refusal(getFile(bob, closed))).toMatch(/^client\/file-denied/);
  expect(await refusal(getFile(bob, late))).toMatch(/^client\/file-not-found/);
  const newer = await putFile(await team.join("alice"), "a new lane", { lane: "news" });

  const to = await createStream({ ...team.owner, name: "queue", class: "standard", encrypted: true });
  const redirect = () => Object.assign(team, { admin: to });
  expect((await migrateStream({ from: team.admin, to, redirect, copy: async () => undefined })).files).toBe(4);
  team.rights.bob = { lanes: ["chat", "news"] };
  const [moved, reader] = [await team.join("alice"), await team.join("bob")];
  const digests = await Promise.all([digestOf(reader, named), digestOf(reader, newer), digestOf(moved, closed)]);
  expect(digests).toEqual([data, "a new lane", "in a closed lane"].map(digest));
  await deleteFile(moved, own);
  expect(await listed(reader, CHAT)).toEqual([named.hash]);
});

async function tab(context: BrowserContext, url: string): Promise<Page> {
  await context.addCookies([{ name: "user", value: "alice", url }]);
  const page = await context.newPage();
  await page.goto(`${url}/app.html`);
  await page.evaluate(async () => {
    window.client = await app.remuda.connect("/access");
    window.text = "0123456789".repeat(250_000);
  });
  return page;
}

test("a browser resumes after a reload, reads offline, and forgets at sign-out", async ({ context, programs }) => {
  const team = await startHosted(programs, { encrypted: true });
  const first = await tab(context, team.url);
  await first.evaluate(() => {
    const onProgress = ({ loaded }) => Object.assign(window, { loaded });
    const { fetch } = window;
    window.fetch = (url, init) => (/put.*\/4$/.test(`${url}`) ? new Promise(() => {}) : fetch(url, init));
    void app.files.putFile(client, text, { lane: "chat", onProgress });
    return app.until(() => window.loaded === 4 * (512 << 10));
  });
  const follower = await tab(context, team.url);
  const received = await follower.evaluate(() => app.files.putFile(client, text, { lane: "chat", cache: false }));
  await Promise.all([first.close(), follower.close()]);

  const second = await tab(context, team.url);
  const { reference, steps } = await second.evaluate(async (received) => {
    const steps = [];
    await app.files.getFileBlob(client, received);
    const onProgress = ({ loaded }) => steps.push(loaded);
    return { reference: await app.files.putFile(client, text, { lane: "chat", onProgress }), steps };
  }, received);
  expect([steps, reference.hash === received.hash]).toEqual([[4 * CHUNK, 2_500_000], false]);
  await Promise.all([second.close(), team.host.end()]);

  const offline = await tab(context, team.url);
  const read = (file: FileReference) =>
    offline.evaluate(async (file) => (await (await app.files.getFileBlob(client, file)).text()) === text, file);
  expect([await read(reference), await read(received)]).toEqual([true, true]);
  const rows = () =>
    offline.evaluate(async () => {
      const result = (request) =>
        new Promise((resolve) => request.addEventListener("success", () => resolve(request.result)));
      return result((await result(indexedDB.open("remuda-documents"))).transaction("rows").objectStore("rows").count());
    });
  expect(await rows()).toBe(2 * 7);
  await offline.evaluate(() => app.remuda.signOut());
  expect(await rows()).toBe(0);
});

test("the cache drops the least recently used files", async ({ programs }) => {
  test.skip(!FULL, "runs with --full");
  const team = await startHosted(programs);
  const [alice, data] = [await team.join("alice"), new Uint8Array(6 << 20)];
  const [used, unused] = [await putFile(alice, data, CHAT), await putFile(alice, data, CHAT)];
  await getFile(alice, used);
  const last = await putFile(alice, data, CHAT);
  await team.host.end();
  const outcomes = await Promise.all([used, unused, last].map((it) => refusal(getFileBlob(alice, it, { retryMs: 0 }))));
  expect(outcomes).toEqual(["accepted", expect.stringMatching(/^client\/file-unreachable/), "accepted"]);
});

test("100 MB move in flat memory in Node", async ({ programs }) => {
  test.skip(!FULL, "runs with --full");
  test.slow();
  const [team, path, hash] = [await startHosted(programs), join(programs.folder, "large"), createHash("sha256")];
  for (let written = 0; written < 100; written++) {
    const bytes = randomBytes(1_000_000);
    appendFileSync(path, bytes);
    hash.update(bytes);
  }
  const script = `
    import { createHash } from "node:crypto";
    import { openAsBlob } from "node:fs";
    import { connect } from "${ROOT}/pkg/dist/node.js";
    import { getFile, putFile } from "${ROOT}/pkg/dist/files.js";
    const [remuda, hash] = [await connect("${team.url}", { token: "alice" }), createHash("sha256")];
    const held = () => (gc(), gc(), process.memoryUsage().heapUsed + process.memoryUsage().arrayBuffers);
    await putFile(remuda, "warm", { lane: "chat" });
    let [base, peak, calls] = [held(), 0, 0];
    const onProgress = () => calls++ % 10 || (peak = Math.max(peak, held() - base));
    const reference = await putFile(remuda, await openAsBlob("${path}"), { lane: "chat", onProgress });
    for await (const bytes of await getFile(remuda, reference, { onProgress })) hash.update(bytes);
    console.log(JSON.stringify({ peak, hash: hash.digest("hex") }));
    await remuda.close();`;
  writeFileSync(join(programs.folder, "move.mjs"), script);
  const { stdout, stderr } = await programs.run([process.execPath, "--expose-gc", "move.mjs"]);
  console.log(stdout);
  expect([stderr, JSON.parse(stdout).hash]).toEqual(["", hash.digest("hex")]);
  expect(JSON.parse(stdout).peak).toBeLessThan(20e6);
});

test("100 MB move in flat memory in a browser", async ({ context, programs }) => {
  test.skip(!FULL, "runs with --full");
  test.slow();
  const [team, path] = [await startHosted(programs), join(programs.folder, "large")];
  for (let written = 0; written < 100; written++) appendFileSync(path, randomBytes(1_000_000));
  const page = await tab(context, team.url);
  await page.evaluate(() => document.body.append(Object.assign(document.createElement("input"), { type: "file" })));
  await page.setInputFiles("input", path);
  const devtools = await context.newCDPSession(page);
  const held = async (): Promise<number> => {
    await devtools.send("HeapProfiler.collectGarbage");
    const { usedSize, backingStorageSize } = await devtools.send("Runtime.getHeapUsage");
    return usedSize + backingStorageSize;
  };
  let [base, peak, isDone] = [await held(), 0, false];
  const moving = page.evaluate(async () => {
    const reference = await app.files.putFile(client, document.querySelector("input").files[0], { lane: "chat" });
    let size = 0;
    for await (const bytes of await app.files.getFile(client, reference, { cache: false })) size += bytes.length;
    return size;
  });
  void Promise.allSettled([moving]).then(() => (isDone = true));
  while (!isDone) peak = Math.max(peak, (await held()) - base);
  console.log({ peak });
  expect(await moving).toBe(100e6);
  expect(peak).toBeLessThan(20e6);
});
