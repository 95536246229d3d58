/** Topics and MLS in Node's worker threads, on `remuda-provider --topics`. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { countUnsent, signOut } from "remuda";
import { backUpProvider } from "remuda/admin";
import { openPublisher } from "remuda/bps";
import { openTopics, topicOf } from "remuda/streaming";
import { type MlsClient, openMls } from "remuda/streaming/mls";
import { blocks } from "../../../pkg/test/blocks.js";
import { freePort } from "../support/ports.js";
import { expect, TOKEN, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { bearer, hostTopics, metric, SECRET } from "../support/topics-host.js";

const thread = (file: string) => (): Worker => new Worker(join(ROOT, "tests-wasm/e2e/support", file), { execArgv: [] });
const decode = (content: Uint8Array): string => new TextDecoder().decode(content);

async function nextText(mls: MlsClient): Promise<string> {
  for await (const message of mls.replay()) if (message.kind === "application") return decode(message.content);
}

test("topics in memory send and receive, and a backup has their envelopes", async ({ programs }) => {
  const host = await hostTopics(programs, ["--backups", "backups"]);
  const options = { endpoint: host.url, allowLoopback: true, worker: thread("topics-thread.mjs") };
  await using topics = await openTopics({ ...options, authorization: await bearer("bot") });
  const group = topicOf("group", new Uint8Array(16).fill(7));
  await topics.createGroup(group, { state: Uint8Array.of(1) });
  await topics.confirmed(group, (await topics.send(group, new TextEncoder().encode("hello"))).number);
  expect(decode((await topics.messages().next()).value.content)).toBe("hello");

  const { folder } = await backUpProvider({ node: host.url, token: TOKEN });
  expect(await metric(await hostTopics(programs, ["--data", folder]), "envelopes")).toBe(1);
});

test("closing topics in memory waits for their sends, or counts them", async ({ programs }) => {
  const host = await hostTopics(programs);
  const options = { endpoint: host.url, allowLoopback: true, worker: thread("topics-thread.mjs") };
  const group = topicOf("group", new Uint8Array(16).fill(7));
  const sendThree = async () => {
    const topics = await openTopics({ ...options, authorization: await bearer("bot") });
    await topics.createGroup(group, { state: Uint8Array.of(1) });
    for (const byte of [1, 2, 3]) await topics.send(group, Uint8Array.of(byte));
    return topics;
  };
  await (await sendThree()).close();
  expect(await metric(host, "envelopes")).toBe(3);
  await host.end();
  await expect((await sendThree()).close()).rejects.toMatchObject({ code: "client/unsent-work", details: "3 sends" });
  await (await sendThree()).close({ discard: true });
});

test("each backend has its own sends in a folder, and countUnsent counts them all", async ({ programs }) => {
  const storage = { path: join(programs.folder, "bot") };
  const group = topicOf("group", new Uint8Array(16).fill(7));
  /** Queues a send without a backend, and resolves to the number of queued sends. */
  const send = async (port: number, more = {}) => {
    const options = { endpoint: `http://127.0.0.1:${port}`, allowLoopback: true, worker: thread("topics-thread.mjs") };
    await using topics = await openTopics({ ...options, storage, ...more });
    await topics.send(group, Uint8Array.of(1));
    return (await topics.queued(group)).length;
  };
  const [first, second, moved] = [await freePort(), await freePort(), await freePort()];
  expect([await send(first), await send(second), await send(first), await send(second)]).toEqual([1, 1, 2, 2]);
  expect([await send(moved, { movedFrom: `http://127.0.0.1:${second}/` }), await send(moved)]).toEqual([3, 4]);
  expect((await countUnsent(undefined, { storage })).appends).toBe(6);
  await signOut(undefined, { storage });
  expect([await send(second), await send(first)]).toEqual([1, 1]);
});

test("MLS and a BPS publisher ask for storage", async () => {
  const refusal = { code: "client/invalid-argument", details: expect.stringContaining("storage") };
  const endpoint = "https://backend.invalid";
  await expect(openMls({ endpoint, worker: thread("mls-thread.mjs"), identity: "bot" })).rejects.toMatchObject(refusal);
  const key = new Uint8Array(32).fill(1);
  await expect(openPublisher({ endpoint, topic: "01".repeat(32), key })).rejects.toMatchObject(refusal);
});

test("an installation in a folder keeps its group and queue across a crash and a close", async ({ programs }) => {
  const host = await hostTopics(programs);
  const threads: Worker[] = [];
  const worker = (): Worker => threads[threads.push(thread("mls-thread.mjs")()) - 1];
  const storage = { path: join(programs.folder, "bot") };
  const open = (identity: string, more = {}): Promise<MlsClient> => {
    const options = { endpoint: host.url, allowLoopback: true, authorization: () => bearer(identity) };
    return programs.own(openMls({ ...options, worker, identity, storage: "memory", ...more }));
  };
  const alice = await open("alice");
  const bot = await open("bot", { storage });
  await expect(open("bot", { storage })).rejects.toMatchObject({ code: "store/blocked" });
  await alice.publishKeyPackage();
  const group = await bot.createGroup();
  const self = await bot.self();
  await bot.confirmed(group, (await bot.addMembers(group, [(await alice.self()).installation])).number);

  await threads[1].terminate();
  expect(await bot.self()).toEqual(self);
  await host.end();
  const { number } = await bot.send(group, "queued");
  await bot.close();
  expect(threads.slice(1).map(({ threadId }) => threadId)).toEqual([-1, -1]);
  await host.start();

  const again = await open("bot", { storage });
  await again.confirmed(group, number);
  expect([await again.self(), await nextText(alice)]).toEqual([self, "queued"]);
});

test("the manual's bot runs as written, and finds its group again", async ({ programs }) => {
  const { url } = await hostTopics(programs);
  mkdirSync(join(programs.folder, "node_modules"));
  symlinkSync(join(ROOT, "pkg"), join(programs.folder, "node_modules/remuda"));
  for (const { code } of blocks().filter(({ name }) => name.startsWith("docs/protocols/topics-backend.md")))
    writeFileSync(join(programs.folder, /^\/\/ (\S+)/.exec(code)[1]), code.replace("http://127.0.0.1:8339", url));
  const run = () => programs.run([process.execPath, "bot.mjs"], { REMUDA_TOPICS_SECRET: SECRET });
  const first = await run();
  expect(first).toEqual({ code: 0, stdout: expect.stringMatching(/^sent to 00\w{32}\n$/), stderr: "" });
  expect(await run()).toEqual(first);
});

test("a worker that does not serve is reported, and frees the folder", async ({ programs }) => {
  const options = { endpoint: "https://backend.invalid", storage: { path: join(programs.folder, "bot") } };
  for (const source of ["", "throw new Error('typo')"]) {
    const opening = openTopics({ ...options, worker: () => new Worker(source, { eval: true, execArgv: [] }) });
    await expect(opening).rejects.toMatchObject({ code: "client/no-worker" });
  }
  await expect(openTopics({ ...options, worker: () => ({}) as Worker })).rejects.toMatchObject({
    code: "client/invalid-argument",
  });
});
