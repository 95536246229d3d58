/** Key delivery in Node, with a committee that is slow, faulty or replaced. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { generateMemberKey } from "remuda";
import type { Feed } from "remuda/watchtower";
import { openFeed } from "remuda/watchtower";
import type { FeedActorOptions } from "remuda/watchtower/actor";
import { feedActor } from "remuda/watchtower/actor";
import { blocks } from "../../../pkg/test/blocks.js";
import { FULL } from "../../support/machine.mjs";
import { advance, BUYER, CHAIN, EPOCH_BLOCKS, INITIAL_BALANCE, Seller, STREAM } from "../support/paid-feed.js";
import { expect, test } from "../support/programs.js";
import type { Provider } from "../support/provider.js";
import { ROOT } from "../support/root.js";

const REQUEST_EXPIRY_BLOCKS = 385;

const fails = (call: Promise<unknown>, code: string) => expect(call).rejects.toMatchObject({ code: `actor/${code}` });

async function buyer({ url }: Provider, options: Partial<FeedActorOptions> = {}) {
  const actor = feedActor({ endpoint: url, stream: STREAM, sender: BUYER, ...options });
  const access = actor.access(await generateMemberKey());
  const [bad, failures]: [number[], string[]] = [[], []];
  access.addEventListener("bad-partial", ({ detail }) => bad.push(detail.index));
  access.addEventListener("failure", ({ detail }) => failures.push(`${detail.keyEpoch} ${detail.error.code}`));
  return { actor, access, bad, failures, spent: async () => INITIAL_BALANCE - (await actor.balance()) };
}

const follow = ({ url }: Provider, more: object = {}) =>
  openFeed({ endpoint: url, allowLoopback: true, stream: STREAM, cadence: { leastMs: 50, mostMs: 200 }, ...more });

async function texts(feed: Feed): Promise<string[]> {
  const messages = (await feed.read(0, 1 << 20)).filter((item) => item.kind === "message");
  return messages.map(({ payload, unopened }) => unopened ?? new TextDecoder().decode(payload));
}

test("a bad partial is named, and an expired request is renewed for nothing", async ({ provide }) => {
  const provider = await provide(CHAIN);
  const seller = await Seller.open(provider, 1);
  const { actor, access, bad, spent } = await buyer(provider);
  await fails(access.contentKey(0n), "epoch-unpaid");
  const [one, other] = [await generateMemberKey(), await generateMemberKey()];
  await fails(actor.access({ ...one, publicKey: other.publicKey }).buy(await actor.quote()), "wrong-account-key");
  await fails(access.buy({ ...(await actor.quote()), totalAmountCby: 1_024n }), "price-changed");
  expect(await spent()).toBe(0n);

  await provider.control("committee", { offline: [5], faulty: [2] });
  await access.buy(await actor.quote());
  await expect(access.contentKey(0n)).rejects.toMatchObject({
    code: "actor/too-few-partials",
    cause: { valid: 3, threshold: 4, rejected: [2] },
  });
  await advance(provider, REQUEST_EXPIRY_BLOCKS);
  await provider.control("committee", { faulty: [3] });
  expect(await actor.sealRequest({ keyEpoch: 0n, accountKeyId: 1n })).toMatchObject({ status: "expired" });
  expect(await access.contentKey(0n)).toEqual((await seller.key()).key);
  expect([bad, await spent()]).toEqual([[2, 3], 1_025n]);
});

test("a lost answer, a damaged envelope, a new device and a new committee cost nothing more", async ({ provide }) => {
  test.skip(!FULL, "runs with --full");
  const provider = await provide(CHAIN);
  const seller = await Seller.open(provider, 1);
  const post = async (path: string, body: BodyInit): Promise<Buffer> => {
    const url = `${provider.url}/watchtower/${encodeURIComponent(STREAM)}/${path}`;
    return Buffer.from(await (await fetch(url, { method: "POST", body })).arrayBuffer());
  };
  let isLossy = true;
  const first = await buyer(provider, {
    async submit({ method, sender, body }) {
      const answer = await post(`submit/${method}?sender=${sender}`, body);
      if (isLossy && method === "acquire_epoch_access") throw new Error("the connection was cut");
      return { body: answer };
    },
    async read({ method, body }) {
      const answer = await post(method, body);
      if (method === "get_seal_request") answer[answer.indexOf("ciphertext") + 20] ^= 1;
      return { body: answer };
    },
  });
  const quote = await first.actor.quote();
  await fails(first.access.buy(quote), "submit-failed");
  isLossy = false;
  expect(await first.access.buy(quote)).toMatchObject({ totalAmountCby: 0n });

  await provider.control("committee", { reshare: true });
  const { key } = await seller.key();
  expect([await first.access.contentKey(0n), first.bad]).toEqual([key, [1]]);
  const second = await buyer(provider);
  await fails(second.access.contentKey(0n), "committee-epoch-mismatch");
  expect((await seller.register(1)).events).toMatchObject([{ generation: 2n, committeeEpoch: 2n }]);
  expect([await second.access.contentKey(0n), await second.spent()]).toEqual([key, 1_025n]);

  await advance(provider, EPOCH_BLOCKS);
  expect(await first.access.contentKey(0n), "from the first generation, after its epoch").toEqual(key);
});

test("a feed skips a past epoch, follows a new stream secret, and opens stored ciphertext later", async ({
  provide,
  programs,
}) => {
  const provider = await provide(CHAIN);
  const seller = await Seller.open(provider, 2);
  const pastKey = await seller.key();
  await seller.publish("past");
  await advance(provider, EPOCH_BLOCKS);
  await seller.publish("current");

  const { actor, access, failures, spent } = await buyer(provider);
  const storage = { path: join(programs.folder, "feed") };
  const feed = await programs.own(follow(provider, { storage }));
  access.unlock(feed);
  await expect.poll(() => [...new Set(failures)]).toEqual(["0 actor/epoch-passed", "1 actor/epoch-unpaid"]);
  await access.buy(await actor.quote());
  await expect.poll(() => texts(feed)).toEqual(["watchtower/access-required", "current"]);

  seller.streamSecret = crypto.getRandomValues(new Uint8Array(32));
  await seller.register(1, true);
  await seller.publish("under a new secret");
  const next = await feed.items({ after: 2 }).next();
  expect([Buffer.from(next.value.payload).toString(), await spent()]).toEqual(["under a new secret", 1_025n]);
  await feed.close();

  const currentKey = await seller.key();
  await provider.end("SIGKILL");
  await using offline = await follow(provider, { storage, keys: [currentKey] });
  await offline.giveKey(0n, currentKey.key);
  expect(await texts(offline)).toEqual(["watchtower/aead", "current", "under a new secret"]);
  await offline.giveKey(0n, pastKey.key);
  expect(await texts(offline)).toEqual(["past", "current", "under a new secret"]);
});

test("the manual's programs sell and buy a feed, and can run again", async ({ provide, programs }) => {
  const { url } = await provide(CHAIN);
  mkdirSync(join(programs.folder, "node_modules"));
  symlinkSync(join(ROOT, "pkg"), join(programs.folder, "node_modules/remuda"));
  const [sell, buy] = blocks().filter(({ name }) => name.startsWith("docs/protocols/paid-feeds.md"));
  const outputs: string[] = [];
  for (const { code } of [sell, buy, sell, buy]) {
    writeFileSync(join(programs.folder, "main.mjs"), code.replace("http://127.0.0.1:8339", url));
    const ended = await programs.run([process.execPath, "main.mjs"]);
    expect(ended.code, ended.stderr).toBe(0);
    outputs.push(ended.stdout);
  }
  expect(outputs).toEqual([
    "balance: 1000000 wei\n",
    'price: 200 wei\n{"usd":42}\n',
    "balance: 1000200 wei\n",
    'price: 0 wei\n{"usd":42}\n',
  ]);
});
