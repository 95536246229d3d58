/** Open Watchtower feeds and BPS broadcasts on `remuda-provider`. */
import { generateKeyPairSync, sign } from "node:crypto";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { secp256k1 } from "@noble/curves/secp256k1.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { backUpProvider } from "remuda/admin";
import { openPublisher, openSubscriber, ownerOf } from "remuda/bps";
import { feedPublisher, openFeed } from "remuda/watchtower";
import { feedActor } from "remuda/watchtower/actor";
import { blocks } from "../../../pkg/test/blocks.js";
import { FULL } from "../../support/machine.mjs";
import { Cluster, metric } from "../support/cluster.js";
import { PAGES } from "../support/pages.js";
import { freePort } from "../support/ports.js";
import { Postgres } from "../support/postgres.js";
import { expect, PRODUCTION, type Programs, TOKEN, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { bearer, SECRET } from "../support/topics-host.js";

const ENV = { REMUDA_TOPICS_SECRET: SECRET };
const TOPIC = "07".repeat(32);
const utf8 = (text: string) => new TextEncoder().encode(text);
const direct = (url: string) => ({
  endpoint: `${url.replace("http", "ws")}/bps/direct`,
  allowLoopback: true,
  topic: TOPIC,
});

async function host(programs: Programs, flags: string[] = [], env = {}) {
  const data = flags.includes("--data") ? [] : ["--data", "data"];
  const command = [PRODUCTION, "--feeds", "--bps", "--listen", `127.0.0.1:${await freePort()}`, ...data, ...flags];
  return programs.start(command, /provider key: \w+\n/, { ...ENV, ...env });
}

function keyPair() {
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const signer = async (bytes: Uint8Array) => sign(null, bytes, privateKey);
  return { signer, publicKey: publicKey.export({ type: "spki", format: "der" }).subarray(-32).toString("hex") };
}

async function createFeed(endpoint: string, stream = "prices", user = "ticker") {
  const [keys, actor] = [keyPair(), feedActor({ endpoint, stream, authorization: () => bearer(user) })];
  await actor.init({ publisherKey: keys.publicKey });
  const publisher = await feedPublisher({ stream, headSequence: 0n, signingKeyId: 1n, ...keys });
  const signed = (text: string) => publisher.publish({ kind: "note", payload: utf8(text) });
  const publish = async (text: string) => actor.publish(await signed(text));
  return { actor, publisher, signed, publish, publicKey: keys.publicKey };
}

/** The author signs as a wallet's `personal_sign` does: `r || s || v` over the prefixed message. */
async function openAuthor(programs: Programs, url: string, more = {}) {
  const secretKey = new Uint8Array(32).fill(9);
  const signer = async (message: Uint8Array) => {
    const digest = keccak_256(Uint8Array.of(...utf8(`\x19Ethereum Signed Message:\n${message.length}`), ...message));
    const [recovery, ...signature] = secp256k1.sign(digest, secretKey, { prehash: false, format: "recovered" });
    return Uint8Array.of(...signature, 27 + recovery);
  };
  const key = { owner: await ownerOf(secretKey), signer };
  const options = { ...direct(url), storage: "memory" as const, authorization: () => bearer("author") };
  return programs.own(openPublisher({ ...options, key, ...more }));
}

test("two publishers of one stream id each have their own stored feed", async ({ programs }) => {
  const storage = { path: join(programs.folder, "reader") };
  for (const name of ["first", "second"]) {
    const { url } = await host(programs, ["--data", name]);
    const { publish, publicKey } = await createFeed(url);
    await publish(name);
    const schedule = [{ signingKeyId: 1n, pubkey: publicKey, effectiveSequence: 1n }];
    const options = { endpoint: url, allowLoopback: true, authorization: () => bearer("reader") };
    await using feed = await openFeed({ ...options, stream: "prices", schedule, storage });
    expect((await feed.items().next()).value).toMatchObject({ item: 1n, payload: utf8(name) });
  }
});

test("without a schedule, each endpoint has its own stored feed, which can move", async ({ programs }) => {
  const storage = { path: join(programs.folder, "reader") };
  const first = async (address) => {
    const options = { ...address, allowLoopback: true, authorization: () => bearer("reader") };
    await using feed = await openFeed({ ...options, stream: "prices", storage });
    return (await feed.items().next()).value.payload;
  };
  const urls = {};
  for (const name of ["first", "second"]) {
    const provider = await host(programs, ["--data", name]);
    await (await createFeed(provider.url)).publish(name);
    urls[name] = provider.url;
    expect(await first({ endpoint: provider.url })).toEqual(utf8(name));
  }
  for (const [name, url] of Object.entries(urls)) {
    expect(await first({ endpoint: `${url}/moved`, movedFrom: url })).toEqual(utf8(name));
    expect(await first({ endpoint: `${url}/moved` })).toEqual(utf8(name));
  }
});

test("a page reads a feed and a broadcast through a kill of the provider", async ({ programs, provide, page }) => {
  const site = await provide({ writer: 0, pages: PAGES });
  const provider = await host(programs, ["--origin", site.url]);
  const [feed, author] = await Promise.all([createFeed(provider.url), openAuthor(programs, provider.url)]);
  await page.exposeFunction("authorization", () => bearer("reader"));
  await page.goto(`${site.url}/app.html`);
  const readers = await page.evaluateHandle(
    async ({ endpoint, pubkey, cohort }) => {
      const { app, authorization } = window as never;
      const schedule = [{ signingKeyId: 1n, pubkey, effectiveSequence: 1n }];
      const feed = await app.watchtower.openFeed({
        endpoint,
        allowLoopback: true,
        stream: "prices",
        schedule,
        authorization,
      });
      return [feed, await app.bps.openSubscriber({ ...cohort, authorization })];
    },
    { endpoint: provider.url, pubkey: feed.publicKey, cohort: { ...direct(provider.url), owner: author.owner } },
  );
  const stored = () =>
    readers.evaluate(async (readers) => {
      const items = await Promise.all(readers.map((reader) => reader.read(0, 1 << 20)));
      return items.map((list) => list.map(({ payload }) => new TextDecoder().decode(payload)));
    });
  const written: string[] = [];
  for (const text of ["before", "after"]) {
    await expect.poll(() => metric(provider, "bps_connections"), { timeout: 60_000 }).toBe(2);
    await Promise.all([feed.publish(text), author.publish(utf8(text))]);
    written.push(text);
    await expect.poll(stored, { timeout: 60_000 }).toEqual([written, written]);
    if (text === "after") break;
    await provider.end("SIGKILL");
    await provider.start();
  }
  expect([await metric(provider, "feeds_messages"), await metric(provider, "bps_published_total")]).toEqual([2, 1]);
});

/** Writes a page's programs, and starts the provider with the page's flags. Only the port differs. */
async function followManual(programs: Programs, name: string) {
  const [, flags] = /^npx remuda host (.*)$/m.exec(await readFile(join(ROOT, "pkg", name), "utf8"));
  const address = `127.0.0.1:${await freePort()}`;
  await programs.start([PRODUCTION, ...flags.split(" "), "--listen", address], /listening on/, ENV);
  mkdirSync(join(programs.folder, "node_modules"));
  symlinkSync(join(ROOT, "pkg"), join(programs.folder, "node_modules/remuda"));
  for (const { code } of blocks().filter((it) => it.name.startsWith(name) || it.code.startsWith("// token.mjs")))
    writeFileSync(join(programs.folder, /^\/\/ (\S+)/.exec(code)[1]), code.replace("127.0.0.1:8339", address));
}

test("watchtower.md runs as written", async ({ programs }) => {
  await followManual(programs, "docs/protocols/watchtower.md");
  const first = await programs.run([process.execPath, "publish.mjs"], ENV);
  expect(first).toEqual({ code: 0, stdout: expect.stringMatching(/^\w{64}\n$/), stderr: "" });
  expect(await programs.run([process.execPath, "publish.mjs"], ENV)).toEqual(first);
  const reader = await programs.start([process.execPath, "read.mjs", first.stdout.trim()], /^2: .*\n/m, ENV);
  expect(reader.output).toBe('1: {"usd":42}\n2: {"usd":42}\n');
});

test("bps.md runs as written", async ({ programs }) => {
  await followManual(programs, "docs/protocols/bps.md");
  const ended = await programs.run([process.execPath, "broadcast.mjs"], ENV);
  expect(ended).toEqual({ code: 0, stdout: "0: hello\n", stderr: "" });
});

test("a feed takes calls only with a token, from its owner, and without a chain", async ({ programs }) => {
  const { url: endpoint } = await host(programs, [], { REMUDA_PROVIDER_FEEDS_PUBLISHER: "ticker,other" });
  const { actor, publisher, signed, publish, publicKey: publisherKey } = await createFeed(endpoint);
  const as = (authorization, stream = "prices") => feedActor({ endpoint, stream, authorization });
  const [message, paid] = [await signed("one"), { feePerKeyEpochCby: 1n, publisherTreasury: "11".repeat(20) }];
  const { owner: sender } = await actor.head();
  const other = await bearer("other");
  const refusals = {
    "actor/unauthenticated": [() => as(undefined).head(), () => as("Bearer wrong").publish(message)],
    "actor/unauthorized": [
      () => feedActor({ endpoint, stream: "prices", sender, authorization: other }).publish(message),
      () => as(other).rotatePublisherKey(publisherKey),
      () => as(() => bearer("reader"), "new").init({ publisherKey }),
    ],
    "actor/needs-chain": [
      () => actor.subscribe(),
      () => as(other, "new").init({ publisherKey, paid }),
      () => as(other, "new").init({ publisherKey, subscriptionPolicy: "private-allowlist" }),
    ],
    "actor/no-stream": [() => as(other, "new").head()],
    "actor/already-initialized": [() => as(other).init({ publisherKey })],
  };
  for (const [code, calls] of Object.entries(refusals))
    for (const call of calls) await expect(call(), String(call)).rejects.toMatchObject({ code });

  await actor.publish(message);
  expect(await actor.publish(message)).toEqual({ events: [] });
  const next = keyPair();
  await publisher.rotate((await actor.rotatePublisherKey(next.publicKey)).signingKeyId, next.publicKey, next.signer);
  await publish("two");
  const refusedFirst = () => {
    let calls = 0;
    return () => (calls++ === 0 ? "Bearer wrong" : other);
  };
  expect(await as(refusedFirst()).keyHistory()).toHaveLength(2);
  const options = { endpoint, allowLoopback: true, stream: "prices" };
  const reader = await programs.own(openFeed({ ...options, authorization: refusedFirst() }));
  expect((await reader.items({ after: 1 }).next()).value).toMatchObject({ sequence: 2n, signingKeyId: 2n });
  const stranger = await programs.own(openFeed(options));
  await expect.poll(() => stranger.status.unreachable).toContain("`authorization`");
});

test("feeds drop old messages, share the storage, and are in a backup while they are off", async ({ programs }) => {
  const limits = ["--feeds-retained-bytes", "30000", "--feeds-max-bytes", "100000"];
  const provider = await host(programs, limits);
  const large = "x".repeat(10_000);
  const [first, second] = [await createFeed(provider.url), await createFeed(provider.url, "second")];
  for (let count = 0; count < 5; count++) await first.publish(large);
  expect(await first.actor.head()).toMatchObject({ floorSequence: 4n, headSequence: 5n });
  await second.publish(large);
  await expect(second.publish(large.repeat(1.5))).rejects.toMatchObject({ code: "actor/storage-full" });
  await (await createFeed(provider.url, "third", "another user")).publish(large);
  await first.publish(large);
  await provider.end("SIGTERM");

  const off = await programs.host(["--backups", "backups"]);
  expect((await fetch(`${off.url}/watchtower/prices/get_head`, { method: "POST" })).status).toBe(404);
  const restored = await host(programs, ["--data", (await backUpProvider({ node: off.url, token: TOKEN })).folder]);
  expect([await metric(restored, "feeds_streams"), await metric(restored, "feeds_messages")]).toEqual([3, 4]);
  const options = { endpoint: restored.url, allowLoopback: true, authorization: await bearer("reader") };
  const reader = await programs.own(openFeed({ ...options, stream: "prices" }));
  expect((await reader.items().next()).value).toMatchObject({ sequence: 5n });
});

test("a broadcast needs a token, renews it on the same connection, and limits each user", async ({ programs }) => {
  const provider = await host(programs, ["--bps-connections", "1"]);
  const author = await openAuthor(programs, provider.url);
  const subscribe = (authorization) =>
    programs.own(openSubscriber({ ...direct(provider.url), owner: author.owner, authorization }));
  let issued = 0;
  const reader = await subscribe(() => bearer("reader", issued++ === 0 ? 2_000 : undefined));
  await expect.poll(() => [reader.status.state, author.status.state]).toEqual(["open", "open"]);
  const failures: unknown[] = [];
  reader.addEventListener("failure", ({ detail }) => failures.push(detail));
  const refused = await Promise.all([undefined, "Bearer wrong", await bearer("reader")].map(subscribe));
  await expect
    .poll(() => refused.map(({ status }) => status.lastEnd?.code))
    .toEqual(["close/unauthenticated", "close/unauthenticated", "close/exhausted"]);
  await expect.poll(() => issued).toBe(2);
  await author.publish(utf8("renewed"));
  expect([(await reader.updates().next()).value.index, failures]).toEqual([0n, []]);
});

test("the services need their secret, and their limits need their flag", async ({ programs }) => {
  const start = (...flags: string[]) =>
    programs.run([PRODUCTION, "--data", "data", ...flags], { REMUDA_TOPICS_SECRET: "" });
  for (const flag of ["--feeds", "--bps"])
    expect(await start(flag)).toMatchObject({ code: 1, stderr: expect.stringContaining(`For ${flag}, set`) });
  for (const flag of ["--feeds-max-bytes", "--bps-cohorts"]) expect(await start(flag, "9")).toMatchObject({ code: 2 });
});

test.describe("long runs", () => {
  test.skip(!FULL, "runs with --full");

  test("calls and a burst of updates over the rates are delayed, and none is lost", async ({ programs }) => {
    const provider = await host(programs, ["--feeds-requests-per-second", "1", "--bps-messages-per-second", "10"]);
    const feed = await createFeed(provider.url);
    for (let count = 0; count < 40; count++) await feed.publish("tick");
    expect(await metric(provider, "feeds_messages")).toBe(40);

    const broker = /provider key: (\w+)/.exec(provider.output)[1];
    const author = await openAuthor(programs, provider.url, { endpoint: provider.url.replace("http", "ws"), broker });
    const cohort = { ...direct(provider.url), owner: author.owner, authorization: () => bearer("reader") };
    const reader = await programs.own(openSubscriber(cohort));
    await expect.poll(() => reader.status.state).toBe("open");
    for (let count = 0; count < 350; count++) await author.publish(utf8("tick"));
    await expect.poll(() => Number(reader.status.verified), { timeout: 60_000 }).toBe(350);
  });

  test("a feed and a broadcast continue on another node of a cluster", async ({ programs }) => {
    const cluster = new Cluster(programs, await Postgres.start(programs), await freePort()).writeKey();
    await Promise.all([cluster.balance(), ...[1, 2, 3].map(() => cluster.add(["--feeds", "--bps"], ENV))]);
    const [feed, author] = await Promise.all([createFeed(cluster.url), openAuthor(programs, cluster.url)]);
    const options = { endpoint: cluster.url, allowLoopback: true, authorization: () => bearer("reader") };
    const reader = await programs.own(openFeed({ ...options, stream: "prices" }));
    const subscriber = await programs.own(openSubscriber({ ...options, ...direct(cluster.url), owner: author.owner }));
    const connections = async () => metric(await cluster.owner("bps"), "bps_connections");
    for (const [after, lease] of ["feeds", "bps", null].entries()) {
      await expect(async () => expect(await connections()).toBe(2)).toPass({ timeout: 60_000 });
      const message = await feed.signed("tick");
      await expect(() => feed.actor.publish(message)).toPass({ timeout: 60_000 });
      await author.publish(utf8("tick"));
      expect((await reader.items({ after }).next()).value.sequence).toBe(BigInt(after + 1));
      expect((await subscriber.updates({ after }).next()).value.index).toBe(BigInt(after));
      if (lease) await (await cluster.owner(lease)).end("SIGTERM");
    }
  });
});
