/** The calls of `remuda/watchtower/actor` in Node, against the development provider's chain. */
import { feedPublisher, openFeed } from "remuda/watchtower";
import { developmentWrap, feedActor } from "remuda/watchtower/actor";
import {
  advance,
  BUYER,
  CHAIN,
  EPOCH_BLOCKS,
  INITIAL_BALANCE,
  SELLER,
  Seller,
  STREAM,
  signingKey,
} from "../support/paid-feed.js";
import { expect, test } from "../support/test.js";

const refused = (call: Promise<unknown>, code: string, cause?: object) =>
  expect(call).rejects.toMatchObject({ code: `actor/${code}`, ...(cause && { cause }) });
const X25519_KEY = Uint8Array.of(9, ...new Uint8Array(31));

test("a free stream is published, rotated, subscribed to, and survives a restart", async ({ provide }) => {
  const provider = await provide(CHAIN);
  const [endpoint, stream] = [provider.url, new Uint8Array(32).fill(7)];
  const [owner, reader, other] = [SELLER, BUYER, "33".repeat(20)].map((sender) =>
    feedActor({ endpoint, stream, sender }),
  );
  const [first, second] = [await signingKey(), await signingKey()];
  await refused(owner.head(), "no-stream");
  await refused(owner.init({ publisherKey: first.publicKey, maxSubscribers: 0 }), "refused", {
    argument: "max_subscribers",
  });
  const { events } = await owner.init({ publisherKey: first.publicKey, maxSubscribers: 1, ringBufferCapacity: 1 });
  expect(events).toMatchObject([{ type: "StreamInitialized", streamId: stream, owner: SELLER, accessMode: "open" }]);
  await refused(other.init({ publisherKey: first.publicKey }), "already-initialized");

  const options = { stream, headSequence: 0n, signingKeyId: 1n, ...first };
  const publisher = await feedPublisher(options);
  const message = await publisher.publish({ kind: "note", payload: Uint8Array.of(1), tags: { whole: 2, part: -0.5 } });
  await refused(reader.publish(message), "unauthorized");
  expect((await owner.publish(message)).events).toMatchObject([{ type: "StreamMessagePublished", sequence: 1n }]);
  expect(await owner.publish(message), "the same message again").toEqual({ events: [] });
  const rival = await (await feedPublisher(options)).publish({ kind: "rival", payload: Uint8Array.of(1) });
  await refused(owner.publish(rival), "invalid-signature");

  await refused(reader.rotatePublisherKey(second.publicKey), "unauthorized");
  const { events: rotation, ...entry } = await owner.rotatePublisherKey(second.publicKey);
  expect(entry).toEqual({ signingKeyId: 2n, pubkey: second.publicKey, effectiveSequence: 2n });
  expect(rotation).toMatchObject([{ type: "PublisherKeyRotated", oldKey: first.publicKey, newSigningKeyId: 2n }]);
  await publisher.rotate(2n, second.publicKey, second.signer);
  await owner.publish(await publisher.publish({ kind: "note", payload: Uint8Array.of(2) }));

  await owner.setSubscriptionPolicy("private-allowlist");
  await refused(reader.allowlistAdd(BUYER), "unauthorized");
  await refused(reader.subscribe(), "subscription-not-allowed");
  await owner.allowlistAdd(BUYER);
  await refused(reader.subscribe({ filter: { field: "payload", op: "eq", value: 1 } }), "invalid-filter");
  await refused(reader.subscribe({ startCursor: 0n }), "cursor-too-old", { floorSequence: 2n });
  await reader.subscribe({ startCursor: 1n });
  const updated = await reader.subscribe({ mode: "push-with-pull-fallback" });
  expect(updated).toMatchObject({
    startCursor: 1n,
    events: [{ type: "SubscriberUpdated", mode: "push-with-pull-fallback" }],
  });
  await owner.allowlistRemove(BUYER);
  await refused(reader.subscribe(), "subscription-not-allowed");
  await owner.setSubscriptionPolicy("public");
  await refused(other.subscribe(), "subscriber-cap-reached");
  await reader.unsubscribe();
  await other.subscribe();
  await refused(reader.quote(), "not-subscriber-paid-stream");

  await provider.end("SIGKILL");
  await provider.start();
  expect(await reader.head()).toMatchObject({ headSequence: 2n, floorSequence: 2n, keyEpoch: null });
  expect(await reader.subscription()).toMatchObject({ status: "cancelled" });
  expect(await reader.keyAtSequence(1n)).toMatchObject({ pubkey: first.publicKey });
  await using feed = await openFeed({ endpoint, allowLoopback: true, stream, schedule: await reader.keyHistory() });
  expect((await feed.items().next()).value).toMatchObject({ sequence: 2n, signingKeyId: 2n });
});

test("a purchase costs its quote once, and a refused one costs nothing", async ({ provide }) => {
  const provider = await provide(CHAIN);
  const seller = await Seller.open(provider, 2, { feePerKeyEpochCby: 400_001n, minPurchaseEpochs: 2n });
  const [buyer, sponsor] = [BUYER, "33".repeat(20)].map((sender) =>
    feedActor({ endpoint: provider.url, stream: STREAM, sender }),
  );
  const buy = (targetKeyEpoch: bigint) =>
    sponsor.acquireEpochAccess({ beneficiary: BUYER, accountKeyId: 1n, targetKeyEpoch });
  await refused(buy(1n), "invalid-account-key");
  expect((await buyer.registerAccountKey(X25519_KEY)).events).toMatchObject([{ type: "AccountKeyRegistered" }]);
  await refused(buy(0n), "min-purchase-not-met");
  await refused(buy(3n), "epochs-not-wrapped", { missingEpochs: [2n, 3n] });
  await refused(buy(256n), "acquire-range-too-large", { requested: 257n, max: 256n });
  const registered = await seller.register(3);
  expect(registered.events, "only the new epoch").toMatchObject([
    { type: "WrappedContentKeyRegistered", keyEpoch: 2n },
  ]);
  await refused(buy(2n), "insufficient-cby-balance");
  expect([await sponsor.balance(), await buyer.activeUntil()]).toEqual([INITIAL_BALANCE, null]);

  const { pastEpochsCharged, ...quote } = await sponsor.quote({ beneficiary: BUYER });
  const receipt = await buy(quote.toKeyEpoch);
  expect([quote.totalAmountCby, pastEpochsCharged]).toEqual([820_002n, 0n]);
  expect(receipt).toMatchObject({ ...quote, sealRequestsMinted: [{ epoch: 0n }, { epoch: 1n }] });
  expect(receipt.events.map(({ type }) => type)).toEqual([
    "EpochAccessPurchased",
    "SealRequestEmitted",
    "SealRequestEmitted",
  ]);
  await provider.end("SIGKILL");
  await provider.start();
  const again = { totalAmountCby: 0n, sealRequestsMinted: [], events: [{ type: "EpochAccessIdempotent" }] };
  expect(await buy(1n)).toMatchObject(again);
  const balances = [sponsor.balance(), buyer.balance(), seller.actor.balance(), buyer.balance(`${"00".repeat(19)}08`)];
  expect((await Promise.all(balances)).map((wei) => wei - INITIAL_BALANCE)).toEqual([-820_002n, 0n, 800_002n, 20_000n]);

  await advance(provider, EPOCH_BLOCKS);
  await refused(buy(0n), "invalid-target-key-epoch");
  await buyer.revokeAccountKey(1n);
  await refused(buy(1n), "key-revoked");
  for (let count = 0; count < 8; count++) await buyer.registerAccountKey(X25519_KEY);
  await refused(buyer.registerAccountKey(X25519_KEY), "account-key-limit-reached");

  const wrap = developmentWrap(provider.url);
  const keys = { streamSecret: seller.streamSecret, epochs: 1, rewrap: true, wrap };
  await refused(buyer.registerContentKeys(keys), "unauthorized");
  const unbound = seller.actor.registerContentKeys({
    ...keys,
    wrap: (of) => wrap({ ...of, baseAad: Uint8Array.of(1) }),
  });
  await refused(unbound, "invalid-wrapped-dek-aad", { epoch: 1n });
  const pinned = feedActor({
    endpoint: provider.url,
    stream: STREAM,
    sender: SELLER,
    committeeKey: new Uint8Array(96),
  });
  await expect(pinned.registerContentKeys(keys)).rejects.toMatchObject({ code: "actor/wrong-committee" });
});
